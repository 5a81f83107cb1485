package replica

import "github.com/conclave-dev/conclave/pkg/raft"

// reclaim frees disk space on a storage that is a Trimmer. It takes snapshots and trims, that is, removes what
// the newest snapshot replaces. Headroom is the free space above the threshold of raft.SpaceLow. There are three
// stages:
//
//  1. Space is tight: snapshots start earlier and run at full speed, and a trim
//     follows each.
//  2. Space is low: writes wait while the member trims and takes a snapshot.
//  3. Space is still low: writes fail with ErrDiskFull. The member takes another
//     snapshot only after a backoff, and only if something has changed.
type reclaim struct {
	// measured is false if the storage is not a Trimmer.
	measured bool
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
	// startBytes is the headroom when the last snapshot or trim started.
	startBytes int64
	// failed is set if the last snapshot or trim failed.
	failed bool
}

const (
	// headroomStep is the smallest change of headroom that the loop acts on.
	headroomStep = 8 << 20
	// waitedAttempts is the number of snapshots that writes wait for. The second
	// covers the entries that were in flight during the first.
	waitedAttempts = 2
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
	return l.reclaim.measured && l.core.Space() != raft.SpacePlenty
}

// shouldDelayWrites reports whether the member is in stage 2, in which writes wait for space.
func (l *Loop) shouldDelayWrites() bool {
	r, s := &l.reclaim, &l.snapshots
	if !l.shortOfSpace() || l.parked || r.failed || r.attempts > waitedAttempts {
		return false
	}
	// Wait while space may still appear: a snapshot or trim is running or has just ended, the newest snapshot
	// has had no trim yet, or another attempt is allowed and has new entries to cover.
	return s.busy || r.idleTicks < settleTicks || s.index > r.trimmedIndex ||
		(r.attempts < waitedAttempts && l.applied > s.index)
}

// startSnapshotOrTrim starts a snapshot or a trim if one is due. The caller ensures that neither is
// running.
func (l *Loop) startSnapshotOrTrim() {
	r, s := &l.reclaim, &l.snapshots
	short := l.shortOfSpace()
	// After a failure, start over once there is clearly more space, or after a long wait.
	if r.failed && (r.headroom.Bytes >= r.startBytes+2*headroomStep || r.idleTicks >= reclaimRetryTicks) {
		r.failed, r.trimmedIndex, r.startIndex = false, 0, 0
	}
	due := s.due(&l.options, l.core, l.applied)
	// In stages 2 and 3, a failure suspends routine snapshots, unless a caller waits for one.
	if short && len(s.requests) == 0 {
		due = (due && !r.failed) || l.snapshotMayFree()
	}
	switch {
	case r.trimRequested && r.measured:
		r.trimRequested = false
		r.trimmedIndex, s.saving, l.effects.Trim = s.index, true, true
	case (short || r.headroom.Tight) && s.index > r.trimmedIndex:
		// Space is needed, and the newest snapshot has had no trim yet.
		if !short && !due && l.core.CatchingUp() {
			return // A follower still needs that part of the log.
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
	s.busy, r.idleTicks, r.startBytes = true, 0, r.headroom.Bytes
}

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

// snapshotMayFree reports whether a snapshot is due in stages 2 and 3. One new entry is enough,
// because it may have deleted most of the state.
func (l *Loop) snapshotMayFree() bool {
	r := &l.reclaim
	// A snapshot is useless without new entries since the last snapshot or failed attempt. It also waits for the
	// replay at startup.
	if l.applied <= l.snapshots.index || (r.failed && l.applied <= r.startIndex) || !l.replayed() {
		return false
	}
	// Stage 2 starts at once. Stage 3, and a retry after a failure, wait for the backoff.
	return (r.attempts < waitedAttempts && !r.failed) || r.idleTicks >= reclaimPauseTicks+reclaimPauseFactor*r.busyTicks
}

// replayed reports whether the member has applied the committed part of the log that it found at
// startup.
func (l *Loop) replayed() bool { return l.applied >= l.core.HardState(l.snapshots.replayEnd).Commit }

func (l *Loop) handleSpaceMeasured(space raft.Space) {
	l.core.SetSpace(space)
	if space == raft.SpacePlenty {
		l.reclaim.attempts = 0
	}
	l.core.SetReclaiming(l.shouldDelayWrites())
}

func (l *Loop) handleTrimmed(e Trimmed) {
	l.snapshots.busy, l.snapshots.saving = false, false
	l.reclaim.failed = e.Err != nil
	l.core.Compacted(e.Base)
	l.releaseHeld()
}
