package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/backup"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/internal/node/member/disk"
	"github.com/conclave-dev/conclave/internal/node/ops/adminerror"
	"github.com/conclave-dev/conclave/internal/node/ops/settings"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

// Restore creates a new one-member cluster from a backup, in an empty data directory. The options need Name,
// DataDir and Address. After an error or a crash the directory holds no store, and the call may be repeated.
func Restore(ctx context.Context, o Options, from *backup.Reader) (restored admin.Restored, err error) {
	// A failed attempt may have formatted the directory. Reuse its cluster ID, so that the retry accepts the
	// directory.
	earlier, _ := badgerlog.ReadIdentity(o.DataDir)
	o.InitialState = InitialExisting
	o.ClusterID = cmp.Or(o.ClusterID, earlier.ClusterID, NewClusterID())
	if earlier.ClusterID == from.Header.ClusterID {
		return restored, fmt.Errorf("data directory %s belongs to the cluster that was saved; restore into an empty directory", o.DataDir)
	}
	// Validate requires a token file in enforced mode, but a restore serves no request. So name a placeholder.
	o.AdminTokenFile = os.DevNull
	if err := o.Validate(); err != nil {
		return restored, err
	}
	keys, err := disk.ReadKeys(o.EncryptionKeyFile)
	if err != nil {
		return restored, err
	}
	n := &node{options: o.withDefaults()}
	state, err := n.loadBackup(from)
	if err != nil {
		return restored, err
	}
	if n.identity, err = n.options.loadIdentity(); err != nil {
		return restored, fmt.Errorf("a restore needs an empty directory: %w", err)
	}
	n.self = raft.Member{ID: n.identity.Member, Name: o.Name, Address: o.Address}
	warnOfWildcard(n.options.Logger, o.Name, o.Address)
	n.log, err = disk.OpenWithKeys(o.DataDir, badgerlog.Options{Logger: n.options.Logger, LowMemory: true, Keys: keys})
	if err != nil {
		return restored, err
	}
	defer func() { err = errors.Join(err, n.log.Close()) }()
	if !n.startedEmpty() {
		return restored, fmt.Errorf("data directory %s already holds a store; restore into an empty directory", o.DataDir)
	}
	if _, err := n.installBackup(ctx, state, from.Offset()); err != nil {
		return restored, err
	}
	return n.describeRestore(state.View()), nil
}

// startedEmpty reports whether the log was empty when it was opened, other than by losing its entries.
func (n *node) startedEmpty() bool {
	state := n.log.State()
	return state.Last == 0 && !state.Faulty
}

// loadBackup reads and verifies a backup, and returns the new cluster's initial state.
func (n *node) loadBackup(from *backup.Reader) (*config.State, error) {
	if from.Header.ClusterID == n.options.ClusterID {
		return nil, adminerror.InvalidChange("the backup is from cluster %s; give the new cluster another --cluster-id",
			n.options.ClusterID)
	}
	// Check the size twice: the header's value before loading, and the actual size afterwards.
	if err := n.checkBackupMemory(from.Header.StateBytes); err != nil {
		return nil, err
	}
	state, err := from.Load(n.options.maxLevel())
	if err != nil {
		return nil, err
	}
	if err := n.checkBackupMemory(state.View().StateBytes()); err != nil {
		return nil, err
	}
	now := time.Now()
	// Reopen moves the revision far ahead, past any that the old cluster issued after the backup.
	if err := state.Reopen(uint64(now.UnixMicro())); err != nil {
		return nil, err
	}
	return state, raiseMinimumMode(state, n.options.InitialAccessMode, now)
}

// checkBackupMemory returns an error if a state of that size exceeds the node's memory budget.
func (n *node) checkBackupMemory(stateBytes int64) error {
	if limit := n.options.budgets().StateBytes; limit != 0 && stateBytes > limit {
		return backupTooLarge("its store takes %s, and a memory limit of %s holds %s; raise the memory limit to %s",
			sizing.MiB(stateBytes), sizing.MiB(n.options.MemoryLimit), sizing.MiB(limit),
			sizing.MiB(sizing.Needs(sizing.Store{QuotaBytes: stateBytes}).MemoryBytes))
	}
	return nil
}

func backupTooLarge(detail string, args ...any) error {
	return &admin.Problem{
		Status: http.StatusRequestEntityTooLarge, Code: "too_large", Title: "The backup is too large for this node",
		Detail: fmt.Sprintf(detail, args...),
	}
}

// raiseMinimumMode raises the store's minimum access mode to at least minimum. It leaves a store without a
// minimum mode unchanged, because nodes apply InitialAccessMode to such a store themselves.
func raiseMinimumMode(state *config.State, minimum access.Mode, now time.Time) error {
	view := state.View()
	stored := view.Access().MinimumMode()
	if stored == "" || access.Stricter(stored, minimum) == stored {
		return nil
	}
	document := *view.Access().Document("")
	document.MinimumMode = minimum
	command, err := (&config.SetAccess{Document: &document}).Encode()
	if err != nil {
		return err
	}
	result := state.Apply(view.Index+1, config.Stamp{TimeMillis: uint64(now.UnixMilli())}, config.Origin{}, command)
	state.Publish()
	return result.Err()
}

// installBackup stores a state as the empty log's first snapshot, with this node as the only member. It returns
// the log's new state. The snapshot takes effect only with the final Save, so a crash before that leaves the log
// empty.
func (n *node) installBackup(ctx context.Context, state *config.State, sizeBytes int64) (raft.State, error) {
	n.log.Space() // Updates the headroom.
	// A node accepts writes only while it has disk space for a second snapshot.
	if headroom, _ := n.log.Headroom(); headroom < 2*sizeBytes {
		return raft.State{}, backupTooLarge("two snapshots of %s and the log's reserve need %s more than %s has free; use a volume of %s",
			sizing.MiB(sizeBytes), sizing.MiB(2*sizeBytes-headroom), n.options.DataDir,
			sizing.MiB(sizing.Needs(sizing.Store{QuotaBytes: sizeBytes}).VolumeBytes))
	}
	snapshot := state.Snapshot()
	index := raft.Index(snapshot.Index())
	hard := raft.HardState{Term: n.log.State().HardState.Term + 1, Commit: index}
	meta := raft.SnapshotMeta{
		Index:           index,
		Term:            hard.Term,
		Membership:      raft.NewMembership(n.self),
		MembershipIndex: index,
		ChainHash:       randomNumber(),
	}
	content, writer := io.Pipe()
	defer func() { _ = content.Close() }()
	go func() {
		_, err := snapshot.WriteTo(writer)
		writer.CloseWithError(err)
	}()
	if err := n.log.ReceiveSnapshot(ctx, meta, content); err != nil {
		return raft.State{}, err
	}
	if err := n.log.Save(&raft.Write{HardState: hard, HardStateChanged: true, Snapshot: &meta}); err != nil {
		return raft.State{}, err
	}
	return raft.State{
		HardState:   hard,
		Snapshot:    meta,
		Base:        index,
		Last:        index,
		Terms:       []raft.TermRun{{Term: meta.Term, First: index}},
		Memberships: []raft.MembershipAt{{Index: index, Membership: meta.Membership}},
	}, nil
}

// describeRestore returns the summary of a restore, with warnings for the user.
func (n *node) describeRestore(view *config.View) admin.Restored {
	var warnings []string
	if view.AccessRevision != 0 {
		warnings = append(warnings, "access rules and store tokens are those of the backup, so repeat any later revocation")
	}
	if err := n.options.limits().Check(settings.SizesOf(view)); err != nil {
		warnings = append(warnings, "the restored settings exceed this node: "+err.Error())
	}
	return admin.Restored{
		ClusterID: n.identity.ClusterID,
		Revision:  view.Revision,
		Keys:      view.Keys,
		Warning:   strings.Join(warnings, "; "),
	}
}
