package staleness

import (
	"testing"
	"time"
)

// The observations of TestDecide.
var (
	staleAlone         = observation{stale: true}
	staleWithPeer      = observation{stale: true, peerCurrent: true, majorityServing: true}
	healthy            = observation{peerCurrent: true, majorityServing: true}
	healthyPeerUnready = observation{peerCurrent: true}
	slowDisk           = observation{stale: true, hearsLeader: true, peerCurrent: true, peerSteady: true}
	probesFail         = observation{stale: true, hearsLeader: true}
	allLag             = observation{stale: true, hearsLeader: true, majorityLagging: true, peerCurrent: true}
	twoLag             = observation{stale: true, majorityLagging: true, peerCurrent: true, peerSteady: true}
	aloneWithFleet     = observation{stale: true, longestTurnDelay: 10 * time.Second}
	noLeader           = observation{stale: true, majorityLagging: true}
	onlyPeerHasLeader  = observation{stale: true, majorityLagging: true, peerHasLeader: true}
	allStarve          = observation{stale: true, allStarved: true, hearsLeader: true}
	starvedNoLeader    = observation{stale: true, allStarved: true}
)

func TestDecide(t *testing.T) {
	const ready, unready = false, true
	type step struct {
		second   int64
		observed observation
		phase    Phase
		unready  bool
	}
	for name, steps := range map[string][]step{
		"lost quorum": {
			{0, staleAlone, Stale, ready}, {9, staleAlone, Stale, ready}, {10, staleAlone, QuorumLost, ready},
			{11, healthy, Current, ready}, {12, staleAlone, Stale, ready},
		},
		"a fleet needs longer to leave": {
			{0, staleAlone, Stale, ready}, {39, aloneWithFleet, Stale, ready}, {40, aloneWithFleet, QuorumLost, ready},
		},
		"late turns don't end a lost quorum": {
			{0, staleAlone, Stale, ready}, {10, staleAlone, QuorumLost, ready}, {11, aloneWithFleet, QuorumLost, ready},
		},
		"late proof": {
			{0, staleAlone, Stale, ready},
			{10, staleAlone, QuorumLost, ready},
			{11, staleWithPeer, Stale, unready},
		},
		"proof expires": {
			{0, staleWithPeer, Stale, unready}, {60, staleWithPeer, Stale, unready},
			{61, staleAlone, Stale, ready}, {70, staleAlone, QuorumLost, ready},
		},
		"relapse doubles the delay": {
			{0, staleWithPeer, Stale, unready}, {1, staleWithPeer, Stale, unready},
			{2, healthy, Current, unready}, {6, healthy, Current, unready}, {7, healthy, Current, ready},
			{8, staleWithPeer, Stale, unready},
			{9, healthy, Current, unready}, {18, healthy, Current, unready}, {19, healthy, Current, ready},
		},
		"delay starts over": {
			{0, staleWithPeer, Stale, unready}, {1, healthy, Current, unready}, {301, healthy, Current, ready},
			{302, staleWithPeer, Stale, unready}, {303, healthy, Current, unready}, {308, healthy, Current, ready},
		},
		"only this member is slow": {
			{0, slowDisk, Waiting, unready}, {1, slowDisk, Waiting, unready}, {2, slowDisk, Stale, unready},
			{3, slowDisk, Stale, unready},
		},
		"losing the leader ends the wait": {
			{0, slowDisk, Waiting, unready}, {1, staleWithPeer, Stale, unready}, {2, slowDisk, Stale, unready},
		},
		"silent peers start no hold": {
			{0, probesFail, Waiting, ready}, {2, probesFail, Stale, ready}, {11, probesFail, Stale, ready},
			{12, probesFail, QuorumLost, ready},
		},
		"all members lag":                  {{0, allLag, Holding, ready}, {3600, allLag, Holding, ready}},
		"cut off while all members starve": {{0, allStarve, Holding, ready}, {1, starvedNoLeader, Stale, ready}},
		"the peers follow the first slow member": {
			{0, slowDisk, Waiting, unready}, {1, allLag, Holding, ready},
		},
		"a hold stops the departures": {{0, staleWithPeer, Stale, unready}, {1, allLag, Holding, ready}},
		"the peers recover first": {
			{0, allLag, Holding, ready}, {20, slowDisk, Waiting, unready}, {22, slowDisk, Stale, unready},
		},
		"one peer keeps up": {{0, twoLag, Holding, ready}, {9, twoLag, Holding, ready}, {10, twoLag, Stale, unready}},
		"cut off beside a lagging peer": {
			{0, onlyPeerHasLeader, Holding, ready}, {9, onlyPeerHasLeader, Holding, ready},
			{10, onlyPeerHasLeader, Stale, ready},
		},
		"a peer hears of a late election first": {
			{0, noLeader, Holding, ready}, {60, noLeader, Holding, ready}, {61, onlyPeerHasLeader, Holding, ready},
			{62, allLag, Holding, ready},
		},
		"a barrier renews the hold": {
			{0, twoLag, Holding, ready}, {8, healthy, Current, ready}, {9, twoLag, Holding, ready},
			{18, twoLag, Holding, ready},
		},
		"cut off after an overload": {
			{0, allLag, Holding, ready}, {20, staleAlone, Stale, ready}, {29, staleAlone, Stale, ready},
			{30, staleAlone, QuorumLost, ready},
		},
		"no majority serves": {
			{0, staleWithPeer, Stale, unready}, {1, healthyPeerUnready, Current, ready}, {2, healthy, Current, ready},
		},
	} {
		var s state
		for _, want := range steps {
			want.observed.now = time.Unix(want.second, 0)
			s = decide(s, want.observed)
			if s.phase != want.phase || s.unready != want.unready {
				t.Errorf("%s, second %d: phase %d, unready %t; want %d, %t",
					name, want.second, s.phase, s.unready, want.phase, want.unready)
			}
		}
	}
}

func TestDecideLimitsDelay(t *testing.T) {
	var s state
	for range 100 {
		s = decide(s, observation{stale: true, peerCurrent: true})
		s = decide(s, observation{})
	}
	if s.readyDelay != time.Minute {
		t.Errorf("delay after 100 relapses = %v, want 1m", s.readyDelay)
	}
}
