package cluster

import (
	"math/rand/v2"
	"slices"
	"time"
)

// This file simulates shared storage that becomes slow for all members at once. Two syncs in a row, which an
// election needs, then take longer than an election timeout. The cluster must keep its leader, and must elect
// another one if that leader crashes.

// slowElectionTimeouts is how long slow disks may delay a new leader's first commit, in maximum election timeouts.
// The first three elections get 1, 2 and 4 timeouts for each sync, and may all be too short. That leaves four
// elections with the longest wait, and the time to notice the crash and to sync the first entry.
const slowElectionTimeouts = 64

// drawSlowDisks draws whether the run has a phase of slow disks, and how slow they are.
func (o *Options) drawSlowDisks() {
	r := rand.New(rand.NewPCG(o.Seed, 0x510d15c))
	shortestTimeout := time.Duration(o.ElectionTicksMin) * o.Tick
	o.SlowSync = pick(r, 0, 0, 0, 0, shortestTimeout, 2*shortestTimeout)
}

// stallTime returns a duration of a disk write that makes the core consider the disk stalled.
func (o *Options) stallTime() time.Duration {
	ticks := o.StallTicks
	if ticks == 0 {
		ticks = 10 * o.HeartbeatTicks // The core's default.
	}
	return time.Duration(ticks+2) * o.Tick
}

// slowAllDisks runs the phase of slow disks on a cluster that has settled.
func (w *world) slowAllDisks() {
	// Let the delayed messages and writes of earlier faults end, because they may still replace the leader.
	w.await("idle disks", w.disksAreIdle)
	w.runUntil(w.now + 5*w.options.Timeout())
	// After this write, the leader has measured fast followers, and every member has a commit index to save.
	w.writeAtLeader(1)
	w.await("idle disks", w.disksAreIdle)
	w.await("a leader", func() bool { return w.leader() != nil })

	leader := w.leader()
	w.trace.logf(traceFault, nil, "fault: every sync takes at least %v", w.options.SlowSync)
	w.count(FaultAllDisksSlow)
	w.setMinSync(w.options.SlowSync)
	leader.minSync = max(w.options.SlowSync, w.options.stallTime())
	w.requireStableLeader(leader)
	leader.minSync = w.options.SlowSync
	w.requireSlowElection(leader)

	w.setMinSync(0)
	if leader.loop == nil {
		leader.start()
	}
	w.requireProgress()
}

// disksAreIdle reports whether no node has a disk write in flight.
func (w *world) disksAreIdle() bool {
	return !slices.ContainsFunc(w.nodes, func(n *node) bool { return n.writing != nil })
}

// setMinSync makes every disk write of every node take at least d.
func (w *world) setMinSync(d time.Duration) {
	for _, n := range w.nodes {
		n.minSync = d
	}
}

// requireStableLeader fails the run if a leader with a stalled disk loses its term, although no follower's disk is
// fast. The leader's disk stalls on a write of only the commit index, and on writes of entries.
func (w *world) requireStableLeader(leader *node) {
	term := leader.loop.Status().Term
	for range 3 {
		w.runUntil(w.now + w.randomUpTo(idleTicks*w.options.Tick) + leader.minSync)
		w.writeAtLeader(1)
		if s := leader.loop.Status(); s.Term != term || s.Leader != leader.id {
			w.fail("slow disks on all members cost %v the leadership of term %d:\n%s", leader, term, w.describeNodes(nil))
		}
	}
}

// requireSlowElection crashes the leader, and fails the run unless a later term commits an entry in time.
func (w *world) requireSlowElection(leader *node) {
	s := leader.loop.Status()
	leader.crash()
	if len(s.Membership.Voters) < 3 {
		// The others are no majority.
		leader.start()
	}
	deadline := w.now + slowElectionTimeouts*w.options.Timeout()
	for w.oracle.committed[w.oracle.commitIndex()] <= s.Term {
		if w.now >= deadline {
			w.fail("with syncs of %v, no new leader has committed an entry within %d election timeouts:\n%s",
				w.options.SlowSync, slowElectionTimeouts, w.describeNodes(nil))
		}
		w.runUntil(w.now + w.options.Tick)
	}
}
