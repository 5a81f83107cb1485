package configexport

import (
	"context"
	"errors"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// settleTime lets a burst of writes end, or a ConfigSet revert a manual change,
// before the export reads. Either would otherwise cause extra restarts.
const settleTime = 250 * time.Millisecond

// Setup adds the ConfigExport controller to a manager. mayRestart enables spec.restart and spec.rollout.
func Setup(mgr manager.Manager, options configsync.Options, mayRestart bool) error {
	if err := registerMetrics(); err != nil {
		return err
	}
	cached := map[client.Object]cache.ByObject{}
	for kind, label := range map[string]string{"ConfigMap": v1.LabelExport, "Pod": v1.LabelTrial} {
		labeled, err := labels.Parse(label)
		if err != nil {
			return err
		}
		cached[&metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: kind}}] = cache.ByObject{Label: labeled}
	}
	return configsync.Setup(mgr, options, configsync.Kind{
		Plural: access.ConfigExports, Object: &v1.ConfigExport{}, Pass: (&controller{mayRestart: mayRestart}).pass, Delay: settleTime,
		NewList: func() client.ObjectList { return new(v1.ConfigExportList) },
		Cluster: func(o client.Object) v1.ClusterReference { return o.(*v1.ConfigExport).Spec.Cluster },
		Cached:  cached, NameLabel: v1.LabelTrial, Measure: measure, Followed: followed,
	})
}

type controller struct {
	mayRestart bool
	readers    readers
	claims     claims
	// lagging maps the key of each export whose last edit the cache lacks to its namespace.
	lagging sync.Map
}

// pass has the means of one reconciliation of a group of exports. What it learns is in a group.
type pass struct {
	driver  *configsync.Driver
	readers *readers
	// links has each member's link, by its name.
	links map[string]*link
	// calm is set if the pass has left nothing to wait for.
	calm bool
}

// link connects one export to its store.
type link struct {
	// source is nil if the store can't be opened.
	source source
	// reader is nil unless the pass has asked the channel.
	reader *reader
	// seen collects the sensitive prefixes of all reads.
	seen store.Sensitive
}

func (p *pass) link(o *observed) *link { return p.links[o.export.Name] }

// never is the time until the next pass if only an event needs one.
const never = time.Duration(1<<63 - 1)

// pass reconciles an export's whole group if the export is the group's first, and otherwise leaves that to the first.
func (c *controller) pass(ctx context.Context, d *configsync.Driver, key client.ObjectKey) (string, error) {
	export := new(v1.ConfigExport)
	err := d.Live.Get(ctx, key, export)
	if client.IgnoreNotFound(err) != nil {
		return "", err
	}
	c.noteLag(ctx, d.Cache, key, export)
	if err != nil || export.DeletionTimestamp != nil {
		c.forget(ctx, d, key)
		return "", nil
	}
	names, err := groupNames(ctx, c.neighbors(d, key.Namespace), export)
	if err != nil {
		return "", err
	}
	g := &group{tooLarge: len(names) > maxGroup}
	if g.tooLarge {
		names = []string{key.Name}
	}
	if names[0] != key.Name {
		d.Enqueue(client.ObjectKey{Namespace: key.Namespace, Name: names[0]}, handOverTime(export, d.Period))
		c.restAsMember(d, export, names)
		return recordedReason(export), nil
	}
	claimed := c.claims.take(key.Namespace, names)
	if !claimed {
		d.Enqueue(key, settleTime)
		return recordedReason(export), nil
	}
	defer c.claims.release(key.Namespace, names)

	exports, err := readGroup(ctx, d.Live, export, names[1:])
	if err != nil {
		return "", err
	}
	p := &pass{driver: d, readers: &c.readers, links: map[string]*link{}}
	now := time.Now()
	for i := range exports {
		o := &observed{export: &exports[i], now: now, mayRestart: c.mayRestart, period: d.Period}
		p.links[o.export.Name] = &link{source: p.openStore(ctx, o)}
		g.members = append(g.members, o)
	}
	reason, wait, err := p.sync(ctx, g)
	switch {
	case p.calm && d.WroteStatus(): // The next decision starts from that status, and may differ.
		d.Enqueue(key, d.Period/10)
	case p.calm:
		c.rest(p, g, wait)
	case wait != never:
		d.Enqueue(key, wait)
	}
	return reason, err
}

// forget ends the reports of a deleted export, once no pass of its group serves it any more.
func (c *controller) forget(ctx context.Context, d *configsync.Driver, key client.ObjectKey) {
	names := []string{key.Name}
	claimed := c.claims.take(key.Namespace, names)
	if !claimed {
		d.Enqueue(key, settleTime)
		return
	}
	defer c.claims.release(key.Namespace, names)
	c.readers.leaveForGood(ctx, key)
}

// handOverTime returns how soon a member needs its group's pass. Only an edit is urgent.
func handOverTime(export *v1.ConfigExport, period time.Duration) time.Duration {
	if export.Status.ObservedGeneration != export.Generation {
		return 0
	}
	return period
}

func recordedReason(export *v1.ConfigExport) string {
	if ready := meta.FindStatusCondition(export.Status.Conditions, v1.ConditionReady); ready != nil {
		return ready.Reason
	}
	return v1.ReasonSyncing
}

// sync returns the first member's reason of Ready, and the time until the next pass.
func (p *pass) sync(ctx context.Context, g *group) (reason string, wait time.Duration, _ error) {
	if err := p.observe(ctx, g); err != nil {
		return "", never, err
	}
	next := decide(g)
	reason, wait, err := p.act(ctx, g, next)
	if wroteStatuses := reason != ""; wroteStatuses {
		p.warnOfWithdrawal(ctx, g, next)
		err = errors.Join(err, p.updateOwners(ctx, g, next))
	}
	hurries := wait <= settleTime && wait < g.members[0].period
	p.calm = err == nil && reason == v1.ReasonSynced && !hurries && isCalm(g, next)
	return reason, wait, err
}
