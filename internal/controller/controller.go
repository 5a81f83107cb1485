package controller

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/plan"
	"github.com/conclave-dev/conclave/internal/controller/resources"
)

// Reconciler makes RaftClusters what their spec asks. All fields are required but
// those that tell where the operator is, Contacts, Namespaces and Now.
type Reconciler struct {
	// Client reads from the cache and writes.
	Client client.Client
	// Live reads from the API server itself.
	Live client.Reader
	// Members asks members for their status.
	Members MemberClient
	// Contacts asks leaders which members they hear from. If it is nil, silent members stay in the
	// client Service.
	Contacts ContactPoller
	// Events tells people what happened.
	Events events.EventRecorder
	// DefaultImage is the image of pods whose resource names none.
	DefaultImage string
	// OwnNamespace and OwnLabels tell the operator's own pods, for NetworkPolicies
	// to let them in. Both are empty for an operator outside the Kubernetes cluster.
	OwnNamespace string
	OwnLabels    map[string]string
	// Namespaces are those that the operator watches. Empty means all.
	Namespaces []string
	// Now tells the time by which certificates are renewed. Default time.Now.
	Now func() time.Time

	memory   memory
	keys     keySource
	zones    zoneSource
	watchers contactWatchers
	upgrades upgradeLimiter
}

// Options tune the controller. The zero value works.
type Options struct {
	// Concurrency is how many RaftClusters are looked at at a time; default 10.
	Concurrency int
	// JWKSURL is an HTTPS address of the keys that sign ServiceAccount tokens. By
	// default the operator asks the API server, then the issuer.
	JWKSURL string
	// MaxConcurrentUpgrades limits the RaftClusters that take a new default image at a time. 0 means no limit.
	MaxConcurrentUpgrades int
}

// defaultConcurrency lets a few clusters whose members don't answer take their
// second each without holding up the others.
const defaultConcurrency = 10

// How soon a pass that failed is tried again: twice as long each time, up to the
// longest. An API server that was away for an hour is back for everyone at once.
const (
	retryAfterMin = 100 * time.Millisecond
	retryAfterMax = 30 * time.Second
)

// SetupWithManager registers the controller. A RaftCluster is looked at when its
// spec, anything of its own or its leader's contacts change.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, options Options) error {
	if options.Concurrency <= 0 {
		options.Concurrency = defaultConcurrency
	}
	r.upgrades.limit = options.MaxConcurrentUpgrades
	api, err := discovery.NewDiscoveryClientForConfigAndClient(mgr.GetConfig(), mgr.GetHTTPClient())
	if err != nil {
		return fmt.Errorf("make the client for signing keys: %w", err)
	}
	r.keys.api, r.keys.jwksURL = api.RESTClient(), options.JWKSURL
	r.keys.token, r.keys.tokenFile = mgr.GetConfig().BearerToken, mgr.GetConfig().BearerTokenFile
	if err := r.setUpService(mgr, options); err != nil {
		return fmt.Errorf("set up the controller of the client Service: %w", err)
	}
	byLabel := handler.EnqueueRequestsFromMapFunc(clusterOf)
	return ctrl.NewControllerManagedBy(mgr).
		For(&v1.RaftCluster{}, builder.WithPredicates(predicate.GenerationChangedPredicate{})).
		Owns(&appsv1.StatefulSet{}).
		Owns(&corev1.Service{}).
		Owns(&corev1.ConfigMap{}).
		Owns(&corev1.ServiceAccount{}).
		Owns(&policyv1.PodDisruptionBudget{}).
		Owns(&networkingv1.NetworkPolicy{}).
		Watches(&corev1.Pod{}, byLabel).
		Watches(&corev1.PersistentVolumeClaim{}, byLabel).
		WatchesRawSource(&r.watchers.clusterQueue).
		WithOptions(options.controllerOptions()).
		Complete(r)
}

// controllerOptions returns the options of one controller, with a rate limiter of its own.
func (o Options) controllerOptions() controller.Options {
	limiter := workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](retryAfterMin, retryAfterMax)
	return controller.Options{MaxConcurrentReconciles: o.Concurrency, RateLimiter: limiter}
}

// clusterOf names the RaftCluster that a pod or claim belongs to.
func clusterOf(_ context.Context, object client.Object) []reconcile.Request {
	name, _, _ := strings.Cut(object.GetLabels()[v1.LabelCluster], ".") // A Job's pod has a suffix.
	if name == "" {
		return nil
	}
	return []reconcile.Request{{NamespacedName: types.NamespacedName{Namespace: object.GetNamespace(), Name: name}}}
}

// CacheOptions keeps the cache to what the operator manages, in the namespaces
// given or, with none, in all. Pods and volume claims are those that live reads list, too:
// whoever gives a claim to a cluster need not say who manages it.
func CacheOptions(namespaces []string) cache.Options {
	managed := cache.ByObject{Label: labels.SelectorFromSet(labels.Set{resources.LabelManagedBy: resources.ManagedBy})}
	ofClusters, err := labels.Parse(v1.LabelCluster)
	if err != nil {
		panic(fmt.Sprintf("controller: label %s: %v", v1.LabelCluster, err))
	}
	options := cache.Options{
		DefaultTransform: cache.TransformStripManagedFields(),
		ByObject: map[client.Object]cache.ByObject{
			&appsv1.StatefulSet{}:           managed,
			&corev1.Service{}:               managed,
			&corev1.ConfigMap{}:             managed,
			&corev1.ServiceAccount{}:        managed,
			&corev1.Pod{}:                   {Label: ofClusters, Transform: keepOfPod},
			&corev1.PersistentVolumeClaim{}: {Label: ofClusters},
			&policyv1.PodDisruptionBudget{}: managed,
			&networkingv1.NetworkPolicy{}:   managed,
		},
	}
	if len(namespaces) > 0 {
		options.DefaultNamespaces = map[string]cache.Config{}
		for _, namespace := range namespaces {
			options.DefaultNamespaces[namespace] = cache.Config{}
		}
	}
	return options
}

// CachedKinds returns an empty object of each kind that the controller needs in its cache.
func CachedKinds() []client.Object {
	kinds := []client.Object{&v1.RaftCluster{}}
	for kind := range CacheOptions(nil).ByObject {
		kinds = append(kinds, kind)
	}
	return kinds
}

// keepOfPod drops what no decision rests on: of each pod's description the images and the node
// are kept, which is a tenth of it.
func keepOfPod(object any) (any, error) {
	pod, ok := object.(*corev1.Pod)
	if !ok {
		return object, nil
	}
	pod.ManagedFields = nil
	spec := corev1.PodSpec{NodeName: pod.Spec.NodeName}
	for _, c := range pod.Spec.Containers {
		spec.Containers = append(spec.Containers, corev1.Container{Name: c.Name, Image: c.Image})
	}
	pod.Spec = spec
	return pod, nil
}

// ClientOptions keeps Secrets out of the cache: the operator may read those whose
// name it knows, and no others.
func ClientOptions() client.Options {
	return client.Options{Cache: &client.CacheOptions{DisableFor: []client.Object{&corev1.Secret{}}}}
}

// Reconcile is one pass: observe, decide, act, report.
func (r *Reconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	observed, err := r.observe(ctx, request.NamespacedName)
	if err != nil {
		return ctrl.Result{}, err
	}
	if observed == nil || observed.Cluster.DeletionTimestamp != nil {
		// The garbage collector deletes what the resource owns.
		r.memory.forget(request.NamespacedName)
		r.watchers.forget(request.NamespacedName)
		return ctrl.Result{}, nil
	}
	next := plan.Decide(observed, r.DefaultImage)
	if next.HasLeader() {
		r.memory.leaders.note(request.NamespacedName, observed.Now)
	}
	r.watchers.setFallback(request.NamespacedName, next.LeaderContacts())
	guarded := r.guardEvictions(ctx, observed, next)
	delivered := r.deliverKeys(ctx, observed, next)
	scheduled := r.changeJob(ctx, observed, plan.BackupChange(observed, next), &observed.Backups)
	restoring := r.changeJob(ctx, observed, plan.RestoreChange(observed, next), &observed.Restore)
	copying := r.copyBundles(ctx, observed)
	r.releaseReaders(ctx, observed, next)
	r.inheritMetadata(ctx, observed, next)
	actErr := r.act(ctx, observed, next)
	r.reportStep(ctx, observed, next, actErr)
	next, actErr = r.handleRefusal(observed, next, actErr)
	if guarded || copying || delivered || scheduled || restoring || next.HoldsReaders(observed) {
		next.RequeueAfter = min(next.RequeueAfter, plan.RequeueInProgress)
	}
	return result(next, errors.Join(actErr, r.report(ctx, observed, next)))
}

// handleRefusal moves a refusal from the pass's error into its status, because quick
// retries wouldn't help. It returns other errors unchanged.
func (r *Reconciler) handleRefusal(o *plan.Observed, next plan.Plan, err error) (plan.Plan, error) {
	key := client.ObjectKeyFromObject(o.Cluster)
	if refusal, ok := errors.AsType[*refusedByMember](err); ok {
		return next.RefusedByLeader(refusal), nil
	}
	if refusal, ok := errors.AsType[expansionError](err); ok {
		step := next.Step.(plan.ExpandClaim)
		r.memory.refusedExpansions.note(key, types.UID(step.UID), plan.RefusedExpansion{Size: step.Size, Message: refusal.words(), At: o.Now})
		o.RefusedExpansions = r.memory.refusedExpansions.among(key, uids(o.Claims))
		return next, nil
	}
	if !refused(err) {
		return next, err
	}
	next = next.RefusedByAPIServer(err)
	if refusal, ok := errors.AsType[*serviceRefusal](err); ok {
		r.memory.refusedServices.note(key, o.Cluster.UID, plan.RefusedService{Hash: refusal.hash, Message: next.Why.Message, At: o.Now})
		next.RequeueAfter = plan.RequeueAfterStep // the Service blocks no other step
	}
	return next, nil
}

// refused tells whether the API server understood a request and won't have it:
// trying again helps only once somebody has changed something.
func refused(err error) bool {
	return apierrors.IsInvalid(err) || apierrors.IsForbidden(err) || apierrors.IsBadRequest(err)
}

// result turns a pass's errors into what the work queue should do. That the
// cluster has changed meanwhile is no error: the next pass comes soon.
//
// In a full queue, an event or the next step of a change goes before the polls. All polls
// have one priority, that of the first pass after a start, so none starves another.
func result(next plan.Plan, err error) (ctrl.Result, error) {
	switch {
	case err == nil && next.RequeueAfter > plan.RequeueAfterStep:
		return ctrl.Result{RequeueAfter: next.RequeueAfter, Priority: new(handler.LowPriority)}, nil
	case err == nil:
		return ctrl.Result{RequeueAfter: next.RequeueAfter, Priority: new(0)}, nil
	case onlyOutdated(err):
		return ctrl.Result{RequeueAfter: plan.RequeueStarting, Priority: new(0)}, nil
	default:
		return ctrl.Result{}, err
	}
}

// onlyOutdated tells whether all errors of a pass say that its view was old.
func onlyOutdated(err error) bool {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return errors.Is(err, errOutdated) || apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) || apierrors.IsNotFound(err)
	}
	for _, part := range joined.Unwrap() {
		if !onlyOutdated(part) {
			return false
		}
	}
	return true
}
