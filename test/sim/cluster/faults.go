package cluster

import (
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// faultKind is a kind of injected fault. A kind without a comment is described at the function that injects it.
type faultKind int

const (
	faultCrash faultKind = iota
	faultRestart
	faultPause
	faultIsolate
	faultSplit
	faultBridge
	faultOneWay
	faultSlowLinks
	// faultStall keeps a disk from completing any write.
	faultStall
	faultSlowDisk
	faultSlowApply
	faultTickBurst
	// faultClock changes a node's clock speed and wall time.
	faultClock
	// faultLoseEntries makes a disk lose log entries that it had saved.
	faultLoseEntries
	faultFullDisk
	faultWipe
	// faultTamper corrupts a node's state in memory. Only specially configured runs may have it, so it must come
	// last: drawFaults enables random kinds from those before it.
	faultTamper
	numFaultKinds
)

var faultNames = [numFaultKinds]string{
	"crash", "restart", "pause", "isolate", "split", "bridge", "one-way", "slow-links",
	"stall", "slow-disk", "slow-apply", "burst", "clock", "forget", "full", "wipe", "tamper",
}

var faultCounters = [numFaultKinds]Counter{
	FaultCrash, FaultRestart, FaultPause, FaultIsolate, FaultSplit, FaultBridge, FaultOneWay, FaultSlowLinks,
	FaultStall, FaultSlowDisk, FaultSlowApply, FaultBurst, FaultClock, FaultForget, FaultFull, Wipes, FaultTamper,
}

// String is the fault's name.
func (k faultKind) String() string { return faultNames[k] }

// scheduleFault injects faults at random intervals. It stops at w.faultsEnded, when the run begins to check that
// the cluster recovers.
func (w *world) scheduleFault() {
	if w.options.FaultEvery == 0 {
		return
	}
	w.after(w.randomAround(w.options.FaultEvery), func() {
		if w.faultsEnded {
			return
		}
		w.injectRandomFault()
		w.scheduleFault()
	})
}

// injectRandomFault picks a fault by weight and injects it into a random node. It favours the leader, whose
// failures matter most.
func (w *world) injectRandomFault() {
	total := 0
	for _, weight := range w.options.Faults {
		total += weight
	}
	// With weights 1, 0 and 3, for example, a draw of 0 selects the first kind, and 1 to 3 select the third.
	chosen := w.random.IntN(total)
	kind := faultKind(0)
	for chosen >= w.options.Faults[kind] {
		chosen -= w.options.Faults[kind]
		kind++
	}
	n := w.randomRunningNode()
	if leader := w.leader(); leader != nil && w.chance(0.3) {
		n = leader
	}
	if kind == faultWipe {
		w.wipeSpare()
		return
	}
	// Skip the fault if all nodes are down, or n is paused.
	if n == nil || n.paused {
		return
	}
	if kind == faultLoseEntries && !w.mayLoseEntries(n) {
		return // Too many disks would have lost entries.
	}
	w.injectFault(kind, n, w.randomAround(2*w.options.Timeout()))
}

// injectFault injects a fault of duration d into a running node.
func (w *world) injectFault(kind faultKind, n *node, d time.Duration) {
	w.trace.logf(traceFault, n, "fault: %v for %v", kind, d)
	w.count(faultCounters[kind])
	switch kind {
	case faultCrash:
		w.crash(n, d)
	case faultRestart:
		w.restart(n, d)
	case faultPause:
		w.pause(n, d)
	case faultIsolate:
		w.isolate(n, d)
	case faultSplit:
		w.split(d)
	case faultBridge:
		w.bridge(n, d)
	case faultOneWay:
		w.oneWay(n, d)
	case faultSlowLinks:
		w.slowLinks(n, d)
	case faultStall:
		n.stall(d)
	case faultSlowDisk:
		w.slowDisk(n, d)
	case faultSlowApply:
		w.slowApply(n, d)
	case faultTickBurst:
		w.tickBurst(n)
	case faultClock:
		n.setClock()
	case faultLoseEntries:
		w.loseEntries(n, d)
	case faultFullDisk:
		w.fillDisk(n, d)
	case faultTamper:
		w.tamper(n)
	}
}

// crash kills a node's process, and starts it again after d.
func (w *world) crash(n *node, d time.Duration) {
	n.crash()
	w.startLater(n, d)
}

// restart shuts a node down gracefully and starts it again. It simulates a quick, planned restart, so the node
// is down for only an eighth of the time d that a crash would last.
func (w *world) restart(n *node, d time.Duration) {
	n.stop()
	w.startLater(n, d/8)
}

// startLater starts a stopped node after d, unless something else has started it meanwhile. A node's incarnation
// grows at every start and exit of its process, and its event loop is nil while it is down.
func (w *world) startLater(n *node, d time.Duration) {
	incarnation := n.incarnation
	w.after(d, func() {
		if n.incarnation == incarnation && n.loop == nil {
			n.start()
		}
	})
}

// pause simulates SIGSTOP: the node counts no ticks, and its events wait until it resumes.
func (w *world) pause(n *node, d time.Duration) {
	n.paused = true
	incarnation := n.incarnation
	w.after(d, func() {
		if n.incarnation == incarnation {
			n.resume()
		}
	})
}

// split partitions the nodes into two random groups.
func (w *world) split(d time.Duration) {
	// Bit i selects the group of node i.
	side := w.random.Uint64()
	for a, one := range w.nodes {
		for b, other := range w.nodes {
			if side>>a&1 != side>>b&1 {
				w.cutLink(one, other, d)
			}
		}
	}
}

// bridge partitions the nodes into two random groups, but leaves n connected to both.
func (w *world) bridge(n *node, d time.Duration) {
	// Bit i selects the group of node i.
	side := w.random.Uint64()
	for a, one := range w.nodes {
		for b, other := range w.nodes {
			if one != n && other != n && side>>a&1 != side>>b&1 {
				w.cutLink(one, other, d)
			}
		}
	}
}

// oneWay cuts a random subset of either the inbound or the outbound links of n.
func (w *world) oneWay(n *node, d time.Duration) {
	inwards := w.chance(0.5)
	for _, other := range w.nodes {
		switch {
		case other == n || w.chance(0.3):
		case inwards:
			w.cutLink(other, n, d)
		default:
			w.cutLink(n, other, d)
		}
	}
}

// slowLinks delays each message that n sends during d by up to two election timeouts.
func (w *world) slowLinks(n *node, d time.Duration) {
	for _, other := range w.nodes {
		l := w.link(n, other)
		l.extraJitter = w.options.Timeout() * 2
		l.extraDelay = 0
		l.slowUntil = w.now + d
	}
}

// slowDisk makes n's disk writes during d take up to an election timeout longer.
func (w *world) slowDisk(n *node, d time.Duration) {
	n.diskSlow = w.randomUpTo(w.options.Timeout())
	w.after(d, func() { n.diskSlow = 0 })
}

// slowApply makes each step of n's state machine during d take up to an election timeout longer.
func (w *world) slowApply(n *node, d time.Duration) {
	n.applySlow = w.randomUpTo(w.options.Timeout())
	w.after(d, func() { n.applySlow = 0 })
}

// tickBurst gives a node up to two election timeouts' worth of ticks at once, as if its process had been
// suspended while its clock ran on.
func (w *world) tickBurst(n *node) {
	incarnation := n.incarnation
	for range 1 + w.random.IntN(2*w.options.ElectionTicksMax) {
		if n.incarnation == incarnation {
			n.tickOnce()
		}
	}
}

// wipeSpare wipes the disk of one node that can't be a member, so that no quorum depends on the lost data.
func (w *world) wipeSpare() {
	first := w.random.IntN(len(w.nodes))
	for i := range w.nodes {
		n := w.nodes[(first+i)%len(w.nodes)]
		if w.mayBeMember(n) {
			continue
		}
		w.trace.logf(traceFault, n, "fault: wiped")
		w.count(Wipes)
		if n.loop != nil {
			n.crash()
		}
		n.wipe()
		w.startLater(n, w.randomAround(w.options.Timeout()))
		return
	}
}

// mayBeMember reports whether a node belongs to the newest committed configuration, or to a later one on any
// node's disk or in its memory. A later configuration counts because it may still be committed. The oracle, the
// simulator's checker, records what is committed and what each disk holds.
func (w *world) mayBeMember(n *node) bool {
	newest := w.oracle.memberships[len(w.oracle.memberships)-1]
	includesNode := func(known raft.MembershipAt) bool {
		_, member := known.Membership.Member(n.id)
		return member && known.Index >= newest.Index
	}
	if includesNode(newest) {
		return true
	}
	for _, other := range w.nodes {
		if slices.ContainsFunc(w.oracle.disks[other.id].memberships, includesNode) ||
			(other.loop != nil && includesNode(other.loop.Membership())) {
			return true
		}
	}
	return false
}
