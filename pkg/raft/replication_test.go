package raft

import "testing"

// takeMessages does a member's pending work, and returns the messages that it sends.
func takeMessages(t *testing.T, r *Raft) (sent []Message) {
	t.Helper()
	for r.HasReady(true) {
		ready, err := r.Ready(true)
		if err != nil {
			t.Fatal(err)
		}
		sent = append(sent, ready.Messages...)
		if w := ready.Write; w != nil {
			r.Saved(w.ID)
			sent = append(sent, w.Messages...)
		}
		if n := len(ready.Committed); n > 0 {
			r.Applied(ready.Committed[n-1].Index)
		}
	}
	return sent
}

func TestLeaderIgnoresAckBeyondItsLog(t *testing.T) {
	r := leaderOf3(t)
	r.Propose(Proposal{ID: RequestID{Boot: 1, Sequence: 1}, Data: []byte("x")})
	drain(t, r)
	before := r.Status()
	commitAfterAck := func(index Index) Index {
		r.Step(Message{
			Kind: KindAppendEntriesReply, From: 2, To: 1, Term: before.Term,
			Session: r.follower(2).session, Boot: 2, LogIndex: index,
		})
		return r.Status().Committed
	}
	if got := commitAfterAck(before.Last + 1); got != before.Committed {
		t.Errorf("commit index after an acknowledgement beyond the log = %d, want %d", got, before.Committed)
	}
	if got := commitAfterAck(before.Last); got != before.Last {
		t.Errorf("commit index after an acknowledgement of the last entry = %d, want %d", got, before.Last)
	}
}
