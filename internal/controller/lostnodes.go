package controller

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/internal/controller/plan"
)

// observeLostNodes notes which nodes of the unschedulable members' volumes are gone or unreachable.
// A node that the operator can't read doesn't count as lost.
func (r *Reconciler) observeLostNodes(ctx context.Context, o *plan.Observed) {
	ctx, cancel := context.WithTimeout(ctx, zonesTimeout)
	defer cancel()
	o.LostNodes = map[string]bool{}
	for member := range o.Pods {
		name := o.VolumeNode(member)
		if name == "" {
			continue
		}
		var nodes corev1.NodeList // The operator may list nodes, but not get them.
		if err := r.Live.List(ctx, &nodes, client.MatchingFields{"metadata.name": name}); err != nil {
			ctrl.LoggerFrom(ctx).V(1).Info("Could not read a volume's node", "node", name, "error", err.Error())
			return
		}
		o.LostNodes[name] = len(nodes.Items) == 0 || isUnreachable(&nodes.Items[0])
	}
}

func isUnreachable(node *corev1.Node) bool {
	return slices.ContainsFunc(node.Spec.Taints, func(taint corev1.Taint) bool {
		return taint.Key == corev1.TaintNodeUnreachable || taint.Key == corev1.TaintNodeOutOfService
	})
}
