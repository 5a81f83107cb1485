package raftcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// Reconciler brings RaftClusters to the state that their spec describes. Contacts, OwnNamespace, OwnLabels,
// Proxy, Namespaces, ConfigNamespaces and Now are optional. The other exported fields are required.
type Reconciler struct {
	// Client reads from the cache and writes.
	Client client.Client
	// Live reads from the API server itself.
	Live client.Reader
	// Members asks members for their status.
	Members MemberClient
	// Stores reaches the leaders of clusters that declare rules or namespaces.
	Stores StoreOpener
	// Contacts asks leaders which members they hear from. If it is nil, silent members stay in the
	// client Service.
	Contacts ContactPoller
	// Events records Kubernetes events.
	Events events.EventRecorder
	// DefaultImage is the image of pods whose resource names none.
	DefaultImage string
	// OwnNamespace and OwnLabels select the operator's own pods, so that NetworkPolicies can admit them. Both
	// are empty for an operator outside the Kubernetes cluster.
	OwnNamespace string
	OwnLabels    map[string]string
	// Proxy is the outbound proxy of the members and Jobs.
	Proxy resources.Proxy
	// Namespaces lists the watched namespaces. Empty means all.
	Namespaces []string
	// ConfigNamespaces lists the namespaces whose ConfigSets the operator syncs. Empty means Namespaces.
	ConfigNamespaces []string
	// Now returns the time that decisions use, such as certificate renewal. The default is time.Now.
	Now func() time.Time

	// state holds results for later reconciles.
	state reconcileState
	// signingKeys and zones cache the token signing keys and the nodes' zones, for all clusters.
	signingKeys keySource
	zones       zoneSource
	watchers    contactWatchers
	upgrades    upgradeLimiter

	nodes          sharedList[corev1.Node]
	storageClasses sharedList[storagev1.StorageClass]
	unboundVolumes sharedList[corev1.PersistentVolume]
}

// now returns the time that decisions use.
func (r *Reconciler) now() time.Time {
	if r.Now != nil {
		return r.Now()
	}
	return time.Now()
}

// Options tune the controller. The zero value works.
type Options struct {
	// Concurrency is the number of RaftClusters that are reconciled at a time. The default is 10.
	Concurrency int
	// JWKSURL is an HTTPS address of the keys that sign ServiceAccount tokens. By
	// default the operator asks the API server, then the issuer.
	JWKSURL string
	// MaxConcurrentUpgrades limits the RaftClusters that take a new default image at a time. 0 means no limit.
	MaxConcurrentUpgrades int
}

// defaultConcurrency lets a few clusters with unresponsive members each wait out statusTimeout without delaying
// the others.
const defaultConcurrency = 10

// Bounds of the exponential backoff after a failed reconcile. The low maximum lets all clusters resume soon
// after a long API server outage.
const (
	retryAfterMin = 100 * time.Millisecond
	retryAfterMax = 30 * time.Second
)

// SetupWithManager registers the controller. A RaftCluster is reconciled when its spec, one of its objects or
// its leader's contacts change.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, options Options) error {
	if options.Concurrency <= 0 {
		options.Concurrency = defaultConcurrency
	}
	r.upgrades.limit = options.MaxConcurrentUpgrades
	api, err := discovery.NewDiscoveryClientForConfigAndClient(mgr.GetConfig(), mgr.GetHTTPClient())
	if err != nil {
		return fmt.Errorf("make the client for signing keys: %w", err)
	}
	r.signingKeys.apiServer = api.RESTClient()
	r.signingKeys.jwksURL = options.JWKSURL
	r.signingKeys.token = mgr.GetConfig().BearerToken
	r.signingKeys.tokenFile = mgr.GetConfig().BearerTokenFile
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

// clusterOf maps a pod or PVC to its RaftCluster.
func clusterOf(_ context.Context, object client.Object) []reconcile.Request {
	// A Job's pod has a value such as NAME.backup.
	name, _, _ := strings.Cut(object.GetLabels()[v1.LabelCluster], ".")
	if name == "" {
		return nil
	}
	return []reconcile.Request{{NamespacedName: types.NamespacedName{Namespace: object.GetNamespace(), Name: name}}}
}

// Reconcile observes one cluster, decides on at most one step, executes it and updates the status.
func (r *Reconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	observed, err := r.observe(ctx, request.NamespacedName)
	if err != nil {
		return ctrl.Result{}, err
	}
	if observed == nil || observed.Cluster.DeletionTimestamp != nil {
		// The garbage collector deletes what the resource owns.
		r.state.forget(request.NamespacedName)
		r.watchers.forget(request.NamespacedName)
		return ctrl.Result{}, nil
	}
	next := plan.Decide(observed, r.DefaultImage)
	if next.HasLeader() {
		r.state.leaders.markSeen(request.NamespacedName, observed.Now)
	}
	r.watchers.setFallback(request.NamespacedName, next.LeaderContacts())
	next = r.syncDeclared(ctx, observed, next)
	guardsEvictions, guardErr := r.updateEvictionGuard(ctx, observed, next)
	requeueSoon := r.doIndependentWork(ctx, observed, next)
	actErr := r.act(ctx, observed, next)
	r.reportStep(ctx, observed, next, actErr)
	next, actErr = r.handleRejection(observed, next, actErr)
	next = reportFailure(&r.state.failingSteps, observed, next, actErr)
	next = reportFailure(&r.state.failingGuards, observed, next, guardErr)
	if guardsEvictions || requeueSoon || next.HoldsReaders(observed) {
		next.RequeueAfter = min(next.RequeueAfter, plan.RequeueInProgress)
	}
	statusErr := r.updateStatus(ctx, observed, next)
	return requeueResult(next, errors.Join(actErr, statusErr))
}

// doIndependentWork does the work that is no part of the plan's step, so that neither can stall the other.
func (r *Reconciler) doIndependentWork(ctx context.Context, observed *plan.Observed, next plan.Plan) (requeue bool) {
	keysChanged := r.deliverKeys(ctx, observed, next)
	// Jobs are updated outside the plan, which takes one step per reconcile. Otherwise a CronJob that the API server
	// refuses would delay a member's repair.
	backupChanged := r.changeJob(ctx, observed, plan.BackupChange(observed, next), &observed.Backups)
	restoreChanged := r.changeJob(ctx, observed, plan.RestoreChange(observed, next), &observed.Restore)
	bundlesPending := r.copyBundles(ctx, observed)
	r.releaseReaders(ctx, observed, next)
	r.inheritMetadata(ctx, observed, next)
	return keysChanged || backupChanged || restoreChanged || bundlesPending
}

// handleRejection moves a rejection by a member or the API server from the error into the status, because quick
// retries wouldn't help. It returns other errors unchanged.
func (r *Reconciler) handleRejection(o *plan.Observed, next plan.Plan, err error) (plan.Plan, error) {
	key := client.ObjectKeyFromObject(o.Cluster)
	if rejection, ok := errors.AsType[*memberError](err); ok {
		return next.RefusedByLeader(rejection), nil
	}
	if rejection, ok := errors.AsType[expansionError](err); ok {
		step := next.Step.(plan.ExpandClaim)
		r.state.refusedExpansions.set(key, types.UID(step.UID), plan.RefusedExpansion{
			Size:    step.Size,
			Message: rejection.reason(),
			At:      o.Now,
		})
		// Reload the rejections, so that this reconcile's status already reports the new one.
		o.RefusedExpansions = r.state.refusedExpansions.retain(key, uids(o.Claims))
		return next, nil
	}
	if !isRejected(err) {
		return next, err
	}
	next = next.RefusedByAPIServer(describeFailure(o, err))
	if rejection, ok := errors.AsType[*applyError](err); ok && plan.IsClientService(o.Cluster, rejection.object) {
		r.state.refusedServices.set(key, o.Cluster.UID, plan.RefusedService{
			Hash:    plan.AppliedHash(rejection.object),
			Message: next.Why.Message,
			At:      o.Now,
		})
		// The next plan skips the refused Service, and can take another step.
		next.RequeueAfter = plan.RequeueAfterStep
	}
	return next, nil
}

// reportFailure returns the plan with the error of a request that keeps failing. firstFailures remembers when such
// requests began to fail. err is nil after a success.
func reportFailure(firstFailures *objectResults[time.Time], o *plan.Observed, next plan.Plan, err error) plan.Plan {
	key := client.ObjectKeyFromObject(o.Cluster)
	if err == nil || errors.Is(err, errOutdated) {
		firstFailures.forget(key)
		return next
	}
	since := cmp.Or(firstFailures.ofCluster(o.Cluster), o.Now)
	firstFailures.set(key, o.Cluster.UID, since)
	return next.FailingSince(o, since, describeFailure(o, err))
}

// describeFailure returns the message for a failed request, with a remedy if the operator knows one.
func describeFailure(o *plan.Observed, err error) string {
	failure, isApplyError := errors.AsType[*applyError](err)
	if isApplyError && isRejected(err) {
		return plan.DescribeRefusal(o, failure.object, err)
	}
	return err.Error()
}

// isRejected reports whether the API server rejected a request as invalid or forbidden. A retry fails too until
// the request or the rules change.
func isRejected(err error) bool {
	return apierrors.IsInvalid(err) || apierrors.IsForbidden(err) || apierrors.IsBadRequest(err)
}

// requeueResult converts a reconcile's plan and error into a result for the work queue. A stale observation is
// not an error, and only causes an early requeue.
//
// The priority matters when the queue is full. The next step of a change has the default priority, 0, like a
// Kubernetes event. A longer delay means a periodic poll, which has low priority. That is also the priority of
// each cluster's first reconcile after the operator starts, so polls and first reconciles can't starve each
// other.
func requeueResult(next plan.Plan, err error) (ctrl.Result, error) {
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

// onlyOutdated reports whether every error in err was caused by a stale observation.
func onlyOutdated(err error) bool {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return errors.Is(err, errOutdated) || apierrors.IsConflict(err) ||
			apierrors.IsAlreadyExists(err) || apierrors.IsNotFound(err)
	}
	for _, part := range joined.Unwrap() {
		if !onlyOutdated(part) {
			return false
		}
	}
	return true
}
