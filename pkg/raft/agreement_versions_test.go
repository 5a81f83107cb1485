package raft

import (
	"slices"
	"testing"
)

// The versions of two hash functions that one member uses together.
const (
	frequentVersion = 1
	rareVersion     = 2
)

func hashWith(version uint32, index Index, sum byte) StateHash {
	return StateHash{Index: index, Version: version, Sum: [32]byte{sum}}
}

func TestAgreementKeepsAndResendsRareHash(t *testing.T) {
	r := memberOne(t, Membership{Voters: []MemberID{2}, Learners: []MemberID{1}})
	rare := hashWith(rareVersion, 1, 9)
	r.StateHashed(rare)
	settleReady(t, r)
	for i := range Index(hashRepeatTimeouts * r.config.ElectionTicksMax) {
		r.StateHashed(hashWith(frequentVersion, i+1, 1))
		r.Tick()
	}
	if !slices.ContainsFunc(r.out.messages, func(m Message) bool { return m.State == rare }) {
		t.Errorf("got %d messages without the rare hash, want it resent", len(r.out.messages))
	}
	r.Step(Message{Kind: KindStateHash, From: 2, To: 1, State: hashWith(rareVersion, 1, 1)})
	if got := r.Parked(); got != ParkDiffers {
		t.Errorf("Parked: got %q, want %q", got, ParkDiffers)
	}
}

func TestAgreementClearsAlarm(t *testing.T) {
	for _, test := range []struct {
		name     string
		agreed   StateHash
		replaced uint64
		want     Index
	}{
		{"same index after a repair", hashWith(rareVersion, 8, 1), 1, 0},
		{"earlier index after a repair", hashWith(rareVersion, 7, 1), 1, 8},
		{"later index", hashWith(rareVersion, 9, 1), 0, 0},
		{"other version", hashWith(frequentVersion, 9, 1), 0, 8},
		{"other version after a repair", hashWith(frequentVersion, 8, 1), 1, 0},
	} {
		r := memberOne(t, Membership{Voters: []MemberID{1, 2}})
		r.StateHashed(hashWith(rareVersion, 8, 1))
		r.Step(Message{Kind: KindStateHash, From: 2, To: 1, State: hashWith(rareVersion, 8, 9)})
		r.StateHashed(test.agreed)
		r.Step(Message{Kind: KindStateHash, From: 2, To: 1, State: test.agreed, Replaced: test.replaced})
		if got := r.Disagreement(); got != test.want {
			t.Errorf("%s: got a disagreement at %d, want %d", test.name, got, test.want)
		}
	}
}

func TestHashesLimitAllVersions(t *testing.T) {
	var h hashList
	for version := range uint32(2 * maxHashes) {
		h.add(hashWith(version, 8, 1))
	}
	if len(h) != maxHashes {
		t.Errorf("got %d hashes, want %d", len(h), maxHashes)
	}
}

func TestAgreementLetsForkedMemberApply(t *testing.T) {
	r := memberOne(t, Membership{Voters: []MemberID{1, 2, 3}})
	reportHash(r, hashReport{1, 8, 9})
	r.park.fork = fork{leader: 2}
	reportHash(r, hashReport{2, 8, 1})
	reportHash(r, hashReport{3, 8, 1})
	if r.applyPaused() {
		t.Error("applyPaused: got true, want false")
	}
}
