package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/test/e2e/history"
)

// This file simulates restoring all disks from backups of different moments. A second world replays the seed,
// and then commits more entries. A minority of the voters gets its disks from the end of that world, and the
// other nodes keep their older disks. The older majority starts first and commits different entries. So the
// second world's extra entries are lost, and the newer disks are "forked".
//
// The ordinary checks follow the majority's history, and exempt a forked node until it installs a snapshot.
// Until then the node must not acknowledge entries, campaign, or answer a client. It must save a copy of its
// whole state before the snapshot replaces that state.

// forkedDisk describes a disk from the history that the restore has lost.
type forkedDisk struct {
	// last is the last index of that history.
	last raft.Index
	// saved is set once the node has saved its state.
	saved bool
}

// idleTicks is how long a cluster idles before its disks are copied. An idle core saves its commit index after
// 100 ticks, so by then every member's disk has the final commit index.
const idleTicks = 150

// idleWaitsMax limits the wait for an idle cluster, in multiples of idleTicks.
const idleWaitsMax = 20

// drawForkChecks draws which nodes check for forked histories, and whether the run has a restore phase.
func (o *Options) drawForkChecks() {
	r := rand.New(rand.NewPCG(o.Seed, 0xf04c))
	// A node that checks for a fork also finds the index at which its log agrees with the leader's, so the
	// leader rarely has to probe for that index. To test the probing too, some runs turn the check off on some
	// or all nodes. A restore needs the check on every node.
	o.UncheckedNodes = pick(r, 0, 0, 0, 1, 2, maxNodes, maxNodes)
	o.RestoreDisks = o.UncheckedNodes == 0 && r.IntN(3) == 0
}

// restoreDisks runs the restore phase on a cluster that has settled.
func (w *world) restoreDisks() {
	voters := w.leader().loop.Membership().Membership.Voters
	// With fewer than three voters, the others can't form a majority without the forked node.
	if len(voters) < 3 {
		return
	}
	lost := w.lostHistory()
	w.trace.logf(traceFault, nil, "all disks are restored")
	w.crashAll()
	// A boot number must identify one process start, and the newer disks have seen the second world's. So
	// continue from its count.
	w.boots = lost.boots
	// Give a random minority of the voters the newer disks.
	var newer []*node
	count := 1 + w.random.IntN((len(voters)-1)/2)
	for _, i := range w.random.Perm(len(voters))[:count] {
		n := w.node(voters[i])
		n.disk = lost.node(n.id).disk
		n.forked = &forkedDisk{last: lost.oracle.commitIndex()}
		newer = append(newer, n)
	}
	// The majority runs alone through one or two restarts, and so commits entries that the newer disks lack.
	for range pick(w.random, 1, 1, 2) {
		w.restartAllExcept(newer)
		w.writeAtLeader(pick(w.random, 0, 0, 1, 3, 20))
	}
	w.runUntil(w.now + 2*w.options.Timeout())
	for _, n := range newer {
		n.start()
	}
	w.awaitRepair(newer)
	w.requireProgress()
}

// lostHistory returns the second world, stopped. It reproduces this world's history by running the same seed,
// and then commits the entries that the restore will lose.
func (w *world) lostHistory() *world {
	lost := newWorld(Draw(w.options.Seed), nil)
	lost.runSafetyAndLiveness()
	// From here on, the two worlds must make different random choices.
	lost.random = rand.New(rand.NewPCG(w.random.Uint64(), 2))
	// Each restart forces an election. If both worlds happen to hold the same number of elections, the two
	// histories have equal terms, and terms alone can't reveal the fork.
	for range pick(w.random, 0, 1, 1, 3) {
		lost.restartAllExcept(nil)
	}
	lost.writeAtLeader(pick(w.random, 1, 3, 20))
	lost.await("equal logs", func() bool { return lost.leader() != nil && lost.settled(lost.leader()) })
	lost.idle()
	for _, member := range lost.leader().loop.Membership().Membership.Members {
		if saved := lost.oracle.disks[member.ID].hardState.Commit; saved != lost.oracle.commitIndex() {
			w.fail("the idle %v has saved commit index %d, want %d", lost.node(member.ID), saved, lost.oracle.commitIndex())
		}
	}
	lost.crashAll()
	return lost
}

// idle runs until no entry has been committed for idleTicks. A client of the safety phase may still retry a write.
func (w *world) idle() {
	committed := w.oracle.commitIndex()
	idleSince := w.now
	deadline := w.now + idleWaitsMax*idleTicks*w.options.Tick
	for w.now < idleSince+idleTicks*w.options.Tick {
		if w.now >= deadline {
			w.fail("the cluster keeps committing entries without clients:\n%s", w.describeNodes(nil))
		}
		w.runUntil(w.now + w.options.Tick)
		if w.oracle.commitIndex() != committed {
			committed = w.oracle.commitIndex()
			idleSince = w.now
		}
	}
}

func (w *world) crashAll() {
	for _, n := range w.nodes {
		if n.loop != nil {
			n.crash()
		}
	}
	// No message or planned restart outlives the whole cluster.
	w.queue.events = nil
}

// restartAllExcept crashes all nodes, starts those that aren't in absent, and waits until they have committed an
// entry.
func (w *world) restartAllExcept(absent []*node) {
	w.crashAll()
	before := w.oracle.commitIndex()
	for _, n := range w.nodes {
		if !slices.Contains(absent, n) {
			n.start()
		}
	}
	w.await("a commit after the restart", func() bool { return w.oracle.commitIndex() > before })
}

// writeAtLeader makes a number of writes, one after the other.
func (w *world) writeAtLeader(writes int) {
	c := newClient(w)
	w.clients = append(w.clients, c)
	for range writes {
		w.await("a leader", func() bool { return w.leader() != nil })
		w.sequence++
		put := history.Operation{Worker: c.number, Kind: history.Put, Key: "k1", Value: fmt.Sprintf("r%d", w.sequence)}
		c.startOperation(w.leader(), &request{Operation: put})
		w.await("the result of a write", func() bool { return c.current == nil })
	}
}

// await runs the world until a condition holds.
func (w *world) await(what string, done func() bool) {
	deadline := w.now + 2*livenessTimeouts*w.options.Timeout() + w.catchUpTime()
	for !done() {
		if w.now >= deadline {
			w.fail("the run timed out waiting for %s:\n%s", what, w.describeNodes(nil))
		}
		w.runUntil(w.now + w.options.Tick)
	}
}

// awaitRepair waits until the nodes have the leader's history. It sends each node a read, and sends no writes.
func (w *world) awaitRepair(nodes []*node) {
	for _, n := range nodes {
		c := newClient(w)
		w.clients = append(w.clients, c)
		c.startOperation(n, &request{Operation: history.Operation{Worker: c.number, Kind: history.Get, Key: "k1"}})
	}
	w.await("the repair of the forks", func() bool {
		return !slices.ContainsFunc(nodes, func(n *node) bool { return n.forked != nil })
	})
}

// checkForkedEffects checks the effects of a node whose disk has the lost history.
func (o *oracle) checkForkedEffects(n *node, effects *replica.Effects) {
	for _, m := range effects.Send {
		switch {
		case m.Kind == raft.KindAppendEntriesReply && !m.Reject:
			o.w.fail("%v acknowledges index %d of a forked history", n, m.LogIndex)
		case m.Kind == raft.KindRequestVote:
			o.w.fail("%v campaigns with a forked history", n)
		}
	}
	for _, a := range effects.Answers {
		if a.Err == nil {
			o.w.fail("%v answers a client at index %d of a forked history", n, a.Index)
		}
	}
}

// saveFork simulates saving a copy of a forked node's state, which must include the whole lost history. After a
// random delay, it notifies the node that the copy is saved.
func (n *node) saveFork() {
	if index := raft.Index(n.machine.View().Index); index != n.forked.last {
		n.w.fail("%v saves its forked state at index %d, want %d", n, index, n.forked.last)
	}
	n.after(n.w.randomUpTo(n.w.options.Timeout()), func() {
		n.w.count(ForksSaved)
		n.forked.saved = true
		n.handle(replica.ForkSaved{})
	})
}

// endFork returns a node to the ordinary oracles, when it installs a snapshot.
func (n *node) endFork() {
	// A leader that has compacted its log beyond the node's last index can't compare the two logs. It sends a
	// snapshot as it would to any lagging member, so in that case the node need not have saved its state.
	compacted := slices.ContainsFunc(n.w.nodes, func(other *node) bool {
		return other != n && other.base > n.forked.last
	})
	if !n.forked.saved && !compacted {
		n.w.fail("%v replaces its forked state without saving it", n)
	}
	n.forked = nil
}
