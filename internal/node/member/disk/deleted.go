package disk

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

// dataDirCheckInterval is how often an idle node checks that its data directory still exists.
const dataDirCheckInterval = 2 * time.Second

// GuardedLog is the replica's storage. It acknowledges no write while the data directory is deleted. It blocks
// instead of failing, because a failure would end the process and lose the state in memory. Raft sees a hung
// disk, so a leader transfers its leadership and reads continue.
type GuardedLog struct {
	*badgerlog.Log
	Logger *slog.Logger
	// Deleted holds the result of WatchDirectory's last check.
	Deleted *atomic.Bool
	// SavingSince holds the start of the running Save, or nil.
	SavingSince *atomic.Pointer[time.Time]
	// Stopping is closed when the node stops.
	Stopping <-chan struct{}
	// StopError is the result of a Save that Stopping ends.
	StopError error
}

// Save implements replica.Storage. While the data directory is missing, it blocks until the node stops or the
// directory is back.
func (g GuardedLog) Save(w *raft.Write) error {
	g.SavingSince.Store(new(time.Now()))
	defer g.SavingSince.Store(nil)
	if g.Deleted.Load() && !g.awaitDirectory() {
		return g.StopError
	}
	err := g.Log.Save(w)
	// Only a check after the write proves that the write reached the directory.
	if !g.awaitDirectory() {
		return g.StopError
	}
	return err
}

// awaitDirectory waits until the data directory exists. It returns false if the node stops first.
func (g GuardedLog) awaitDirectory() bool {
	for g.CheckDirectory() != nil {
		select {
		case <-g.Stopping:
			return false
		case <-time.After(dataDirCheckInterval):
		}
	}
	return true
}

// WatchDirectory keeps deleted up to date and logs its changes, until ctx ends.
func (g GuardedLog) WatchDirectory(ctx context.Context) {
	for bounded.SleepAligned(ctx, dataDirCheckInterval) {
		err := g.CheckDirectory()
		isDeleted := err != nil
		wasDeleted := g.Deleted.Swap(isDeleted)
		switch {
		case isDeleted && !wasDeleted:
			g.Logger.Error("the data directory was deleted; refusing writes",
				"error", err, "remedy", replicator.DataDirDeletedRemedy)
		case wasDeleted && !isDeleted:
			g.Logger.Info("the data directory is back")
		}
	}
}
