package node

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

const (
	// dataDirCheckInterval is how often an idle node checks that its data directory still exists.
	dataDirCheckInterval = 2 * time.Second

	dataDirDeletedCause  = "its data directory was deleted; take a backup before you restart it"
	dataDirDeletedRemedy = "This node's memory may hold the last copy of the store. " +
		"First run conclave backup save FILE --consistency local, with all members in --ops. " +
		"Then replace the member, or restore the backup if no quorum is left"
)

// errDataDirDeleted rejects a write. Clients retry it at another member.
var errDataDirDeleted = fmt.Errorf("%w: %s. %s", config.ErrParked, dataDirDeletedCause, dataDirDeletedRemedy)

// guardedLog is the replica's storage. It acknowledges no write while the data directory is deleted. It blocks
// instead of failing, because a failure would end the process and lose the state in memory. Raft sees a hung
// disk, so a leader transfers its leadership and reads continue.
type guardedLog struct {
	*badgerlog.Log
	logger *slog.Logger
	// deleted holds the result of watchDirectory's last check.
	deleted *atomic.Bool
	// stopping is closed when the node stops.
	stopping <-chan struct{}
}

// Save implements replica.Storage. While the data directory is missing, it blocks until the node stops or the
// directory is back.
func (g guardedLog) Save(w *raft.Write) error {
	if g.deleted.Load() && !g.awaitDirectory() {
		return errStopped
	}
	err := g.Log.Save(w)
	// Only a check after the write proves that the write reached the directory.
	if !g.awaitDirectory() {
		return errStopped
	}
	return err
}

// awaitDirectory waits until the data directory exists. It returns false if the node stops first.
func (g guardedLog) awaitDirectory() bool {
	for g.CheckDirectory() != nil {
		select {
		case <-g.stopping:
			return false
		case <-time.After(dataDirCheckInterval):
		}
	}
	return true
}

// watchDirectory keeps deleted up to date and logs its changes, until ctx ends.
func (g guardedLog) watchDirectory(ctx context.Context) {
	for bounded.SleepAligned(ctx, dataDirCheckInterval) {
		err := g.CheckDirectory()
		isDeleted := err != nil
		wasDeleted := g.deleted.Swap(isDeleted)
		switch {
		case isDeleted && !wasDeleted:
			g.logger.Error("the data directory was deleted; refusing writes", "error", err, "remedy", dataDirDeletedRemedy)
		case wasDeleted && !isDeleted:
			g.logger.Info("the data directory is back")
		}
	}
}
