package raftcluster

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
)

// This file finds out whether any Kubernetes node can still mount the volume of an unschedulable member, and
// whether a new member would find a node and a volume.

// maxVolumeNodes limits a list of the nodes that can use a volume. A volume with more isn't stranded.
const maxVolumeNodes = 100

// strandedTimeout limits all reads about a cluster's pending volumes. They may include a list of all nodes.
const strandedTimeout = 20 * time.Second

// observeStrandedVolumes sets o.PendingVolumes.
func (r *Reconciler) observeStrandedVolumes(ctx context.Context, o *plan.Observed) {
	ctx, cancel := context.WithTimeout(ctx, strandedTimeout)
	defer cancel()
	o.PendingVolumes = plan.PendingVolumes{}
	// Members are replaced in this order, and placeOtherMembers needs the results for the earlier ones.
	for _, member := range slices.Sorted(maps.Keys(o.Pods)) {
		name := o.UnscheduledVolume(member)
		if name == "" {
			continue
		}
		volume, err := r.observePendingVolume(ctx, o, o.Pods[member])
		if err != nil {
			ctrl.LoggerFrom(ctx).Info("Could not read a volume's nodes", "volume", name, "error", err.Error())
			continue
		}
		o.PendingVolumes[name] = volume
	}
}

// observePendingVolume describes the volume of one unschedulable pod. Where the operator may not read the volume or
// the nodes, it relies on the scheduler's message.
func (r *Reconciler) observePendingVolume(
	ctx context.Context, o *plan.Observed, pod *corev1.Pod,
) (plan.PendingVolume, error) {
	var pending plan.PendingVolume
	var volume corev1.PersistentVolume
	err := r.Live.Get(ctx, client.ObjectKey{Name: o.UnscheduledVolume(pod.Name)}, &volume)
	if err == nil {
		pending.Stranded, err = r.isStranded(ctx, &volume)
	}
	switch {
	case apierrors.IsForbidden(err) || errors.Is(err, errNoAffinity):
		pending.NodesUnknown = true
		pending.Stranded = plan.IsRejectedOnlyForVolume(pod)
	case err != nil:
		return plan.PendingVolume{}, err
	}
	if !pending.Stranded {
		return pending, nil
	}
	nodes, err := r.nodes.current(ctx, r.Live, o.Now, listNodes)
	if apierrors.IsForbidden(err) {
		pending.StorageUnknown = true
		pending.SuccessorFits = plan.SchedulerShowsFreeNode(o, pod)
		return pending, nil
	}
	if err != nil {
		return plan.PendingVolume{}, err
	}
	pending.NodeDeleted = belongsToDeletedNode(&volume, nodes)
	volumes, err := r.observeVolumeSupply(ctx, o, pod.Name)
	// Without the permission, assume a provisioner. Otherwise an outdated ClusterRole would stop all replacements.
	pending.StorageUnknown = apierrors.IsForbidden(err)
	if err != nil && !pending.StorageUnknown {
		return pending, err
	}
	pending.NeedsSpareVolume = volumes.isStatic
	pods, err := listPods(ctx, r.Live, o.Cluster) // The cache drops the pods' scheduling rules.
	if err != nil || pods[pod.Name] == nil {
		return pending, err
	}
	others := placeOtherMembers(o, pod.Name, pods, nodes, volumes)
	pending.ExcludedNodes = others.countExcludedNodes()
	pending.SuccessorFits = others.reserve()
	return pending, nil
}

// placeOtherMembers returns the placement that a member's successor would find. The members that already have a new
// volume, or get one first, choose their nodes before it.
func placeOtherMembers(
	o *plan.Observed, member string, pods map[string]*corev1.Pod, nodes []corev1.Node, volumes volumeSupply,
) *placement {
	members := newPlacement(pods[member], pods, nodes)
	if !volumes.isPrebound {
		members.volumes = volumes // The other members compete for the same unbound PersistentVolumes.
	}
	for name, other := range pods {
		volume := o.UnscheduledVolume(name)
		needsNewNode := volume == "" || o.PendingVolumes[volume].Stranded
		if name != member && other.Spec.NodeName == "" && needsNewNode {
			members.reserve()
		}
	}
	if volumes.isPrebound {
		members.volumes = volumes
	}
	return members
}

// belongsToDeletedNode reports whether a volume's node affinity names a single Node that no longer exists.
func belongsToDeletedNode(volume *corev1.PersistentVolume, nodes []corev1.Node) bool {
	affinity := volume.Spec.NodeAffinity
	if affinity == nil || affinity.Required == nil || len(affinity.Required.NodeSelectorTerms) != 1 {
		return false
	}
	for _, requirement := range affinity.Required.NodeSelectorTerms[0].MatchExpressions {
		hasOneValue := requirement.Operator == corev1.NodeSelectorOpIn && len(requirement.Values) == 1
		if !hasOneValue || !isNodeNameLabel(requirement.Key, nodes) {
			continue
		}
		name := requirement.Values[0]
		return !slices.ContainsFunc(nodes, func(node corev1.Node) bool {
			return node.Name == name || node.Labels[requirement.Key] == name
		})
	}
	return false
}

// isNodeNameLabel reports whether a label names single nodes, and not zones or racks. A driver for local volumes has
// its own such label, like topology.topolvm.io/node, whose value is the node's name.
func isNodeNameLabel(key string, nodes []corev1.Node) bool {
	return key == corev1.LabelHostname ||
		slices.ContainsFunc(nodes, func(node corev1.Node) bool { return node.Labels[key] == node.Name })
}

// errNoAffinity means that a volume doesn't name its nodes. An old volume may name its zone in a label instead,
// or by a deprecated key that the scheduler translates and nodes no longer have.
var errNoAffinity = errors.New("the volume has no usable node affinity")

// isStranded reports whether all nodes in a PersistentVolume's node affinity are gone or lost.
// A local volume has one such node, and a zonal disk has all nodes of its zone.
func (r *Reconciler) isStranded(ctx context.Context, volume *corev1.PersistentVolume) (bool, error) {
	affinity := volume.Spec.NodeAffinity
	if affinity == nil || affinity.Required == nil {
		return false, errNoAffinity
	}
	for _, term := range affinity.Required.NodeSelectorTerms {
		if slices.ContainsFunc(term.MatchExpressions, hasDeprecatedKey) {
			return false, errNoAffinity
		}
		var nodes corev1.NodeList
		options := &client.ListOptions{LabelSelector: selectorOfTerm(term), Limit: maxVolumeNodes}
		if err := r.Live.List(ctx, &nodes, options); err != nil {
			return false, err
		}
		// A continue token means that more than maxVolumeNodes nodes match.
		if nodes.Continue != "" || slices.ContainsFunc(nodes.Items, mayRunPodsAgain) {
			return false, nil
		}
	}
	return true, nil
}

func hasDeprecatedKey(requirement corev1.NodeSelectorRequirement) bool {
	return requirement.Key == corev1.LabelFailureDomainBetaZone || requirement.Key == corev1.LabelFailureDomainBetaRegion
}

// labelOperators translates the operators of a node selector.
var labelOperators = map[corev1.NodeSelectorOperator]selection.Operator{
	corev1.NodeSelectorOpIn:           selection.In,
	corev1.NodeSelectorOpNotIn:        selection.NotIn,
	corev1.NodeSelectorOpExists:       selection.Exists,
	corev1.NodeSelectorOpDoesNotExist: selection.DoesNotExist,
	corev1.NodeSelectorOpGt:           selection.GreaterThan,
	corev1.NodeSelectorOpLt:           selection.LessThan,
}

// selectorOfTerm returns a selector for the term's valid requirements on labels. Omitting
// the other requirements selects more nodes, and so errs towards keeping the volume.
func selectorOfTerm(term corev1.NodeSelectorTerm) labels.Selector {
	selector := labels.NewSelector()
	for _, expression := range term.MatchExpressions {
		requirement, err := labels.NewRequirement(expression.Key, labelOperators[expression.Operator], expression.Values)
		if err == nil {
			selector = selector.Add(*requirement)
		}
	}
	return selector
}

// mayRunPodsAgain reports whether a member should wait for a node. A cordoned node is under maintenance, which may
// include any time without power. So it is lost only once an admin declares it out of service.
func mayRunPodsAgain(node corev1.Node) bool {
	if hasTaint(&node, corev1.TaintNodeOutOfService) {
		return false
	}
	return node.Spec.Unschedulable || !isDown(&node)
}

// isDown reports whether a node is unreachable or not ready.
func isDown(node *corev1.Node) bool {
	isNotReady := slices.ContainsFunc(node.Status.Conditions, func(condition corev1.NodeCondition) bool {
		return condition.Type == corev1.NodeReady && condition.Status == corev1.ConditionFalse
	})
	return isNotReady || hasTaint(node, corev1.TaintNodeUnreachable)
}

func hasTaint(node *corev1.Node, key string) bool {
	return slices.ContainsFunc(node.Spec.Taints, func(taint corev1.Taint) bool { return taint.Key == key })
}
