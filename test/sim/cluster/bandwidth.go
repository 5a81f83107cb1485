package cluster

import (
	"math/rand/v2"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// This file gives links a bandwidth and a queue. As in the real transport, appends, proposals and their replies share
// one ordered connection. The other messages have their own, and don't wait for it.

// messageOverheadBytes is the size of a message without its commands.
const messageOverheadBytes = 32

// logConnection is the part of a link that has a limited bandwidth.
type logConnection struct {
	// busyUntil is when the last queued message will have left the sender.
	busyUntil time.Duration
	// lastArrival is when that message will arrive.
	lastArrival time.Duration
}

// drawBandwidth draws whether links are narrow during the faults, and whether the run has a phase of narrow links.
func (o *Options) drawBandwidth() {
	r := rand.New(rand.NewPCG(o.Seed, 0xba2d))
	if o.Scenario == scenarioNone {
		o.Bandwidth = pick(r, 0, 1000, 4000)
		o.QueueBytes = o.Bandwidth * pick(r, 1, 3)
	}
	// Runs with Floors have too small a history for large values.
	if o.Floors == 0 {
		o.NarrowBandwidth = pick(r, 0, 0, 0, 0, maxBulkValueBytes, maxBulkValueBytes/3)
	}
}

// isThrottled reports whether a message takes a connection with a limited bandwidth.
func (w *world) isThrottled(m *raft.Message) bool {
	switch m.Kind {
	case raft.KindAppendEntries, raft.KindAppendEntriesReply, raft.KindPropose, raft.KindProposeReply:
		return w.bandwidth > 0
	default:
		return false
	}
}

// transferTime returns how long a narrow link needs for a number of bytes.
func (w *world) transferTime(bytes int) time.Duration {
	return w.options.Timeout() * time.Duration(bytes) / time.Duration(w.bandwidth)
}

// sendThrottled schedules a message's delivery behind those that wait for the link. Until the faults end, a full
// queue drops the message.
func (w *world) sendThrottled(l *link, m *raft.Message) {
	wait := max(l.log.busyUntil-w.now, 0)
	if !w.faultsEnded && wait > w.transferTime(w.options.QueueBytes) {
		w.count(QueuesOverflowed)
		return
	}
	l.log.busyUntil = w.now + wait + w.transferTime(messageBytes(m))
	l.log.lastArrival = max(l.log.busyUntil+w.delay(l), l.log.lastArrival+1)
	w.queue.push(event{at: l.log.lastArrival, message: m})
}

// messageBytes returns the size of a message on a link.
func messageBytes(m *raft.Message) int {
	bytes := messageOverheadBytes
	for i := range m.Entries {
		bytes += len(m.Entries[i].Data)
	}
	for i := range m.Proposals {
		bytes += len(m.Proposals[i].Data)
	}
	return bytes
}
