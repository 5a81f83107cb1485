package node

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

// A recovery clears the parked flag, so a state that the majority had rejected would become the new cluster's
// state.
func TestRecoverAtStartRejectsParkedSurvivor(t *testing.T) {
	c := newTestCluster(t)
	o := c.options(0).withDefaults()
	identity, err := o.loadIdentity()
	if err != nil {
		t.Fatal(err)
	}
	log, err := badgerlog.Open(o.DataDir, badgerlog.Options{Logger: o.Logger})
	if err != nil {
		t.Fatal(err)
	}
	first := raft.NewMembership(raft.Member{ID: identity.Member, Name: o.Name, Address: o.Address})
	parked := raft.Write{
		HardState: raft.HardState{Term: 1, Parked: true}, HardStateChanged: true,
		Entries: []raft.Entry{{Index: 1, Kind: raft.EntryMembership, Membership: &first}},
	}
	if err := errors.Join(log.Save(&parked), log.Close()); err != nil {
		t.Fatal(err)
	}
	o.InitialState, o.ClusterID = InitialExisting, NewClusterID()
	o.RecoverFrom, o.RecoverMember = identity.ClusterID, o.Name
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	if err := Run(ctx, o, func(Addresses) { stop() }); err == nil || !strings.Contains(err.Error(), "parked") {
		t.Errorf("Run() = %v, want an error about the parked member", err)
	}
	if after, err := badgerlog.ReadIdentity(o.DataDir); err != nil || after != identity {
		t.Errorf("ReadIdentity() = %+v, %v, want the unchanged %+v", after, err, identity)
	}
}
