package raft

import "testing"

// TestCatchingUpDuringSnapshotTransfer sends a snapshot to a follower and takes a newer
// one meanwhile.
func TestCatchingUpDuringSnapshotTransfer(t *testing.T) {
	r := leaderOf3(t)
	propose := func(entries int) {
		t.Helper()
		for range entries {
			r.Propose(Proposal{ID: RequestID{Boot: 1, Sequence: uint64(r.log.last) + 1}, Data: []byte("x")})
		}
		for r.HasReady(true) {
			ready, err := r.Ready(true)
			if err != nil {
				t.Fatal(err)
			}
			if ready.Write != nil {
				r.Saved(ready.Write.ID)
			}
			if n := len(ready.Committed); n > 0 {
				r.Applied(ready.Committed[n-1].Index)
			}
			for i := range ready.Messages {
				if m := &ready.Messages[i]; m.To == 3 || m.Kind == KindHeartbeat { // the other's disk is slow
					acceptMessage(r, m)
				}
			}
		}
	}
	snapshot := func(base Index) Index {
		t.Helper()
		at := r.log.applied
		r.SnapshotSaved(r.SnapshotMeta(at), base)
		return at
	}
	slow := r.follower(2)
	for _, step := range []struct {
		name string
		do   func()
		want bool
	}{
		{"at first", func() {}, false},
		{"after entries without a snapshot", func() { propose(10) }, false},
		{"once a snapshot holds what a follower lacks", func() { snapshot(0) }, true},
		{"while that snapshot is sent", func() { slow.becomeSnapshot(r.snapshot.Index) }, false},
		{"while it is sent, and another was taken", func() { first := r.snapshot.Index; propose(10); snapshot(first) }, true},
		{"when the follower hasn't been heard for long", func() { slow.contactTicks = r.config.ElectionTicksMax }, false},
		{"when it is back", func() { slow.contactTicks = 0 }, true},
		{"when it has it all", func() { slow.becomeReplicate(); slow.recordAck(r.log.last) }, false},
	} {
		if step.do(); r.CatchingUp() != step.want {
			t.Errorf("%s a follower is about to need the log: %v", step.name, !step.want)
		}
	}
}
