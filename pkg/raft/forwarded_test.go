package raft

import (
	"slices"
	"testing"
)

// sender is the member that forwards proposals.
var sender = Member{ID: 2, Name: "b", Address: "b:1"}

// forwardProposals sends a leader proposals from member 2, and returns the reasons in its reply, if it replies.
func forwardProposals(t *testing.T, r *Raft, term Term, ids ...RequestID) (reasons []Reason) {
	t.Helper()
	m := Message{Kind: KindPropose, From: 2, To: 1, Term: term}
	for _, id := range ids {
		m.Proposals = append(m.Proposals, Proposal{ID: id, Data: []byte("x")})
	}
	r.Step(m)
	ready, err := r.Ready(true)
	if err != nil {
		t.Fatal(err)
	}
	if ready.Write != nil {
		r.Saved(ready.Write.ID)
	}
	for _, m := range ready.Messages {
		for _, result := range m.Results {
			reasons = append(reasons, result.Reason)
		}
	}
	drain(t, r)
	return reasons
}

func TestForwardedProposalsAreAppendedOnceAndInTheirTermOnly(t *testing.T) {
	r := newSingleVoter(t, sender)
	for r.Status().Role != Leader {
		r.Tick()
		drain(t, r)
	}
	term := r.Status().Term
	id := func(boot, sequence uint64) RequestID { return RequestID{Boot: boot, Sequence: sequence} }
	for _, step := range []struct {
		what     string
		term     Term
		ids      []RequestID
		appended int
		answered []Reason
	}{
		{"the first", term, []RequestID{id(5, 10), id(5, 11)}, 2, []Reason{ReasonNone, ReasonNone}},
		{"its copy", term, []RequestID{id(5, 10), id(5, 11)}, 0, nil},
		{"one that was overtaken", term, []RequestID{id(5, 9)}, 0, nil},
		{"one for an earlier term", term - 1, []RequestID{id(5, 20)}, 0, []Reason{ReasonNotLeader}},
		{"one for a later term", term + 1, []RequestID{id(5, 20)}, 0, []Reason{ReasonNotLeader}},
		{"the next", term, []RequestID{id(5, 12)}, 1, []Reason{ReasonNone}},
		{"one of an earlier start", term, []RequestID{id(4, 100)}, 0, nil},
		{"one of a later start", term, []RequestID{id(6, 1)}, 1, []Reason{ReasonNone}},
	} {
		before := r.Status().Last
		reasons := forwardProposals(t, r, step.term, step.ids...)
		if appended := int(r.Status().Last - before); appended != step.appended || !slices.Equal(reasons, step.answered) {
			t.Errorf("%s: %d were appended and %v answered, want %d and %v",
				step.what, appended, reasons, step.appended, step.answered)
		}
	}
}

// The leader refuses a proposal on a full disk, and receives a duplicate once it has space again.
func TestLeaderDropsDuplicateOfRefusedProposal(t *testing.T) {
	r := newSingleVoter(t, sender)
	for r.Status().Role != Leader {
		r.Tick()
		drain(t, r)
	}
	term := r.Status().Term
	r.SetSpace(SpaceFull)
	if reasons := forwardProposals(t, r, term, RequestID{Boot: 1, Sequence: 1}); !slices.Equal(reasons,
		[]Reason{ReasonDiskFull}) {
		t.Fatalf("on a full disk it is answered with %v", reasons)
	}
	r.SetSpace(SpacePlenty)
	before := r.Status().Last
	if reasons := forwardProposals(t, r, term, RequestID{Boot: 1, Sequence: 1}); reasons != nil ||
		r.Status().Last != before {
		t.Errorf("its copy is answered with %v and appended %d times", reasons, r.Status().Last-before)
	}
}

// TestProposalsOfARemovedMemberAreRefusedAndCopiesOfItsEarlierOnesAreNot: the removed
// member gets all entries up to its removal and none after.
func TestProposalsOfARemovedMemberAreRefusedAndCopiesOfItsEarlierOnesAreNot(t *testing.T) {
	r := newSingleVoter(t, sender)
	for r.Status().Role != Leader {
		r.Tick()
		drain(t, r)
	}
	term := r.Status().Term
	first, second, third := RequestID{Boot: 1, Sequence: 1},
		RequestID{Boot: 1, Sequence: 2}, RequestID{Boot: 1, Sequence: 3}
	if reasons := forwardProposals(t, r, term, first); !slices.Equal(reasons, []Reason{ReasonNone}) {
		t.Fatalf("a member's proposal is answered with %v", reasons)
	}
	r.ChangeMembership(RequestID{Boot: 9, Sequence: 1}, Change{Kind: Remove, Member: sender})
	drain(t, r)
	before := r.Status().Last
	if reasons := forwardProposals(t, r, term, first); reasons != nil {
		t.Errorf("a copy of what was appended is answered with %v", reasons)
	}
	if reasons := forwardProposals(t, r, term, second, third); !slices.Equal(reasons,
		[]Reason{ReasonNotMember, ReasonNotMember}) {
		t.Errorf("proposals of a removed member are answered with %v", reasons)
	}
	if last := r.Status().Last; last != before {
		t.Errorf("%d of them were appended", last-before)
	}

	r.Step(Message{Kind: KindReadIndex, From: sender.ID, To: 1, Term: term, Reads: []RequestID{first}})
	ready, err := r.Ready(true)
	if err != nil {
		t.Fatal(err)
	}
	if len(ready.Messages) != 1 || ready.Messages[0].Kind != KindReadIndexReply ||
		ready.Messages[0].Reason != ReasonNotMember {
		t.Errorf("a read barrier for it is answered with %+v", ready.Messages)
	}
}

func TestFollowerRefusesForwardedProposal(t *testing.T) {
	r := newFollower(t)
	r.Step(appendFrom(3, 1, 1))
	before := r.Status().Last
	reasons := forwardProposals(t, r, 1, RequestID{Boot: 1, Sequence: 1})
	want := []Reason{ReasonNotLeader}
	if last := r.Status().Last; last != before || !slices.Equal(reasons, want) {
		t.Errorf("last index = %d, reasons = %v; want %d and %v", last, reasons, before, want)
	}
}
