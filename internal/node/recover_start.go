package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

// recoverAtStart replaces a cluster that has lost its quorum permanently. RecoverFrom is the lost cluster's ID, and
// RecoverMember names the survivor: the node whose data the new cluster starts from. Without them it does
// nothing.
//
// On the survivor, it converts the data directory to the new cluster once, or finishes an interrupted
// conversion. On other nodes, it fails if the directory still belongs to the lost cluster.
func (o *Options) recoverAtStart(ctx context.Context) error {
	if o.RecoverFrom == "" {
		return nil
	}
	if o.Name == o.RecoverMember {
		return o.recoverSurvivor(ctx)
	}
	// loadIdentity handles an empty or unreadable directory later.
	id, err := badgerlog.ReadIdentity(o.DataDir)
	if err == nil && id.ClusterID == o.RecoverFrom {
		return fmt.Errorf("data directory %s %s %s, which was replaced by a recovery from %s: "+
			"empty the directory so that the node can join cluster %s",
			o.DataDir, admin.BelongsToCluster, o.RecoverFrom, o.RecoverMember, o.ClusterID)
	}
	return nil
}

// recoverSurvivor converts the survivor's data directory, if it still belongs to the lost cluster.
func (o *Options) recoverSurvivor(ctx context.Context) error {
	recovery := RecoverOptions{
		DataDir:           o.DataDir,
		ClusterID:         o.ClusterID,
		Address:           o.ownAddress(),
		Confirm:           o.DataDir,
		AcceptDataLoss:    true,
		Logger:            o.Logger,
		EncryptionKeyFile: o.EncryptionKeyFile,
	}
	id, err := badgerlog.ReadIdentity(o.DataDir)
	switch {
	case errors.Is(err, badgerlog.ErrNotFormatted):
		return fmt.Errorf("recover-member: data directory %s of the survivor is empty: there is nothing to recover cluster %s from",
			o.DataDir, o.RecoverFrom)
	case err != nil:
		// An unreadable identity may come from an interrupted recovery. Recover finishes that, or returns the error.
		return Recover(ctx, recovery)
	case id.ClusterID != o.RecoverFrom:
		return nil // The directory was converted before, or belongs to another cluster.
	case id.Name != o.Name:
		return nil // This isn't the survivor's directory. loadIdentity reports the error.
	}
	if err := checkSurvivorIntact(recovery); err != nil {
		return err
	}
	return Recover(ctx, recovery)
}

// checkSurvivorIntact refuses a survivor that has lost acknowledged entries, or that is parked (quarantined
// because its state may be wrong). The user who chose it may not know that, so it needs a manual recovery.
func checkSurvivorIntact(recovery RecoverOptions) error {
	plan, err := PlanRecovery(recovery)
	if err != nil {
		return err
	}
	if plan.Parked {
		return fmt.Errorf("data directory %s belongs to a parked member, whose state differed from the "+
			"majority's: recover another member, or this one by hand: node recover", recovery.DataDir)
	}
	if plan.MissingIndex != 0 {
		return fmt.Errorf("data directory %s has lost entries that its member had acknowledged, up to entry %d of term %d: "+
			"recover another member, or this one by hand: node recover", recovery.DataDir, plan.MissingIndex, plan.MissingTerm)
	}
	return nil
}

// validateRecovery checks RecoverFrom, RecoverMember and the options that they require.
func (o Options) validateRecovery() []error {
	switch {
	case o.RecoverFrom == "" && o.RecoverMember == "":
		return nil
	case o.RecoverFrom == "" || o.RecoverMember == "":
		return []error{errors.New("recover-from, recover-member: set both or neither")}
	}
	var errs []error
	if !isClusterID(o.RecoverFrom) {
		errs = append(errs, fmt.Errorf("recover-from: %q is not 32 hexadecimal digits", o.RecoverFrom))
	}
	if !isName(o.RecoverMember) {
		errs = append(errs, fmt.Errorf("recover-member: %q is not a name", o.RecoverMember))
	}
	if o.ClusterID == "" || o.ClusterID == o.RecoverFrom {
		errs = append(errs, errors.New("cluster-id: a recovery needs a new cluster ID that differs from recover-from"))
	}
	if o.InitialState != InitialExisting {
		errs = append(errs, fmt.Errorf("initial-state: must be %q with recover-from", InitialExisting))
	}
	return errs
}
