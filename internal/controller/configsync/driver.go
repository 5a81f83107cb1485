package configsync

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

const (
	// workers bounds the resources of one kind whose values are in memory for a pass. As many may be checked at rest.
	workers      = 4
	passTimeout  = 30 * time.Second
	fieldManager = "conclave-config"
)

// Options configure a controller. The zero value works.
type Options struct {
	// Namespaces limits the controller. Empty means all.
	Namespaces []string
	// Period is the time between retries, and between restarts; default 10 s.
	Period time.Duration
	// Dial connects to a RaftCluster's client Service; default net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Controllers is shared by those of one operator. Without it, each waits for its next check.
	Controllers *Controllers
}

// scopes returns the namespaces to list and watch.
func (o Options) scopes() []string {
	if len(o.Namespaces) == 0 {
		return []string{cache.AllNamespaces}
	}
	return o.Namespaces
}

// Kind describes one controller.
type Kind struct {
	// Plural is access.ConfigSets, access.ConfigExports or access.ConfigChannels.
	Plural  string
	Object  client.Object
	NewList func() client.ObjectList
	// Cluster returns a resource's spec.cluster.
	Cluster func(client.Object) v1.ClusterReference
	// Cached selects further objects to watch. Each triggers the resource of the same name,
	// or the one that its label NameLabel names.
	Cached    map[client.Object]cache.ByObject
	NameLabel string
	// Awaited has other kinds to watch, each with a function that returns a name, or "". A change of
	// such an object triggers the resources of its namespace for which Awaits returns that name.
	Awaited map[client.Object]func(client.Object) string
	Awaits  func(client.Object) string
	// Followed lists the objects that a resting resource needn't poll.
	Followed []Followed
	// Delay is the time from a change in the store to the pass.
	Delay time.Duration
	// Level is the feature level that the kind needs, if that is above 4.
	Level int64
	// Measure, if set, records the result of a pass in place of SyncedMetric.
	Measure func(key client.ObjectKey, reason string, err error)
	// Pass reconciles one resource, and returns its reason for Ready, or "" if it is gone.
	Pass func(context.Context, *Driver, client.ObjectKey) (reason string, err error)
}

// Driver gives a pass its clients. Each pass has its own.
type Driver struct {
	Options
	// Client writes. Live reads from the API server. Cache holds the kind's resources without their values.
	Client      client.Client
	Live, Cache client.Reader
	Events      events.EventRecorder

	*shared
	// trace is Live during a pass. rest is nil unless the pass has called Rest.
	trace       *trace
	rest        *Rest
	wroteStatus bool
}

// shared is what all passes of a controller have in common.
type shared struct {
	kind    Kind
	queue   workqueue.TypedRateLimitingInterface[reconcile.Request]
	watches *watches
	inputs  *inputs
	rests   rests
	// passTimes maps a resource's key to the time.Duration of its last pass.
	passTimes sync.Map
	// connections maps a RaftCluster's key to its *connection.
	connections sync.Map
}

// Setup runs a controller while the manager leads. It retries until the CRD and the rights exist.
func Setup(mgr manager.Manager, o Options, kind Kind) error {
	o.Period = cmp.Or(o.Period, 10*time.Second)
	o.Controllers = cmp.Or(o.Controllers, new(Controllers))
	if o.Dial == nil {
		o.Dial = new(net.Dialer).DialContext
	}
	if err := registerMetrics(); err != nil {
		return err
	}
	return mgr.Add(manager.RunnableFunc(func(ctx context.Context) error {
		logged := ""
		wait.UntilWithContext(ctx, func(ctx context.Context) {
			d := &Driver{
				Options: o, Client: client.WithFieldOwner(mgr.GetClient(), fieldManager), Live: mgr.GetAPIReader(),
				Events: mgr.GetEventRecorder("conclave-operator"), shared: &shared{kind: kind, rests: rests{turns: make(chan struct{}, workers)}},
			}
			if err := d.run(ctx, mgr); err != nil && ctx.Err() == nil && err.Error() != logged {
				logged = err.Error()
				mgr.GetLogger().Info("Not managing "+kind.Plural+" yet; install the chart's CRDs and roles", "cause", logged)
			}
		}, o.Period)
		return nil
	}))
}

// newCache fails unless the kind can be listed. The cache is separate from the
// manager's, which must sync before any controller starts.
func (d *Driver) newCache(ctx context.Context, mgr manager.Manager) (cache.Cache, error) {
	options := cache.Options{
		HTTPClient: mgr.GetHTTPClient(), Scheme: mgr.GetScheme(), Mapper: mgr.GetRESTMapper(),
		ByObject: d.kind.Cached, DefaultTransform: withoutValues, DefaultNamespaces: map[string]cache.Config{},
	}
	for _, namespace := range d.scopes() {
		if err := d.Live.List(ctx, d.kind.NewList(), client.InNamespace(namespace), client.Limit(1)); err != nil {
			return nil, err
		}
		options.DefaultNamespaces[namespace] = cache.Config{}
	}
	return cache.New(mgr.GetConfig(), options)
}

func withoutValues(cached any) (any, error) {
	if object, ok := cached.(client.Object); ok {
		DropValues(object)
	}
	return cached, nil
}

// DropValues prepares a resource for a long stay in memory. It also drops the annotations,
// where kubectl apply keeps a copy of the values.
func DropValues(object client.Object) {
	object.SetManagedFields(nil)
	object.SetAnnotations(nil)
	if set, ok := object.(*v1.ConfigSet); ok {
		set.Spec.Data, set.Spec.BinaryData, set.Spec.MediaTypes = nil, nil, nil
	}
}

func (d *Driver) run(ctx context.Context, mgr manager.Manager) error {
	own, err := d.newCache(ctx, mgr)
	if err != nil {
		return err
	}
	api, err := client.NewWithWatch(mgr.GetConfig(), client.Options{HTTPClient: mgr.GetHTTPClient(), Scheme: mgr.GetScheme(), Mapper: mgr.GetRESTMapper()})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.inputs = newInputs(ctx, api, d.Options, d.kind.Followed, d.inputChanged)
	d.Cache, d.watches = own, newWatches(func(key client.ObjectKey) { d.Enqueue(key, d.kind.Delay) }, d.Period)
	defer d.close()
	c, err := controller.NewUnmanaged(d.kind.singular(), controller.Options{
		Reconciler: reconcile.Func(d.reconcile), MaxConcurrentReconciles: workers, ReconciliationTimeout: passTimeout,
		RateLimiter:        workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](100*time.Millisecond, d.Period),
		SkipNameValidation: new(true), Logger: mgr.GetLogger(),
	})
	if err != nil {
		return err
	}
	sources := []source.Source{
		source.Func(func(_ context.Context, queue workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
			d.queue = queue
			d.Controllers.byPlural.Store(d.kind.Plural, d)
			return nil
		}),
		source.Kind(own, d.kind.Object, &handler.EnqueueRequestForObject{}, predicate.GenerationChangedPredicate{}),
		source.Kind(mgr.GetCache(), &v1.RaftCluster{}, handler.TypedEnqueueRequestsFromMapFunc(d.clusterChanged), affectsResources),
	}
	for object := range d.kind.Cached {
		sources = append(sources, source.Kind(own, object, handler.EnqueueRequestsFromMapFunc(d.triggered)))
	}
	for object, nameOf := range d.kind.Awaited {
		// As a Func, the source doesn't hold up the controller while its CRD is missing.
		awaited := source.Kind(own, object, handler.EnqueueRequestsFromMapFunc(d.awaiting(nameOf)))
		sources = append(sources, source.Func(awaited.Start))
	}
	for _, s := range sources {
		if err := c.Watch(s); err != nil {
			return fmt.Errorf("watch: %w", err)
		}
	}
	stopped := make(chan error, 1)
	go func() { stopped <- own.Start(ctx) }()
	err = c.Start(ctx)
	cancel()
	return cmp.Or(err, <-stopped)
}

func (d *Driver) triggered(_ context.Context, object client.Object) []reconcile.Request {
	key := client.ObjectKey{Namespace: object.GetNamespace(), Name: cmp.Or(object.GetLabels()[d.kind.NameLabel], object.GetName())}
	return []reconcile.Request{{NamespacedName: key}}
}

func (d *Driver) close() {
	d.Controllers.byPlural.Delete(d.kind.Plural)
	for key := range d.rests.enders.Range {
		d.rests.end(key)
	}
	d.watches.close()
	for key := range d.connections.Range {
		d.disconnect(key)
	}
}

// clusterChanged drops the connection to a cluster, and returns the resources that name it.
func (d *Driver) clusterChanged(ctx context.Context, cluster *v1.RaftCluster) []reconcile.Request {
	key := client.ObjectKeyFromObject(cluster)
	d.disconnect(key)
	return d.requestsFor(ctx, cache.AllNamespaces, func(resource client.Object) bool { return ClusterKey(resource, d.kind.Cluster(resource)) == key })
}

func (d *Driver) awaiting(nameOf func(client.Object) string) handler.MapFunc {
	return func(ctx context.Context, awaited client.Object) []reconcile.Request {
		name := nameOf(awaited)
		if name == "" {
			return nil
		}
		return d.requestsFor(ctx, awaited.GetNamespace(), func(resource client.Object) bool { return d.kind.Awaits(resource) == name })
	}
}

// requestsFor returns a request for each resource of a namespace that matches.
func (d *Driver) requestsFor(ctx context.Context, namespace string, matches func(client.Object) bool) (requests []reconcile.Request) {
	list := d.kind.NewList()
	if d.Cache.List(ctx, list, client.InNamespace(namespace), client.UnsafeDisableDeepCopy) != nil {
		return nil // The cache is starting, and will enqueue every resource.
	}
	_ = meta.EachListItem(list, func(item runtime.Object) error {
		if object, ok := item.(client.Object); ok && matches(object) {
			requests = append(requests, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(object)})
		}
		return nil
	})
	return requests
}

// Enqueue schedules a pass.
func (d *Driver) Enqueue(key client.ObjectKey, after time.Duration) {
	d.queue.AddAfter(reconcile.Request{NamespacedName: key}, after)
}

// reconcile polls a resource that doesn't rest, because no watch reports a new rule, schema or release.
func (d *Driver) reconcile(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	key := request.NamespacedName
	d.rests.end(key)
	own := *d
	own.trace = d.inputs.trace(key)
	own.Live = own.trace
	began := time.Now()
	reason, err := d.kind.Pass(ctx, &own, key)
	d.passTimes.Store(key, time.Since(began))
	d.kind.measure(key, reason, err)

	period := d.Period
	switch {
	case apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err):
		period = 50 * time.Millisecond
	case err != nil:
		return reconcile.Result{}, err
	case reason == "":
		d.watches.follow(key, nil, nil)
		d.inputs.forget(key)
		d.passTimes.Delete(key)
		return reconcile.Result{}, nil
	case own.rest != nil:
		d.rests.begin(ctx, key, func(ctx context.Context) { own.restUntilChange(ctx, key) })
		return reconcile.Result{}, nil
	}
	return reconcile.Result{RequeueAfter: wait.Jitter(period, 0.2)}, nil
}
