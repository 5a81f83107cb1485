package configset

import (
	"context"
	"errors"

	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// readDelivery observes the ConfigChannel of spec.waitFor. The store must have the declared keys at o.revision.
func (o *observed) readDelivery(ctx context.Context, live, cache client.Reader, s *configsync.Store) delivery {
	channel := new(v1.ConfigChannel)
	if err := live.Get(ctx, client.ObjectKey{Namespace: o.set.Namespace, Name: o.set.Spec.WaitFor}, channel); err != nil {
		return delivery{err: client.IgnoreNotFound(err)}
	}
	status := &channel.Status
	d := delivery{channel: channel}
	d.seen = status.ClusterID == o.clusterID && status.Revision >= int64(o.lastWrite())
	d.exports, d.err = o.listExports(ctx, cache)
	if d.err != nil || !d.seen || !covers(channel, o.set) || status.Rollout == nil {
		return d
	}
	d.inStable, d.err = o.isIn(ctx, s, status.Stable)
	if d.err != nil || status.Rollout.Release == status.Stable {
		d.inCandidate = d.inStable
		return d
	}
	d.inCandidate, d.err = o.isIn(ctx, s, status.Rollout.Release)
	return d
}

// lastWrite returns the highest revision of a declared key.
func (o *observed) lastWrite() (revision uint64) {
	for key := range o.declared {
		revision = max(revision, o.revisions[key])
	}
	return revision
}

// isIn reports whether a release exists, and has the content of the ConfigSet's prefix.
func (o *observed) isIn(ctx context.Context, s *configsync.Store, release string) (bool, error) {
	if release == "" {
		return false, nil
	}
	for _, err := range s.Diff(ctx, s.Namespace, store.DiffOptions{Prefix: o.set.Spec.Prefix, FromRelease: release, To: o.revision}) {
		if errors.Is(err, store.CodeNoRelease) {
			return false, nil
		}
		return false, err
	}
	return true, nil
}
