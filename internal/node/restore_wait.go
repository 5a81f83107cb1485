package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/conclave-dev/conclave/internal/backup"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// restoreSlackBytes is how far an uploaded backup may exceed the memory budget for the state. A snapshot can be
// larger than its state's accounted size.
const restoreSlackBytes = 32 << 20

// pendingRestore is the state of a node that waits for a backup to be uploaded, because Options.RestoreMember
// names it and its log is empty. Its replica starts only after a backup is installed.
type pendingRestore struct {
	// running is held during an attempt, and guards done.
	running sync.Mutex
	done    bool
	// installed receives the log's state after the successful attempt.
	installed chan raft.State
	// lastError holds the error text of the last failed attempt.
	lastError atomic.Pointer[string]
}

// validateRestore checks the options of a restore at start.
func (o *Options) validateRestore() error {
	switch {
	case o.HoldReaders < 0:
		return fmt.Errorf("hold-readers: %v is negative; use 0 for no hold", o.HoldReaders)
	case o.RestoreMember == "":
		return nil
	case !isName(o.RestoreMember):
		return fmt.Errorf("restore-member: %q is not a node name", o.RestoreMember)
	case o.InitialState != InitialExisting || o.ClusterID == "":
		return fmt.Errorf("restore-member: needs initial-state %q and a new cluster-id", InitialExisting)
	}
	return nil
}

// newPendingRestore returns nil unless this node must wait for a backup.
func (n *node) newPendingRestore() *pendingRestore {
	if n.options.RestoreMember != n.options.Name || !n.startedEmpty() {
		return nil
	}
	n.options.Logger.Info("waiting for a backup; send one with: conclave backup bootstrap")
	return &pendingRestore{installed: make(chan raft.State, 1)}
}

// initialLogState returns the log state from which the replica starts. It first waits for a pending restore.
func (n *node) initialLogState(ctx context.Context) (raft.State, error) {
	if n.restore == nil {
		return n.log.State(), nil
	}
	select {
	case state := <-n.restore.installed:
		runtime.GC() // Free the state that loadBackup built, because the replica loads the snapshot again.
		return state, nil
	case <-ctx.Done():
		return raft.State{}, context.Cause(ctx)
	}
}

// reason explains why the node is not ready.
func (p *pendingRestore) reason() string {
	if lastError := p.lastError.Load(); lastError != nil {
		return "waiting for a backup; the last one was refused: " + *lastError
	}
	return "waiting for a backup"
}

// Restore implements opsapi.Backups. It installs an uploaded backup, and lets the replica start. It may be
// retried until it has succeeded once.
func (o operations) Restore(ctx context.Context, body io.Reader) (admin.Restored, error) {
	notEmpty := &admin.Problem{
		Status: http.StatusConflict, Code: "not_empty", Title: "This node doesn't wait for a backup",
		Detail: "only an empty node named by --restore-member takes one; for a running store, use conclave backup restore",
	}
	p := o.restore
	if p == nil {
		return admin.Restored{}, notEmpty
	}
	if !p.running.TryLock() {
		return admin.Restored{}, &admin.Problem{
			Status: http.StatusConflict, Code: "busy", Title: "A restore is already running",
			Detail: "wait for its result", Retryable: true,
		}
	}
	defer p.running.Unlock()
	if p.done {
		return admin.Restored{}, notEmpty
	}
	restored, state, err := o.receiveBackup(ctx, body)
	if err != nil {
		p.lastError.Store(new(err.Error()))
		return admin.Restored{}, restoreProblem(err)
	}
	p.done = true
	p.installed <- state
	return restored, nil
}

// receiveBackup verifies an uploaded backup and installs it in the empty log.
func (n *node) receiveBackup(ctx context.Context, body io.Reader) (admin.Restored, raft.State, error) {
	if limit := n.options.budgets().StateBytes; limit != 0 {
		body = http.MaxBytesReader(nil, io.NopCloser(body), limit+restoreSlackBytes)
	}
	from, err := backup.NewReader(&backup.Source{From: body})
	if err != nil {
		return admin.Restored{}, raft.State{}, err
	}
	store, err := n.loadBackup(from)
	if err != nil {
		return admin.Restored{}, raft.State{}, err
	}
	logState, err := n.installBackup(ctx, store, from.Offset())
	return n.describeRestore(store.View()), logState, err
}

// restoreProblem returns the error response for a backup that is corrupt, too new or too large. It returns other
// errors unchanged.
func restoreProblem(err error) error {
	problem := &admin.Problem{Status: http.StatusUnprocessableEntity, Title: "The backup is refused", Detail: err.Error()}
	switch {
	case errors.Is(err, backup.ErrDamaged):
		problem.Code = "damaged"
	case errors.Is(err, backup.ErrTooNew):
		problem.Code = "too_new"
	case errors.As(err, new(*http.MaxBytesError)):
		return backupTooLarge("it exceeds what the memory limit holds; raise the limit")
	default:
		return err
	}
	return problem
}
