package replica

import "github.com/conclave-dev/conclave/pkg/raft"

// reclaim frees disk space on a storage that is a Trimmer. It takes snapshots and trims, that is, removes what
// the newest snapshot replaces. Headroom is the free space above the threshold of raft.SpaceLow. There are three
// stages:
//
//  1. Space is tight (the log may use up the headroom while a snapshot is written): snapshots start earlier and
//     run at full speed, and a trim follows each.
//  2. Space is low: writes wait while the member trims and takes a snapshot.
//  3. Space is still low: writes fail with ErrDiskFull. The member takes another
//     snapshot only after a backoff, and only if something has changed.
type reclaim struct {
	// canTrim is set once the storage has reported its headroom, which only a Trimmer does.
	canTrim bool
	// headroom is the storage's last report.
	headroom HeadroomMeasured
	// trimmedIndex is the index of the newest snapshot when the last trim started.
	trimmedIndex raft.Index
	// trimRequested is true from a TrimAsked event until the next trim starts.
	trimRequested bool
	// attempts counts the snapshots started since space became low.
	attempts int
	// busyTicks is the time spent on the last snapshot and its trim.
	busyTicks int
	// idleTicks is the time since they finished.
	idleTicks int
	// startIndex is the applied index when the last snapshot started.
	startIndex raft.Index
	// startHeadroomBytes is the headroom when the last snapshot or trim started.
	startHeadroomBytes int64
	// failed is set if the last snapshot or trim failed.
	failed bool
}

const (
	// headroomStep is the smallest change of headroom that the loop acts on.
	headroomStep = 8 << 20
	// maxDelayingAttempts is the number of snapshots that writes wait for in stage 2. The second snapshot covers
	// the entries that were in flight during the first.
	maxDelayingAttempts = 2
	// settleTicks is how long writes still wait after a snapshot or trim, so that the file system
	// can count removed files as free space.
	settleTicks = 50
	// In stage 3, the backoff is reclaimPauseTicks plus reclaimPauseFactor times the duration of the last
	// attempt.
	reclaimPauseTicks  = 200
	reclaimPauseFactor = 4
	// reclaimRetryTicks is the backoff after a failure if nothing changes: 5 min at 10 ms.
	reclaimRetryTicks = 30_000
)

func (r *reclaim) tick(busy bool) {
	if busy {
		r.busyTicks++
	} else {
		r.idleTicks++
	}
}

// shortOfSpace reports whether the member is in stage 2 or 3.
func (l *Loop) shortOfSpace() bool {
	return l.reclaim.canTrim && l.core.Space() != raft.SpacePlenty
}

// shouldDelayWrites reports whether the member is in stage 2, in which writes wait for space.
func (l *Loop) shouldDelayWrites() bool {
	r, s := &l.reclaim, &l.snapshots
	if !l.shortOfSpace() || l.parked || r.failed || r.attempts > maxDelayingAttempts {
		return false
	}
	// Wait while space may still appear: a snapshot or trim is running or has just ended, the newest snapshot
	// has had no trim yet, or another attempt is allowed and has new entries to cover.
	return s.busy || r.idleTicks < settleTicks || s.index > r.trimmedIndex ||
		(r.attempts < maxDelayingAttempts && l.applied > s.index)
}

// startSnapshotOrTrim starts a snapshot or a trim if one is due. The caller ensures that neither is
// running.
func (l *Loop) startSnapshotOrTrim() {
	r, s := &l.reclaim, &l.snapshots
	short := l.shortOfSpace()
	// After a failure, start over once there is clearly more space, or after a long wait. Resetting the two
	// indexes allows another trim and snapshot even if no entry was applied since.
	if r.failed && (r.headroom.Bytes >= r.startHeadroomBytes+2*headroomStep || r.idleTicks >= reclaimRetryTicks) {
		r.failed, r.trimmedIndex, r.startIndex = false, 0, 0
	}
	due := s.due(&l.options, l.core, l.applied)
	// In stages 2 and 3, a failure suspends routine snapshots, but not those that may free space. If a
	// caller waits for a snapshot, the usual rule applies instead.
	if short && len(s.requests) == 0 {
		due = (due && !r.failed) || l.shouldSnapshotForSpace()
	}
	switch {
	case r.trimRequested && r.canTrim:
		r.trimRequested = false
		r.trimmedIndex, s.saving, l.effects.Trim = s.index, true, true
	case (short || r.headroom.Tight) && s.index > r.trimmedIndex:
		// Space is needed, and the newest snapshot has had no trim yet.
		if !short && !due && l.core.CatchingUp() {
			return // In stage 1, the trim can wait for a follower that still needs the log.
		}
		r.trimmedIndex, s.saving, l.effects.Trim = s.index, true, true
	case due || (!short && l.halfOfHeadroomUsed()):
		if short {
			r.attempts++
		}
		r.startIndex, r.busyTicks, l.effects.TakeSnapshot = l.applied, 0, true
	default:
		return
	}
	s.busy, r.idleTicks, r.startHeadroomBytes = true, 0, r.headroom.Bytes
}

// requestTrim schedules a trim. It answers the caller at once, without waiting for the trim.
func (l *Loop) requestTrim(e TrimAsked) {
	l.reclaim.trimRequested = true
	l.answer(Answer{ID: e.ID})
}

// halfOfHeadroomUsed reports whether a snapshot is due in stage 1: the log since the last snapshot
// is as large as the remaining headroom. That remainder holds the entries that arrive while the
// snapshot is written.
func (l *Loop) halfOfHeadroomUsed() bool {
	r, s := &l.reclaim, &l.snapshots
	return r.headroom.Tight && s.backoffTicks == 0 && l.replayed() && s.bytes >= max(r.headroom.Bytes, headroomStep)
}

// shouldSnapshotForSpace reports whether a snapshot is due in stages 2 and 3. One new entry is enough, because
// it may have deleted most of the state.
func (l *Loop) shouldSnapshotForSpace() bool {
	r := &l.reclaim
	// A snapshot is useless without new entries since the last snapshot or failed attempt. It also waits for the
	// replay at startup.
	if l.applied <= l.snapshots.index || (r.failed && l.applied <= r.startIndex) || !l.replayed() {
		return false
	}
	// Stage 2 starts at once. Stage 3, and a retry after a failure, wait for the backoff.
	return (r.attempts < maxDelayingAttempts && !r.failed) ||
		r.idleTicks >= reclaimPauseTicks+reclaimPauseFactor*r.busyTicks
}

// replayed reports whether the member has applied the committed part of the log that it found at
// startup. replayEnd was the log's last index at startup, and HardState caps the commit index at its argument.
func (l *Loop) replayed() bool { return l.applied >= l.core.HardState(l.snapshots.replayEnd).Commit }

// handleSpaceMeasured passes a new level of disk space to the core. With plenty of space, the count of attempts
// starts over, so that the next shortage begins at stage 2.
func (l *Loop) handleSpaceMeasured(space raft.Space) {
	l.core.SetSpace(space)
	if space == raft.SpacePlenty {
		l.reclaim.attempts = 0
	}
	l.core.SetReclaiming(l.shouldDelayWrites())
}

// handleTrimmed records the end of a trim, and tells the core where the log now begins. It then delivers the
// InstallSnapshot messages that were held back during the trim.
func (l *Loop) handleTrimmed(e Trimmed) {
	l.snapshots.busy, l.snapshots.saving = false, false
	l.reclaim.failed = e.Err != nil
	l.core.Compacted(e.Base)
	l.releaseHeldSnapshots()
}
