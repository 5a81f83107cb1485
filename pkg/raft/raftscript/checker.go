package raftscript

import (
	"fmt"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// safetyChecker checks Raft's safety properties from outside the cores. It observes role changes, messages,
// disks and applied entries, and doesn't rely on a core's own view of its log.
type safetyChecker struct {
	leaders map[raft.Term]raft.MemberID
	votes   map[voteKey]raft.MemberID
	// history holds the first entry that any node applied at each index.
	history map[raft.Index]raft.Entry
	// values holds the correct value of the state machine, a single register, after each index.
	values map[raft.Index]string
	// violations lists the failures since the last call of takeError.
	violations []string
}

// voteKey identifies one voter's vote in one term.
type voteKey struct {
	term  raft.Term
	voter raft.MemberID
}

func newSafetyChecker() safetyChecker {
	return safetyChecker{
		leaders: map[raft.Term]raft.MemberID{}, votes: map[voteKey]raft.MemberID{},
		history: map[raft.Index]raft.Entry{}, values: map[raft.Index]string{},
	}
}

func (sc *safetyChecker) failf(format string, args ...any) {
	sc.violations = append(sc.violations, fmt.Sprintf(format, args...))
}

// checkLeader checks that no other node has led the term (Election Safety).
func (sc *safetyChecker) checkLeader(n *node, term raft.Term) {
	if other, ok := sc.leaders[term]; ok && other != n.id {
		sc.failf("%s leads term %d, and so did member %d", n.name, term, other)
	}
	sc.leaders[term] = n.id
}

// checkApplyOrder checks that a node applies every entry once, in order.
func (sc *safetyChecker) checkApplyOrder(n *node, e *raft.Entry) {
	if e.Index != n.applied+1 {
		sc.failf("%s applies entry %d after %d", n.name, e.Index, n.applied)
	}
}

// checkApplied checks that a node applied the same entry, with the same result, as other nodes did at that index
// (State Machine Safety). It also checks that the entry was durable when it was first applied.
func (sc *safetyChecker) checkApplied(nodes []*node, n *node, e *raft.Entry) {
	first, ok := sc.history[e.Index]
	if !ok {
		first = *e
		sc.history[e.Index] = first
		sc.checkDurable(nodes, n, e)
	}
	value, recorded := sc.values[e.Index]
	// A script has corrupted a tampered node's value on purpose, so that value is neither recorded nor checked.
	if !recorded && !n.tampered {
		value = n.value
		sc.values[e.Index] = value
	}
	if first.Term != e.Term || first.Kind != e.Kind || string(first.Data) != string(e.Data) {
		sc.failf("%s applies %s, another applied %s", n.name, entryText(e), entryText(&first))
	}
	if value != n.value && !n.tampered {
		sc.failf("%s has the value %q at %d, another had %q", n.name, n.value, e.Index, value)
	}
}

// checkDurable checks that a committed entry is on the disks of a majority of the voters, in both halves of a
// joint configuration.
func (sc *safetyChecker) checkDurable(nodes []*node, n *node, e *raft.Entry) {
	membership := n.core.ActiveMembership().Membership
	for _, half := range [][]raft.MemberID{membership.Voters, membership.Outgoing} {
		count := 0
		for _, id := range half {
			if nodes[id-1].disk.hasEntry(e.Index, e.Term) {
				count++
			}
		}
		if len(half) > 0 && count < len(half)/2+1 {
			sc.failf("%s applies %s, which is on the disks of %d voters of %d", n.name, entryText(e), count, len(half))
		}
	}
}

// hasEntry reports whether an entry is on the disk. Compacted entries count, and so do entries that the disk
// saved and a script then made it lose.
func (d *disk) hasEntry(i raft.Index, t raft.Term) bool {
	if i <= d.base.Index || (d.faulty && i <= d.watermark.Index) {
		return true
	}
	return i <= d.last() && d.entries[i-1-d.base.Index].Term == t
}

// checkSend checks that votes and acknowledgements are durable before they are sent.
func (sc *safetyChecker) checkSend(n *node, m *raft.Message) {
	switch {
	case m.Reject:
	case m.Kind == raft.KindAppendEntriesReply:
		// An acknowledged entry must be on the disk, unless the disk already has a later term. That term's
		// leader may have truncated the entry within the same Write.
		if m.LogIndex > n.disk.last() && n.disk.hardState.Term <= m.Term {
			sc.failf("%s acknowledges %d, its disk ends at %d", n.name, m.LogIndex, n.disk.last())
		}
	case m.Kind == raft.KindRequestVoteReply:
		sc.checkVote(n, m.Term, m.To)
	case m.Kind == raft.KindRequestVote:
		sc.checkVote(n, m.Term, n.id)
	}
}

// checkVote checks that a node's vote is durable, and that it is the node's only vote in the term.
func (sc *safetyChecker) checkVote(n *node, term raft.Term, candidate raft.MemberID) {
	// The disk must hold this vote, or a later term. One Write can span two terms, and then saves only the later
	// one. That is safe, because a node never votes in an earlier term than its disk has.
	if hard := n.disk.hardState; hard.Term < term || (hard.Term == term && hard.Vote != candidate) {
		sc.failf("%s votes in term %d, its disk holds the vote of term %d", n.name, term, hard.Term)
	}
	key := voteKey{term, n.id}
	if other, ok := sc.votes[key]; ok && other != candidate {
		sc.failf("%s votes in term %d for members %d and %d", n.name, term, other, candidate)
	}
	sc.votes[key] = candidate
}

// checkSave checks that the term on a node's disk never decreases.
func (sc *safetyChecker) checkSave(n *node, w *raft.Write) {
	if w.HardState.Term < n.disk.hardState.Term {
		sc.failf("%s saves term %d after %d", n.name, w.HardState.Term, n.disk.hardState.Term)
	}
}

// takeError returns the first violation since the last call, or nil, and clears the list.
func (sc *safetyChecker) takeError() error {
	if len(sc.violations) == 0 {
		return nil
	}
	err := fmt.Errorf("%s", sc.violations[0])
	sc.violations = nil
	return err
}
