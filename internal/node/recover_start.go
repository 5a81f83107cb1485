package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

// recoverAtStart replaces a cluster that has lost its quorum for good. RecoverFrom is the lost cluster's ID, and
// RecoverMember names the survivor: the node whose data the new cluster starts from. Without them it does
// nothing.
//
// On the survivor, it converts the data directory to the new cluster once, or finishes an interrupted
// conversion. On other nodes, it fails if the directory still belongs to the lost cluster.
//
// It refuses a survivor that has lost acknowledged entries, or that is parked (quarantined because its state may
// be wrong). Such a directory needs a manual recovery.
func (o *Options) recoverAtStart(ctx context.Context) error {
	if o.RecoverFrom == "" {
		return nil
	}
	id, err := badgerlog.ReadIdentity(o.DataDir)
	survivor := o.Name == o.RecoverMember
	switch {
	case errors.Is(err, badgerlog.ErrNotFormatted) && survivor:
		return fmt.Errorf("recover-member: data directory %s of the survivor is empty: there is nothing to recover cluster %s from",
			o.DataDir, o.RecoverFrom)
	case errors.Is(err, badgerlog.ErrNotFormatted), err == nil && id.ClusterID != o.RecoverFrom:
		return nil // The directory is empty, or doesn't belong to the lost cluster.
	case err == nil && !survivor:
		return fmt.Errorf("data directory %s belongs to cluster %s, which was replaced by a recovery from %s: "+
			"empty the directory so that the node can join cluster %s", o.DataDir, o.RecoverFrom, o.RecoverMember, o.ClusterID)
	case err == nil && id.Name != o.Name, err != nil && !survivor:
		return nil // This isn't the survivor's directory. loadIdentity reports the error.
	}
	recovery := RecoverOptions{
		DataDir: o.DataDir, ClusterID: o.ClusterID, Address: o.ownAddress(),
		Confirm: o.DataDir, AcceptDataLoss: true, Logger: o.Logger, EncryptionKeyFile: o.EncryptionKeyFile,
	}
	// An unreadable identity may come from an interrupted recovery. Recover finishes that, or returns the error.
	if err == nil {
		// The user who chose the survivor may not know that it is parked or has lost entries.
		plan, err := PlanRecovery(recovery)
		if err != nil {
			return err
		}
		if plan.Parked {
			return fmt.Errorf("data directory %s belongs to a parked member, whose state differed from the "+
				"majority's: recover another member, or this one by hand: node recover", o.DataDir)
		}
		if plan.MissingIndex != 0 {
			return fmt.Errorf("data directory %s has lost entries that its member had acknowledged, up to entry %d of term %d: "+
				"recover another member, or this one by hand: node recover", o.DataDir, plan.MissingIndex, plan.MissingTerm)
		}
	}
	return Recover(ctx, recovery)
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
