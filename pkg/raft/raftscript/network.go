package raftscript

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// holdRule delays messages on one directed link.
type holdRule struct {
	link [2]raft.MemberID
	// kinds lists the kinds of message to delay. If it is empty, all are delayed.
	kinds []raft.MessageKind
}

func (h *holdRule) matches(m *raft.Message) bool {
	return h.link == [2]raft.MemberID{m.From, m.To} && (len(h.kinds) == 0 || slices.Contains(h.kinds, m.Kind))
}

// Deliver delivers the messages in flight, and reports whether it delivered or dropped any. Messages to a paused
// node stay in flight.
func (c *Cluster) Deliver() bool {
	c.emit(Event{Kind: RoundEnded})
	defer c.emit(Event{Kind: Delivered})
	batch := c.inFlight
	c.inFlight = nil
	moved := false
	for _, m := range batch {
		n := c.byID(m.To)
		if n.paused {
			c.inFlight = append(c.inFlight, m)
			continue
		}
		moved = true
		if n.core == nil || c.cutLinks[[2]raft.MemberID{m.From, m.To}] {
			continue
		}
		if m.Kind == raft.KindInstallSnapshot {
			// The message has only the snapshot's metadata. Take its content from the checker's record of
			// correct states.
			n.disk.receivedValue = c.checker.values[m.Snapshot.Index]
			c.snapshotSent(&m, true)
		}
		n.core.Step(m)
		c.recordRole(n)
	}
	return moved
}

// snapshotSent reports to the sender of a snapshot whether it arrived.
func (c *Cluster) snapshotSent(m *raft.Message, arrived bool) {
	if from := c.byID(m.From); from.core != nil {
		from.core.SnapshotSent(m.To, arrived)
	}
}

// sendAll sends messages. It drops a message if its link is cut or its receiver is down, and delays it if a
// holdRule matches.
func (c *Cluster) sendAll(messages []raft.Message) {
	for _, m := range messages {
		c.checker.checkSend(c.byID(m.From), &m)
		lost := c.byID(m.To).core == nil || c.cutLinks[[2]raft.MemberID{m.From, m.To}]
		held := slices.ContainsFunc(c.holdRules, func(h holdRule) bool { return h.matches(&m) })
		fate := ""
		switch {
		case lost:
			fate = "  (lost)"
		case held:
			fate = "  (held up)"
		}
		if !c.quiet[m.Kind] {
			c.emit(Event{Kind: Sent, Node: c.nameOf(m.From), Peer: c.nameOf(m.To), Message: &m, Lost: lost})
			c.logf("%s -> %s  %s%s", c.nameOf(m.From), c.nameOf(m.To), messageText(&m), fate)
		}
		switch {
		case lost:
			if m.Kind == raft.KindInstallSnapshot {
				c.snapshotSent(&m, false)
			}
		case held:
			c.held = append(c.held, m)
		default:
			c.inFlight = append(c.inFlight, m)
		}
	}
}
