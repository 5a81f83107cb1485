package transport

import (
	"context"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// queueItem is a message in a send queue. The zero item carries no message, and only asks for the connection to
// be opened.
type queueItem struct {
	message raft.Message
	// entries holds the message's entries, shared with messages to other peers. It is nil if there are none.
	entries *wire.Entries
	bytes   int
}

// messageOverheadBytes is the assumed size of a message without its payload.
const messageOverheadBytes = 256

// sizeBytes estimates a message's size, for the queue limits.
func sizeBytes(m *raft.Message) int {
	size := messageOverheadBytes
	for i := range m.Entries {
		size += m.Entries[i].SizeBytes()
	}
	for i := range m.Proposals {
		size += messageOverheadBytes + len(m.Proposals[i].Data)
	}
	// Results and reads are small and of one size.
	return size + 32*len(m.Results) + 16*len(m.Reads)
}

// overflowPolicy says which message a full queue drops.
type overflowPolicy int

const (
	// dropOldest suits heartbeats, votes and reads, where a newer message supersedes older ones.
	dropOldest overflowPolicy = iota
	// dropNewest suits appends: dropping an older one would leave a gap, and a follower rejects every append
	// after a gap. It also serves proposals in order of arrival.
	dropNewest
)

// queue is the send queue of one link. Its owner is the goroutine that drains it (link.run), which runs only
// while the link is in use.
type queue struct {
	maxMessages int
	maxBytes    int
	overflow    overflowPolicy
	// budget limits the bytes of entries and proposals in the queues of all peers together.
	budget *budget
	// wake holds a token when something was pushed.
	wake chan struct{}

	mu    sync.Mutex
	items []queueItem
	// spare is the previous batch's slice, kept for reuse.
	spare []queueItem
	bytes int
	// owned is set while the queue has an owner.
	owned bool
	// bulkWaiting and bulkWriting are the bytes that count against the budget, in items and in the batch being
	// written. Only "bulk" messages count, which are those with entries or proposals.
	bulkWaiting, bulkWriting int
	// gapEnd is the last entry of the previous append, if push has dropped that append. Otherwise it is zero.
	gapEnd raft.LogPosition
}

func newQueue(maxMessages, maxBytes int, o overflowPolicy, b *budget) *queue {
	return &queue{maxMessages: maxMessages, maxBytes: maxBytes, overflow: o, budget: b, wake: make(chan struct{}, 1)}
}

// push adds item, unless the limits forbid it. It returns the number of dropped messages, which may include
// item. If start is true, the caller must start the owner.
func (q *queue) push(item queueItem) (dropped int, start bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.overflow == dropOldest {
		for len(q.items) > 0 && q.full(item.bytes) {
			q.bytes -= q.items[0].bytes
			q.bulkWaiting -= q.items[0].bulkBytes()
			dropped += countMessages(q.items[:1])
			q.items[0] = queueItem{}
			q.items = q.items[1:]
		}
	}
	mustDrop := q.full(item.bytes) || q.overBudget(&item) || q.followsGap(&item.message)
	q.recordGap(item.message.Entries, mustDrop)
	if mustDrop {
		return dropped + 1, false
	}
	q.items = append(q.items, item)
	q.bytes += item.bytes
	q.bulkWaiting += item.bulkBytes()
	select {
	case q.wake <- struct{}{}:
	default:
	}
	start = !q.owned
	q.owned = true
	return dropped, start
}

// followsGap reports whether m's entries continue the entries of a dropped append. They would cross the link only to be
// rejected. An empty append passes, so that its rejection notifies the leader of the gap.
func (q *queue) followsGap(m *raft.Message) bool {
	prev := raft.LogPosition{Index: m.LogIndex, Term: m.LogTerm}
	return len(m.Entries) > 0 && q.gapEnd.Index != 0 && prev == q.gapEnd
}

// recordGap updates gapEnd for a message with these entries.
func (q *queue) recordGap(entries []raft.Entry, dropped bool) {
	if len(entries) == 0 {
		return
	}
	q.gapEnd = raft.LogPosition{}
	if dropped {
		last := &entries[len(entries)-1]
		q.gapEnd = raft.LogPosition{Index: last.Index, Term: last.Term}
	}
}

// requestConnection pushes an empty item, unless a message is queued already. It reports whether the caller must
// start the owner.
func (q *queue) requestConnection() (start bool) {
	if messages, _ := q.size(); messages > 0 {
		return false
	}
	_, start = q.push(queueItem{})
	return start
}

// isMessage reports whether the item carries a message.
func (item *queueItem) isMessage() bool { return item.message.Kind != 0 }

// countMessages returns how many of items are messages.
func countMessages(items []queueItem) (n int) {
	for i := range items {
		if items[i].isMessage() {
			n++
		}
	}
	return n
}

// full reports whether a message of the given size would exceed a limit. An empty queue accepts any size.
func (q *queue) full(bytes int) bool {
	return len(q.items) >= q.maxMessages || (len(q.items) > 0 && q.bytes+bytes > q.maxBytes)
}

// take waits for items, and removes and returns all of them. It returns nil if ctx ends or the idle timeout
// passes first. The batch is valid until it is passed to recycle.
func (q *queue) take(ctx context.Context, idle time.Duration) []queueItem {
	timer := time.NewTimer(idle)
	defer timer.Stop()
	for ctx.Err() == nil {
		if batch := q.swap(); len(batch) > 0 {
			return batch
		}
		select {
		case <-q.wake:
		case <-timer.C:
			return q.swap()
		case <-ctx.Done():
		}
	}
	return nil
}

// swap removes and returns all queued items, without waiting.
func (q *queue) swap() []queueItem {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.items) == 0 {
		return nil
	}
	batch := q.items
	q.items = q.spare[:0]
	q.spare = nil
	q.bytes = 0
	q.bulkWriting = q.bulkWaiting
	q.bulkWaiting = 0
	return batch
}

// recycle gives a batch's memory back after use.
func (q *queue) recycle(batch []queueItem) {
	clear(batch)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.spare = batch[:0]
	q.bulkWriting = 0
}

// release ends ownership if the queue is empty, and reports whether it did. Otherwise the owner must continue,
// because push started no other owner for those items.
func (q *queue) release() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.owned = len(q.items) > 0
	return !q.owned
}

// isOwned reports whether a goroutine is draining the queue.
func (q *queue) isOwned() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.owned
}

// clear empties the queue, and returns the number of dropped messages.
func (q *queue) clear() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := countMessages(q.items)
	clear(q.items)
	q.items = q.items[:0]
	q.bytes = 0
	q.bulkWaiting = 0
	return n
}

// size returns the number and total size of the queued messages.
func (q *queue) size() (messages, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return countMessages(q.items), q.bytes
}
