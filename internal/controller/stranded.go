package controller

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/internal/controller/plan"
)

// A volume is stranded if every Kubernetes node that could mount it is gone or unreachable. Package plan uses
// that to decide whether an unschedulable member needs a new volume.

// maxVolumeNodes limits a list of the nodes that can use a volume. A volume with more isn't stranded.
const maxVolumeNodes = 100

// observeStrandedVolumes notes the unschedulable members whose volumes no reachable node can use.
func (r *Reconciler) observeStrandedVolumes(ctx context.Context, o *plan.Observed) {
	ctx, cancel := context.WithTimeout(ctx, zonesTimeout)
	defer cancel()
	o.StrandedVolumes = map[string]bool{}
	for member := range o.Pods {
		name := o.UnscheduledVolume(member)
		if name == "" {
			continue
		}
		stranded, err := r.isStranded(ctx, name)
		if err != nil {
			ctrl.LoggerFrom(ctx).V(1).Info("Could not read a volume's nodes", "volume", name, "error", err.Error())
			continue
		}
		o.StrandedVolumes[member] = stranded
	}
}

// isStranded reports whether all nodes in a PersistentVolume's node affinity are gone or unreachable.
// A local volume has one such node, and a zonal disk has all nodes of its zone.
func (r *Reconciler) isStranded(ctx context.Context, name string) (bool, error) {
	var volume corev1.PersistentVolume
	if err := r.Live.Get(ctx, client.ObjectKey{Name: name}, &volume); err != nil {
		return false, err
	}
	affinity := volume.Spec.NodeAffinity
	if affinity == nil || affinity.Required == nil {
		return false, nil
	}
	for _, term := range affinity.Required.NodeSelectorTerms {
		var nodes corev1.NodeList
		options := &client.ListOptions{LabelSelector: selectorOfTerm(term), Limit: maxVolumeNodes}
		if err := r.Live.List(ctx, &nodes, options); err != nil {
			return false, err
		}
		// A continue token means that more than maxVolumeNodes nodes match.
		if nodes.Continue != "" || slices.ContainsFunc(nodes.Items, isReachable) {
			return false, nil
		}
	}
	return true, nil
}

// selectorOfTerm returns a selector for the term's In requirements, which provisioners use. Omitting
// the other requirements selects more nodes, and so errs towards keeping the volume.
func selectorOfTerm(term corev1.NodeSelectorTerm) labels.Selector {
	selector := labels.NewSelector()
	for _, expression := range term.MatchExpressions {
		requirement, err := labels.NewRequirement(expression.Key, selection.In, expression.Values)
		if err == nil && expression.Operator == corev1.NodeSelectorOpIn {
			selector = selector.Add(*requirement)
		}
	}
	return selector
}

func isReachable(node corev1.Node) bool {
	return !slices.ContainsFunc(node.Spec.Taints, func(taint corev1.Taint) bool {
		return taint.Key == corev1.TaintNodeUnreachable || taint.Key == corev1.TaintNodeOutOfService
	})
}
