package replica_test

import (
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// follow lets ticks pass in which member 2 sends only heartbeats. It returns the member's messages of one kind.
func (n scriptedMember) follow(ticks int, kind raft.MessageKind) (messages []raft.Message) {
	for range ticks {
		n.loop.Handle(replica.Tick{})
		n.receive(raft.Message{Kind: raft.KindHeartbeat, From: 2, Term: 1})
		sent, _ := n.work()
		messages = append(messages, sent...)
	}
	return slices.DeleteFunc(messages, func(m raft.Message) bool { return m.Kind != kind })
}

// forwardedBytes returns the size of the commands in the sent messages.
func forwardedBytes(sent []raft.Message) (bytes int) {
	for _, p := range forwardedProposals(sent) {
		bytes += len(p.Data)
	}
	return bytes
}

// The follower's messages take ten seconds to reach a real leader.
func TestProposalIsResentOnlyIfLost(t *testing.T) {
	for name, lost := range map[string]int{"late": 0, "lost": 1} {
		t.Run(name, func(t *testing.T) {
			const size = 1000
			w := newWorld(t, 0, 3)
			follower, leader := scriptedMember{w.nodes[0], t}, scriptedMember{w.nodes[1], t}
			leader.lead()
			follower.propose(1, make([]byte, size))
			sent := follower.follow(1000, raft.KindPropose)
			if got := forwardedBytes(sent); got != size {
				t.Fatalf("without a reply, the follower sent %d bytes, want %d", got, size)
			}
			before := leader.loop.Status().Last
			for _, m := range sent[lost:] {
				leader.receive(m)
			}
			replies, _ := leader.work()
			if got := int(leader.loop.Status().Last - before); got != 1-lost {
				t.Errorf("the leader appended %d entries, want %d", got, 1-lost)
			}
			for _, m := range replies {
				if m.Kind == raft.KindProposeReply {
					follower.receive(m)
				}
			}
			if got := forwardedBytes(follower.follow(1000, raft.KindPropose)); got != lost*size {
				t.Errorf("after the replies, the follower sent %d bytes, want %d", got, lost*size)
			}
		})
	}
}

func TestRemovedMemberGivesUpUnansweredProposal(t *testing.T) {
	w := newWorld(t, 0, 3)
	n := scriptedMember{w.nodes[0], t}
	id := n.propose(1, []byte("x"))
	n.follow(1, raft.KindPropose)
	others := raft.NewMembership(w.nodes[1].member(), w.nodes[2].member())
	n.receive(raft.Message{
		Kind: raft.KindAppendEntries, From: 2, Term: 1, LogIndex: 1, Commit: 2,
		Entries: []raft.Entry{{Index: 2, Term: 1, Kind: raft.EntryMembership, Membership: &others}},
	})
	n.work()
	for range 200 {
		n.loop.Handle(replica.Tick{})
	}
	if err := n.onlyAnswer(id); err != replica.ErrOutcomeUnknown {
		t.Errorf("the answer is %v, want %v", err, replica.ErrOutcomeUnknown)
	}
}

func TestLateReadIndexServesOnlyEarlierReads(t *testing.T) {
	n := newScriptedMember(t)
	earlier := raft.RequestID{Boot: 1, Sequence: 1<<63 + 1}
	later := raft.RequestID{Boot: 1, Sequence: 1<<63 + 2}
	n.loop.Handle(replica.ReadAsked{ID: earlier})
	before := n.follow(100, raft.KindReadIndex)
	n.loop.Handle(replica.ReadAsked{ID: later})
	after := n.follow(100, raft.KindReadIndex)
	if len(before) < 2 {
		t.Fatalf("the member sent %d requests in 100 ticks, want a repetition", len(before))
	}
	reply := func(ids ...raft.RequestID) {
		n.receive(raft.Message{Kind: raft.KindReadIndexReply, From: 2, Term: 1, Reads: ids})
	}

	reply(before[0].Reads...)
	must(t, n.onlyAnswer(earlier))

	reply(before[len(before)-1].Reads...)
	reply(raft.RequestID{Boot: n.boot - 1, Sequence: after[0].Reads[0].Sequence})
	if _, answers := n.work(); len(answers) > 0 {
		t.Fatalf("replies to requests from before the read gave %+v, want no answer", answers)
	}

	reply(after[0].Reads...)
	must(t, n.onlyAnswer(later))
}
