package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// link is one direction between two nodes.
type link struct {
	// cutUntil is when messages pass again.
	cutUntil time.Duration
	// slowUntil is when the extra delays below end.
	slowUntil time.Duration
	// extraJitter is the maximum random delay added to each message.
	extraJitter time.Duration
	// extraDelay is a fixed delay added to each message.
	extraDelay time.Duration
	// lastArrival is when the latest message will arrive. It is used only with Options.InOrder.
	lastArrival time.Duration
	// log is used only while the bandwidth is limited.
	log logConnection
}

func (w *world) link(from, to *node) *link { return &w.links[from.slot][to.slot] }

// isCut reports whether the link from one node to another drops all messages.
func (w *world) isCut(from, to *node) bool { return w.link(from, to).cutUntil > w.now }

// isolate cuts all links between a node and the others for a while.
func (w *world) isolate(n *node, d time.Duration) {
	for _, other := range w.nodes {
		if other != n {
			w.cutLink(n, other, d)
			w.cutLink(other, n, d)
		}
	}
}

// cutLink cuts one direction for a while.
func (w *world) cutLink(from, to *node, d time.Duration) {
	l := w.link(from, to)
	l.cutUntil = max(l.cutUntil, w.now+d)
}

// delay draws how long a message takes.
func (w *world) delay(l *link) time.Duration {
	d := w.randomUpTo(w.options.Delay)
	if l.slowUntil > w.now {
		d += l.extraDelay + w.randomUpTo(l.extraJitter)
	}
	if w.chance(w.options.TailChance) && !w.faultsEnded {
		d += w.randomUpTo(w.options.TailDelay)
	}
	if w.options.InOrder {
		// Arrive at least 1 ns after the link's previous message.
		d = max(d, l.lastArrival+1-w.now)
		l.lastArrival = w.now + d
	}
	return d
}

// send schedules a message's delivery, and may drop or duplicate it. It never duplicates a Propose, because real
// transports don't.
func (w *world) send(from *node, m *raft.Message) {
	to := w.node(m.To)
	w.trace.message(traceSent, from, m)
	if to == nil {
		return
	}
	w.checkSentOnce(from, m)
	l := w.link(from, to)
	copies := 1
	switch {
	case w.isCut(from, to):
		w.count(MessagesCut)
		return
	// Once the faults have ended, no message is dropped or duplicated.
	case w.faultsEnded:
	case w.chance(w.options.Drop):
		w.count(MessagesDropped)
		return
	case m.Kind != raft.KindPropose && w.chance(w.options.Repeat):
		w.count(MessagesRepeated)
		copies = 2
	}
	for range copies {
		if w.isThrottled(m) {
			w.sendThrottled(l, w.shorten(m))
			continue
		}
		w.queue.push(event{at: w.now + w.delay(l), message: w.shorten(m)})
	}
}

// shorten sometimes removes entries from the end of an AppendEntries message. Raft allows a leader to send fewer
// entries than it has, but the core rarely does. If entries 5 to 8 are cut to 5 and 6, the follower sees a gap
// before entry 9, as if the messages had been reordered.
func (w *world) shorten(m *raft.Message) *raft.Message {
	hasEntries := m.Kind == raft.KindAppendEntries && len(m.Entries) > 0
	if !hasEntries || w.faultsEnded || !w.chance(w.options.Shorten) {
		return m
	}
	w.count(MessagesShortened)
	short := *m
	short.Entries = m.Entries[:w.random.IntN(len(m.Entries))]
	return &short
}

// canReach reports whether a message can get from one node to another now. It can't if either node has been wiped
// (it is nil), the receiver is down (it has no loop), or the link is cut.
func (w *world) canReach(from, to *node) bool {
	if from == nil || to == nil {
		return false
	}
	return to.loop != nil && !w.isCut(from, to)
}

// deliver passes a message to its receiver, or queues it while the receiver is paused. It drops the message if
// the receiver is out of reach.
func (w *world) deliver(m *raft.Message) {
	from, to := w.node(m.From), w.node(m.To)
	if !w.canReach(from, to) {
		w.trace.message(traceLost, to, m)
		return
	}
	if to.paused {
		if len(to.deferred) < maxDeferred {
			incarnation := to.incarnation
			to.deferred = append(to.deferred, func() {
				if to.incarnation == incarnation {
					to.receive(m)
				}
			})
		}
		return
	}
	to.receive(m)
}

// maxDeferred is the queue length at which a paused node drops messages. A real replica's queue is bounded too.
const maxDeferred = 4096

var errStreamBroken = errors.New("the stream broke")

// stream transfers the sender's snapshot and then delivers m. The transfer takes time and may fail.
func (w *world) stream(from *node, m raft.Message) {
	w.count(Streams)
	w.trace.message(traceSent, from, &m)
	meta, file, err := from.storage.OpenSnapshot()
	if err != nil {
		w.fail("%v announces a snapshot and has none: %v", from, err)
	}
	m.Snapshot = &meta
	to, toIncarnation := w.node(m.To), 0
	if to != nil {
		toIncarnation = to.incarnation
	}
	reportToSender := func(err error) {
		if err != nil {
			w.count(StreamsFailed)
		}
		from.handle(replica.SnapshotSent{To: m.To, Err: err})
	}
	transferTime := w.randomUpTo(w.options.Delay) * 4
	// arrive stores the snapshot at the receiver.
	arrive := func() error {
		if w.node(m.To) != to || to.incarnation != toIncarnation {
			return errStreamBroken // The receiver was wiped, or has exited, during the transfer.
		}
		if to.paused || to.space == raft.SpaceFull || w.isCut(from, to) {
			return errStreamBroken
		}
		if err := to.storage.ReceiveSnapshot(context.Background(), meta, file); err != nil {
			w.fail("%v can't store a snapshot that arrived whole: %v", to, err)
		}
		to.receive(&m)
		return nil
	}
	switch {
	case !w.canReach(from, to):
		from.after(transferTime, func() { reportToSender(errStreamBroken) })
	case w.faultsEnded || !w.chance(w.options.FailStream):
		from.after(transferTime, func() { reportToSender(arrive()) })
	default:
		from.after(transferTime, func() { reportToSender(errStreamBroken) })
		if w.chance(0.5) {
			// The sender sees a failure, but the receiver still processes the snapshot later.
			to.after(transferTime+w.randomUpTo(4*w.options.Timeout()), func() {
				if arrive() == nil {
					w.count(StreamsLate)
				}
			})
		}
	}
}
