package replica

import (
	"io"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// Event is an input of a Loop. Only the types in this package implement it.
type Event interface{ event() }

// Tick advances time by one tick.
type Tick struct{}

// TimeIs sets the time for the timestamps on a leader's entries: the wall clock in milliseconds
// since 1970, and a monotonic clock in milliseconds. It has no other effect.
type TimeIs struct{ WallMillis, MonotonicMillis uint64 }

// Received is a message from another member.
type Received struct{ Message raft.Message }

// Proposed is a caller's command. An Answer with the same ID follows.
type Proposed struct {
	ID   raft.RequestID
	Data []byte
	// FreesSpace marks a command that adds no bytes to the state.
	FreesSpace bool
	// IsOutdated, if not nil, is called before each attempt. If it returns true, the loop makes no further attempt,
	// and answers ErrOverloaded, or ErrOutcomeUnknown if an earlier attempt may be in the log. It must not block.
	//
	// A Cancelled event can't replace it: when a suspended process wakes, the loop may run before the caller does.
	IsOutdated func() bool
}

// ReadAsked requests a read barrier. An Answer with the same ID follows.
type ReadAsked struct{ ID raft.RequestID }

// ChangeAsked requests a membership change from this member, which must be the leader. An
// Answer with the same ID follows when the change is complete.
type ChangeAsked struct {
	ID     raft.RequestID
	Change raft.Change
}

// TransferAsked requests a leadership transfer to a member, or with raft.NoMember to the
// best candidate. An Answer with the same ID follows.
type TransferAsked struct {
	ID raft.RequestID
	To raft.MemberID
}

// SnapshotAsked requests a snapshot of everything applied so far. An Answer with the same ID
// follows, with the index of a durable snapshot that includes it.
type SnapshotAsked struct{ ID raft.RequestID }

// TrimAsked requests a trim, which removes the log up to the newest snapshot, however much space is free. An
// Answer with the same ID follows at once. The trim starts when no snapshot is being written.
type TrimAsked struct{ ID raft.RequestID }

// Cancelled reports that a request's caller has stopped waiting. The loop answers the
// request at once.
type Cancelled struct{ ID raft.RequestID }

// Saved reports that a Write and all before it are durable.
type Saved struct{ ID raft.WriteID }

// SpaceMeasured reports the level of free disk space.
type SpaceMeasured struct{ Space raft.Space }

// HeadroomMeasured carries the result of Trimmer.Headroom. A loop that never gets one
// never requests a trim.
type HeadroomMeasured struct {
	Bytes int64
	Tight bool
}

// Trimmed carries the result of Trimmer.Trim.
type Trimmed struct {
	Base raft.Index
	Err  error
}

// Applied reports that an ApplyWork is done. Results has one result per entry. Hashes and
// Stuck come from SelfCheck.
type Applied struct {
	Work    ApplyWork
	Results []any
	Hashes  []raft.StateHash
	Stuck   bool
}

// Restored reports the size of the snapshot that the state machine was restored from, at
// startup or for an ApplyWork. That size determines when the next snapshot is due.
type Restored struct{ SizeBytes int64 }

// Viewed carries the frozen view of the state that Effects.TakeSnapshot requested. Index is the last
// entry in the view, and Write serializes it.
type Viewed struct {
	Index raft.Index
	Write func(io.Writer) error
}

// SnapshotSaved carries the result of a SaveSnapshot. If Err is nil, the snapshot has SizeBytes, and
// the log now starts after Base.
type SnapshotSaved struct {
	Meta      raft.SnapshotMeta
	Base      raft.Index
	SizeBytes int64
	Err       error
}

// SnapshotSent reports how the streaming of a snapshot to a member ended.
type SnapshotSent struct {
	To  raft.MemberID
	Err error
}

// ForkSaved carries the result of Effects.SaveFork. After an error, the loop asks again later.
type ForkSaved struct{ Err error }

func (Tick) event()          {}
func (TimeIs) event()        {}
func (Received) event()      {}
func (Proposed) event()      {}
func (ReadAsked) event()     {}
func (ChangeAsked) event()   {}
func (TransferAsked) event() {}
func (SnapshotAsked) event() {}
func (TrimAsked) event()     {}
func (Cancelled) event()     {}
func (Saved) event()         {}
func (SpaceMeasured) event() {}
func (Applied) event()       {}
func (Restored) event()      {}
func (Viewed) event()        {}
func (SnapshotSaved) event() {}
func (SnapshotSent) event()  {}

func (HeadroomMeasured) event() {}
func (Trimmed) event()          {}
func (ForkSaved) event()        {}

// Effects is the work that follows from events. The driver does it in the order of the
// fields.
type Effects struct {
	// Send holds messages for other members. Stream holds InstallSnapshot messages, each of which is
	// sent with the newest snapshot's file.
	Send   []raft.Message
	Stream []raft.Message
	// Write, unless nil, goes to the storage. At most one Write is in flight. Entries that arrive meanwhile go into the
	// next Write, so under load many entries share one sync. Queueing a Write for each proposal would cost a sync for
	// each.
	Write *raft.Write
	// Apply goes to the state machine, in order. If TakeSnapshot is set, the driver then
	// takes a frozen view and returns it in a Viewed event.
	Apply        []ApplyWork
	TakeSnapshot bool
	// SaveFork asks the driver to save the state of a forked member, whose log has another history than the
	// leader's. A ForkSaved event follows.
	SaveFork bool
	// SaveSnapshot, unless nil, goes to the storage, concurrently with Writes.
	SaveSnapshot *SaveSnapshot
	// Trim requests Trimmer.Trim, concurrently with Writes. A Trimmed event follows.
	Trim bool
	// Answers go to the callers.
	Answers []Answer
}

// ApplyWork is one task for the state machine. It restores a snapshot if Restore is set, and
// otherwise applies Entries.
type ApplyWork struct {
	Restore *raft.SnapshotMeta
	Entries []raft.Entry
}

// SaveSnapshot asks the storage to store a frozen view of the state as a snapshot.
type SaveSnapshot struct {
	Meta  raft.SnapshotMeta
	Write func(io.Writer) error
}

// Answer completes a request. It has the state machine's result for a proposal, the applied index
// for a read, or an error of this package.
type Answer struct {
	ID     raft.RequestID
	Index  raft.Index
	Result any
	Err    error
	// errIfParked is set on answers that depend on the state. If the member parks (quarantines itself) before
	// the answer leaves the loop, the state may be wrong, and the caller gets this error instead.
	errIfParked error
}
