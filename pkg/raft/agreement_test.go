package raft

import (
	"math/rand/v2"
	"testing"
)

// hashReport is a member's state hash at an index.
type hashReport struct {
	member MemberID
	index  Index
	sum    byte
}

// TestHashComparisonParksMinority passes state hashes to member 1, including its own, and checks whether it parks.
func TestHashComparisonParksMinority(t *testing.T) {
	three := Membership{Voters: []MemberID{1, 2, 3}}
	learner := Membership{Voters: []MemberID{2, 3, 4}, Learners: []MemberID{1}}
	joint := Membership{Voters: []MemberID{1, 4, 5}, Outgoing: []MemberID{1, 2, 3}}
	for _, test := range []struct {
		name  string
		among Membership
		said  []hashReport
		cause ParkCause
		alarm Index
	}{
		{"alone with its hash", three, []hashReport{{2, 8, 1}, {3, 8, 1}, {1, 8, 9}}, ParkDiffers, 8},
		{"the others' hashes come later", three, []hashReport{{1, 8, 9}, {2, 8, 1}, {3, 8, 1}}, ParkDiffers, 8},
		{"another is alone", three, []hashReport{{1, 8, 1}, {2, 8, 9}, {3, 8, 1}}, ParkNone, 8},
		{"all agree", three, []hashReport{{1, 8, 1}, {2, 8, 1}, {3, 8, 1}}, ParkNone, 0},
		{"only one of the others has spoken", three, []hashReport{{1, 8, 9}, {2, 8, 1}}, ParkNone, 8},
		{"three hashes", three, []hashReport{{1, 8, 9}, {2, 8, 1}, {3, 8, 2}}, ParkNone, 8},
		{"one of the others said it twice", three, []hashReport{{1, 8, 9}, {2, 8, 1}, {2, 8, 1}}, ParkNone, 8},
		{"the others speak of another index", three, []hashReport{{1, 8, 9}, {2, 16, 1}, {3, 16, 1}}, ParkNone, 0},
		{"it comes to an index of which the others spoke", three,
			[]hashReport{{2, 8, 1}, {3, 8, 1}, {2, 16, 1}, {3, 16, 1}, {1, 8, 1}, {1, 16, 9}}, ParkDiffers, 16},
		{"all agree at a later index", three,
			[]hashReport{{1, 8, 1}, {2, 8, 9}, {3, 8, 1}, {1, 16, 1}, {2, 16, 1}, {3, 16, 1}}, ParkNone, 0},
		{"strangers are not heard", three, []hashReport{{1, 8, 9}, {2, 8, 1}, {6, 8, 1}, {7, 8, 1}}, ParkNone, 8},
		{"a learner compares", learner, []hashReport{{1, 8, 9}, {2, 8, 1}, {3, 8, 1}}, ParkDiffers, 8},
		{"a learner doesn't count", Membership{Voters: []MemberID{1, 2, 3}, Learners: []MemberID{4}},
			[]hashReport{{1, 8, 9}, {2, 8, 1}, {4, 8, 1}}, ParkNone, 8},
		{"of two nobody is right", Membership{Voters: []MemberID{1, 2}}, []hashReport{{1, 8, 9}, {2, 8, 1}}, ParkNone, 8},
		{"a lone voter has nobody to compare with", Membership{Voters: []MemberID{1}}, []hashReport{{1, 8, 9}}, ParkNone, 0},
		{"a lone voter is right", Membership{Voters: []MemberID{2}, Learners: []MemberID{1}},
			[]hashReport{{1, 8, 9}, {2, 8, 1}}, ParkDiffers, 8},
		{"one half of a joint configuration is not enough", joint,
			[]hashReport{{1, 8, 9}, {4, 8, 1}, {5, 8, 1}}, ParkNone, 8},
		{"both halves are", joint, []hashReport{{1, 8, 9}, {4, 8, 1}, {5, 8, 1}, {2, 8, 1}, {3, 8, 1}}, ParkDiffers, 8},
		{"the halves disagree with each other", joint,
			[]hashReport{{1, 8, 9}, {4, 8, 1}, {5, 8, 1}, {2, 8, 2}, {3, 8, 2}}, ParkNone, 8},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := memberOne(t, test.among)
			for _, s := range test.said {
				reportHash(r, s)
			}
			if got := r.Status(); got.Parked != test.cause || got.Disagreement != test.alarm {
				t.Errorf("parked for %q, states differ at %d; want %q and %d", got.Parked, got.Disagreement, test.cause, test.alarm)
			}
		})
	}
}

// memberOne returns member 1 of a configuration.
func memberOne(t *testing.T, m Membership) *Raft {
	t.Helper()
	for id := MemberID(1); id <= 5; id++ {
		member := Member{ID: id, Name: id.String(), Address: id.String()}
		if m.Members = append(m.Members, member); !m.IsVoter(id) && !(len(m.Learners) > 0 && m.Learners[0] == id) {
			m.Members = m.Members[:len(m.Members)-1]
		}
	}
	disk := []Entry{{Index: 1, Kind: EntryMembership, Membership: &m}}
	r, err := New(Config{ID: 1, Boot: 1, Random: rand.New(rand.NewPCG(1, 2)), Log: sliceReader{&disk}},
		State{Last: 1, Terms: []TermRun{{}}, Memberships: []MembershipAt{{Index: 1, Membership: m}}})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// reportHash passes a hash to r, as its own or as a peer's.
func reportHash(r *Raft, s hashReport) {
	hash := StateHash{Index: s.index, Sum: [32]byte{s.sum}}
	if s.member == r.id {
		r.StateHashed(hash)
		return
	}
	r.Step(Message{Kind: KindStateHash, From: s.member, To: r.id, State: hash})
}

// A member receives hashes for many indexes that it hasn't reached. It keeps only the newest, and compares at
// those indexes.
func TestALaggingMemberComparesWithTheLastSixteen(t *testing.T) {
	r := memberOne(t, Membership{Voters: []MemberID{1, 2, 3}})
	const told = 40
	for i := range Index(told) {
		reportHash(r, hashReport{2, 8 * (i + 1), 1})
		reportHash(r, hashReport{3, 8 * (i + 1), 1})
	}
	for _, o := range r.agreement.peers {
		if len(o.hashes) != hashesKept {
			t.Fatalf("%d hashes of %s are kept", len(o.hashes), o.member)
		}
	}
	for i := range Index(told - hashesKept) {
		reportHash(r, hashReport{1, 8 * (i + 1), 9})
	}
	if got := r.Parked(); got != ParkNone {
		t.Fatalf("Parked() = %q without peers' hashes, want not parked", got)
	}
	reportHash(r, hashReport{1, 8 * (told - hashesKept + 1), 9})
	if got := r.Parked(); got != ParkDiffers {
		t.Fatalf("parked for %q", got)
	}
}

// A member sends a hash to each peer at once, resends it periodically, and stops once it is parked.
func TestNewestHashIsResent(t *testing.T) {
	r := memberOne(t, Membership{Voters: []MemberID{2, 3, 4}, Learners: []MemberID{1}})
	told := func(ticks int) (n int) {
		for range ticks {
			r.Tick()
		}
		ready, err := r.Ready(true)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range ready.Messages {
			if m.Kind == KindStateHash {
				n++
			}
		}
		return n
	}
	reportHash(r, hashReport{1, 8, 9})
	again := hashRepeatTimeouts * r.config.ElectionTicksMax
	for _, want := range []struct{ ticks, messages int }{{0, 3}, {again - 1, 0}, {1, 3}, {3 * again, 9}} {
		if n := told(want.ticks); n != want.messages {
			t.Fatalf("after %d ticks more it was told %d times, want %d", want.ticks, n, want.messages)
		}
	}
	reportHash(r, hashReport{2, 8, 1})
	reportHash(r, hashReport{3, 8, 1})
	if n := told(3 * again); n != 0 {
		t.Fatalf("a parked member sent its hash %d times", n)
	}
}

// One of a leader's two followers is parked. The leader must not remove the healthy one, because the remaining
// two members could never agree on a hash.
func TestRemoveRequiresUnparkedMajority(t *testing.T) {
	r := memberOne(t, Membership{Voters: []MemberID{1, 2, 3}})
	for _, step := range []Message{
		{Kind: KindPreVoteReply, Term: 1}, {Kind: KindRequestVoteReply, Term: 1},
	} {
		for r.role == Follower {
			r.Tick()
		}
		settleReady(t, r)
		step.From, step.To = 2, 1
		r.Step(step)
		settleReady(t, r)
	}
	answer := func(from MemberID, parked bool) {
		p := r.follower(from)
		r.Step(Message{
			Kind:     KindAppendEntriesReply,
			From:     from,
			To:       1,
			Term:     1,
			Session:  p.session,
			Boot:     1,
			LogIndex: r.log.last,
		})
		r.Step(Message{Kind: KindHeartbeatReply, From: from, To: 1, Term: 1, Session: p.session, Boot: 1, Parked: parked})
	}
	answer(2, false)
	answer(3, true)
	remove := func(id MemberID) Reason {
		r.ChangeMembership(RequestID{1, uint64(id)}, Change{Kind: Remove, Member: Member{ID: id}})
		return r.out.results[len(r.out.results)-1].Reason
	}
	if got := remove(2); got != ReasonParked {
		t.Errorf("the removal of the healthy voter is answered with %q", got)
	}
	if got := remove(3); got != ReasonNone {
		t.Errorf("the removal of the parked voter is answered with %q", got)
	}
}

// A member that had applied 20 entries is repaired by a snapshot. It parks again before it has reapplied them,
// and is repaired a second time.
func TestAMemberThatParksTwiceServesNothingOlderThanBefore(t *testing.T) {
	members := Membership{Voters: []MemberID{1, 2, 3}}
	r := memberOne(t, members)
	r.config.MaxApplyBytes = 1 // one entry at a time
	var entries []Entry
	for i := Index(2); i <= 20; i++ {
		entries = append(entries, Entry{Index: i, Term: 1, Kind: EntryCommand})
	}
	r.Step(Message{Kind: KindAppendEntries, From: 2, To: 1, Term: 1, LogIndex: 1, Entries: entries, Commit: 20})
	settleReady(t, r)
	heal := func(at Index) {
		reportHash(r, hashReport{2, at, 1})
		reportHash(r, hashReport{3, at, 1})
		reportHash(r, hashReport{1, at, 9})
		if got := r.Parked(); got != ParkDiffers {
			t.Fatalf("with another state at %d it is parked for %q", at, got)
		}
		r.Step(Message{Kind: KindInstallSnapshot, From: 2, To: 1, Term: 1, Snapshot: &SnapshotMeta{
			Index: at, Term: 1, Membership: *r.membership(), MembershipIndex: 1}})
		ready, err := r.Ready(true)
		if err != nil || ready.Write == nil || ready.Write.Snapshot == nil {
			t.Fatalf("a snapshot at %d leads to %+v, %v", at, ready.Write, err)
		}
		r.Saved(ready.Write.ID)
		r.Applied(at)
	}
	heal(8)
	heal(8 + maxApplyBatches)
	for r.Parked() != ParkNone && r.HasReady(true) {
		ready, err := r.Ready(true)
		if err != nil {
			t.Fatal(err)
		}
		if n := len(ready.Committed); n > 0 {
			r.Applied(ready.Committed[n-1].Index)
		}
	}
	if r.log.applied != 20 || r.Parked() != ParkNone {
		t.Errorf("it has applied up to %d and is parked for %q, want 20 and %q", r.log.applied, r.Parked(), ParkNone)
	}
}

// settleReady does a member's pending work, and drops its messages.
func settleReady(t *testing.T, r *Raft) {
	t.Helper()
	var disk []Entry
	if err := handleReadies(r, &disk); err != nil {
		t.Fatal(err)
	}
}

// The members use two hash functions, which give different hashes for the same state.
func TestHashVersionsAreComparedSeparately(t *testing.T) {
	five := Membership{Voters: []MemberID{1, 2, 3, 4, 5}}
	for _, test := range []struct {
		name string
		// said holds, for each member, version and sum.
		said  [5][2]byte
		cause ParkCause
		alarm Index
	}{
		{"the others run another version", [5][2]byte{{1, 9}, {2, 1}, {2, 1}, {2, 1}, {2, 1}}, ParkNone, 0},
		{"the others of its version are no majority", [5][2]byte{{1, 9}, {1, 1}, {1, 1}, {2, 1}, {2, 1}}, ParkNone, 8},
		{"a majority runs its version", [5][2]byte{{1, 9}, {1, 1}, {1, 1}, {1, 1}, {2, 9}}, ParkDiffers, 8},
		{"equal sums of two versions are no majority", [5][2]byte{{1, 9}, {1, 1}, {1, 1}, {2, 1}, {2, 1}}, ParkNone, 8},
		{"two of another version differ", [5][2]byte{{1, 9}, {2, 1}, {2, 2}, {1, 9}, {1, 9}}, ParkNone, 8},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := memberOne(t, five)
			for i, s := range test.said {
				hash := StateHash{Index: 8, Version: uint32(s[0]), Sum: [32]byte{s[1]}}
				if i == 0 {
					r.StateHashed(hash)
				} else {
					r.Step(Message{Kind: KindStateHash, From: MemberID(i + 1), To: r.id, State: hash})
				}
			}
			if got := r.Status(); got.Parked != test.cause || got.Disagreement != test.alarm {
				t.Errorf("parked for %q, states differ at %d; want %q and %d", got.Parked, got.Disagreement, test.cause, test.alarm)
			}
		})
	}
}

// Member 2 reports a wrong hash and retracts it. That hash must not form a majority with member 3's equal hash.
func TestReplacedStateRetractsHashes(t *testing.T) {
	wrong, right := StateHash{Index: 8, Sum: [32]byte{9}}, StateHash{Index: 8, Sum: [32]byte{1}}
	for _, test := range []struct {
		name string
		// back is what follows the wrong hash of start 1 without a replacement.
		back  []Message
		cause ParkCause
	}{
		{"it doesn't", nil, ParkDiffers},
		{"its state was replaced", []Message{{Boot: 1, Replaced: 1}}, ParkNone},
		{"it has restarted", []Message{{Boot: 2}}, ParkNone},
		{"the wrong hash comes again, late", []Message{{Boot: 1, Replaced: 1}, {Boot: 1, State: wrong}}, ParkNone},
		{"it comes again, of an earlier start", []Message{{Boot: 2}, {Boot: 1, Replaced: 3, State: wrong}}, ParkNone},
		{"the new state has the same hash", []Message{{Boot: 1, Replaced: 1, State: wrong}}, ParkDiffers},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := memberOne(t, Membership{Voters: []MemberID{1, 2, 3}})
			say := func(from MemberID, m Message) {
				m.Kind, m.From, m.To = KindStateHash, from, r.id
				r.Step(m)
			}
			say(2, Message{Boot: 1, State: wrong})
			for _, m := range test.back {
				say(2, m)
			}
			say(3, Message{Boot: 1, State: wrong})
			r.StateHashed(right)
			if got := r.Parked(); got != test.cause {
				t.Errorf("parked for %q, want %q", got, test.cause)
			}
		})
	}
}
