package peers

import (
	"sync/atomic"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// Sender returns the replica's Sender: the transport, with a count of resent bytes. Call it after Listen.
func (n *Network) Sender() replica.Sender {
	return &resendCounter{Sender: n.Transport, bytes: &n.resentBytes, sent: map[raft.MemberID]sentRange{}}
}

// ResentBytes returns the size of the commands that this node has passed to the transport again, for the same peer
// and in the same term.
func (n *Network) ResentBytes() uint64 { return n.resentBytes.Load() }

// resendCounter is a Sender that counts the bytes of repeated entries and proposals. Only the replica's loop calls
// Send, so it needs no lock.
type resendCounter struct {
	replica.Sender
	bytes *atomic.Uint64
	term  raft.Term
	// sent holds a range for each member that was sent a command in term.
	sent map[raft.MemberID]sentRange
}

// sentRange is a range of log indexes on a leader, and of the proposals' sequence numbers on a follower.
type sentRange struct{ first, last uint64 }

// Send implements replica.Sender.
func (c *resendCounter) Send(messages []raft.Message) {
	c.Sender.Send(messages)
	for i := range messages {
		m := &messages[i]
		if m.Term > c.term {
			c.term = m.Term
			clear(c.sent)
		}
		if m.Term == c.term && len(m.Entries)+len(m.Proposals) > 0 {
			c.count(m)
		}
	}
}

// count adds the commands that m repeats to the counter, and the others to its receiver's range.
func (c *resendCounter) count(m *raft.Message) {
	sent := c.sent[m.To]
	record := func(number uint64, command []byte) {
		switch {
		case sent.first == 0:
			sent = sentRange{first: number, last: number}
		case number > sent.last:
			sent.last = number
		case number >= sent.first:
			c.bytes.Add(uint64(len(command)))
		default:
			// The member catches up from an earlier entry, so the range starts over.
			sent = sentRange{first: number, last: number}
		}
	}
	for i := range m.Entries {
		record(uint64(m.Entries[i].Index), m.Entries[i].Data)
	}
	for i := range m.Proposals {
		record(m.Proposals[i].Origin.Sequence, m.Proposals[i].Data)
	}
	c.sent[m.To] = sent
}
