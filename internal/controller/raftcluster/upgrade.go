package raftcluster

import (
	"context"
	"fmt"
	"slices"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// upgradeLimiter limits the clusters that take a new default image at a time. A slot is a label on a
// StatefulSet, so it survives a restart of the operator.
type upgradeLimiter struct {
	// limit is the number of slots. Zero means no limit.
	limit int
	// mu makes counting the slots and taking one atomic. Only the elected operator reconciles.
	mu sync.Mutex
}

// observeUpgradeSlots notes the limit and, if the cluster may need a slot, who holds one.
func (r *Reconciler) observeUpgradeSlots(ctx context.Context, reader client.Reader, o *plan.Observed) (err error) {
	o.UpgradeSlots.Limit = r.upgrades.limit
	if r.upgrades.limit > 0 && o.HasNewDefaultImage(r.DefaultImage) {
		o.UpgradeSlots.Holders, err = r.listSlotHolders(ctx, reader)
	}
	return err
}

// takeUpgradeSlot labels the cluster's StatefulSet as a slot holder. It first counts the holders with live
// reads, and returns errOutdated if no slot is free any more.
func (r *Reconciler) takeUpgradeSlot(ctx context.Context, o *plan.Observed, step plan.TakeUpgradeSlot) error {
	r.upgrades.mu.Lock()
	defer r.upgrades.mu.Unlock()
	holders, err := r.listSlotHolders(ctx, r.Live)
	if err != nil {
		return err
	}
	if len(holders) >= r.upgrades.limit {
		return errOutdated
	}
	return r.applyObjects(ctx, o, plan.ApplyObjects{Objects: []plan.Object{step.Set}})
}

// listSlotHolders returns the sorted NAMESPACE/NAME of the clusters that hold an upgrade slot.
func (r *Reconciler) listSlotHolders(ctx context.Context, reader client.Reader) ([]string, error) {
	namespaces := r.Namespaces
	if len(namespaces) == 0 {
		namespaces = []string{metav1.NamespaceAll}
	}
	upgrading := client.MatchingLabels{plan.LabelUpgrading: "true", resources.LabelManagedBy: resources.ManagedBy}
	var holders []string
	for _, namespace := range namespaces {
		var sets appsv1.StatefulSetList
		err := reader.List(ctx, &sets, client.InNamespace(namespace), upgrading)
		if apierrors.IsForbidden(err) && namespace != metav1.NamespaceAll {
			continue // The namespace was deleted, with the operator's Role.
		}
		if err != nil {
			return nil, fmt.Errorf("list the StatefulSets that are being upgraded: %w", err)
		}
		for i := range sets.Items {
			set := &sets.Items[i]
			cluster := new(v1.RaftCluster)
			err := reader.Get(ctx, client.ObjectKeyFromObject(set), cluster)
			if client.IgnoreNotFound(err) != nil {
				return nil, fmt.Errorf("read a RaftCluster that is being upgraded: %w", err)
			}
			if err == nil && plan.HoldsUpgradeSlot(cluster, set, r.DefaultImage) {
				holders = append(holders, client.ObjectKeyFromObject(set).String())
			}
		}
	}
	slices.Sort(holders)
	return holders, nil
}
