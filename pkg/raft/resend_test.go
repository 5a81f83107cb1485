package raft

import "testing"

// A follower's disk is slow while reads arrive continuously. Each read causes a round of heartbeats, which the
// follower answers at once.
func TestReadHeartbeatsDoNotResendEntries(t *testing.T) {
	r := leaderOf3(t)
	r.Propose(Proposal{ID: RequestID{Boot: 1, Sequence: 1}, Data: make([]byte, 1000)})
	sequence := uint64(100)
	read := func(rounds int) (sent int) {
		t.Helper()
		for range rounds {
			sequence++
			r.ReadIndex(RequestID{Boot: 1, Sequence: sequence})
			ready, err := r.Ready(true)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range ready.Messages {
				switch {
				case m.Kind == KindAppendEntries && m.To == 2:
					sent += len(m.Entries)
				case m.Kind == KindHeartbeat:
					r.Step(Message{
						Kind: KindHeartbeatReply, From: m.To, To: 1, Term: m.Term, Session: m.Session, Boot: uint64(m.To), Round: m.Round,
					})
				}
			}
		}
		return sent
	}
	if sent := read(50); sent != 1 {
		t.Errorf("in 50 rounds within one tick the entry was sent %d times, want once", sent)
	}
	sent := 0
	for range 4 * r.config.HeartbeatTicks {
		r.Tick()
		sent += read(10)
	}
	if sent != 0 {
		t.Errorf("in four heartbeat intervals the entry was sent again %d times, want never", sent)
	}
}

// answerOnlyHeartbeats runs a leader for four heartbeat intervals, and returns its AppendEntries to member 2.
func answerOnlyHeartbeats(t *testing.T, r *Raft) (appends []Message, entries int) {
	t.Helper()
	for range 4 * r.config.HeartbeatTicks {
		r.Tick()
		ready, err := r.Ready(true)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range ready.Messages {
			if m.Kind == KindHeartbeat {
				acceptMessage(r, &m)
			}
			if m.Kind == KindAppendEntries && m.To == 2 {
				appends = append(appends, m)
				entries += len(m.Entries)
			}
		}
	}
	return appends, entries
}

// The entry is lost, and so is the probe that repeats it. All empty appends get their replies late, in a burst.
func TestEntryIsResentOncePerLoss(t *testing.T) {
	r := leaderOf3(t)
	followerEnd := r.log.last
	r.Propose(Proposal{ID: RequestID{Boot: 1, Sequence: 1}, Data: make([]byte, 1000)})
	for _, stage := range []string{"at first", "after a lost append", "after a lost probe"} {
		appends, entries := answerOnlyHeartbeats(t, r)
		if entries != 1 {
			t.Fatalf("%s: the entry was sent %d times, want once", stage, entries)
		}
		if got := r.healthiestSuccessor(func(*progress) bool { return true }); got != NoMember {
			t.Errorf("%s: healthiestSuccessor() = %v, want no member that owes an acknowledgement", stage, got)
		}
		for _, m := range appends {
			if len(m.Entries) == 0 {
				r.Step(Message{
					Kind: KindAppendEntriesReply, From: 2, To: 1, Term: m.Term, Session: m.Session, Boot: 2,
					Reject: m.LogIndex > followerEnd, RejectedIndex: m.LogIndex, LogIndex: followerEnd, LogTerm: m.Term,
				})
			}
		}
	}
}

func TestLeaderWaitsLongerForLargestEntry(t *testing.T) {
	for bytes, wantSeconds := range map[int]uint64{2000: 4, mib: 4, DefaultMaxCommandBytes: 16} {
		r := leaderOf3(t)
		r.Propose(Proposal{ID: RequestID{Boot: 1, Sequence: 1}, Data: make([]byte, bytes)})
		start := r.ticks
		for r.role == Leader && r.ticks < 10_000 {
			answerOnlyHeartbeats(t, r)
		}
		if got := (r.ticks - start) / 100; got != wantSeconds {
			t.Errorf("with %d undelivered bytes, the leader stepped down after %d s, want %d", bytes, got, wantSeconds)
		}
	}
}

// leaderOf3 returns member 1 of three, which the others have elected and whose
// entries they have acknowledged.
func leaderOf3(t *testing.T) *Raft {
	t.Helper()
	r := newFollower(t)
	for r.role == Follower {
		r.Tick()
	}
	for r.HasReady(true) {
		ready, err := r.Ready(true)
		if err != nil {
			t.Fatal(err)
		}
		if w := ready.Write; w != nil {
			r.Saved(w.ID)
			ready.Messages = append(ready.Messages, w.Messages...)
		}
		if n := len(ready.Committed); n > 0 {
			r.Applied(ready.Committed[n-1].Index)
		}
		for i := range ready.Messages {
			acceptMessage(r, &ready.Messages[i])
		}
	}
	if r.role != Leader || r.log.committed != r.log.last {
		t.Fatalf("it is %s and has committed %d of %d entries", r.role, r.log.committed, r.log.last)
	}
	return r
}

// acceptMessage replies to m like a peer that accepts every request.
func acceptMessage(r *Raft, m *Message) {
	reply := Message{From: m.To, To: m.From, Term: m.Term, Session: m.Session, Boot: uint64(m.To)}
	switch m.Kind {
	case KindPreVote:
		reply.Kind = KindPreVoteReply
	case KindRequestVote:
		reply.Kind = KindRequestVoteReply
	case KindAppendEntries:
		reply.Kind, reply.LogIndex = KindAppendEntriesReply, m.LogIndex+Index(len(m.Entries))
	case KindHeartbeat:
		reply.Kind, reply.Round = KindHeartbeatReply, m.Round
	default:
		return
	}
	r.Step(reply)
}
