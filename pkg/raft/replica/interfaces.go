package replica

import (
	"context"
	"io"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// Storage is a member's durable storage. One goroutine calls Save, in the order of write
// IDs, and the other methods may run concurrently with it. After an error from Save, the
// replica stops and never calls it again.
type Storage interface {
	// Save makes one write durable before it returns. A crash may leave all of the write,
	// none of it, or all but a suffix of its entries.
	Save(w *raft.Write) error
	// Entries returns the durable entries in [lo, hi), up to a total of maxBytes, but at
	// least one. It returns an error instead of a corrupt entry. The error wraps
	// raft.ErrCompacted if SaveSnapshot has compacted the entries.
	Entries(lo, hi raft.Index, maxBytes int) ([]raft.Entry, error)
	// SaveSnapshot stores what write produces as the snapshot described by
	// meta, then compacts the log. It returns the first index that the log
	// still holds. meta.ChainHash is filled in by the storage.
	// If the newest snapshot can't be read, meta may describe that snapshot again. A storage
	// that refuses to replace it can't serve lagging followers until the log has grown.
	SaveSnapshot(meta raft.SnapshotMeta, write func(io.Writer) error) (first raft.Index, err error)
	// OpenSnapshot opens the newest snapshot. Closing the reader releases it;
	// a later snapshot doesn't disturb it.
	OpenSnapshot() (raft.SnapshotMeta, io.ReadCloser, error)
	// ReceiveSnapshot verifies and stages a snapshot that a leader streams. Save installs it
	// when a Write names the same index and term.
	ReceiveSnapshot(ctx context.Context, meta raft.SnapshotMeta, r io.Reader) error
}

// SpaceGauge is an optional interface of a Storage that can measure free disk space. The
// goroutine that calls Save calls Space often, so it must cost no more than a system call.
type SpaceGauge interface {
	Space() raft.Space
}

// Trimmer is a SpaceGauge that can free disk space. With one, a replica that runs low
// delays writes and frees space before it refuses any.
type Trimmer interface {
	SpaceGauge
	// Headroom returns how far the free space was above raft.SpaceLow at the last call
	// of Space, and whether it is time to free some.
	Headroom() (bytes int64, tight bool)
	// Trim removes everything that the newest snapshot replaces. The log then starts after
	// base, even if there is an error. One goroutine calls Trim and SaveSnapshot, so they
	// never overlap. It also calls Space.
	Trim() (base raft.Index, err error)
}

// Sender sends messages to other members. Both methods return at once, and drop what they
// can't send. Messages may be lost, repeated and reordered.
type Sender interface {
	// Send queues messages for their receivers.
	Send(messages []raft.Message)
	// SendSnapshot streams the newest snapshot to m.To, then delivers m there.
	// done is called exactly once, on another goroutine, with nil when the
	// receiver has stored it.
	SendSnapshot(m raft.Message, open func() (raft.SnapshotMeta, io.ReadCloser, error), done func(error))
}

// StateMachine applies the log. One goroutine calls all its methods.
type StateMachine interface {
	// Apply applies committed entries in order and returns one result for
	// each. No-op and membership entries are passed too, so that the state
	// sees every index.
	Apply(entries []raft.Entry) []any
	// Snapshot returns a frozen view of the state that is written later, on
	// another goroutine, while Apply continues.
	Snapshot() (write func(io.Writer) error)
	// Restore replaces the state with the data that Snapshot wrote.
	Restore(r io.Reader) error
}

// SelfCheck is an optional interface of a StateMachine that lets members compare their
// states. The replica calls Check after each Apply.
type SelfCheck interface {
	// Check returns the state hashes from the last Apply, in order. All members must hash at
	// the same indexes. It also reports whether the state machine is unable to apply further
	// entries.
	Check() (hashes []raft.StateHash, stuck bool)
}
