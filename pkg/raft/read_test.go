package raft

import (
	"slices"
	"testing"
)

// An election starts between ReadIndex and the Ready that would forward the read. The refusal lets the driver ask the
// next leader.
func TestReadIsRefusedIfElectionStartsBeforeForwarding(t *testing.T) {
	r := newFollower(t)
	r.Step(appendFrom(2, 1, 1))
	drain(t, r)
	id := RequestID{Boot: 1, Sequence: 1}
	r.ReadIndex(id)
	r.Step(Message{Kind: KindTimeoutNow, From: 2, To: 1, Term: 1})
	ready, err := r.Ready(true)
	if want := []ReadResult{{ID: id, Reason: ReasonNoLeader}}; err != nil || !slices.Equal(ready.Reads, want) {
		t.Errorf("Ready() has the reads %+v and the error %v, want %+v", ready.Reads, err, want)
	}
}
