package configchannel

import (
	"context"
	"errors"
	"slices"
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
	// finalizerHold is how long after a deletion the finalizer waits for an outcome. That suffices for an uninstall,
	// which deletes the channel's exports at the same moment.
	finalizerHold  = 3 * time.Second
	readersPerPage = 1000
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

// finalize reconciles a ConfigChannel that is gone or being deleted. It deletes the store's channel if the spec asks
// for that, and the channel is unused.
//
// After finalizerHold, an undecided deletion continues in memory, without the finalizer. A revert would otherwise be
// applied to the terminating resource, and vanish with it. If the operator restarts meanwhile, the channel stays.
func (c *controller) finalize(
	ctx context.Context, d *configsync.Driver, key client.ObjectKey, resource *v1.ConfigChannel,
) error {
	hasFinalizer := controllerutil.ContainsFinalizer(resource, v1.FinalizerChannel)
	if !hasFinalizer {
		pending, isPending := c.pendingDeletions.Load(key)
		if !isPending {
			return nil
		}
		resource = pending.(*v1.ConfigChannel)
	}
	outcome, condition, err := attemptDeletion(ctx, d, resource)
	if err != nil {
		return err
	}
	switch {
	case outcome != decision.Undecided:
		c.pendingDeletions.Delete(key)
	case hasFinalizer && time.Since(resource.DeletionTimestamp.Time) < finalizerHold:
		d.Enqueue(key, finalizerHold/4)
		return nil
	default:
		pending := resource.DeepCopy()
		controllerutil.RemoveFinalizer(pending, v1.FinalizerChannel)
		c.pendingDeletions.Store(key, pending)
		d.Enqueue(key, d.Period/2)
		if hasFinalizer {
			d.Record(resource, nil, corev1.EventTypeNormal, truncateMessage(condition))
		}
	}
	if outcome == decision.Kept {
		d.Record(resource, nil, corev1.EventTypeWarning, truncateMessage(condition))
		// A namespace that is being deleted takes no events.
		log.FromContext(ctx).Info("Kept the channel", "cause", condition.Message)
	}
	return client.IgnoreNotFound(setFinalizer(ctx, d.Client, resource, false))
}

// attemptDeletion decides what happens to a deleted ConfigChannel's channel, and deletes the channel when it is due.
func attemptDeletion(
	ctx context.Context, d *configsync.Driver, resource *v1.ConfigChannel,
) (decision.DeletionOutcome, decision.ConditionReason, error) {
	writers, err := listLocalWriters(ctx, d.Live, resource)
	if err != nil {
		return decision.Undecided, decision.ConditionReason{}, err
	}
	// A ConfigSet creates the ConfigChannel of its environment again, as after a deploy tool has pruned the
	// hand-written one.
	if slices.ContainsFunc(writers, func(set *v1.ConfigSet) bool { return configsync.Declares(set, resource) }) {
		return decision.Unclaimed, decision.ConditionReason{}, nil
	}
	r := &deletionReconciler{driver: d, deletion: decision.Deletion{Resource: resource, Now: time.Now()}}
	// The ConfigChannel of a removed entry has already waited, before its ConfigSet deleted it.
	r.deletion.LostOwner = configsync.OwningSet(resource) != "" && resource.Annotations[v1.AnnotationRetiredTime] == ""
	if len(writers) > 0 || r.deletion.LostOwner {
		r.deletion.Grace = configsync.CommitPeriods * d.Period
	}
	err = r.deleteIfDue(ctx)
	r.deletion.Failure = decision.ConditionReason(configsync.Explain(err))
	outcome, condition := r.deletion.Outcome()
	return outcome, condition, nil
}

// deletionReconciler holds the state of one call of attemptDeletion.
type deletionReconciler struct {
	// deletion has the observations so far. Its method Outcome decides.
	deletion decision.Deletion
	driver   *configsync.Driver
	store    *configsync.Store
}

// deleteIfDue reads the current state, and deletes the channel and its releases if the outcome is
// decision.Deleted.
func (r *deletionReconciler) deleteIfDue(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, deletionTimeout)
	defer cancel()
	// The cache may lack a new user of the channel, so confirm a deletion with the API server.
	for _, list := range []configsync.Lister{r.driver.ListCached, r.driver.ListLive} {
		if err := r.observe(ctx, list); err != nil {
			return err
		}
		if outcome, _ := r.deletion.Outcome(); outcome != decision.Deleted {
			return nil
		}
	}
	s := r.store
	prefix := r.deletion.Resource.Spec.Prefix
	if r.deletion.Channel != nil {
		unchanged := store.ChannelWriteOptions{Prefix: prefix, IfRevision: r.deletion.Channel.Revision}
		if _, err := s.DeleteChannel(ctx, s.Namespace, r.deletion.Resource.Name, unchanged); err != nil {
			return err
		}
	}
	releases, err := readReleases(ctx, s, prefix, r.deletion.Exports)
	if err != nil {
		return err
	}
	return deleteReleases(ctx, s, releases.LeftBy(r.deletion.Resource))
}

// observe reads the channel, and the resources and readers that may still use it.
func (r *deletionReconciler) observe(ctx context.Context, list configsync.Lister) error {
	s, err := r.driver.Open(ctx, r.deletion.Resource, r.deletion.Resource.Spec.Namespace)
	if err != nil {
		return err
	}
	r.store = s
	r.deletion.ClusterID = s.ClusterID
	var all v1.ConfigChannelList
	if err := list(ctx, &all); err != nil {
		return err
	}
	r.deletion.Others = ofSameCluster(r.deletion.Resource, all.Items)
	if r.deletion.Exports, err = listExports(ctx, list, r.deletion.Resource); err != nil {
		return err
	}
	r.deletion.Channel, err = s.Channel(ctx, s.Namespace, r.deletion.Resource.Name,
		store.ChannelOptions{Prefix: r.deletion.Resource.Spec.Prefix})
	if errors.Is(err, store.CodeNoChannel) {
		return nil
	}
	if err != nil {
		return err
	}
	return r.findReader(ctx)
}

// findReader lists the channel's readers up to the first that still reports.
func (r *deletionReconciler) findReader(ctx context.Context) error {
	options := store.ReadersOptions{
		Prefix:  r.deletion.Resource.Spec.Prefix,
		Channel: r.deletion.Resource.Name,
		Limit:   readersPerPage,
	}
	for {
		page, err := r.store.Readers(ctx, r.store.Namespace, options)
		if err != nil {
			return err
		}
		r.deletion.Incomplete = page.Incomplete
		for _, reader := range page.Readers {
			if r.deletion.IsActiveReader(&reader) {
				r.deletion.Reader = reader.Name
				return nil
			}
		}
		if page.Next == "" {
			return nil
		}
		options.Cursor = page.Next
	}
}
