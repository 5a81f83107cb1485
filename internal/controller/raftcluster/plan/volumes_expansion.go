package plan

import (
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// claimTemplate returns the StatefulSet's PVC template, or nil. The template never changes.
//
// A StatefulSet's PVC template is immutable, and recreating the StatefulSet could leave pods without a controller.
// The operator patches one PVC at a time, so a failing provisioner can't affect a quorum.
func (o *Observed) claimTemplate() *corev1.PersistentVolumeClaim {
	if set := o.StatefulSet(); set != nil && len(set.Spec.VolumeClaimTemplates) > 0 {
		return &set.Spec.VolumeClaimTemplates[0]
	}
	return nil
}

// expansion compares the members' volumes with spec.storage.size.
type expansion struct {
	size resource.Quantity
	// small names the PVCs that request less than size. growing names those whose volume is still
	// smaller than their request. awaitingKubelet is the part of growing that only waits for the kubelet to
	// resize the file system.
	small, growing, awaitingKubelet []string
	// next is the PVC whose request to set to size now, or nil. It is a small PVC, or a PVC whose
	// larger request the provisioner refused.
	next *corev1.PersistentVolumeClaim
}

// planExpansion picks the next PVC to expand. Only one volume grows at a time, so a failure
// affects only one member. The next may start once only the file system resize is left, because that
// may need a pod restart. A refused PVC lets the others go first, and is retried later.
//
// It expands only PVCs with the cluster's label, and only bound ones, because the API server
// refuses to expand an unbound PVC.
func planExpansion(o *Observed, members int32) expansion {
	e := expansion{size: o.Cluster.Spec.Storage.Size}
	var requestToLower *corev1.PersistentVolumeClaim
	for ordinal := range members {
		claim := o.Claims[resources.ClaimName(o.Cluster.Name, ordinal)]
		if isMissingOrDeleting(claim) || !hasClusterLabel(o.Cluster, claim) || !isBound(claim) {
			continue
		}
		requested := claim.Spec.Resources.Requests[corev1.ResourceStorage]
		due := !o.recentlyRefusedExpansion(claim, &e.size)
		switch {
		case IsExpanding(claim) && claim.Status.Capacity.Storage().Cmp(e.size) >= 0:
			// The PVC requests more than it has, but the user has since lowered the spec to a size that the
			// volume already meets. Kubernetes can lower a request only to a value above the capacity, so the
			// request stays, and the operator doesn't wait for it.
		case IsExpanding(claim):
			// The provisioner refused, say, 1Ti, and the user has lowered the spec to 20Gi. Lower the request to
			// match.
			if due && requested.Value() > e.size.Value() && resizeFailed(claim) {
				requestToLower = claim
			}
			e.growing = append(e.growing, claim.Name)
			if awaitsFileSystemResize(claim) {
				e.awaitingKubelet = append(e.awaitingKubelet, claim.Name)
			}
		case requested.Cmp(e.size) < 0:
			e.small = append(e.small, claim.Name)
			if e.next == nil && due {
				e.next = claim
			}
		}
	}
	// While a volume still grows, start no other expansion. Only lower a request that the provisioner refused.
	if len(e.growing) > len(e.awaitingKubelet) {
		e.next = requestToLower
	}
	return e
}

// recentlyRefusedExpansion reports whether the API server has recently refused to expand a PVC to this size.
func (o *Observed) recentlyRefusedExpansion(claim *corev1.PersistentVolumeClaim, size *resource.Quantity) bool {
	refusal, ok := o.RefusedExpansions[claim.UID]
	return ok && refusal.Size == size.String() && o.Now.Sub(refusal.At) < RequeueStalled
}

// resizeFailed reports whether the provisioner has refused a PVC's request.
func resizeFailed(claim *corev1.PersistentVolumeClaim) bool {
	for _, condition := range claim.Status.Conditions {
		if condition.Type == corev1.PersistentVolumeClaimControllerResizeError && condition.Status == corev1.ConditionTrue {
			return true
		}
	}
	return claim.Status.AllocatedResourceStatuses[corev1.ResourceStorage] ==
		corev1.PersistentVolumeClaimControllerResizeInfeasible
}

// IsExpanding reports whether a bound PVC requests more than its volume's capacity.
func IsExpanding(claim *corev1.PersistentVolumeClaim) bool {
	requested := claim.Spec.Resources.Requests[corev1.ResourceStorage]
	has := claim.Status.Capacity[corev1.ResourceStorage]
	return claim.Status.Phase == corev1.ClaimBound && !has.IsZero() && has.Cmp(requested) < 0
}

// awaitsFileSystemResize reports whether a volume has grown, but its file system hasn't yet.
func awaitsFileSystemResize(claim *corev1.PersistentVolumeClaim) bool {
	for _, condition := range claim.Status.Conditions {
		if condition.Type == corev1.PersistentVolumeClaimFileSystemResizePending && condition.Status == corev1.ConditionTrue {
			return true
		}
	}
	return false
}

// expandNextClaim adds a volume expansion to a plan that has no step yet. It comes after the work on objects
// and members, so a refused expansion can't block that. It doesn't need a healthy cluster, because a
// full volume may be the cause of the problem.
func (p Plan) expandNextClaim(o *Observed) Plan {
	if p.Step != nil {
		return p
	}
	e := planExpansion(o, p.identity.podCount)
	if p.Settled && len(e.small)+len(e.growing) > 0 {
		p.Settled = false
		p = p.wait(explainf(v1.ReasonExpandingVolumes, "expanding the volumes to %s", e.size.String()), RequeueDegraded)
	}
	if e.next != nil {
		p.Step = ExpandClaim{Name: e.next.Name, UID: string(e.next.UID), Size: e.size.String()}
		p.RequeueAfter = RequeueAfterStep
	}
	return p
}

// explainExpansion returns the reason and message of VolumesReady for volumes that are too small, or the zero
// value if there are none.
func explainExpansion(o *Observed, members int32) explanation {
	e := planExpansion(o, members)
	var refused []string
	messages := map[string]string{}
	for _, name := range e.small {
		if refusal, ok := o.RefusedExpansions[o.Claims[name].UID]; ok && refusal.Size == e.size.String() {
			refused = append(refused, name)
			messages[name] = refusal.Message
		}
	}
	switch {
	case len(refused) > 0:
		return explainf(v1.ReasonVolumeExpansionRefused, "the API server refused to expand claim %s to %s%s",
			strings.Join(e.small, ", "), e.size.String(), detailsOf(messages, refused))
	case len(e.growing) > len(e.awaitingKubelet):
		return explainf(v1.ReasonVolumeExpanding, "the volume of claim %s is expanding%s%s",
			strings.Join(e.growing, ", "), detailsOf(resizeErrors(o), e.growing), describeWarnings(o, e.growing))
	case len(e.growing) > 0:
		return explainf(v1.ReasonVolumeExpanding, "claim %s is waiting for its node to resize the file system%s",
			strings.Join(e.growing, ", "), describeWarnings(o, e.growing))
	case len(e.small) > 0:
		return explainf(v1.ReasonVolumeExpanding, "claim %s is waiting for expansion to %s",
			strings.Join(e.small, ", "), e.size.String())
	}
	return explanation{}
}

// resizeErrors returns the messages of the PVCs' resize error conditions, by PVC name.
func resizeErrors(o *Observed) map[string]string {
	messages := map[string]string{}
	for name, claim := range o.Claims {
		for _, condition := range claim.Status.Conditions {
			failed := condition.Type == corev1.PersistentVolumeClaimControllerResizeError ||
				condition.Type == corev1.PersistentVolumeClaimNodeResizeError
			if failed && condition.Status == corev1.ConditionTrue {
				messages[name] = condition.Message
			}
		}
	}
	return messages
}

// RefusedExpansion records that the API server refused to expand a PVC to a size. It lives in
// memory, so a restarted operator tries each PVC again.
type RefusedExpansion struct {
	Size, Message string
	At            time.Time
}
