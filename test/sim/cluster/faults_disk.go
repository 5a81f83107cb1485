package cluster

import (
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// mayLoseEntries reports whether the simulator may make n's disk lose acknowledged entries. If two of three
// voters lost entries, the cluster couldn't determine what was committed, and would be right to stop. So such disks
// must remain a minority of the voters, in every configuration that may take effect.
func (w *world) mayLoseEntries(n *node) bool {
	for _, m := range w.possibleMemberships() {
		// Outgoing holds the old voters of a joint configuration, and is otherwise empty.
		for _, voterSet := range [][]raft.MemberID{m.Voters, m.Outgoing} {
			faulty := 0
			for _, id := range voterSet {
				// beforeLoss is set while a disk hasn't recovered the entries that it lost.
				if id == n.id || w.oracle.disks[id].beforeLoss != nil {
					faulty++
				}
			}
			if slices.Contains(voterSet, n.id) && 2*faulty >= len(voterSet) {
				return false
			}
		}
	}
	return true
}

// possibleMemberships returns the configurations that are or may come into effect: the newest committed one, and
// all later ones that are in a node's memory, on its disk, or among its lost entries.
func (w *world) possibleMemberships() []*raft.Membership {
	newest := &w.oracle.memberships[len(w.oracle.memberships)-1]
	all := []*raft.Membership{&newest.Membership}
	add := func(known *raft.MembershipAt) {
		if known.Index > newest.Index {
			all = append(all, &known.Membership)
		}
	}
	for _, n := range w.nodes {
		for disk := w.oracle.disks[n.id]; disk != nil; disk = disk.beforeLoss {
			for i := range disk.memberships {
				add(&disk.memberships[i])
			}
		}
		if n.loop != nil {
			active := n.loop.Membership()
			add(&active)
		}
	}
	return all
}

// hasFaultyDisk reports whether any disk has lost entries and not yet recovered them.
func (w *world) hasFaultyDisk() bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return w.oracle.disks[n.id].beforeLoss != nil })
}

// loseEntries crashes a node, and either removes the end of its log or replaces the log with an older copy. The
// node restarts after d.
func (w *world) loseEntries(n *node, d time.Duration) {
	n.crash()
	o, disk := &w.oracle, w.oracle.disks[n.id]
	if disk.oldCopy != nil && w.chance(0.3) {
		// Forget reverts the log to the copy that an earlier start of the node saved.
		n.must(n.disk.Forget())
		o.recordLoss(n, disk.oldCopy)
	} else if last := disk.last(); last > n.base {
		// Lose the last 1 to 12 entries, but none that was already compacted.
		extraLost := min(raft.Index(w.random.IntN(12)), last-n.base-1)
		from := last - extraLost
		n.must(n.disk.LoseFrom(from))
		rest := disk.clone()
		rest.truncate(from)
		o.recordLoss(n, rest)
	}
	w.startLater(n, d)
}

// fillDisk makes a node's disk full or low on space, for duration d.
func (w *world) fillDisk(n *node, d time.Duration) {
	n.setSpace(pick(w.random, raft.SpaceLow, raft.SpaceFull, raft.SpaceFull))
	disk := n.disk
	w.after(d, func() {
		// A wipe may have replaced the disk meanwhile.
		if n.disk == disk {
			n.setSpace(raft.SpacePlenty)
		}
	})
}

// setSpace sets the disk's free space. A running node learns of it after a short delay, because storage measures
// space in the background.
func (n *node) setSpace(space raft.Space) {
	if n.space == space {
		return
	}
	n.space = space
	if n.loop != nil {
		n.after(n.w.randomUpTo(100*time.Millisecond), func() { n.handle(replica.SpaceMeasured{Space: n.space}) })
	}
}
