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

// ConfigExports with spec.rollout that share a channel and a workload form a group. Any other
// export is a group of one. The reconcile of the first export, by name, handles the whole group.

// settleTime lets a burst of writes end, or a ConfigSet revert a manual change,
// before the export reads. Either would otherwise cause extra restarts.
const settleTime = 250 * time.Millisecond

// reconcileTimeout returns the time limit for the reconcile of a group. A reconcile makes about a dozen requests
// for each export, one after another, and writes nothing before its last read. With a fixed limit, a large group on
// a slow API server would never get its objects.
func reconcileTimeout(groupSize int) time.Duration {
	return 30*time.Second + time.Duration(groupSize-1)*5*time.Second
}

// Setup adds the ConfigExport controller to a manager. mayRestart enables spec.restart and spec.rollout.
func Setup(mgr manager.Manager, options configsync.Options, mayRestart bool) error {
	if err := registerMetrics(); err != nil {
		return err
	}
	// Cache only the metadata of the exports' own ConfigMaps and trial pods.
	cached := map[client.Object]cache.ByObject{}
	for kind, label := range map[string]string{"ConfigMap": v1.LabelExport, "Pod": v1.LabelTrial} {
		labeled, err := labels.Parse(label)
		if err != nil {
			return err
		}
		object := &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: kind}}
		cached[object] = cache.ByObject{Label: labeled}
	}
	return configsync.Setup(mgr, options, configsync.Kind{
		Plural:    access.ConfigExports,
		Object:    &v1.ConfigExport{},
		Reconcile: (&controller{mayRestart: mayRestart}).reconcile,
		Delay:     settleTime,
		Timeout:   reconcileTimeout(maxGroup),
		NewList:   func() client.ObjectList { return new(v1.ConfigExportList) },
		Cluster:   func(o client.Object) v1.ClusterReference { return o.(*v1.ConfigExport).Spec.Cluster },
		Cached:    cached,
		NameLabel: v1.LabelTrial,
		Measure:   recordMetrics,
		Watched:   watchedKinds,
		Urgent:    []configsync.WatchedKind{watchedOriginals},
		Awaits:    func(o client.Object) string { return o.(*v1.ConfigExport).Spec.CopyOf },
	})
}

// controller holds the state that outlives a reconcile.
type controller struct {
	// mayRestart enables spec.restart and spec.rollout.
	mayRestart bool
	readers    readers
	locks      exportLocks
	// lagging has the key of each export whose last edit hasn't reached the cache. The value is the export's
	// namespace.
	lagging sync.Map
	// watchedSince is the time of the first reconcile. The process may have waited long for its lease before that.
	watchedSince    time.Time
	setWatchedSince sync.Once
}

// reconciler holds the clients for one reconcile of a group of exports. Its observations go into a group.
//
// One reconcile serves a whole group, because separate reconciles couldn't order their writes.
type reconciler struct {
	driver  *configsync.Driver
	readers *readers
	// links has each export's link, by its name.
	links map[string]*storeLink
	// idle is set if the reconcile has left nothing to wait for.
	idle bool
}

// storeLink connects one export to its store.
type storeLink struct {
	// source is nil if the store can't be opened.
	source source
	// reader is the export's state as a reader of its channel. It is nil unless this reconcile has sent the
	// channel a report.
	reader *reader
	// sensitive collects the sensitive prefixes of all reads.
	sensitive store.Sensitive
}

func (r *reconciler) link(o *observed) *storeLink { return r.links[o.export.Name] }

// never is the time until the next reconcile if only an event needs one.
const never = time.Duration(1<<63 - 1)

// reconcile reconciles an export's whole group if the export is the group's first. Otherwise, it enqueues the
// first export.
func (c *controller) reconcile(ctx context.Context, d *configsync.Driver, key client.ObjectKey) (string, error) {
	export := new(v1.ConfigExport)
	// Until the group's size is known, the export has the time limit of a group of one.
	firstCtx, cancelFirst := context.WithTimeout(ctx, reconcileTimeout(1))
	defer cancelFirst()
	err := d.Live.Get(firstCtx, key, export)
	if client.IgnoreNotFound(err) != nil {
		return "", err
	}
	c.recordCacheLag(firstCtx, d.Cache, key, export)
	if err != nil || export.DeletionTimestamp != nil {
		c.forget(ctx, d, key)
		return "", nil
	}
	names, err := groupNames(firstCtx, c.groupReader(d, key.Namespace), export)
	if err != nil {
		return "", err
	}
	g := &group{tooLarge: len(names) > maxGroup}
	if g.tooLarge {
		names = []string{key.Name}
	}
	if names[0] != key.Name {
		d.Enqueue(client.ObjectKey{Namespace: key.Namespace, Name: names[0]}, groupReconcileDelay(export, d.Period))
		c.makeExportIdle(d, export, names)
		return recordedReason(export), nil
	}
	locked := c.locks.tryLock(key.Namespace, names)
	if !locked {
		d.Enqueue(key, settleTime)
		return recordedReason(export), nil
	}
	defer c.locks.unlock(key.Namespace, names)

	ctx, cancel := context.WithTimeout(ctx, reconcileTimeout(len(names)))
	defer cancel()
	exports, err := readGroup(ctx, d.Live, export, names[1:])
	if err != nil {
		return "", err
	}
	return c.reconcileGroup(ctx, d, key, g, exports)
}

// reconcileGroup adds exports to g, syncs them, and schedules the next reconcile of key, the first
// export. The caller holds the exports' locks.
func (c *controller) reconcileGroup(
	ctx context.Context, d *configsync.Driver, key client.ObjectKey, g *group, exports []v1.ConfigExport,
) (string, error) {
	r := &reconciler{driver: d, readers: &c.readers, links: map[string]*storeLink{}}
	now := time.Now()
	c.setWatchedSince.Do(func() { c.watchedSince = now })
	for i := range exports {
		o := &observed{export: &exports[i], now: now, mayRestart: c.mayRestart, period: d.Period}
		o.watchedSince = c.watchedSince
		r.links[o.export.Name] = &storeLink{source: r.openStore(ctx, o)}
		g.exports = append(g.exports, o)
	}
	reason, wait, err := r.sync(ctx, g)
	// An idle group replaces its polling with a cheaper check; see idle.go.
	switch {
	case r.idle && d.WroteStatus():
		// The next decision starts from the status that was just written, and may differ. So reconcile once more
		// before going idle.
		d.Enqueue(key, d.Period/10)
	case r.idle:
		c.makeGroupIdle(r, g, wait)
	case wait != never:
		d.Enqueue(key, wait)
	}
	return reason, err
}

// forget ends the reports of a deleted export. It tries again later if a reconcile of the group still uses the
// export.
func (c *controller) forget(ctx context.Context, d *configsync.Driver, key client.ObjectKey) {
	names := []string{key.Name}
	locked := c.locks.tryLock(key.Namespace, names)
	if !locked {
		d.Enqueue(key, settleTime)
		return
	}
	defer c.locks.unlock(key.Namespace, names)
	c.readers.leaveDeleted(ctx, key)
}

// groupReconcileDelay returns how soon an export needs its group's reconcile. An edit is urgent, and so is an
// original that may name a new pod template.
func groupReconcileDelay(export *v1.ConfigExport, period time.Duration) time.Duration {
	if export.Status.ObservedGeneration != export.Generation || export.Spec.TemplateHash != "" {
		return 0
	}
	return period
}

// recordedReason returns the reason of the export's stored Ready condition, or Syncing if it has no such condition. An
// outage counts even if the export stays Ready.
func recordedReason(export *v1.ConfigExport) string {
	if meta.IsStatusConditionTrue(export.Status.Conditions, v1.ConditionStoreUnavailable) {
		return v1.ReasonStoreUnavailable
	}
	if ready := meta.FindStatusCondition(export.Status.Conditions, v1.ConditionReady); ready != nil {
		return ready.Reason
	}
	return v1.ReasonSyncing
}

// sync observes, decides and acts for a group. It returns the first export's Ready reason, and the time until
// the next reconcile.
func (r *reconciler) sync(ctx context.Context, g *group) (reason string, wait time.Duration, _ error) {
	seeded, err := r.observeOrSeed(ctx, g)
	if err != nil {
		return "", never, err
	}
	if seeded {
		return v1.ReasonSyncing, settleTime, nil
	}
	next := decide(g)
	reason, wait, err = r.act(ctx, g, next)
	if wroteStatuses := reason != ""; wroteStatuses {
		r.warnOfWithdrawal(g, next)
		err = errors.Join(err, r.updateOwners(ctx, g, next))
	}
	// The group can't go idle if act has left work for the next reconcile, which act signals by a wait of
	// settleTime or less. But if the polling period is itself that short, a wait of one period is an ordinary
	// poll.
	requeuesSoon := wait <= settleTime && wait < g.exports[0].period
	synced := err == nil && reason == v1.ReasonSynced
	r.idle = synced && !requeuesSoon && groupCanIdle(g, next)
	return reason, wait, err
}

// observeOrSeed fills g, unless it seeds a copy, which ends the reconcile. A pod template's copy is seeded before the
// first request to the store, which may hang.
func (r *reconciler) observeOrSeed(ctx context.Context, g *group) (seeded bool, err error) {
	seeded, err = r.seedCopies(ctx, g, r.prepareTemplateSeed)
	if seeded || err != nil {
		return seeded, err
	}
	if err := r.observe(ctx, g); err != nil {
		return false, err
	}
	return r.seedCopies(ctx, g, r.prepareFirstSeed)
}
