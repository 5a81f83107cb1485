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

// stepInterval is the polling interval for a running rollout. No watch of the store reports its steps.
const stepInterval = 250 * time.Millisecond

var watchedKinds = []configsync.WatchedKind{{Kind: v1.GroupVersion.WithKind(v1.KindConfigChannel), Cached: true}}

// schedule arranges the next reconcile. reported is the resource with the status that this reconcile produced.
func (c *controller) schedule(p *reconciler, state *channelState, reported *v1.ConfigChannel, last decision.Next) {
	d, condition := p.driver, last.Ready
	if p.Failure.Reason == "" && isIdle(&last, d.Period) {
		reported.ManagedFields = nil
		d.Idle(configsync.IdleCheck{
			Every:     d.Period,
			Unchanged: func(ctx context.Context) bool { return c.staysIdle(ctx, d, state, reported, condition) },
		})
		return
	}
	d.Enqueue(client.ObjectKeyFromObject(reported), last.Wait)
	if p.Failure.Reason != "" || p.Channel == nil || p.Channel.Rollout == nil ||
		p.Channel.Rollout.State != store.RolloutRunning {
		return
	}
	s, revision := p.store, p.Channel.Revision
	d.Idle(configsync.IdleCheck{Every: stepInterval, Unchanged: func(ctx context.Context) bool {
		current, err := s.Channel(ctx, s.Namespace, reported.Name, store.ChannelOptions{Prefix: reported.Spec.Prefix})
		return err == nil && current.Revision == revision
	}})
}

// isIdle reports whether a decision has no action or checks, and needs no reconcile within period.
func isIdle(next *decision.Next, period time.Duration) bool {
	hasChecks := next.Query != nil || len(next.Passed)+len(next.Pending) > 0
	return next.Action == decision.None && !hasChecks && next.Wait >= period
}

// staysIdle observes and decides without acting, and reports whether a reconcile would still change nothing.
func (c *controller) staysIdle(
	ctx context.Context,
	d *configsync.Driver,
	state *channelState,
	resource *v1.ConfigChannel,
	condition decision.ConditionReason,
) bool {
	p, err := c.observe(ctx, d, resource, state)
	if err != nil {
		return false
	}
	next := decision.Decide(&p.Observed)
	return isIdle(&next, d.Period) && next.Ready == condition && equality.Semantic.DeepEqual(next.Status, resource.Status)
}

// wakeOthers enqueues the channel's exports after a change of the channel. After a ConfigSet's write, it also
// enqueues all ConfigSets of the prefix: the same commit may have changed their Secrets, which no watch reports.
func (p *reconciler) wakeOthers(ctx context.Context, state *channelState) {
	if p.Failure.Reason != "" || p.Channel == nil {
		return
	}
	if p.Channel.Revision != state.wokeExportsFor {
		state.wokeExportsFor = p.Channel.Revision
		p.driver.Wake(ctx, access.ConfigExports, p.isReadBy)
	}
	if p.Keys.Committed && p.Keys.Newest != state.wokeSetsFor {
		state.wokeSetsFor = p.Keys.Newest
		p.driver.Wake(ctx, access.ConfigSets, p.isWrittenBy)
	}
}

func (p *reconciler) isReadBy(object client.Object) bool {
	export, ok := object.(*v1.ConfigExport)
	return ok && export.Spec.Source.Channel == p.Resource.Name &&
		p.sharesStore(export, export.Spec.Cluster, export.Spec.Source.Namespace)
}

func (p *reconciler) isWrittenBy(object client.Object) bool {
	set, ok := object.(*v1.ConfigSet)
	return ok && writesKeysOf(set, p.Resource)
}

// sharesStore reports whether another resource names the channel's cluster and store namespace.
func (p *reconciler) sharesStore(other client.Object, cluster v1.ClusterReference, namespace string) bool {
	return locationOf(other, cluster, namespace) == locationOf(p.Resource,
		p.Resource.Spec.Cluster, p.Resource.Spec.Namespace)
}
