package raftcluster

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// Clients need the cluster's CA bundle to verify its members, but a pod can mount only ConfigMaps of its own
// namespace. This file keeps a copy in the other namespaces. Where the cache shows no current copy, it checks
// live, at the API server, and limits the rate of those checks.

const (
	// bundleChecksMax limits the namespaces that one reconcile checks live, within bundlesTimeout.
	bundleChecksMax = 20
	bundlesTimeout  = 5 * time.Second
	// bundleRecheckMin is the shortest time for which a live result is reused. With more than ten namespaces,
	// the time is one second per namespace, so the rechecks average at most one per second.
	bundleRecheckMin = 10 * time.Second
)

// errBundlePending means that a copy needs another reconcile.
var errBundlePending = errors.New("the copy is not written yet")

// bundleCheck is the last live result for one namespace.
type bundleCheck struct {
	at time.Time
	// bundle is the CA bundle that the check was for. problem says why its copy can't be written, or is empty.
	bundle, problem string
}

// copyBundles copies the CA bundle to the namespaces of spec.configFrom, fills in o.Bundles, and reports whether
// copies are still pending. It is independent of the plan's step, so another team's namespace can't block the
// cluster.
func (r *Reconciler) copyBundles(ctx context.Context, o *plan.Observed) bool {
	namespaces := o.BundleNamespaces()
	bundle := string(o.Certificates.Bundle())
	if len(namespaces) == 0 || bundle == "" || len(o.Cluster.Validate()) > 0 {
		o.Bundles.Pending = namespaces
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, bundlesTimeout)
	defer cancel()
	lastChecks := r.state.bundleChecks.ofCluster(o.Cluster)
	checks := map[string]bundleCheck{} // the results for the next reconcile
	recheckAfter := max(bundleRecheckMin, time.Duration(len(namespaces))*time.Second)
	checksLeft := bundleChecksMax
	o.Bundles.Problems = map[string]string{}
	for _, namespace := range namespaces {
		if r.hasCachedBundle(ctx, o, namespace) {
			continue
		}
		check := lastChecks[namespace]
		outdated := check.bundle != bundle || o.Now.Sub(check.at) >= recheckAfter
		if outdated && checksLeft > 0 && ctx.Err() == nil {
			checksLeft--
			problem, temporaryErr := r.copyBundle(ctx, o, namespace)
			if temporaryErr != nil {
				check = bundleCheck{} // The namespace counts as pending below.
			} else {
				check = bundleCheck{at: o.Now, bundle: bundle, problem: problem}
			}
		}
		checks[namespace] = check
		switch {
		case check.bundle != bundle:
			o.Bundles.Pending = append(o.Bundles.Pending, namespace)
		case check.problem != "":
			o.Bundles.Problems[namespace] = check.problem
		}
	}
	r.state.bundleChecks.set(client.ObjectKeyFromObject(o.Cluster), o.Cluster.UID, checks)
	return len(o.Bundles.Pending) > 0 && o.Cluster.Spec.ReconcilePolicy != v1.ReconcilePaused
}

func bundleKey(o *plan.Observed, namespace string) client.ObjectKey {
	return client.ObjectKey{Namespace: namespace, Name: resources.CAConfigMapName(o.Cluster.Name)}
}

// hasCachedBundle reports whether the cache shows that a namespace's copy is current.
func (r *Reconciler) hasCachedBundle(ctx context.Context, o *plan.Observed, namespace string) bool {
	cached := &corev1.ConfigMap{}
	if r.Client.Get(ctx, bundleKey(o, namespace), cached) != nil {
		return false
	}
	write, problem := plan.BundleUpdate(o, namespace, cached)
	return write == nil && problem == ""
}

// copyBundle writes one copy. It creates only where nothing exists and patches only the version that it read, so
// it never overwrites another owner's ConfigMap.
//
// problem describes a failure that a user must fix. After temporaryErr, a later reconcile should try again.
func (r *Reconciler) copyBundle(
	ctx context.Context, o *plan.Observed, namespace string,
) (problem string, temporaryErr error) {
	live := &corev1.ConfigMap{}
	err := r.Live.Get(ctx, bundleKey(o, namespace), live)
	switch {
	case apierrors.IsNotFound(err):
		live = nil
	case apierrors.IsForbidden(err):
		return "the operator may not read ConfigMaps there. Add the namespace to the chart's configNamespaces or watchNamespaces", nil
	case err != nil:
		return "", err
	}
	write, problem := plan.BundleUpdate(o, namespace, live)
	switch {
	case write == nil:
		return problem, nil
	case o.Cluster.Spec.ReconcilePolicy == v1.ReconcilePaused:
		return "", errBundlePending
	case live == nil:
		err = r.Client.Create(ctx, write, client.FieldOwner(FieldManager))
	default:
		err = r.Client.Patch(ctx, write, client.MergeFromWithOptions(live, client.MergeFromWithOptimisticLock{}),
			client.FieldOwner(FieldManager))
	}
	switch {
	case live == nil && (apierrors.IsNotFound(err) || apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause)):
		return "", nil // The namespace doesn't exist.
	case isRejected(err):
		return err.Error(), nil
	case err == nil:
		ctrl.LoggerFrom(ctx).Info("Copied the CA bundle", "toNamespace", namespace)
	}
	return "", err
}
