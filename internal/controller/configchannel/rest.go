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

// stepInterval is the time between two looks at a running rollout. No watch of the store reports its steps.
const stepInterval = 250 * time.Millisecond

var followed = []configsync.Followed{{Kind: v1.GroupVersion.WithKind(v1.KindConfigChannel), Cached: true}}

// schedule arranges the next pass. reported is the resource with the status of this one.
func (c *controller) schedule(p *pass, m *memory, reported *v1.ConfigChannel, last decision.Next) {
	d, why := p.driver, last.Why
	if p.Failure.Reason == "" && isIdle(&last, d.Period) {
		reported.ManagedFields = nil
		d.Rest(configsync.Rest{Every: d.Period, Unchanged: func(ctx context.Context) bool { return c.staysIdle(ctx, d, m, reported, why) }})
		return
	}
	d.Enqueue(client.ObjectKeyFromObject(reported), last.Wait)
	if p.Failure.Reason != "" || p.Channel == nil || p.Channel.Rollout == nil || p.Channel.Rollout.State != store.RolloutRunning {
		return
	}
	s, revision := p.store, p.Channel.Revision
	d.Rest(configsync.Rest{Every: stepInterval, Unchanged: func(ctx context.Context) bool {
		now, err := s.Channel(ctx, s.Namespace, reported.Name, store.ChannelOptions{Prefix: reported.Spec.Prefix})
		return err == nil && now.Revision == revision
	}})
}

// isIdle reports whether a decision has nothing to do but the status, now and for a period.
func isIdle(next *decision.Next, period time.Duration) bool {
	hasChecks := next.Query != nil || len(next.Passed)+len(next.Pending) > 0
	return next.Action == decision.None && !hasChecks && next.Wait >= period
}

// staysIdle reads the store and decides as a pass would. It leaves whatever there is to do to a pass.
func (c *controller) staysIdle(ctx context.Context, d *configsync.Driver, m *memory, resource *v1.ConfigChannel, why decision.Why) bool {
	p, err := c.observe(ctx, d, resource, m)
	if err != nil {
		return false
	}
	next := decision.Decide(&p.Observed)
	return isIdle(&next, d.Period) && next.Why == why && equality.Semantic.DeepEqual(next.Status, resource.Status)
}

// wakeOthers tells the exports of a change of their channel. After a commit, it also lets all
// ConfigSets of the prefix look for their part, since no watch reports a changed Secret.
func (p *pass) wakeOthers(ctx context.Context, m *memory) {
	if p.Failure.Reason != "" || p.Channel == nil {
		return
	}
	if p.Channel.Revision != m.wokeExportsFor {
		m.wokeExportsFor = p.Channel.Revision
		p.driver.Wake(ctx, access.ConfigExports, p.isReadBy)
	}
	if p.Keys.Committed && p.Keys.Newest != m.wokeSetsFor {
		m.wokeSetsFor = p.Keys.Newest
		p.driver.Wake(ctx, access.ConfigSets, p.isWrittenBy)
	}
}

func (p *pass) isReadBy(object client.Object) bool {
	export, ok := object.(*v1.ConfigExport)
	return ok && export.Spec.Source.Channel == p.Resource.Name && p.sharesStore(export, export.Spec.Cluster, export.Spec.Source.Namespace)
}

func (p *pass) isWrittenBy(object client.Object) bool {
	set, ok := object.(*v1.ConfigSet)
	return ok && writesKeysOf(set, p.Resource)
}

// sharesStore reports whether another resource names the channel's cluster and store namespace.
func (p *pass) sharesStore(other client.Object, cluster v1.ClusterReference, namespace string) bool {
	return placeOf(other, cluster, namespace) == placeOf(p.Resource, p.Resource.Spec.Cluster, p.Resource.Spec.Namespace)
}
