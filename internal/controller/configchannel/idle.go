package configchannel

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// This file decides when a ConfigChannel is reconciled next, and wakes the resources that depend on it.
// Driver.Idle replaces polling with a cheap check: after the reconcile, the driver calls Unchanged in the
// background at the interval Every, and reconciles again once it returns false, or the resource is enqueued.

// stepInterval is the polling interval for a running rollout. No watch of the store reports its steps.
const stepInterval = 250 * time.Millisecond

// watchedKinds lists the Kubernetes objects that an idle ConfigChannel needn't poll, because they are watched.
var watchedKinds = []configsync.WatchedKind{{Kind: v1.GroupVersion.WithKind(v1.KindConfigChannel), Cached: true}}

// scheduleNextReconcile arranges the next reconcile. resource has the status that this reconcile produced, and
// lastDecision is the decision on which it ended.
func (c *controller) scheduleNextReconcile(
	r *reconciler, state *channelState, resource *v1.ConfigChannel, lastDecision decision.Next,
) {
	driver, ready := r.driver, lastDecision.Ready
	// If there is nothing to do, reconcile only once the decision would change.
	if r.Failure.Reason == "" && isIdle(&lastDecision, driver.Period) {
		// The check keeps the resource in memory, and doesn't need this bulky field.
		resource.ManagedFields = nil
		driver.Idle(configsync.IdleCheck{
			Every:     driver.Period,
			Unchanged: func(ctx context.Context) bool { return c.staysIdle(ctx, driver, state, resource, ready) },
		})
		return
	}
	// Something is pending or has failed, so reconcile when the decision asks for it.
	driver.Enqueue(client.ObjectKeyFromObject(resource), lastDecision.Wait)
	if r.Failure.Reason != "" || r.Channel == nil || r.Channel.Rollout == nil ||
		r.Channel.Rollout.State != store.RolloutRunning {
		return
	}
	// A rollout is running. Each of its steps changes the channel's revision, so poll that too, and reconcile
	// early when it changes.
	storeClient, revision := r.store, r.Channel.Revision
	driver.Idle(configsync.IdleCheck{Every: stepInterval, Unchanged: func(ctx context.Context) bool {
		current, err := storeClient.Channel(ctx, storeClient.Namespace, resource.Name,
			store.ChannelOptions{Prefix: resource.Spec.Prefix})
		return err == nil && current.Revision == revision
	}})
}

// isIdle reports whether a decision has no action, has no Prometheus checks to run or to report, and needs no
// reconcile within period.
func isIdle(next *decision.Next, period time.Duration) bool {
	hasChecks := next.Query != nil || len(next.Passed)+len(next.Pending) > 0
	return next.Action == decision.None && !hasChecks && next.Wait >= period
}

// staysIdle observes and decides without acting. It reports whether there is still nothing to do, and the status
// and the Ready condition would stay the same.
func (c *controller) staysIdle(
	ctx context.Context,
	driver *configsync.Driver,
	state *channelState,
	resource *v1.ConfigChannel,
	ready decision.ConditionReason,
) bool {
	r, err := c.observe(ctx, driver, resource, state)
	if err != nil {
		return false
	}
	next := decision.Decide(&r.Observed)
	return isIdle(&next, driver.Period) && next.Ready == ready && equality.Semantic.DeepEqual(next.Status, resource.Status)
}

// wakeExportsAndSets enqueues the ConfigExports that read the channel, once for each change of the channel.
//
// After a ConfigSet has written keys, it also enqueues all ConfigSets that write the channel's keys. The same
// deployment may have changed their Secrets, which no watch reports, and those values should be part of the same
// rollout.
func (r *reconciler) wakeExportsAndSets(ctx context.Context, state *channelState) {
	if r.Failure.Reason != "" || r.Channel == nil {
		return
	}
	if r.Channel.Revision != state.wokeExportsFor {
		state.wokeExportsFor = r.Channel.Revision
		r.driver.Wake(ctx, access.ConfigExports, r.isReadBy)
	}
	if r.Keys.FromConfigSets && r.Keys.Newest != state.wokeSetsFor {
		state.wokeSetsFor = r.Keys.Newest
		r.driver.Wake(ctx, access.ConfigSets, r.isWrittenBy)
	}
}

// isReadBy reports whether object is a ConfigExport that reads this channel.
func (r *reconciler) isReadBy(object client.Object) bool {
	export, ok := object.(*v1.ConfigExport)
	return ok && export.Spec.Source.Channel == r.Resource.Name &&
		r.sharesStore(export, export.Spec.Cluster, export.Spec.Source.Namespace)
}

// isWrittenBy reports whether object is a ConfigSet that writes keys that this channel rolls out.
func (r *reconciler) isWrittenBy(object client.Object) bool {
	set, ok := object.(*v1.ConfigSet)
	return ok && writesKeysOf(set, r.Resource)
}

// sharesStore reports whether another resource names the channel's cluster and store namespace.
func (r *reconciler) sharesStore(other client.Object, cluster v1.ClusterReference, namespace string) bool {
	return locationOf(other, cluster, namespace) == locationOf(r.Resource,
		r.Resource.Spec.Cluster, r.Resource.Spec.Namespace)
}
