package replica

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// snapshots decides when the state machine's state is written out, so that the
// log can be cut. One at a time is under way, in three steps: a frozen view is
// taken between two applications, it waits until the log up to it is durable,
// and the storage writes it.
type snapshots struct {
	// index and sizeBytes are those of the last snapshot.
	index     raft.Index
	sizeBytes int64
	// replay is where the log ended at the start. Until that is applied a snapshot would only
	// hold up what everybody waits for.
	replay raft.Index
	// entries and bytes were applied since, or since the one that is being written;
	// orderedEntries and orderedBytes before that one.
	entries        int
	bytes          int64
	orderedEntries int
	orderedBytes   int64
	// busy from the order of a view to the storage's word, saving from the order to
	// the storage.
	busy   bool
	saving bool
	viewed *Viewed
	// pauseTicks keeps a failed one from being tried again at once.
	pauseTicks int
	// asked are the callers who want one, oldest first.
	asked []snapshotRequest
	// held are snapshots from a leader that have arrived while the storage wrote one.
	held []raft.Message
}

// snapshotRequest is a caller who wants a snapshot that includes an index.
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

// restored forgets a view that a received snapshot has overtaken, and that one of the
// former state failed.
func (s *snapshots) restored(index raft.Index) {
	s.index, s.entries, s.bytes = index, 0, 0
	s.orderedEntries, s.orderedBytes, s.pauseTicks = 0, 0, 0
	if s.viewed != nil {
		s.viewed, s.busy = nil, false
	}
}

// due tells whether somebody wants a snapshot, or the log has grown enough to be
// worth one. It may hold a quarter of the last one: it is applied anew at each start,
// which takes longer than to read a snapshot. While a member catches up it may hold more, or
// that one would need a snapshot again and again.
func (s *snapshots) due(o *LoopOptions, core *raft.Raft, applied raft.Index) bool {
	if len(s.asked) > 0 {
		return !s.busy
	}
	if core.SnapshotWanted() && !s.busy && s.pauseTicks == 0 {
		return true
	}
	worth := s.sizeBytes / 4
	if core.Space() == raft.SpacePlenty && core.CatchingUp() {
		worth = 2 * s.sizeBytes
	}
	return !s.busy && s.pauseTicks == 0 && applied >= s.replay && s.bytes >= worth &&
		(s.entries >= o.SnapshotEntries || s.bytes >= o.SnapshotBytes)
}

// planSnapshot orders the next step.
func (l *Loop) planSnapshot() {
	s := &l.snapshots
	if l.core.Space() == raft.SpaceFull {
		// Only a snapshot that frees space may use the reserve. It can't wait for
		// entries that the full disk keeps out.
		l.failSnapshots(ErrDiskFull)
		if !l.reclaim.measured || s.viewed != nil && s.viewed.Index > l.core.Durable() {
			if s.viewed != nil {
				s.viewed, s.busy, l.reclaim.failed = nil, false, true
			}
			return
		}
	}
	if l.parked {
		// A state that may be wrong is written nowhere.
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
		// A received snapshot has overtaken it.
		s.viewed, s.busy = nil, false
		l.settleSnapshots(l.core.SnapshotIndex())
		return
	}
	if s.viewed.Index > l.core.Durable() {
		return
	}
	l.effects.SaveSnapshot = &SaveSnapshot{Meta: l.core.SnapshotMeta(s.viewed.Index), Write: s.viewed.Write}
	s.viewed, s.saving = nil, true
	// What is applied from here on counts towards the next one, and all of it should
	// this one fail.
	s.orderedEntries, s.orderedBytes = s.entries, s.bytes
	s.entries, s.bytes = 0, 0
}

// snapshotSaved takes the word of the storage.
func (l *Loop) snapshotSaved(e SnapshotSaved) {
	s := &l.snapshots
	s.busy, s.saving = false, false
	l.reclaim.failed = e.Err != nil
	defer l.releaseHeld()
	if e.Err != nil {
		s.pauseTicks = retrySnapshotTicks
		s.entries += s.orderedEntries
		s.bytes += s.orderedBytes
		l.failSnapshots(e.Err)
		return
	}
	if e.Meta.Index > s.index {
		s.index, s.sizeBytes = e.Meta.Index, e.SizeBytes
	}
	l.core.SnapshotSaved(e.Meta, e.Base)
	l.settleSnapshots(e.Meta.Index)
}

// askSnapshot takes a caller's wish for a snapshot of what is applied by now.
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

// settleSnapshots answers the callers who are served by a snapshot at index.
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

// cancelSnapshot answers a caller who waits no longer; the snapshot may still be
// taken.
func (l *Loop) cancelSnapshot(id raft.RequestID) {
	s := &l.snapshots
	n := slices.IndexFunc(s.asked, func(r snapshotRequest) bool { return r.id == id })
	if n >= 0 {
		s.asked = slices.Delete(s.asked, n, n+1)
		l.answer(Answer{ID: id, Err: ErrOutcomeUnknown})
	}
}
