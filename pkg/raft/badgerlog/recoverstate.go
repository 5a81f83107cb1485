package badgerlog

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// This file detects lost writes. The head record, in Badger, holds the log's end, the term and the vote. The
// watermark is a copy of them in a separate file, written once the head is durable. So if the watermark names
// entry 10 and the log ends at entry 7 of the same term, acknowledged entries are lost. The member is then
// faulty until a leader has resent them.

// recoverState runs during Open. It compares the log with the watermark, determines the hard state and whether
// the member is faulty, and makes the result durable. hasRecords is false for a new or lost log. baseMoved says
// that skipCorruptPrefix moved the log's start past corrupt entries.
func (l *Log) recoverState(hasRecords, baseMoved bool) error {
	w := l.watermark.get()
	if err := l.verifyWatermark(w.end); err != nil {
		return err
	}
	hard, conflictingVotes := l.mergeHardState(w)
	// recordedEnd is the end that the stored head record names, whereas head.end is where the intact entries
	// end. The watermark is synced in the background, so after a power cut recordedEnd may be ahead of it. The
	// member may have acknowledged entries up to whichever is later.
	acknowledged := w.end
	if hasRecords && l.recordedEnd.isUpToDate(acknowledged) {
		acknowledged = l.recordedEnd
	}
	intactEnd := l.head.end
	l.faulty = conflictingVotes || !intactEnd.isUpToDate(acknowledged)
	nextWatermark := watermark{end: intactEnd, term: hard.Term, vote: hard.Vote, parked: hard.Parked}
	if l.faulty {
		nextWatermark.end = acknowledged
		l.state.Faulty = true
		l.state.Watermark = acknowledged.logPosition()
		l.options.Logger.Error("the log lost acknowledged entries; the member is faulty until a leader resends them",
			"last", intactEnd.index, "last_term", intactEnd.term, "watermark", acknowledged.index,
			"watermark_term", acknowledged.term)
	}
	// Persist the watermark before the head is rewritten below. The old head may be the only evidence of lost
	// entries.
	if err := l.watermark.write(nextWatermark); err != nil {
		return err
	}
	if err := l.watermark.sync(); err != nil {
		return err
	}
	recovered := head{hard: hard, end: intactEnd}
	if !hasRecords && nextWatermark == (watermark{}) {
		return nil // The member is new, so there is nothing to write.
	}
	headUnchanged := recovered == l.head && intactEnd == l.recordedEnd
	if hasRecords && headUnchanged && !baseMoved {
		return nil // The stored records are still right.
	}
	return l.rebase(l.base, recovered)
}

// verifyWatermark returns ErrDamaged if the log has the watermark's index and term with a different chain hash.
// Raft's Log Matching property rules that out, so no entry can be trusted. A different term at that index is not an
// error: the member had this log at another time, and recoverState checks whether it is recent enough.
func (l *Log) verifyWatermark(mark position) error {
	v := l.view.Load()
	if mark.index < v.base || mark.index > v.last || v.term(mark.index) != mark.term {
		return nil
	}
	if v.chain(mark.index) == mark.chain {
		return nil
	}
	return corruptf("entry %d is not the one that was acknowledged: the chain hash differs", mark.index)
}

// mergeHardState combines the hard states of the head and the watermark. The higher term wins, and in equal
// terms a vote wins over no vote. conflictingVotes reports two different votes in one term.
func (l *Log) mergeHardState(w watermark) (hard raft.HardState, conflictingVotes bool) {
	hard = l.head.hard
	if w.term > hard.Term {
		hard.Term = w.term
		hard.Vote = w.vote
	} else if w.term == hard.Term && w.vote != raft.NoMember {
		conflictingVotes = hard.Vote != raft.NoMember && hard.Vote != w.vote
		hard.Vote = w.vote
	}
	if conflictingVotes {
		// The real vote is unknown. A vote for itself keeps the member from granting another in this term.
		hard.Vote = l.identity.Member
	}
	// The member is parked (quarantined) if either source says so, because the head may be stale or missing. At
	// worst, the member is repaired twice.
	hard.Parked = hard.Parked || w.parked
	// The entries that were lost may include committed ones, and the commit index must stay within the log.
	hard.Commit = min(hard.Commit, l.head.end.index)
	return hard, conflictingVotes
}

// beginEmpty initializes a log that has no records, because it is new or was lost. The log starts at the newest
// intact snapshot file at or below the watermark, if there is one. That is safe because a snapshot holds only
// committed entries, and the member had acknowledged these. A snapshot above the watermark was received but
// perhaps never installed, so it is ignored.
func (l *Log) beginEmpty() error {
	dir := filepath.Join(l.dir, snapshotDirectory)
	names, err := globNames(dir, "*"+snapshotSuffix)
	if err != nil {
		return err
	}
	// The names consist of zero-padded numbers, so this visits the newest snapshot first.
	for _, name := range slices.Backward(names) {
		path := filepath.Join(dir, name)
		meta, _, err := verifySnapshot(path, l.identity.ClusterID, l.keyring())
		if errors.Is(err, ErrKeyMissing) {
			return err
		}
		if err != nil || path != l.snapshotPath(meta, snapshotSuffix) || !l.watermark.get().acknowledges(meta) {
			l.options.Logger.Warn("skipping a snapshot as the start of the log", "file", path, "error", err)
			continue
		}
		l.base = base{at: meta, snapshots: []raft.SnapshotMeta{meta}}
		l.state.Memberships = []raft.MembershipAt{{Index: meta.MembershipIndex, Membership: meta.Membership}}
		break
	}
	at := l.base.position()
	l.head = head{hard: raft.HardState{Commit: at.index}, end: at}
	v := emptyView(l.base)
	v.ranges = []segmentRange{{first: 1, segment: l.active}}
	l.publish(&v)
	return nil
}

// acknowledges reports whether the member had acknowledged a snapshot's last entry.
func (w watermark) acknowledges(meta raft.SnapshotMeta) bool {
	at := position{index: meta.Index, term: meta.Term, chain: meta.ChainHash}
	if at.index == w.end.index {
		return at == w.end
	}
	return at.index < w.end.index && at.term <= w.end.term
}

// lowerWatermark durably lowers the watermark to keep, before the log is truncated there. Otherwise a crash
// after the truncation would look like a loss of entries. A faulty member's watermark stays, because the
// truncated entries need not be the entries that it lost.
func (l *Log) lowerWatermark(keep position) error {
	w := l.watermark.get()
	if l.faulty || keep.index >= w.end.index {
		return nil
	}
	w.end = keep
	if err := l.watermark.write(w); err != nil {
		return err
	}
	return l.watermark.sync()
}

// raiseWatermark copies the head, which must be durable, to the watermark. A faulty member's watermark keeps its
// log position until the log has caught up. A change of term, vote or parked flag is synced at once, and any
// other change in the background.
func (l *Log) raiseWatermark() error {
	old := l.watermark.get()
	hard := l.head.hard
	next := watermark{end: l.head.end, term: hard.Term, vote: hard.Vote, parked: hard.Parked}
	if l.faulty && !next.end.isUpToDate(old.end) {
		next.end = old.end
	} else if l.faulty {
		l.faulty = false
		l.options.Logger.Info("the log has all acknowledged entries again; the member is no longer faulty",
			"last", next.end.index)
	}
	if err := l.watermark.write(next); err != nil {
		return err
	}
	if next.term == old.term && next.vote == old.vote && next.parked == old.parked {
		return nil
	}
	return l.watermark.sync()
}

// runWatermarkSync syncs the watermark shortly after writes, until the log is closed or has failed.
func (l *Log) runWatermarkSync() {
	// watermarkTicks is nil except in tests. So syncDue blocks until a write starts the timer, and an idle log
	// doesn't wake.
	syncDue := l.options.watermarkTicks
	written := l.watermark.written
	for {
		select {
		case <-l.closing:
			return
		case <-l.failure.done:
			return
		case <-written:
			written = nil // The pending sync covers further writes.
			if syncDue == nil {
				syncDue = time.After(watermarkSyncInterval)
			}
			continue
		case <-syncDue:
			syncDue = l.options.watermarkTicks
			written = l.watermark.written
		}
		if err := l.watermark.sync(); err != nil {
			_ = l.failure.set(fmt.Errorf("save: %w", err))
			return
		}
	}
}
