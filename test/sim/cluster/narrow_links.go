package cluster

import (
	"maps"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/test/e2e/history"
)

// This file simulates large values on links that are narrow but lose nothing, and followers whose disks are slow. A
// value then needs many heartbeat intervals to be acknowledged. The cluster must keep its leader, and no link may
// carry a command twice.

const (
	// maxBulkValueBytes is the size of the largest value.
	maxBulkValueBytes = 12 << 10
	// bulkWriters is the number of clients that write at the same time.
	bulkWriters = 3
)

// crossing is one command on one link.
type crossing struct {
	from, to raft.MemberID
	// index and session identify an entry. A follower that restarts has lost messages, and gets a new session.
	index   raft.Index
	session uint64
	// sequence and restores identify a forwarded proposal. A member must repeat its proposals after it has restored a
	// snapshot, because it can't see whether the snapshot includes them.
	sequence uint64
	restores int
}

// narrowAllLinks runs the phase of narrow links on a cluster that has settled.
func (w *world) narrowAllLinks() {
	// Let the delayed messages and writes of earlier faults end, because they may still replace the leader.
	w.await("idle disks", w.disksAreIdle)
	w.runUntil(w.now + 5*w.options.Timeout())
	w.requireProgress()
	leader := w.leader()
	term := leader.loop.Status().Term
	w.options.RequestTimeout = livenessTimeouts * w.options.Timeout()
	lagging := w.letFollowerLag(leader)

	w.trace.logf(traceFault, nil, "fault: every link carries %d B in a timeout", w.options.NarrowBandwidth)
	w.count(FaultAllLinksNarrow)
	w.bandwidth = w.options.NarrowBandwidth
	w.crossings = map[crossing]raft.RequestID{}
	w.setMinSync(w.randomUpTo(3 * time.Duration(w.options.HeartbeatTicks) * w.options.Tick))
	leader.minSync = 0
	if lagging != nil {
		lagging.start()
	}
	for range 2 {
		w.writeBulkValues(leader)
		w.await("all members to catch up", func() bool { return w.settled(leader) })
		if s := leader.loop.Status(); s.Term != term || s.Leader != leader.id {
			w.fail("narrow links cost %v the leadership of term %d:\n%s", leader, term, w.describeNodes(nil))
		}
	}

	w.bandwidth = 0
	w.crossings = nil
	w.setMinSync(0)
	w.requireProgress()
}

// letFollowerLag may stop a follower that the quorum can spare, and writes without it. It returns that node, or nil.
func (w *world) letFollowerLag(leader *node) *node {
	follower := w.randomMember(leader)
	if follower == leader || len(leader.loop.Status().Membership.Voters) < 3 {
		return nil
	}
	follower.stop()
	w.writeAtLeader(2)
	w.runUntil(w.now + w.options.Timeout())
	return follower
}

// randomMember returns a random node of the leader's configuration.
func (w *world) randomMember(leader *node) *node {
	return w.node(pick(w.random, leader.loop.Status().Membership.Members...).ID)
}

// writeBulkValues writes large values through random members at once, and waits until each write has a known outcome.
func (w *world) writeBulkValues(leader *node) {
	var writes []*operation
	for range bulkWriters {
		c := newClient(w)
		w.clients = append(w.clients, c)
		put := history.Operation{Worker: c.number, Kind: history.Put, Key: "k1", Value: c.bulkValue()}
		c.startOperation(w.randomMember(leader), &request{Operation: put})
		writes = append(writes, c.current)
	}
	w.await("the results of large writes", func() bool {
		return !slices.ContainsFunc(writes, func(op *operation) bool { return !op.ended })
	})
	for _, op := range writes {
		if op.record.Outcome == history.Unknown {
			w.fail("on narrow links, a write through %v ends with %q", op.node, op.record.Error)
		}
	}
}

// bulkValue returns a unique value of random size, which compression shrinks little.
func (c *client) bulkValue() string {
	letters := make([]byte, c.w.random.IntN(maxBulkValueBytes))
	for i := range letters {
		letters[i] = byte('A' + c.w.random.IntN('z'-'A'))
	}
	return c.smallValue() + string(letters)
}

// checkSentOnce fails the run if a message repeats a command on its link, during the phase of narrow links.
func (w *world) checkSentOnce(from *node, m *raft.Message) {
	if w.crossings == nil {
		return
	}
	record := func(c crossing, attempt raft.RequestID, command []byte) {
		if _, crossed := w.crossings[c]; crossed && len(command) > 0 {
			w.fail("%v sends %d bytes to %s again, although nothing was lost", from, len(command), memberText(m.To))
		}
		w.crossings[c] = attempt
	}
	for _, e := range m.Entries {
		record(crossing{from: m.From, to: m.To, index: e.Index, session: m.Session}, raft.RequestID{}, e.Data)
	}
	for _, p := range m.Proposals {
		record(crossing{from: m.From, to: m.To, sequence: p.Origin.Sequence, restores: from.restores}, p.ID, p.Data)
	}
	// An overloaded leader discards the proposal. Its sender must repeat it if an earlier attempt may be in the log.
	for _, result := range m.Results {
		if result.Reason == raft.ReasonOverloaded {
			maps.DeleteFunc(w.crossings, func(_ crossing, attempt raft.RequestID) bool { return attempt == result.ID })
		}
	}
}
