package configset

import (
	"context"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// ReportDelivery runs only the last part of a reconcile, which writes the verdict into a ConfigSet's status. The
// random test of deploys in package configexport calls it, because that test has neither a manager nor store nodes.
//
// The store must have had the declared keys since revision, unless ready says why it can't be read.
func ReportDelivery(
	ctx context.Context, d *configsync.Driver, s *configsync.Store,
	set *v1.ConfigSet, revision uint64, ready configsync.ConditionReason,
) error {
	o := newObserved(set)
	o.clusterID = s.ClusterID
	o.revision = revision
	o.retries = new(retries)
	o.readSources(ctx, d.Live)
	for key := range o.declared {
		o.revisions[key] = revision
	}
	return writeStatus(ctx, d, s, o, decision{ready: ready, ownedClusterID: s.ClusterID})
}
