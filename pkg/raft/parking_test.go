package raft

import (
	"slices"
	"testing"
)

// parkAt parks member 1 of three, by a hash that contradicts the hashes of both peers.
func parkAt(t *testing.T, r *Raft, index Index) {
	t.Helper()
	reportHash(r, hashReport{2, index, 1})
	reportHash(r, hashReport{3, index, 1})
	reportHash(r, hashReport{1, index, 9})
	if got := r.Parked(); got != ParkDiffers {
		t.Fatalf("Parked() = %q, want %q", got, ParkDiffers)
	}
}

func hasKind(messages []Message, kind MessageKind) bool {
	return slices.ContainsFunc(messages, func(m Message) bool { return m.Kind == kind })
}

// A parked leader still leads while its transfer runs. Meanwhile member 3 turns out to need a compacted entry.
func TestParkedLeaderSendsNoSnapshot(t *testing.T) {
	for _, parked := range []bool{false, true} {
		r := leaderOf3(t)
		r.Propose(Proposal{ID: RequestID{Boot: 1, Sequence: 1}, Data: []byte("x")})
		for _, m := range takeMessages(t, r) {
			if m.To == 2 {
				acceptMessage(r, &m)
			}
		}
		drain(t, r)
		last := r.Status().Last
		r.SnapshotSaved(r.SnapshotMeta(last), last)
		if parked {
			parkAt(t, r, last)
		}
		r.Step(Message{
			Kind: KindAppendEntriesReply, From: 3, To: 1, Term: 1, Session: r.follower(3).session, Boot: 3,
			Reject: true, RejectedIndex: last, LogIndex: last - 1, LogTerm: 1,
		})
		sent := hasKind(takeMessages(t, r), KindInstallSnapshot)
		if role := r.Status().Role; role != Leader || sent == parked {
			t.Errorf("parked %t: role = %v, snapshot sent = %t; want %v and %t", parked, role, sent, Leader, !parked)
		}
	}
}

func TestParkedLeaderWithoutSuccessorStepsDown(t *testing.T) {
	r := newSingleVoter(t)
	for r.Status().Role != Leader {
		r.Tick()
		drain(t, r)
	}
	r.StateStuck()
	if got := r.Status().Role; got != Follower {
		t.Errorf("role after StateStuck() = %v, want %v", got, Follower)
	}
}

func TestParkedCandidateEndsCampaign(t *testing.T) {
	for _, role := range []Role{PreCandidate, Candidate} {
		t.Run(role.String(), func(t *testing.T) {
			r := newFollower(t)
			timeoutsUntilPreVote(t, r)
			if role == Candidate {
				winPreVote(r)
			}
			parkAt(t, r, 1)
			if sent := takeMessages(t, r); hasKind(sent, KindPreVote) || hasKind(sent, KindRequestVote) {
				t.Errorf("the parked member sent %+v, want no request for a vote", sent)
			}
			r.Step(Message{Kind: KindPreVoteReply, From: 2, To: 1, Term: 1})
			drain(t, r)
			r.Step(Message{Kind: KindRequestVoteReply, From: 2, To: 1, Term: 1})
			if got := r.Status().Role; got != Follower {
				t.Errorf("role after a granted vote = %v, want %v", got, Follower)
			}
		})
	}
}

// The storage trims the log while a repair snapshot awaits adoption. The entries after that snapshot are gone, so
// the member needs a newer one.
func TestCompactedDropsOutdatedRepairSnapshot(t *testing.T) {
	const parkedAt, base, last = 8, 16, 20
	r := newFollower(t)
	entries := appendFrom(2, 1, last-1)
	entries.Commit = last
	r.Step(entries)
	drain(t, r)
	r.SnapshotSaved(r.SnapshotMeta(base), 0)
	parkAt(t, r, parkedAt)
	receiveSnapshot := func(index Index) {
		r.Step(Message{Kind: KindInstallSnapshot, From: 2, To: 1, Term: 1, Session: 1, Snapshot: &SnapshotMeta{
			Index: index, Term: 1, Membership: *r.membership(), MembershipIndex: 1,
		}})
		if !r.InstallPending() {
			t.Fatalf("InstallPending() = false after a snapshot at %d, want true", index)
		}
	}

	receiveSnapshot(parkedAt)
	r.Compacted(base)
	if r.InstallPending() {
		t.Fatalf("InstallPending() = true after Compacted(%d), want the snapshot at %d dropped", base, parkedAt)
	}
	drain(t, r)
	r.Step(Message{Kind: KindHeartbeat, From: 2, To: 1, Term: 1, Session: 1})
	if sent := takeMessages(t, r); len(sent) != 1 || !sent[0].Parked || sent[0].LogIndex != base {
		t.Fatalf("replies to a heartbeat = %+v, want one that asks for a snapshot at %d", sent, base)
	}

	// A snapshot at the log's very start is still of use.
	receiveSnapshot(base)
	r.Compacted(base)
	if reapplied := drain(t, r); len(reapplied) != last-base || r.Parked() != ParkNone {
		t.Errorf("%d entries were applied again and Parked() = %q, want %d and %q",
			len(reapplied), r.Parked(), last-base, ParkNone)
	}
}
