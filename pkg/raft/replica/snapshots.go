package replica

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// snapshots decides when to take a snapshot, so that the log can be compacted. Only one is in
// progress at a time, and it has three steps:
//
//  1. The state machine takes a frozen view between two calls of Apply.
//  2. The view waits until the log is durable up to its index.
//  3. The storage writes the view.
type snapshots struct {
	// index and sizeBytes describe the last snapshot.
	index     raft.Index
	sizeBytes int64
	// replayEnd is the log's last index at startup. A routine snapshot waits until that index is
	// applied, because it would slow down the replay that clients are waiting for.
	replayEnd raft.Index
	// entries and bytes measure the log that was applied since the last snapshot reached step 3.
	// savingEntries and savingBytes hold their values at that moment, and are added back if the
	// snapshot fails.
	entries       int
	bytes         int64
	savingEntries int
	savingBytes   int64
	// busy is true during all three steps, and saving during step 3. Both are true during a trim.
	// viewed is the view in step 2.
	busy   bool
	saving bool
	viewed *Viewed
	// pauseTicks counts down the backoff after a failed snapshot.
	pauseTicks int
	// asked holds the callers of TakeSnapshot, oldest first.
	asked []snapshotRequest
	// held holds the InstallSnapshot messages that Loop.receive has delayed.
	held []raft.Message
}

// snapshotRequest is a caller that waits for a snapshot which includes index.
type snapshotRequest struct {
	id    raft.RequestID
	index raft.Index
}

// maxSnapshotRequests bounds the callers who wait for a snapshot. One snapshot
// serves them all.
const maxSnapshotRequests = 64

// retrySnapshotTicks is the pause after a failed snapshot: 10 s at 10 ms.
const retrySnapshotTicks = 1000

func (s *snapshots) tick() {
	if s.pauseTicks > 0 {
		s.pauseTicks--
	}
}

func (s *snapshots) applied(entries []raft.Entry, commandBytes func([]byte) int) {
	s.entries += len(entries)
	for i := range entries {
		e := &entries[i]
		s.bytes += int64(e.SizeBytes())
		if commandBytes != nil && e.Kind == raft.EntryCommand {
			s.bytes += int64(commandBytes(e.Data) - len(e.Data))
		}
	}
}

// restored resets the counters after a received snapshot has replaced the state. It drops a view of
// the old state, and the backoff from a failed snapshot of that state.
func (s *snapshots) restored(index raft.Index) {
	s.index, s.entries, s.bytes = index, 0, 0
	s.savingEntries, s.savingBytes, s.pauseTicks = 0, 0, 0
	if s.viewed != nil {
		s.viewed, s.busy = nil, false
	}
}

// due reports whether to start a snapshot: a caller or a parked member needs one, or the log has
// grown enough.
//
// The log must pass a limit of the options, and also a quarter of the last snapshot's size. That
// share is small because replaying the log at startup is slower than loading a snapshot. While a
// follower catches up, the log may grow to twice the snapshot's size. Otherwise compaction would
// make the follower need one snapshot after another.
func (s *snapshots) due(o *LoopOptions, core *raft.Raft, applied raft.Index) bool {
	if len(s.asked) > 0 {
		return !s.busy
	}
	if core.SnapshotWanted() && !s.busy && s.pauseTicks == 0 {
		return true
	}
	minLogBytes := s.sizeBytes / 4
	if core.Space() == raft.SpacePlenty && core.CatchingUp() {
		minLogBytes = 2 * s.sizeBytes
	}
	return !s.busy && s.pauseTicks == 0 && applied >= s.replayEnd && s.bytes >= minLogBytes &&
		(s.entries >= o.SnapshotEntries || s.bytes >= o.SnapshotBytes)
}

// planSnapshot starts a snapshot or trim that is due, or moves a waiting view to the storage.
func (l *Loop) planSnapshot() {
	s := &l.snapshots
	if l.core.Space() == raft.SpaceFull {
		// On a full disk, only a snapshot that frees space may use the storage's reserve. A view
		// that is ahead of the durable log is dropped, because the entries that it waits for can't
		// be written.
		l.failSnapshots(ErrDiskFull)
		if !l.reclaim.measured || s.viewed != nil && s.viewed.Index > l.core.Durable() {
			if s.viewed != nil {
				s.viewed, s.busy, l.reclaim.failed = nil, false, true
			}
			return
		}
	}
	if l.parked {
		// The state may be wrong, so it must not be saved.
		if s.viewed != nil {
			s.viewed, s.busy = nil, false
		}
		return
	}
	if !s.busy && l.restoring == nil {
		l.startSnapshotOrTrim()
	}
	if s.viewed == nil {
		return
	}
	if s.viewed.Index <= l.core.SnapshotIndex() {
		// A snapshot from the leader already covers the view.
		s.viewed, s.busy = nil, false
		l.settleSnapshots(l.core.SnapshotIndex())
		return
	}
	if s.viewed.Index > l.core.Durable() {
		return
	}
	l.effects.SaveSnapshot = &SaveSnapshot{Meta: l.core.SnapshotMeta(s.viewed.Index), Write: s.viewed.Write}
	s.viewed, s.saving = nil, true
	// Entries that are applied from now on count towards the next snapshot. If this one fails, the
	// earlier entries count again too.
	s.savingEntries, s.savingBytes = s.entries, s.bytes
	s.entries, s.bytes = 0, 0
}

// snapshotSaved handles the result of a SaveSnapshot.
func (l *Loop) snapshotSaved(e SnapshotSaved) {
	s := &l.snapshots
	s.busy, s.saving = false, false
	l.reclaim.failed = e.Err != nil
	defer l.releaseHeld()
	if e.Err != nil {
		s.pauseTicks = retrySnapshotTicks
		s.entries += s.savingEntries
		s.bytes += s.savingBytes
		l.failSnapshots(e.Err)
		return
	}
	if e.Meta.Index > s.index {
		s.index, s.sizeBytes = e.Meta.Index, e.SizeBytes
	}
	l.core.SnapshotSaved(e.Meta, e.Base)
	l.settleSnapshots(e.Meta.Index)
}

// askSnapshot registers a caller that wants a snapshot of everything applied so far. It answers at
// once if the last snapshot already includes that.
func (l *Loop) askSnapshot(e SnapshotAsked) {
	s := &l.snapshots
	switch {
	case l.parked:
		l.answer(Answer{ID: e.ID, Err: ErrParked})
	case l.applied <= s.index:
		l.answer(Answer{ID: e.ID, Index: s.index})
	case len(s.asked) >= maxSnapshotRequests:
		l.answer(Answer{ID: e.ID, Err: ErrOverloaded})
	default:
		s.asked = append(s.asked, snapshotRequest{id: e.ID, index: l.applied})
	}
}

// settleSnapshots answers the callers whose index is included in a snapshot at index.
func (l *Loop) settleSnapshots(index raft.Index) {
	s := &l.snapshots
	for len(s.asked) > 0 && s.asked[0].index <= index {
		l.answer(Answer{ID: s.asked[0].id, Index: index})
		s.asked = s.asked[1:]
	}
}

// failSnapshots answers all callers with an error.
func (l *Loop) failSnapshots(err error) {
	for _, request := range l.snapshots.asked {
		l.answer(Answer{ID: request.id, Err: err})
	}
	l.snapshots.asked = nil
}

// cancelSnapshot answers a caller that has stopped waiting. The snapshot may still be taken.
func (l *Loop) cancelSnapshot(id raft.RequestID) {
	s := &l.snapshots
	n := slices.IndexFunc(s.asked, func(r snapshotRequest) bool { return r.id == id })
	if n >= 0 {
		s.asked = slices.Delete(s.asked, n, n+1)
		l.answer(Answer{ID: id, Err: ErrOutcomeUnknown})
	}
}
