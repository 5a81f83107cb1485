package replica

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// A leader may find that its snapshot is corrupt or missing only when it streams the file to a follower. Its state in
// memory is intact, so it takes a new snapshot and sends that.

// unreadableSnapshotError is the result of a stream that failed because of this member's storage.
type unreadableSnapshotError struct {
	index raft.Index
	cause error
}

func (e *unreadableSnapshotError) Error() string {
	return fmt.Sprintf("reading the snapshot at %d: %v", e.index, e.cause)
}

// snapshotSource reads the newest snapshot for one stream. It records the storage's errors, because a Sender's
// result doesn't distinguish them from the network's.
type snapshotSource struct {
	storage Storage
	failure atomic.Pointer[error]
}

func (s *snapshotSource) open() (raft.SnapshotMeta, io.ReadCloser, error) {
	meta, file, err := s.storage.OpenSnapshot()
	if err != nil {
		s.failure.Store(&err)
		return meta, nil, err
	}
	return meta, &watchedFile{ReadCloser: file, source: s}, nil
}

// watchedFile is a snapshot's file that reports its read errors to its source.
type watchedFile struct {
	io.ReadCloser
	source *snapshotSource
}

func (f *watchedFile) Read(p []byte) (int, error) {
	n, err := f.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		f.source.failure.Store(&err)
	}
	return n, err
}

// streamSnapshot starts to send the newest snapshot, and later reports the result to the loop.
func (r *Replica) streamSnapshot(m raft.Message) {
	source := &snapshotSource{storage: r.options.Storage}
	r.options.Sender.SendSnapshot(m, source.open, func(err error) {
		if cause := source.failure.Load(); err != nil && cause != nil {
			err = &unreadableSnapshotError{index: m.Snapshot.Index, cause: *cause}
			r.options.Logger.Error("snapshot unreadable; taking a new one", "error", err)
		}
		r.report(SnapshotSent{To: m.To, Err: err})
	})
}

// stream adds an InstallSnapshot message to the effects, unless the snapshot is about to be replaced as unreadable.
// The core then asks again at a later heartbeat.
func (l *Loop) stream(m raft.Message) {
	s := &l.snapshots
	if s.unreadable && (s.inProgress || s.backoffTicks > 0) {
		l.core.SnapshotSent(m.To, false)
		return
	}
	l.effects.Stream = append(l.effects.Stream, m)
}

// handleSnapshotSent passes the result of a stream to the core, and records whether the snapshot was unreadable.
func (l *Loop) handleSnapshotSent(e SnapshotSent) {
	l.core.SnapshotSent(e.To, e.Err == nil)
	failure, isUnreadable := errors.AsType[*unreadableSnapshotError](e.Err)
	if isUnreadable && failure.index == l.snapshots.newestIndex {
		l.snapshots.unreadable = true
	}
}

// replacesUnreadable reports whether a view has the same state as the newest snapshot, which is unreadable.
func (l *Loop) replacesUnreadable(view *Viewed) bool {
	isBeingReplaced := l.core.InstallPending() || l.hasUnfinishedRestore()
	return l.snapshots.unreadable && view.Index == l.core.SnapshotIndex() && !isBeingReplaced
}
