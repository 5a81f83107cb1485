package raftcluster

import (
	"cmp"
	"context"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
)

// A new or restored store may lack the values that the ConfigSets and ConfigChannels ask for. So its members may
// refuse clients' reads until those resources have synced; see plan/reader_hold.go. This file lists the
// resources, and notifies the members when they may serve readers.

// configSetPage bounds the ConfigSets whose values are in memory, at up to 1 MiB each.
const configSetPage = 16

// observeConfigSets lists a cluster's ConfigSets while its readers wait. It
// reads live, because a cache may lack a ConfigSet that was applied with the cluster.
func (r *Reconciler) observeConfigSets(ctx context.Context, o *plan.Observed) {
	if !o.AwaitsConfigSets() {
		return
	}
	// Without spec.configFrom, only the cluster's own namespace may use it. Otherwise search all watched ones.
	namespaces := r.ConfigNamespaces
	if len(namespaces) == 0 {
		namespaces = r.Namespaces
	}
	if len(o.Cluster.Spec.ConfigFrom.Namespaces) == 0 {
		namespaces = []string{o.Cluster.Namespace}
	} else if len(namespaces) == 0 {
		namespaces = []string{metav1.NamespaceAll}
	}
	all := plan.ConfigSets{Listed: true}
	for _, namespace := range namespaces {
		sets, setsErr := r.listConfigSets(ctx, o.Cluster, namespace)
		var channels v1.ConfigChannelList
		channelsErr := r.Live.List(ctx, &channels, client.InNamespace(namespace))
		if err := cmp.Or(ignoreUnmanaged(setsErr), ignoreUnmanaged(channelsErr)); err != nil {
			ctrl.LoggerFrom(ctx).Error(err, "Could not list the ConfigSets and ConfigChannels")
			return
		}
		all.Items = slices.Concat(all.Items, sets)
		for _, channel := range channels.Items {
			if mayUse(o.Cluster, channel.Namespace, channel.Spec.Cluster) {
				all.Channels = append(all.Channels, channel)
			}
		}
	}
	o.ConfigSets = all
}

// ignoreUnmanaged returns nil if err means that a kind's CRD or the permission for it is missing. The operator
// then syncs no resource of that kind.
func ignoreUnmanaged(err error) error {
	if apierrors.IsForbidden(err) || apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return nil
	}
	return err
}

// mayUse reports whether a resource in namespace refers to this cluster, and the cluster allows that namespace.
func mayUse(cluster *v1.RaftCluster, namespace string, reference v1.ClusterReference) bool {
	return reference.Name == cluster.Name && cmp.Or(reference.Namespace, namespace) == cluster.Namespace &&
		cluster.AllowsConfigFrom(namespace)
}

// listConfigSets returns the ConfigSets that may write to a cluster, without their values.
func (r *Reconciler) listConfigSets(
	ctx context.Context, cluster *v1.RaftCluster, namespace string,
) (sets []v1.ConfigSet, err error) {
	for next := ""; ; {
		var page v1.ConfigSetList
		if err := r.Live.List(ctx, &page, client.InNamespace(namespace),
			client.Limit(configSetPage), client.Continue(next)); err != nil {
			return nil, err
		}
		for _, set := range page.Items {
			if mayUse(cluster, set.Namespace, set.Spec.Cluster) {
				// Drop the large fields to save memory. kubectl apply keeps a copy of the values in an
				// annotation.
				set.Annotations, set.ManagedFields = nil, nil
				set.Spec = v1.ConfigSetSpec{ReconcilePolicy: set.Spec.ReconcilePolicy}
				sets = append(sets, set)
			}
		}
		next = page.Continue
		if next == "" {
			return sets, nil
		}
	}
}

// releaseReaders lets the members serve the readers that waited, once the hold has ended. It
// is independent of the plan's step, which may be blocked. The next reconcile retries a failure.
func (r *Reconciler) releaseReaders(ctx context.Context, o *plan.Observed, next plan.Plan) {
	r.recordEvents(o.Cluster, next.HoldEvents(o)...)
	for _, member := range plan.ReadersToRelease(o, next) {
		// Each member releases only its own readers, so asking the leader isn't enough.
		err := r.callMember(ctx, o, member, func(ctx context.Context, baseURL string, access Access) error {
			return r.Members.ChangeStore(ctx, baseURL, access, admin.StoreChange{ReleaseReaders: true})
		})
		ctrl.LoggerFrom(ctx).Info("Asked a member to release its readers", "member", member, "error", err)
	}
}
