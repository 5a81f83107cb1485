package raft

import (
	"slices"
	"testing"
)

var transferID = RequestID{Boot: 1, Sequence: 100}

// unfitSuccessors holds the ways to make member 2 unfit to lead, with the reason for refusing a transfer to it.
var unfitSuccessors = map[string]struct {
	change func(r *Raft)
	want   Reason
}{
	"silent": {func(r *Raft) { r.follower(2).contactTicks = r.config.ElectionTicksMin }, ReasonNoContact},
	"disk full": {func(r *Raft) {
		reply := heartbeatReply(r, 2)
		reply.Reason = ReasonDiskFull
		r.Step(reply)
	}, ReasonDiskFull},
	"parked": {func(r *Raft) {
		reply := heartbeatReply(r, 2)
		reply.Parked = true
		r.Step(reply)
	}, ReasonParked},
	"learner": {func(r *Raft) {
		r.membership().Voters = []MemberID{1, 3}
		r.membership().Learners = []MemberID{2}
	}, ReasonNotMember},
}

func wantResult(t *testing.T, r *Raft, want Reason) {
	t.Helper()
	if got := takeReady(t, r, true).Results; len(got) != 1 || got[0].ID != transferID || got[0].Reason != want {
		t.Errorf("Results = %+v, want %q for the transfer", got, want)
	}
}

// timeoutNowReceivers does a leader's work, and returns the members that it asks to campaign.
func timeoutNowReceivers(t *testing.T, r *Raft) (receivers []MemberID) {
	t.Helper()
	for _, m := range takeMessages(t, r) {
		if m.Kind == KindTimeoutNow {
			receivers = append(receivers, m.To)
		}
	}
	return receivers
}

func wantTimeoutNow(t *testing.T, r *Raft, want ...MemberID) {
	t.Helper()
	if got := timeoutNowReceivers(t, r); !slices.Equal(got, want) {
		t.Errorf("TimeoutNow went to %v, want %v", got, want)
	}
}

func TestTransferAvoidsUnfitSuccessor(t *testing.T) {
	for name, test := range unfitSuccessors {
		t.Run(name, func(t *testing.T) {
			r := leaderOf3(t)
			test.change(r)
			r.TransferLeadership(transferID, 2)
			wantResult(t, r, test.want)
			r.TransferLeadership(transferID, NoMember)
			wantTimeoutNow(t, r, 3)
		})
	}
}

func TestTransferWithoutAnySuccessor(t *testing.T) {
	r := leaderOf3(t)
	r.follower(2).contactTicks = r.config.ElectionTicksMin
	r.follower(3).contactTicks = r.config.ElectionTicksMin
	r.TransferLeadership(transferID, NoMember)
	wantResult(t, r, ReasonNoContact)
}

func TestTransferOnFollower(t *testing.T) {
	for _, to := range []MemberID{NoMember, 2} {
		r := newFollower(t)
		r.TransferLeadership(transferID, to)
		wantResult(t, r, ReasonNotLeader)
	}
}

func TestTransferRefusesSecondRequest(t *testing.T) {
	r := leaderOf3(t)
	r.TransferLeadership(RequestID{Boot: 1, Sequence: 1}, 2)
	r.TransferLeadership(transferID, 3)
	wantResult(t, r, ReasonTransferring)
}

func TestTransferPicksLongestLog(t *testing.T) {
	for _, ahead := range []MemberID{2, 3} {
		r := leaderOf3(t)
		proposeCommand(r)
		acceptAll(t, r, ahead)
		r.TransferLeadership(transferID, NoMember)
		wantTimeoutNow(t, r, ahead)
	}
}

func TestTransferPicksSuccessorWithoutAcknowledgedEntries(t *testing.T) {
	r := leaderOf3(t)
	r.newSession(r.follower(2), 2)
	r.newSession(r.follower(3), 3)
	if got := r.bestSuccessor(); got != 2 {
		t.Errorf("bestSuccessor() = %v, want member 2", got)
	}
}

// repeatAcknowledgement lets member 2 acknowledge the leader's first entry again.
func repeatAcknowledgement(r *Raft) {
	reply := heartbeatReply(r, 2)
	reply.Kind = KindAppendEntriesReply
	reply.LogIndex = r.termStart
	r.Step(reply)
}

func TestTransferSendsTimeoutNowOnce(t *testing.T) {
	r := leaderOf3(t)
	r.TransferLeadership(transferID, 2)
	repeatAcknowledgement(r)
	wantTimeoutNow(t, r, 2)
}

// The target's removal was in progress when the transfer began.
func TestTransferOutlivesItsTarget(t *testing.T) {
	r := leaderOf3(t)
	r.ChangeMembership(RequestID{Boot: 1, Sequence: 1}, Change{Kind: Remove, Member: Member{ID: 3}})
	r.TransferLeadership(transferID, 3)
	acceptAll(t, r, 2)
	r.follower(3).leavingTicks = 1
	r.Tick()
	repeatAcknowledgement(r)
	wantTimeoutNow(t, r)
}

// tickUntilTransferEnds lets a transfer time out, while member 2 keeps the leader's quorum alive.
func tickUntilTransferEnds(r *Raft) {
	for range r.config.ElectionTicksMax {
		r.Step(heartbeatReply(r, 2))
		r.Tick()
	}
}

func TestParkedLeaderFinishesRunningTransfer(t *testing.T) {
	r := leaderOf3(t)
	r.TransferLeadership(transferID, 3)
	r.StateStuck()
	tickUntilTransferEnds(r)
	wantResult(t, r, ReasonTransferFailed)
	if s := r.Status(); s.Role != Follower || s.Counts.TransfersFailed != 1 || s.Counts.Transfers != 0 {
		t.Errorf("role = %v, counts = %+v; want a follower with one failed transfer", s.Role, s.Counts)
	}
}

func TestLeadersOwnTransferHasNoResult(t *testing.T) {
	r := leaderOf3(t)
	r.StateStuck()
	r.Step(Message{Kind: KindRequestVote, From: 2, To: 1, Term: 2, LogIndex: 2, LogTerm: 1, Transfer: true})
	results := takeReady(t, r, true).Results
	if counts := r.Status().Counts; len(results) > 0 || counts.Transfers != 1 {
		t.Errorf("Results = %+v, counts = %+v; want no result, and one transfer", results, counts)
	}
}

func TestTimeoutNow(t *testing.T) {
	for name, test := range map[string]struct {
		from  MemberID
		space Space
		want  Role
	}{
		"from the leader":     {2, SpacePlenty, Candidate},
		"from another member": {3, SpacePlenty, Follower},
		"on a full disk":      {2, SpaceFull, Follower},
	} {
		t.Run(name, func(t *testing.T) {
			r := followerWithLog(t, 1, 2, 2)
			r.SetSpace(test.space)
			r.Step(Message{Kind: KindTimeoutNow, From: test.from, To: 1, Term: 1})
			if r.role != test.want {
				t.Errorf("role = %v, want %v", r.role, test.want)
			}
		})
	}
}
