package replica

import "github.com/conclave-dev/conclave/pkg/raft"

// Each round of replication costs every member a sync, some system calls and many wake-ups, whatever its size. So a
// busy member collects new proposals until its previous ones are through, and the batches grow with the load. The
// leader does that with its own and the forwarded proposals, so that one round carries the writes of all members. A
// limit on the appends in flight wouldn't do that: the leader would still sync, and reply, for each arrival.
//
// Between distant members, many proposals are in flight although no member is busy, and collecting would only add to
// each hop. So a member collects only while it sees rounds that are shorter than the longest wait.

const (
	// defaultBusyProposals is the default of LoopOptions.BusyProposals. With it, a few writers never wait.
	defaultBusyProposals = 8
	// maxBatchTicks limits the wait, so that a lost reply or a slow state machine stops nothing.
	maxBatchTicks = 2
	// fullBatchBytes is the size from which a batch gains nothing by growing. A batch never outlasts the pass of the
	// loop in which it reaches this size.
	fullBatchBytes = 256 << 10
	// quickRoundTicks is for how long one quick round shows that the members are near.
	quickRoundTicks = 200
)

// batch holds the forwarded proposals of the next round. This member's own proposals wait in proposals.queued.
type batch struct {
	// forwarded holds the other members' KindPropose messages, in order of arrival.
	forwarded []raft.Message
	// bytes is the size of the new proposals, both forwarded and own.
	bytes int64
	// startTick is the tick at which the previous batch left.
	startTick uint64
}

// addForwarded adds a KindPropose message. To the core, that is like a delay in the network.
func (b *batch) addForwarded(m raft.Message) {
	b.forwarded = append(b.forwarded, m)
	b.bytes += payloadBytes(&m)
}

// roundTimer notices quick rounds. A follower's round ends with the leader's reply, and a leader's round when it has
// applied the entries.
type roundTimer struct {
	// nearUntilTick is the tick from which the last quick round no longer counts.
	nearUntilTick uint64
	// The leader times one batch at a time. It ends at timedIndex, which is otherwise 0, and left at timedTick.
	timedIndex raft.Index
	timedTick  uint64
}

// record records a round from startTick to nowTick.
func (t *roundTimer) record(startTick, nowTick uint64) {
	if nowTick-startTick < maxBatchTicks {
		t.nearUntilTick = nowTick + quickRoundTicks
	}
}

// flushBatch passes the collected proposals to the core, unless they should wait for more.
func (l *Loop) flushBatch() {
	b, rounds, now := &l.batch, &l.rounds, l.proposals.ticks
	if rounds.timedIndex != 0 && l.applied >= rounds.timedIndex {
		rounds.record(rounds.timedTick, now)
		rounds.timedIndex = 0
	}
	isEmpty := len(b.forwarded)+len(l.proposals.queued) == 0
	if isEmpty || l.IsCollecting() {
		return
	}
	last := l.core.LastIndex()
	for _, m := range b.forwarded {
		l.core.Step(m)
	}
	*b = batch{startTick: now}
	l.flushProposals()
	if rounds.timedIndex == 0 && l.core.LastIndex() > last {
		rounds.timedIndex, rounds.timedTick = l.core.LastIndex(), now
	}
}

// IsCollecting reports whether proposals are waiting for others, to share a round of replication with them.
func (l *Loop) IsCollecting() bool {
	b, now := &l.batch, l.proposals.ticks
	mayGrow := b.bytes > 0 && b.bytes < fullBatchBytes && now-b.startTick < maxBatchTicks
	return mayGrow && now < l.rounds.nearUntilTick && l.proposalsInFlight() >= l.options.BusyProposals
}

// proposalsInFlight returns the size of the earlier batches that aren't through. On the leader, those are the entries
// that it hasn't applied. On a follower, they are the proposals that the leader hasn't replied to.
func (l *Loop) proposalsInFlight() int {
	if l.Leader() == l.proposals.member {
		return int(l.core.LastIndex() - l.applied)
	}
	return len(l.proposals.byAttempt)
}
