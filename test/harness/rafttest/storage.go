package rafttest

import (
	"context"
	"io"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// Storage is a copy of replica.Storage, with the same contract. The copy lets tests inside package replica
// import rafttest. The implementations are checked against both interfaces.
type Storage interface {
	Save(w *raft.Write) error
	Entries(lo, hi raft.Index, maxBytes int) ([]raft.Entry, error)
	SaveSnapshot(meta raft.SnapshotMeta, write func(io.Writer) error) (first raft.Index, err error)
	OpenSnapshot() (raft.SnapshotMeta, io.ReadCloser, error)
	ReceiveSnapshot(ctx context.Context, meta raft.SnapshotMeta, r io.Reader) error
}

// OpenedStorage is an open storage, its state at opening, and the function that closes it.
type OpenedStorage struct {
	Storage
	State raft.State
	Close func() error
}

// ForgetfulDisk is a StorageDisk that can lose acknowledged writes, like a file system or LSM tree that drops
// its newest records when one of them is corrupt. Both methods are called while no storage is open.
type ForgetfulDisk interface {
	StorageDisk
	// Keep saves a copy of the current log.
	Keep() error
	// Forget rolls the log back to the copy that Keep saved. The term, the vote and the watermark (the record of
	// the last acknowledged entry) are stored separately and don't change.
	Forget() error
}

// StorageDisk is a disk that outlives its storages. One storage is open on it at a time.
type StorageDisk interface {
	// Open opens a storage with the disk's current content.
	Open() (OpenedStorage, error)
	// Crash ends the open storage like a killed process: none of its later writes reach the
	// disk.
	Crash() error
}
