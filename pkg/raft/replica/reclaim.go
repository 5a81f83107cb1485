package replica

import "github.com/conclave-dev/conclave/pkg/raft"

// reclaim frees disk space on a storage that is a Trimmer. It takes snapshots and trims, that is, removes what
// the newest snapshot replaces. As the disk fills:
//
//   - While space is only tight (it may become low while a snapshot is written), snapshots start earlier and run
//     at full speed, and a trim follows each.
//   - Once space is low, writes wait while the member trims and takes up to maxDelayingAttempts snapshots.
//   - If space is still low after those, writes fail with ErrDiskFull. The member takes another snapshot only
//     after a backoff, and only if something has changed.
//
// Low space must itself trigger a snapshot. The usual trigger is the log's growth, and the log stops growing once
// writes are refused, so the member would never free any space.
type reclaim struct {
	// canTrim is set once the storage has reported its headroom, which only a Trimmer does.
	canTrim bool
	// headroom is the storage's last report of the free space above the threshold of raft.SpaceLow.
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
	// maxDelayingAttempts is the number of snapshots that writes wait for while space is low. The second
	// snapshot covers the entries that were in flight during the first.
	maxDelayingAttempts = 2
	// settleTicks is how long writes still wait after a snapshot or trim, so that the file system
	// can count removed files as free space.
	settleTicks = 50
	// After maxDelayingAttempts or a failure, the backoff is reclaimPauseTicks plus reclaimPauseFactor times
	// the duration of the last attempt.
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

// shortOfSpace reports whether disk space is low or full, on a storage that can free some.
func (l *Loop) shortOfSpace() bool {
	return l.reclaim.canTrim && l.core.Space() != raft.SpacePlenty
}

// shouldDelayWrites reports whether writes should wait for disk space instead of failing.
func (l *Loop) shouldDelayWrites() bool {
	r := &l.reclaim
	if !l.shortOfSpace() || l.parked {
		return false
	}
	// attempts includes a running snapshot, so writes may still wait when it equals the limit.
	if r.failed || r.attempts > maxDelayingAttempts {
		return false
	}
	// Wait while space may still appear.
	justFinished := r.idleTicks < settleTicks
	canTryAgain := r.attempts < maxDelayingAttempts && l.applied > l.snapshots.newestIndex
	return l.snapshots.inProgress || justFinished || l.hasUntrimmedSnapshot() || canTryAgain
}

// hasUntrimmedSnapshot reports whether the newest snapshot has had no trim yet.
func (l *Loop) hasUntrimmedSnapshot() bool {
	return l.snapshots.newestIndex > l.reclaim.trimmedIndex
}

// startSnapshotOrTrim starts a snapshot or a trim if one is due. The caller ensures that neither is
// running.
func (l *Loop) startSnapshotOrTrim() {
	r := &l.reclaim
	r.maybeForgetFailure()
	isShort := l.shortOfSpace()
	isOnlyTight := !isShort && r.headroom.Tight
	snapshotDue := l.isSnapshotDue()

	// The order matters: a trim goes before a snapshot, because it frees space that the snapshot may need.
	switch {
	case r.trimRequested && r.canTrim:
		r.trimRequested = false
		l.startTrim()
	case (isShort || isOnlyTight) && l.hasUntrimmedSnapshot():
		if isOnlyTight && !snapshotDue && l.core.CatchingUp() {
			return // The trim can wait for a follower that still needs the log.
		}
		l.startTrim()
	case snapshotDue, isOnlyTight && l.isEarlySnapshotDue():
		l.startSnapshot()
	}
}

// maybeForgetFailure starts over after a failure, once there is clearly more space or a long time has passed.
func (r *reclaim) maybeForgetFailure() {
	if !r.failed {
		return
	}
	hasMoreSpace := r.headroom.Bytes >= r.startHeadroomBytes+2*headroomStep
	if hasMoreSpace || r.idleTicks >= reclaimRetryTicks {
		r.failed = false
		// Allow another trim and snapshot even if no entry was applied since.
		r.trimmedIndex = 0
		r.startIndex = 0
	}
}

// isSnapshotDue adjusts the usual schedule of snapshots to a shortage of disk space.
func (l *Loop) isSnapshotDue() bool {
	scheduled := l.snapshots.due(&l.options, l.core, l.applied)
	callerWaits := len(l.snapshots.requests) > 0
	if !l.shortOfSpace() || callerWaits {
		return scheduled
	}
	// A failure suspends scheduled snapshots, but not those that may free space.
	return (scheduled && !l.reclaim.failed) || l.shouldSnapshotForSpace()
}

// startTrim asks the storage to remove what the newest snapshot replaces.
func (l *Loop) startTrim() {
	l.reclaim.trimmedIndex = l.snapshots.newestIndex
	l.snapshots.storageBusy = true
	l.effects.Trim = true
	l.markInProgress()
}

// startSnapshot asks the state machine for a frozen view, which is the first step of a snapshot.
func (l *Loop) startSnapshot() {
	if l.shortOfSpace() {
		l.reclaim.attempts++
	}
	l.reclaim.startIndex = l.applied
	l.reclaim.busyTicks = 0
	l.effects.TakeSnapshot = true
	l.markInProgress()
}

// markInProgress records the start of a snapshot or trim.
func (l *Loop) markInProgress() {
	l.snapshots.inProgress = true
	l.reclaim.idleTicks = 0
	l.reclaim.startHeadroomBytes = l.reclaim.headroom.Bytes
}

// requestTrim schedules a trim. It answers the caller at once, without waiting for the trim.
func (l *Loop) requestTrim(e TrimAsked) {
	l.reclaim.trimRequested = true
	l.answer(Answer{ID: e.ID})
}

// isEarlySnapshotDue reports whether a snapshot is due while space is tight: the log since the last
// snapshot is as large as the remaining headroom. For example, of 100 MiB of headroom the log has used 50. The
// other 50 hold the entries that arrive while the snapshot is written.
func (l *Loop) isEarlySnapshotDue() bool {
	if l.snapshots.backoffTicks != 0 || !l.replayed() {
		return false
	}
	return l.snapshots.logBytes >= max(l.reclaim.headroom.Bytes, headroomStep)
}

// shouldSnapshotForSpace reports whether a snapshot is due while space is low or full. One new entry is enough,
// because it may have deleted most of the state.
func (l *Loop) shouldSnapshotForSpace() bool {
	r := &l.reclaim
	unchangedSinceSnapshot := l.applied <= l.snapshots.newestIndex
	unchangedSinceFailure := r.failed && l.applied <= r.startIndex
	if unchangedSinceSnapshot || unchangedSinceFailure || !l.replayed() {
		return false
	}
	if r.attempts < maxDelayingAttempts && !r.failed {
		return true // Writes wait for this attempt, so it starts at once.
	}
	backoffTicks := reclaimPauseTicks + reclaimPauseFactor*r.busyTicks
	return r.idleTicks >= backoffTicks
}

// replayed reports whether the member has applied the committed part of the log that it found at
// startup. replayEnd was the log's last index at startup, and HardState caps the commit index at its argument.
func (l *Loop) replayed() bool { return l.applied >= l.core.HardState(l.snapshots.replayEnd).Commit }

// handleSpaceMeasured passes a new level of disk space to the core. With plenty of space, the count of attempts
// starts over, so that writes wait again at the next shortage.
func (l *Loop) handleSpaceMeasured(space raft.Space) {
	l.core.SetSpace(space)
	if space == raft.SpacePlenty {
		l.reclaim.attempts = 0
	}
	l.core.SetReclaiming(l.shouldDelayWrites())
}

// handleTrimmed records the end of a trim, and reports to the core where the log now begins. It then delivers the
// InstallSnapshot messages that were held back during the trim.
func (l *Loop) handleTrimmed(e Trimmed) {
	l.snapshots.inProgress, l.snapshots.storageBusy = false, false
	l.reclaim.failed = e.Err != nil
	l.core.Compacted(e.Base)
	l.releaseHeldSnapshots()
}
