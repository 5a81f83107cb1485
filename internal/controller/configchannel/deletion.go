package configchannel

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/log"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

const (
	// deletionTimeout leaves a reconcile enough time to remove the finalizer when the store doesn't respond.
	deletionTimeout = 15 * time.Second
	readersPerPage  = 1000
)

func setFinalizer(ctx context.Context, c client.Client, resource *v1.ConfigChannel, wanted bool) error {
	if controllerutil.ContainsFinalizer(resource, v1.FinalizerChannel) == wanted {
		return nil
	}
	before := resource.DeepCopy()
	if wanted {
		controllerutil.AddFinalizer(resource, v1.FinalizerChannel)
	} else {
		controllerutil.RemoveFinalizer(resource, v1.FinalizerChannel)
	}
	return c.Patch(ctx, resource, configsync.OptimisticPatch(before))
}

// finalize reconciles a resource that is gone or being deleted.
func finalize(ctx context.Context, d *configsync.Driver, resource *v1.ConfigChannel) (string, error) {
	if !controllerutil.ContainsFinalizer(resource, v1.FinalizerChannel) {
		return "", nil
	}
	p := &deletionReconciler{driver: d, Deletion: decision.Deletion{Resource: resource, Now: time.Now()}}
	err := p.deleteIfDue(ctx)
	p.Failure = decision.ConditionReason(configsync.Explain(err))
	outcome, condition := p.Outcome()
	if outcome == decision.Undecided {
		d.Enqueue(client.ObjectKeyFromObject(resource), min(d.Period/2, time.Until(p.Deadline())))
		after := resource.DeepCopy()
		return condition.Reason, d.Report(ctx, resource, after, &after.Status.SyncStatus, truncateMessage(condition))
	}
	if outcome == decision.Kept {
		d.Record(resource, nil, corev1.EventTypeWarning, truncateMessage(condition))
		// A namespace that is being deleted takes no events.
		log.FromContext(ctx).Info("Kept the channel", "cause", condition.Message)
	}
	return "", client.IgnoreNotFound(setFinalizer(ctx, d.Client, resource, false))
}

type deletionReconciler struct {
	decision.Deletion
	driver *configsync.Driver
	store  *configsync.Store
}

// deleteIfDue reads the current state, and deletes the channel and its releases if the outcome is
// decision.Deleted.
func (p *deletionReconciler) deleteIfDue(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, deletionTimeout)
	defer cancel()
	// The cache may lack a new user of the channel, so confirm a deletion with the API server.
	for _, list := range []configsync.Lister{p.driver.ListCached, p.driver.ListLive} {
		if err := p.observe(ctx, list); err != nil {
			return err
		}
		if outcome, _ := p.Outcome(); outcome != decision.Deleted {
			return nil
		}
	}
	s, prefix := p.store, p.Resource.Spec.Prefix
	if p.Channel != nil {
		unchanged := store.ChannelWriteOptions{Prefix: prefix, IfRevision: p.Channel.Revision}
		if _, err := s.DeleteChannel(ctx, s.Namespace, p.Resource.Name, unchanged); err != nil {
			return err
		}
	}
	releases, err := readReleases(ctx, s, prefix, p.Exports)
	if err != nil {
		return err
	}
	return deleteReleases(ctx, s, releases.LeftBy(p.Resource))
}

func (p *deletionReconciler) observe(ctx context.Context, list configsync.Lister) error {
	s, err := p.driver.Open(ctx, p.Resource, p.Resource.Spec.Namespace)
	if err != nil {
		return err
	}
	p.store, p.ClusterID = s, s.ClusterID
	var all v1.ConfigChannelList
	if err := list(ctx, &all); err != nil {
		return err
	}
	p.Others = all.Items
	if p.Exports, err = listExports(ctx, list, p.Resource); err != nil {
		return err
	}
	p.Channel, err = s.Channel(ctx, s.Namespace, p.Resource.Name, store.ChannelOptions{Prefix: p.Resource.Spec.Prefix})
	if errors.Is(err, store.CodeNoChannel) {
		return nil
	}
	if err != nil {
		return err
	}
	return p.findReader(ctx)
}

// findReader lists the channel's readers up to the first that still reports.
func (p *deletionReconciler) findReader(ctx context.Context) error {
	options := store.ReadersOptions{Prefix: p.Resource.Spec.Prefix, Channel: p.Resource.Name, Limit: readersPerPage}
	for {
		page, err := p.store.Readers(ctx, p.store.Namespace, options)
		if err != nil {
			return err
		}
		p.Incomplete = page.Incomplete
		for _, reader := range page.Readers {
			if p.IsActiveReader(&reader) {
				p.Reader = reader.Name
				return nil
			}
		}
		if page.Next == "" {
			return nil
		}
		options.Cursor = page.Next
	}
}
