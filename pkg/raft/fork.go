package raft

import (
	"encoding/binary"
	"math"
	"slices"
)

// This file is the member's side of the history check in history.go.
//
// A member is forked if its log has another history than the leader's. It is parked (quarantined): it serves
// nothing and never campaigns. Its log is wrong too, so it also acknowledges nothing and accepts no entries. It
// holds writes that the cluster has lost, so it:
//
//  1. applies the rest of its committed log;
//  2. waits until the driver has saved that state (ForkBackupDue, ForkBackupSaved);
//  3. asks for the leader's snapshot, which replaces its log and its state.
//
// It refuses its vote to all but the leader that is repairing it. Without that exception, a forked
// majority could never elect a leader again after that leader restarts. The vote is safe, because the
// member has acknowledged nothing since the histories diverged.
//
// The fork and its leader are in the hard state until the Write that installs the snapshot. Otherwise
// a restarted member could win an election, and undo the cluster's writes.

// fork is the state of a forked member. The zero value means that no fork is known.
type fork struct {
	// leader is the last leader that the member has heard from.
	leader MemberID
	// foundAt is the tick at which the member learned of the fork, or 0 after a restart.
	foundAt uint64
	// backupSaved is set once the driver has saved the state.
	backupSaved bool
}

// forkQuietTimeouts is how long a member that has found its fork ignores messages of earlier terms, in multiples
// of ElectionTicksMax. Its term may be later than the leader's, and a reply would then cause an election. The
// delay lets other forked members learn of their forks first, so that they don't campaign.
const forkQuietTimeouts = 4

func (p *parkState) forked() bool { return p.fork.leader != NoMember }

// forkProofVersion marks a HardState.Proof that records a fork. That field normally holds the majority's state
// hash, for a member whose state differs. A fork reuses it because release 0.5.0 would refuse a new field,
// whereas it reads this value as an ordinary parked member's proof.
const forkProofVersion = math.MaxUint32

// encodeProof encodes the fork as a HardState.Proof. The index is 1 because a storage may drop a proof whose
// index is 0.
func (f *fork) encodeProof() StateHash {
	proof := StateHash{Index: 1, Version: forkProofVersion}
	binary.BigEndian.PutUint64(proof.Sum[:], uint64(f.leader))
	return proof
}

// decodeForkProof decodes the result of encodeProof.
func decodeForkProof(proof StateHash) fork {
	return fork{leader: MemberID(binary.BigEndian.Uint64(proof.Sum[:]))}
}

// detectFork parks this member if a leader's message proves a fork.
func (r *Raft) detectFork(m *Message) {
	if !r.checksHistory() || r.park.forked() || !r.provesFork(m) {
		return
	}
	r.park.fork = fork{leader: m.From, foundAt: r.ticks}
	// Drop the pending repair snapshot and the unsent votes and acknowledgements. They rely on the forked log.
	r.out.adopt = nil
	r.out.messagesAfterSync = nil
	r.counts.Parked++
	if r.role != Follower {
		r.dropVoteRequests()
		r.becomeFollower(r.term, NoMember)
	}
}

// provesFork reports whether a message shows that this member has another history than a leader.
func (r *Raft) provesFork(m *Message) bool {
	if isLeaderKind(m.Kind) && m.History.State == HistoryForked {
		if r.mayBeLateVerdict(m) {
			return false
		}
		// The leader's verdict counts only while the log has the entry that it names. A verdict that arrives
		// after the repair must not park the member again.
		entry := m.History.Entry
		return entry.Index != 0 && r.hasEntry(entry) && r.chainHash(entry.Index) == m.History.Chain
	}
	if m.Term < r.term {
		// A deposed leader may have entries that were never committed.
		return false
	}
	// A leader sends no verdict if it makes no checks, or has compacted the entry to compare. So the member also
	// compares the entries that the message names with its own log.
	switch m.Kind {
	case KindAppendEntries:
		contradicts := func(e Entry) bool { return r.contradictsCommitted(e.Index, e.Term) }
		return r.contradictsCommitted(m.LogIndex, m.LogTerm) || slices.ContainsFunc(m.Entries, contradicts)
	case KindInstallSnapshot:
		last := LogPosition{Index: m.Snapshot.Index, Term: m.Snapshot.Term}
		return r.contradictsCommitted(last.Index, last.Term) || r.chainDiffers(last, m.Snapshot.ChainHash)
	case KindReadIndexReply:
		// The entry at a read index is always of the leader's term.
		return !m.Reject && r.contradictsCommitted(m.LogIndex, m.Term)
	default:
		return false
	}
}

// lateVerdictTimeouts is how many election timeouts a member must have been without a leader, before a verdict from an
// earlier term overrules the acceptance of its history.
const lateVerdictTimeouts = 4

// mayBeLateVerdict reports whether a verdict may come from a deposed leader. If this member's history has won an
// election since, the sender's side is being repaired from it, and parking here would leave no member to lead.
//
// The term alone doesn't prove that. If a majority is restored while this member keeps running, the current leader
// has an earlier term too. But that leader repeats its verdict, and this member hears from no other.
func (r *Raft) mayBeLateVerdict(m *Message) bool {
	return m.Term < r.term && r.historyAccepted && r.leaderlessTimeouts < lateVerdictTimeouts
}

// contradictsCommitted reports whether this member has committed an entry of another term at an index.
func (r *Raft) contradictsCommitted(index Index, term Term) bool {
	return index <= r.log.committed && r.termDiffers(LogPosition{Index: index, Term: term})
}

// mustOfferHistory reports whether the member must answer a leader's message with offerHistory. That is so if
// both make history checks, and the message doesn't say that the member passed its check in its current boot.
func (r *Raft) mustOfferHistory(m *Message) bool {
	if !r.checksHistory() || m.History.State == HistoryNone {
		return false
	}
	return m.History.State != HistoryShared || m.Boot != r.config.Boot
}

// offerHistory replies with an entry for the leader to compare: the last entry that the leader may share, or the
// last committed entry if that comes later. The reply omits Round, so an unchecked member doesn't help to
// confirm the leader's reads.
func (r *Raft) offerHistory(m *Message) {
	index := r.log.last
	// If the leader lacked the previous offer, its message names an upper limit for the next one.
	if upperLimit := m.History.Entry; m.History.State == HistoryUnchecked && upperLimit.Index != 0 {
		index, _ = r.log.lastPossibleMatch(upperLimit.Index, upperLimit.Term)
	}
	reply := Message{Kind: KindHeartbeatReply, To: m.From, Session: m.Session, Boot: r.config.Boot}
	r.addHistoryOffer(&reply, max(index, r.log.committed))
	r.send(reply)
}

// addHistoryOffer adds the commit index and the entry at an index to a reply.
func (r *Raft) addHistoryOffer(reply *Message, index Index) {
	term, _ := r.log.term(index)
	reply.Commit = r.log.committed
	reply.History = History{
		State: HistoryUnchecked,
		Entry: LogPosition{Index: index, Term: term},
		Chain: r.chainHash(index),
	}
}

// ignoresOlderTerms reports whether this member ignores messages of earlier terms. See forkQuietTimeouts.
func (r *Raft) ignoresOlderTerms() bool {
	quietTicks := uint64(forkQuietTimeouts * r.config.ElectionTicksMax)
	return r.park.forked() && r.ticks < r.park.fork.foundAt+quietTicks
}

// stepForked handles a message from the current leader on a forked member. Until its backup is saved, the member
// only replies that it is forked. After that, it asks for a snapshot and installs it.
func (r *Raft) stepForked(m *Message) {
	r.park.fork.leader = m.From
	if m.Kind == KindInstallSnapshot && r.park.fork.backupSaved {
		r.installSnapshot(m)
		return
	}
	reply := Message{
		Kind: KindHeartbeatReply, To: m.From, Session: m.Session, Boot: r.config.Boot,
		Parked: true, History: History{State: HistoryForked},
	}
	if r.park.fork.backupSaved {
		// LogIndex is the lowest snapshot index that the member accepts. Its own indexes mean nothing in the
		// leader's log, so it sends 1, which any snapshot satisfies.
		reply.LogIndex = 1
	}
	r.send(reply)
}

// forkedVoteRefusal returns why a forked member refuses a candidate, or ReasonNone.
func (r *Raft) forkedVoteRefusal(candidate MemberID) Reason {
	if candidate != r.park.fork.leader {
		return ReasonParked
	}
	return ReasonNone
}

// ForkBackupDue reports whether this member is forked, has applied all that it can, and waits for the
// driver to save its state.
func (r *Raft) ForkBackupDue() bool {
	if !r.park.forked() || r.park.fork.backupSaved || r.out.install != nil {
		return false
	}
	allHandedOut := r.log.handedOut == r.log.committed || r.park.blocksApply()
	return allHandedOut && r.log.applied == r.log.handedOut
}

// ForkBackupSaved records that a forked member's state is saved, so a snapshot may replace it.
func (r *Raft) ForkBackupSaved() {
	if r.park.forked() {
		r.park.fork.backupSaved = true
	}
}
