package replica_test

import (
	"errors"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// proposeMany proposes the commands with the sequence numbers from first to last, and returns what the member sends.
func (n scriptedMember) proposeMany(first, last uint64) []raft.Message {
	for sequence := first; sequence <= last; sequence++ {
		n.propose(sequence, []byte("x"))
	}
	sent, _ := n.work()
	return sent
}

// tick passes ticks.
func (n scriptedMember) tick(ticks int) {
	for range ticks {
		n.loop.Handle(replica.Tick{})
	}
}

// acknowledge replies to an append that its receiver has the leader's whole log.
func (n scriptedMember) acknowledge(m raft.Message) {
	n.receive(raft.Message{
		Kind: raft.KindAppendEntriesReply, From: m.To, Term: m.Term, Session: m.Session,
		Boot: uint64(m.To), LogIndex: n.loop.Status().Last,
	})
	n.work()
}

// newTimedLeader returns a leader whose last round took roundTicks, and its term.
func newTimedLeader(t *testing.T, roundTicks int) (scriptedMember, raft.Term) {
	n := newScriptedMember(t)
	term := n.lead()
	sent := n.proposeMany(1000, 1000)
	n.tick(roundTicks)
	n.acknowledge(sent[0])
	return n, term
}

// appendsAtOnce proposes count commands one by one, and returns how many the leader has appended.
func (n scriptedMember) appendsAtOnce(count uint64) uint64 {
	before := n.loop.Status().Last
	for sequence := range count {
		n.proposeMany(sequence, sequence)
	}
	return uint64(n.loop.Status().Last - before)
}

func TestLeaderCollectsOnlyWhileBusyAndNear(t *testing.T) {
	const many = 3 * replica.DefaultBusyProposals
	for _, c := range []struct {
		name       string
		roundTicks int
		want       uint64
	}{
		{"near", replica.MaxBatchTicks - 1, replica.DefaultBusyProposals},
		{"distant", replica.MaxBatchTicks, many},
	} {
		n, _ := newTimedLeader(t, c.roundTicks)
		if got := n.appendsAtOnce(many); got != c.want {
			t.Errorf("%s: the leader appended %d of %d proposals at once, want %d", c.name, got, many, c.want)
		}
	}
}

func TestBusyLeaderReleasesItsBatch(t *testing.T) {
	for name, release := range map[string]func(n scriptedMember, inFlight raft.Message){
		"when the previous batch is applied": scriptedMember.acknowledge,
		"after a limited time":               func(n scriptedMember, _ raft.Message) { n.tick(replica.MaxBatchTicks) },
		"at a limited size": func(n scriptedMember, _ raft.Message) {
			n.propose(200, make([]byte, replica.FullBatchBytes))
		},
	} {
		n, term := newTimedLeader(t, 0)
		inFlight := n.proposeMany(1, replica.DefaultBusyProposals)[0]
		last := n.loop.Status().Last
		n.receive(raft.Message{Kind: raft.KindPropose, From: 3, Term: term, Proposals: []raft.Proposal{{
			ID: raft.RequestID{Boot: 3, Sequence: 1}, Data: []byte("forwarded"),
		}}})
		n.proposeMany(100, 100)
		if got := n.loop.Status().Last - last; got != 0 {
			t.Fatalf("%s: the busy leader appended %d entries, want none", name, got)
		}
		release(n, inFlight)
		n.work()
		if got := n.loop.Status().Last - last; got < 2 {
			t.Errorf("%s: the leader appended %d entries, want its own and the forwarded proposal", name, got)
		}
	}
}

// reply tells a follower that its leader, member 2, has appended the proposals in the sent messages.
func (n scriptedMember) reply(sent []raft.Message) {
	reply := raft.Message{Kind: raft.KindProposeReply, From: 2, Term: 1}
	for _, p := range forwardedProposals(sent) {
		result := raft.ProposalResult{ID: p.ID, Index: raft.Index(1 + p.ID.Sequence), Term: 1}
		reply.Results = append(reply.Results, result)
	}
	n.receive(reply)
}

func TestBusyFollowerCollectsOnlyWhileNear(t *testing.T) {
	for _, c := range []struct {
		name                  string
		roundTicks, ticksAgo  int
		wantAtOnce, wantLater int
	}{
		{"near", replica.MaxBatchTicks - 1, 0, 0, 3},
		{"distant", replica.MaxBatchTicks, 0, 3, 0},
		{"near long ago", 0, replica.QuickRoundTicks, 3, 0},
	} {
		n := newScriptedMember(t)
		n.follow(1, raft.KindPropose)
		timed := n.proposeMany(1000, 1000)
		n.follow(c.roundTicks, raft.KindPropose)
		n.reply(timed)
		n.work()
		n.follow(c.ticksAgo, raft.KindPropose)

		inFlight := n.proposeMany(1, replica.DefaultBusyProposals)
		atOnce := len(forwardedProposals(n.proposeMany(100, 102)))
		n.reply(inFlight)
		sent, _ := n.work()
		if later := len(forwardedProposals(sent)); atOnce != c.wantAtOnce || later != c.wantLater {
			t.Errorf("%s: the follower forwarded %d proposals at once and %d after the reply, want %d and %d",
				c.name, atOnce, later, c.wantAtOnce, c.wantLater)
		}
	}
}

func TestProposalCancelledInABatchIsOverloaded(t *testing.T) {
	n, _ := newTimedLeader(t, 0)
	n.proposeMany(1, replica.DefaultBusyProposals)
	id := n.propose(100, []byte("x"))
	n.work()
	n.loop.Handle(replica.Cancelled{ID: id})
	if _, answers := n.work(); len(answers) != 1 || !errors.Is(answers[0].Err, replica.ErrOverloaded) {
		t.Errorf("got the answers %+v, want ErrOverloaded", answers)
	}
}
