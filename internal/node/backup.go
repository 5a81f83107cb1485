package node

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/backup"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
)

const (
	// backupBarrierTimeout bounds a backup's wait for a quorum.
	backupBarrierTimeout = 5 * time.Second
	backupCheckInterval  = 50 * time.Millisecond
	// backupPressureTimeout is how long a backup may continue under memory pressure. It outlasts the memory peak
	// of a snapshot, and ends before the node closes healthy connections (shedAnyAfter).
	backupPressureTimeout = 4 * time.Second
	// A backup sleeps for backupChunkDelay after each chunk, which leaves the CPU to clients and limits the
	// backup to 32 MiB/s.
	backupChunkBytes = 64 << 10
	backupChunkDelay = 2 * time.Millisecond
)

// backupState coordinates a node's backups with its state machine.
type backupState struct {
	// running is held during a backup. Each backup pins an old state in memory, so only one may run at a time.
	running sync.Mutex
	// applying is held while the replica changes the state, and while any goroutine snapshots it.
	applying sync.Mutex
	// replaced counts the snapshots that have replaced the state.
	replaced atomic.Uint64
	// appliedBytes is the total size of the applied entries' data.
	appliedBytes atomic.Int64
}

// lockedMachine wraps a machine and holds backups.applying during Apply, Snapshot and Restore, so that a backup
// can snapshot the state between those calls.
type lockedMachine struct {
	machine
	backups *backupState
}

// Apply implements replica.StateMachine.
func (m lockedMachine) Apply(entries []raft.Entry) []any {
	m.backups.applying.Lock()
	defer m.backups.applying.Unlock()
	size := 0
	for i := range entries {
		size += len(entries[i].Data)
	}
	m.backups.appliedBytes.Add(int64(size))
	return m.machine.Apply(entries)
}

// Snapshot implements replica.StateMachine.
func (m lockedMachine) Snapshot() func(io.Writer) error {
	m.backups.applying.Lock()
	defer m.backups.applying.Unlock()
	return m.machine.Snapshot()
}

// Restore implements replica.StateMachine.
func (m lockedMachine) Restore(r io.Reader) error {
	m.backups.applying.Lock()
	defer m.backups.applying.Unlock()
	m.backups.replaced.Add(1)
	return m.machine.Restore(r)
}

// Backup implements opsapi.Backups. It streams an in-memory snapshot of the state and uses no disk. If local is
// set, it needs no quorum, and may miss recent writes. abort interrupts a blocked write to w.
func (o operations) Backup(ctx context.Context, local bool, w io.Writer, abort func()) error {
	if !o.backups.running.TryLock() {
		return &admin.Problem{
			Status: http.StatusConflict, Code: "busy", Title: "A backup is already running", Retryable: true,
			Detail: "a node sends one backup at a time; retry later or use another node",
		}
	}
	defer o.backups.running.Unlock()
	if err := o.awaitBackupPoint(ctx, local); err != nil {
		return err
	}
	o.backups.applying.Lock()
	snapshot := o.state.Snapshot()
	replacedAtStart := o.backups.replaced.Load()
	o.backups.applying.Unlock()
	view := snapshot.View()
	// checkValid fails once the snapshot can't be trusted: the state was replaced, or the member is parked
	// (quarantined, because its state may be wrong).
	checkValid := func() error {
		if o.backups.replaced.Load() != replacedAtStart {
			return errors.New("a snapshot from the leader replaced this member's state; retry")
		}
		return o.replicator.CheckParked()
	}

	watchCtx, stop := context.WithCancel(ctx)
	aborted := make(chan error, 1)
	go func() {
		err := o.watchBackup(watchCtx, view, checkValid)
		if err != nil {
			abort()
		}
		aborted <- err
	}()
	err := backup.Write(&pacedWriter{to: w, checkValid: checkValid}, o.backupHeader(view), snapshot)
	stop()
	if abortErr := <-aborted; abortErr != nil {
		return abortErr
	}
	return err
}

// backupHeader returns the header for a backup of view, with the current time.
func (n *node) backupHeader(view *config.View) backup.Header {
	var members []string
	// Member IDs distinguish clusters that have the same cluster ID. A cluster with an operator doesn't need
	// them, because the operator assigns unique cluster IDs.
	if n.options.OperatorTokenFile == "" {
		for _, member := range n.replicator.Members() {
			members = append(members, member.ID.String())
		}
	}
	return backup.Header{
		ClusterID:      n.identity.ClusterID,
		Time:           time.Now().UTC().Truncate(time.Millisecond),
		Version:        n.options.Version,
		Revision:       view.Revision,
		OldestRevision: view.Oldest(),
		FeatureLevel:   view.Settings.FeatureLevel,
		Keys:           view.Keys,
		StateBytes:     view.StateBytes(),
		Members:        members,
	}
}

// awaitBackupPoint waits until the node could serve a linearizable read, or a local read if local is set.
func (n *node) awaitBackupPoint(ctx context.Context, local bool) error {
	ctx, cancel := context.WithTimeout(ctx, backupBarrierTimeout)
	defer cancel()
	level, remedy := config.Linear, "; use another node, or consistency local if the quorum is lost"
	if local {
		level, remedy = config.Local, "; use another node"
	}
	if _, _, err := n.store.View(ctx, config.ReadOptions{Level: level}); err != nil {
		return &admin.Problem{
			Status: http.StatusServiceUnavailable, Code: "not_ready", Title: "This node can't take a backup now",
			Detail: err.Error() + remedy, Retryable: true,
		}
	}
	return nil
}

// watchBackup polls until the backup of view must be aborted, and returns the reason: checkValid has failed, or
// memory is short. It returns nil when ctx ends.
func (n *node) watchBackup(ctx context.Context, view *config.View, checkValid func() error) error {
	// The backup's view keeps overwritten values in memory. The guard notices that only after a garbage
	// collection, which may be too late. So the view and the current state also share a fixed budget, three
	// quarters of the runtime's memory. That is enough for two full stores of the automatically chosen size.
	budget := n.options.budgets().RuntimeBytes / 4 * 3
	guard := n.options.MemoryGuard
	appliedAtStart := n.backups.appliedBytes.Load()
	lastWithoutPressure := time.Now()
	for bounded.Sleep(ctx, backupCheckInterval) {
		if err := checkValid(); err != nil {
			return err
		}
		current := n.state.View()
		// Estimate the memory of both states: the backup's view, plus the data that was written since.
		writtenBytes := n.backups.appliedBytes.Load() - appliedAtStart
		retainedBytes := view.StateBytes() + min(writtenBytes, current.StateBytes())
		// The view shares its memory with the current state, so it causes no pressure before the next write.
		if !guard.Pressure() || current.Revision == view.Revision {
			lastWithoutPressure = time.Now()
		}
		pressureLasts := time.Since(lastWithoutPressure) > backupPressureTimeout
		overBudget := budget != 0 && retainedBytes > budget
		if pressureLasts || overBudget {
			return errors.New("memory is short, and the backup holds overwritten values; read it faster or raise the memory limit")
		}
	}
	return nil
}

// pacedWriter is a rate-limited writer that sleeps between chunks. It fails as soon as checkValid does.
type pacedWriter struct {
	to         io.Writer
	checkValid func() error
	// chunkBytes counts the bytes written since the last sleep.
	chunkBytes int
}

func (w *pacedWriter) Write(p []byte) (written int, err error) {
	for written < len(p) {
		if w.chunkBytes == backupChunkBytes {
			w.chunkBytes = 0
			time.Sleep(backupChunkDelay)
		}
		if err := w.checkValid(); err != nil {
			return written, err
		}
		size := min(len(p)-written, backupChunkBytes-w.chunkBytes)
		n, err := w.to.Write(p[written : written+size])
		written += n
		w.chunkBytes += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}
