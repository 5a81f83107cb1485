package controller

import (
	"cmp"
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/internal/controller/plan"
)

// This file finds out whether any Kubernetes node can still mount the volume of an unschedulable member.

// maxVolumeNodes limits a list of the nodes that can use a volume. A volume with more isn't stranded.
const maxVolumeNodes = 100

// observeStrandedVolumes sets o.PendingVolumes. The times are kept only in memory, because a deleted Node leaves no
// timestamp. So a restart of the operator or a failed read can delay a replacement, but never hasten it.
func (r *Reconciler) observeStrandedVolumes(ctx context.Context, o *plan.Observed) {
	ctx, cancel := context.WithTimeout(ctx, zonesTimeout)
	defer cancel()
	previous := r.state.pendingVolumes.ofCluster(o.Cluster)
	o.PendingVolumes = plan.PendingVolumes{}
	for member, pod := range o.Pods {
		name := o.UnscheduledVolume(member)
		if name == "" {
			continue
		}
		var volume plan.PendingVolume
		stranded, err := r.isStranded(ctx, name)
		switch {
		case apierrors.IsForbidden(err) || errors.Is(err, errNoAffinity):
			volume.NodesUnknown = true
			stranded = plan.IsRejectedOnlyForVolume(pod)
		case err != nil:
			ctrl.LoggerFrom(ctx).Info("Could not read a volume's nodes", "volume", name, "error", err.Error())
			continue
		}
		if stranded {
			volume.StrandedSince = cmp.Or(previous[name].StrandedSince, o.Now)
		}
		o.PendingVolumes[name] = volume
	}
	r.state.pendingVolumes.set(client.ObjectKeyFromObject(o.Cluster), o.Cluster.UID, o.PendingVolumes)
}

// errNoAffinity means that a volume doesn't name its nodes. An old volume may name its zone in a label instead,
// or by a deprecated key that the scheduler translates and nodes no longer have.
var errNoAffinity = errors.New("the volume has no usable node affinity")

// isStranded reports whether all nodes in a PersistentVolume's node affinity are gone or lost.
// A local volume has one such node, and a zonal disk has all nodes of its zone.
func (r *Reconciler) isStranded(ctx context.Context, name string) (bool, error) {
	var volume corev1.PersistentVolume
	if err := r.Live.Get(ctx, client.ObjectKey{Name: name}, &volume); err != nil {
		return false, err
	}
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
	hasTaint := func(key string) bool {
		return slices.ContainsFunc(node.Spec.Taints, func(taint corev1.Taint) bool { return taint.Key == key })
	}
	if hasTaint(corev1.TaintNodeOutOfService) {
		return false
	}
	isNotReady := slices.ContainsFunc(node.Status.Conditions, func(condition corev1.NodeCondition) bool {
		return condition.Type == corev1.NodeReady && condition.Status == corev1.ConditionFalse
	})
	isDown := isNotReady || hasTaint(corev1.TaintNodeUnreachable)
	return node.Spec.Unschedulable || !isDown
}
