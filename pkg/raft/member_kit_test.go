package raft

import (
	"slices"
	"testing"
)

// This file has the fixtures of the tests that drive member 1 of three, one message at a time.

// chainAt is the chain hash of every entry at an index. Any other value thus stands for another history.
func chainAt(index Index) uint64 { return 1000 + uint64(index) }

// indexChain is a ChainReader that returns chainAt.
type indexChain struct{}

func (indexChain) ChainHash(index Index) (uint64, bool) { return chainAt(index), true }

// followerWithLog returns a member that makes history checks and follows member 2. Its entries from 2 to last are
// durable and of one term, and those up to commit are applied.
func followerWithLog(t *testing.T, term Term, last, commit Index) *Raft {
	t.Helper()
	r := newFollower(t)
	r.config.Chain = indexChain{}
	entries := appendFrom(2, term, int(last-1))
	entries.Commit = commit
	r.Step(entries)
	drain(t, r)
	return r
}

// leaderWithLog returns the leader of term 1, which has applied its log up to last. Both followers have that log.
func leaderWithLog(t *testing.T, last Index) *Raft {
	t.Helper()
	r := leaderOf3(t)
	for r.log.last < last {
		proposeCommand(r)
		acceptAll(t, r, 2, 3)
	}
	return r
}

func proposeCommand(r *Raft) {
	r.Propose(Proposal{ID: RequestID{Boot: 1, Sequence: uint64(r.log.last)}, Data: []byte("x")})
}

// acceptAll lets some peers accept a leader's messages, until the leader has no more work.
func acceptAll(t *testing.T, r *Raft, peers ...MemberID) {
	t.Helper()
	for r.HasReady(true) {
		for _, m := range takeMessages(t, r) {
			if slices.Contains(peers, m.To) {
				acceptMessage(r, &m)
			}
		}
	}
}

// heartbeatReply returns a healthy follower's reply to the leader's latest heartbeat.
func heartbeatReply(r *Raft, from MemberID) Message {
	return Message{
		Kind: KindHeartbeatReply, From: from, To: 1, Term: r.term,
		Session: r.follower(from).session, Boot: uint64(from), Round: r.reads.round,
	}
}

// heartbeat returns a heartbeat of member 2.
func heartbeat(term Term, history History) Message {
	return Message{Kind: KindHeartbeat, From: 2, To: 1, Term: term, Session: 1, Boot: 1, History: history}
}

// snapshotFrom2 returns a snapshot from member 2, which leads the receiver's term.
func snapshotFrom2(r *Raft, index Index, term Term) Message {
	return Message{Kind: KindInstallSnapshot, From: 2, To: 1, Term: r.term, Session: 1, Snapshot: &SnapshotMeta{
		Index: index, Term: term, Membership: *r.membership(), MembershipIndex: 1,
	}}
}

// historyAt returns a step of a history check that names an entry, with the chain hash that member 1 has there.
func historyAt(state HistoryState, index Index, term Term) History {
	return History{State: state, Entry: LogPosition{Index: index, Term: term}, Chain: chainAt(index)}
}

// replyTo delivers a message, and returns the one message that the member then sends.
func replyTo(t *testing.T, r *Raft, m Message) Message {
	t.Helper()
	r.Step(m)
	sent := takeMessages(t, r)
	if len(sent) != 1 {
		t.Fatalf("replies to %+v = %+v, want one", m, sent)
	}
	return sent[0]
}

func takeReady(t *testing.T, r *Raft, write bool) Ready {
	t.Helper()
	ready, err := r.Ready(write)
	if err != nil {
		t.Fatal(err)
	}
	return ready
}

func wantParked(t *testing.T, r *Raft, want ParkCause) {
	t.Helper()
	if got := r.Parked(); got != want {
		t.Fatalf("Parked() = %q, want %q", got, want)
	}
}
