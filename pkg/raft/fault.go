package raft

// A member is faulty (State.Faulty) if its storage has lost entries that it had acknowledged. Those entries may
// be committed, so the member must not help to elect a leader that lacks them (Leader Completeness, section
// 5.4.3). The paper assumes that disks lose nothing. The rules here are modelled on Alagappan et al.,
// "Protocol-Aware Recovery for Consensus-Based Storage" (FAST 2018). They use the watermark, which is the
// position of the last entry that the member is known to have had. A faulty member:
//
//   - never campaigns, not even when its leader asks it to;
//   - compares a candidate's log with the watermark as well as with its current log;
//   - acknowledges entries as usual, because an acknowledgement covers only entries that were checked against
//     the leader's log;
//   - has recovered once its last durable entry is at least as up to date as the watermark.
//
// The watermark doesn't move until then. A truncation doesn't lower it: a disk that lost its latest writes may
// come back with an older log, so the overwritten entries need not be the lost ones. A snapshot below the
// watermark doesn't lower it either, because lost entries after the snapshot may be committed. Any leader can
// still complete the recovery: the leader of the watermark's term has all entries up to the watermark, and a
// later leader's no-op is more up to date.
//
// For example, a member holds 1-8 of term 1, replaces 6-8 by 6-10 of term 2, and comes
// back with 1-8 of term 1. The leader resends 6, which truncates the log. A watermark
// lowered to 5 would let the member elect a candidate without the committed 9 and 10.
//
// Why the last rule suffices: an acknowledged entry can have been committed only together with an entry of that
// leader's own term (section 5.4.2), so the watermark has at least that term. If the log ends in the watermark's
// term, at or after its index, then it holds all entries up to the watermark (Log Matching). If the log ends in
// a later term, then it was checked against the log of a later leader, which has every committed entry.
//
// If so many members are faulty that no candidate can win, the cluster has no leader until a disk comes back or
// an operator accepts the loss (forced recovery). This is deliberate, because no remaining member knows which
// entries were committed.

// logEnd returns the position of the last entry, durable or not.
func (r *Raft) logEnd() LogPosition {
	return LogPosition{Index: r.log.last, Term: r.log.lastTerm()}
}

// acknowledgedEnd returns the most up-to-date position that this member may have acknowledged: the end of its log, or
// a faulty member's watermark.
func (r *Raft) acknowledgedEnd() LogPosition {
	if r.faulty && r.watermark.UpToDate(r.logEnd()) {
		return r.watermark
	}
	return r.logEnd()
}

// upToDate reports whether a candidate's log is at least as up to date as this member's log (section 5.4.1) and,
// on a faulty member, as the watermark.
func (r *Raft) upToDate(candidate LogPosition) bool {
	return candidate.UpToDate(r.acknowledgedEnd())
}

// maybeClearFaulty ends the recovery of a faulty member once its durable log has reached the watermark.
func (r *Raft) maybeClearFaulty() {
	if !r.faulty {
		return
	}
	term, ok := r.log.term(r.log.durable)
	if ok && (LogPosition{Index: r.log.durable, Term: term}).UpToDate(r.watermark) {
		r.faulty, r.watermark = false, LogPosition{}
	}
}
