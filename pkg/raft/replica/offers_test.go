package replica_test

import (
	"errors"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// A restored snapshot ends before a proposal's index but in a later term, so the proposal's entry must have been
// overwritten.
func TestProposalIsRetriedAfterLaterTermSnapshot(t *testing.T) {
	n := newScriptedMember(t)
	n.receive(raft.Message{Kind: raft.KindHeartbeat, From: 2, Term: 5})
	id := n.propose(1, []byte("x"))
	sent, _ := n.work()
	first := forwardedProposals(sent)
	if len(first) != 1 {
		t.Fatalf("a proposal is sent on as %+v", first)
	}
	n.receive(raft.Message{
		Kind:    raft.KindProposeReply,
		From:    2,
		Term:    5,
		Results: []raft.ProposalResult{{ID: first[0].ID, Index: 20, Term: 5}},
	})
	n.work()
	n.receive(raft.Message{Kind: raft.KindInstallSnapshot, From: 3, Term: 6, Snapshot: &raft.SnapshotMeta{
		Index: 15, Term: 6, Membership: n.loop.Membership().Membership, MembershipIndex: 1,
	}})
	sent, _ = n.work()
	again := forwardedProposals(sent)
	if len(again) != 1 || again[0].Origin != first[0].Origin {
		t.Fatalf("after the snapshot it is offered as %+v, want %+v again", again, first[0].Origin)
	}
	n.receive(raft.Message{
		Kind: raft.KindAppendEntries, From: 3, Term: 6, LogIndex: 15, LogTerm: 6, Commit: 16,
		Entries: []raft.Entry{{Index: 16, Term: 6, Kind: raft.EntryCommand, Data: again[0].Data, Origin: again[0].Origin}},
	})
	if err := n.onlyAnswer(id); err != nil {
		t.Errorf("its answer is %v", err)
	}
	n.propose(2, []byte("y"))
	sent, _ = n.work()
	if next := forwardedProposals(sent); len(next) != 1 || next[0].Origin.Answered != again[0].Origin.Sequence {
		t.Errorf("the next proposal is offered as %+v, want all up to %d answered", next, again[0].Origin.Sequence)
	}
}

// The first attempt is lost and all later ones are refused. No refusal is final, because the first attempt may
// be in the log.
func TestUncertainProposalBacksOffAfterRefusal(t *testing.T) {
	for _, reason := range []raft.Reason{raft.ReasonDiskFull, raft.ReasonOverloaded, raft.ReasonTooLarge} {
		n := newScriptedMember(t)
		n.receive(raft.Message{Kind: raft.KindHeartbeat, From: 2, Term: 5})
		id := n.propose(1, []byte("x"))
		n.work() // Lost on the way.
		leader, term, offered, last := raft.MemberID(2), raft.Term(5), 0, 0
		run := func(ticks int) {
			for i := range ticks {
				n.loop.Handle(replica.Tick{})
				n.receive(raft.Message{Kind: raft.KindHeartbeat, From: leader, Term: term})
				sent, answers := n.work()
				if len(answers) > 0 {
					t.Fatalf("%s: a refusal in doubt is answered: %+v", reason, answers)
				}
				for _, p := range forwardedProposals(sent) {
					offered, last = offered+1, i
					n.receive(raft.Message{
						Kind:    raft.KindProposeReply,
						From:    leader,
						Term:    term,
						Results: []raft.ProposalResult{{ID: p.ID, Reason: reason}},
					})
				}
			}
		}
		run(1000)
		if offered < 5 || offered > 15 || last < 850 {
			t.Errorf("%s: within 1000 ticks it is offered again %d times, the last time at %d; want 5 to 15 times up to the end",
				reason, offered, last)
		}
		offered = 0
		leader, term = 3, 6
		run(10)
		if offered != 1 {
			t.Errorf("%s: in its first 10 ticks another leader is offered it %d times, want once", reason, offered)
		}
		n.loop.Handle(replica.Cancelled{ID: id})
		if err := n.onlyAnswer(id); !errors.Is(err, replica.ErrOutcomeUnknown) {
			t.Errorf("%s: when its caller gives up the answer is %v, want %v", reason, err, replica.ErrOutcomeUnknown)
		}
	}
}

// The refusal comes from a member that appended the proposal, stepped down, and then received a duplicate.
func TestRefusalByAFormerLeaderIsNoProof(t *testing.T) {
	refused := func(t *testing.T) (scriptedMember, raft.RequestID) {
		n := newScriptedMember(t)
		n.receive(raft.Message{Kind: raft.KindHeartbeat, From: 2, Term: 5})
		id := n.propose(1, []byte("x"))
		sent, _ := n.work()
		n.receive(raft.Message{Kind: raft.KindProposeReply, From: 2, Term: 6, Results: []raft.ProposalResult{
			{ID: forwardedProposals(sent)[0].ID, Reason: raft.ReasonNotLeader},
		}})
		n.work()
		return n, id
	}
	t.Run("while it may be in the log", func(t *testing.T) {
		n, id := refused(t)
		n.loop.Handle(replica.Cancelled{ID: id})
		if err := n.onlyAnswer(id); !errors.Is(err, replica.ErrOutcomeUnknown) {
			t.Errorf("the answer is %v, want %v", err, replica.ErrOutcomeUnknown)
		}
	})
	t.Run("until a later term shows that it is not", func(t *testing.T) {
		n, id := refused(t)
		n.receive(raft.Message{Kind: raft.KindHeartbeat, From: 3, Term: 6})
		sent, _ := n.work()
		n.loop.Handle(replica.Tick{})
		more, _ := n.work()
		again := forwardedProposals(append(sent, more...))
		if len(again) != 1 {
			t.Fatalf("the next leader is offered %+v", again)
		}
		n.receive(raft.Message{
			Kind: raft.KindAppendEntries, From: 3, Term: 6, LogIndex: 1, Commit: 2,
			Entries: []raft.Entry{{Index: 2, Term: 6, Kind: raft.EntryNoOp}},
		})
		n.work()
		n.receive(raft.Message{Kind: raft.KindProposeReply, From: 3, Term: 6, Results: []raft.ProposalResult{
			{ID: again[0].ID, Reason: raft.ReasonOverloaded},
		}})
		if err := n.onlyAnswer(id); !errors.Is(err, replica.ErrOverloaded) {
			t.Errorf("the answer is %v, want %v", err, replica.ErrOverloaded)
		}
	})
}
