package transport

import (
	"sync/atomic"

	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// budget divides Options.SendBytes equally among the log connections in use, which carry entries and proposals.
// A stalled peer thus can't use up the others' shares.
type budget struct {
	// bytes is the total; 0 means no limit.
	bytes int
	// users counts the connections that have a share.
	users atomic.Int64
}

// allows reports whether one connection may hold that many bytes.
func (b *budget) allows(bytes int) bool {
	return b.bytes == 0 || bytes <= b.bytes/int(max(b.users.Load(), 1))
}

// joinBudget gives a log connection its share when it gets a message. A connection that is only
// kept open has no share, so a follower can spend its whole budget on the leader.
func (l *link) joinBudget() {
	if l.purpose != wire.PurposeLog {
		return
	}
	hadShare := l.hasBudgetShare.Swap(true)
	if !hadShare {
		l.transport.budget.users.Add(1)
	}
}

// leaveBudget returns the share of an idle connection.
func (l *link) leaveBudget() {
	hadShare := l.hasBudgetShare.Swap(false)
	if hadShare {
		l.transport.budget.users.Add(-1)
	}
}

// bulkBytes is the item's weight in the budget. Only messages with entries or
// proposals count: dropping an acknowledgement would free almost nothing.
func (item *queueItem) bulkBytes() int {
	if len(item.message.Entries)+len(item.message.Proposals) == 0 {
		return 0
	}
	return item.bytes
}

// overBudget reports whether item exceeds the queue's share. One message may
// always wait, whatever its size.
func (q *queue) overBudget(item *queueItem) bool {
	bulk := item.bulkBytes()
	return bulk > 0 && q.bulkWaiting > 0 && !q.budget.allows(q.bulkWriting+q.bulkWaiting+bulk)
}
