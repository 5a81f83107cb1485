package node

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/backup"
	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
)

const (
	// backupBarrierTimeout bounds a backup's wait for a quorum.
	backupBarrierTimeout = 5 * time.Second
	backupCheckInterval  = 50 * time.Millisecond
	// backupPressure is how long a backup may go on under memory pressure. That outlasts
	// a snapshot's peak, and ends before lastingPressure closes clients.
	backupPressure = 4 * time.Second
	// A backup pauses after each piece, which leaves the CPU to clients and
	// limits it to 32 MiB/s.
	backupPieceBytes = 64 << 10
	backupPause      = 2 * time.Millisecond
)

// backups coordinates a node's backups with its state machine.
type backups struct {
	// running is held during a backup. One at a time pins at most one old state.
	running sync.Mutex
	// applying is held while the state changes or is frozen.
	applying sync.Mutex
	// replaced counts the snapshots that have replaced the state.
	replaced atomic.Uint64
	// appliedBytes counts the commands applied.
	appliedBytes atomic.Int64
}

// sharedMachine lets a backup freeze the state between the replica's calls.
type sharedMachine struct {
	machine
	backups *backups
}

// Apply implements replica.StateMachine.
func (m sharedMachine) Apply(entries []raft.Entry) []any {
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
func (m sharedMachine) Snapshot() func(io.Writer) error {
	m.backups.applying.Lock()
	defer m.backups.applying.Unlock()
	return m.machine.Snapshot()
}

// Restore implements replica.StateMachine.
func (m sharedMachine) Restore(r io.Reader) error {
	m.backups.applying.Lock()
	defer m.backups.applying.Unlock()
	m.backups.replaced.Add(1)
	return m.machine.Restore(r)
}

// Backup implements opsapi.Backups. It streams a frozen view and uses no disk.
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
	snapshot, replaced := o.state.Snapshot(), o.backups.replaced.Load()
	o.backups.applying.Unlock()
	view := snapshot.View()
	valid := func() error {
		if o.backups.replaced.Load() != replaced {
			return errors.New("a snapshot from the leader replaced this member's state; retry")
		}
		return o.replicator.checkParked()
	}

	watching, stop := context.WithCancel(ctx)
	aborted := make(chan error, 1)
	go func() {
		err := o.watchBackup(watching, view, valid)
		if err != nil {
			abort()
		}
		aborted <- err
	}()
	err := backup.Write(&pacedWriter{to: w, valid: valid}, o.backupHeader(view), snapshot)
	stop()
	return cmp.Or(<-aborted, err)
}

// backupHeader describes a backup of a view that is taken now.
func (n *node) backupHeader(view *config.View) backup.Header {
	var members []string
	if n.options.OperatorTokenFile == "" {
		for _, member := range n.replicator.members() {
			members = append(members, member.ID.String())
		}
	}
	return backup.Header{
		ClusterID: n.identity.ClusterID, Time: time.Now().UTC().Truncate(time.Millisecond), Version: n.options.Version,
		Revision: view.Revision, OldestRevision: view.Oldest(), FeatureLevel: view.Settings.FeatureLevel,
		Keys: view.Keys, StateBytes: view.StateBytes(), Members: members,
	}
}

// awaitBackupPoint returns once the state is as fresh as a read of the same consistency needs.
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

// watchBackup returns why a backup must release its view, or nil when ctx ends.
func (n *node) watchBackup(ctx context.Context, view *config.View, valid func() error) error {
	// Pressure shows only after a collection, so the two states also have a fixed
	// budget. It holds two full stores of the fitted size.
	guard, budget, applied := n.options.MemoryGuard, n.options.budgets().RuntimeBytes/4*3, n.backups.appliedBytes.Load()
	for relaxed := time.Now(); bounded.Sleep(ctx, backupCheckInterval); {
		if err := valid(); err != nil {
			return err
		}
		now := n.state.View()
		held := view.StateBytes() + min(n.backups.appliedBytes.Load()-applied, now.StateBytes())
		// Only later writes make the view cost memory.
		if !guard.Pressure() || now.Revision == view.Revision {
			relaxed = time.Now()
		}
		if time.Since(relaxed) > backupPressure || budget != 0 && held > budget {
			return errors.New("memory is short, and the backup holds overwritten values; read it faster or raise the memory limit")
		}
	}
	return nil
}

// pacedWriter writes a backup in pieces, for as long as its state is valid.
type pacedWriter struct {
	to    io.Writer
	valid func() error
	// piece counts the bytes since the last pause.
	piece int
}

func (w *pacedWriter) Write(p []byte) (written int, err error) {
	for len(p) > written && err == nil {
		if w.piece == backupPieceBytes {
			w.piece = 0
			time.Sleep(backupPause)
		}
		if err = w.valid(); err == nil {
			var n int
			n, err = w.to.Write(p[written:min(len(p), written+backupPieceBytes-w.piece)])
			written, w.piece = written+n, w.piece+n
		}
	}
	return written, err
}
