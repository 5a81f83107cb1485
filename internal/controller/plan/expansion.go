package plan

import (
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/resources"
)

// claimTemplate is the claim template of the StatefulSet, nil while there is none.
// It never changes: see docs/contribute/design.md#operator.
func (o *Observed) claimTemplate() *corev1.PersistentVolumeClaim {
	if set := o.StatefulSet(); set != nil && len(set.Spec.VolumeClaimTemplates) > 0 {
		return &set.Spec.VolumeClaimTemplates[0]
	}
	return nil
}

// expansion is how far the members' volumes are from the size that the spec asks.
type expansion struct {
	size resource.Quantity
	// small are the claims that ask for less. growing are those whose volume has yet
	// to follow what they ask for; those of them that only wait for their node to
	// enlarge the file system are onNode too.
	small, growing, onNode []string
	// next is the claim whose request to set to size now, if any: a small one, or one
	// whose larger request the provisioner has refused.
	next *corev1.PersistentVolumeClaim
}

// planExpansion looks at the claims of the members. One volume grows at a time, so
// that what goes wrong with it goes wrong once. The next one follows when the rest is
// up to the node: that may take until a pod is restarted. A claim that was refused
// lets others go first, and is asked for again a while later.
//
// Only claims of the cluster's own grow, and only those that have a volume: the API
// server allows no others to.
func planExpansion(o *Observed, members int32) expansion {
	e := expansion{size: o.Cluster.Spec.Storage.Size}
	var excessive *corev1.PersistentVolumeClaim
	for ordinal := range members {
		claim := o.Claims[resources.ClaimName(o.Cluster.Name, ordinal)]
		if claim == nil || !isOurs(o.Cluster, claim) || claim.DeletionTimestamp != nil || claim.Status.Phase != corev1.ClaimBound {
			continue
		}
		asked := claim.Spec.Resources.Requests[corev1.ResourceStorage]
		refusal, ok := o.RefusedExpansions[claim.UID]
		due := !ok || refusal.Size != e.size.String() || o.Now.Sub(refusal.At) >= RequeueStalled
		switch {
		case IsExpanding(claim) && claim.Status.Capacity.Storage().Cmp(e.size) >= 0:
			// The size was taken back. Kubernetes lowers a request only to above the
			// capacity, so the request stays, and nothing waits for it.
		case IsExpanding(claim):
			if due && asked.Value() > e.size.Value() && resizeFailed(claim) {
				excessive = claim
			}
			e.growing = append(e.growing, claim.Name)
			if waitsForNode(claim) {
				e.onNode = append(e.onNode, claim.Name)
			}
		case asked.Cmp(e.size) < 0:
			e.small = append(e.small, claim.Name)
			if e.next == nil && due {
				e.next = claim
			}
		}
	}
	if len(e.growing) > len(e.onNode) {
		e.next = excessive
	}
	return e
}

// resizeFailed reports whether the provisioner has refused a claim's request.
func resizeFailed(claim *corev1.PersistentVolumeClaim) bool {
	for _, condition := range claim.Status.Conditions {
		if condition.Type == corev1.PersistentVolumeClaimControllerResizeError && condition.Status == corev1.ConditionTrue {
			return true
		}
	}
	return claim.Status.AllocatedResourceStatuses[corev1.ResourceStorage] == corev1.PersistentVolumeClaimControllerResizeInfeasible
}

// IsExpanding tells whether a claim asks for more than its volume has.
func IsExpanding(claim *corev1.PersistentVolumeClaim) bool {
	asked, has := claim.Spec.Resources.Requests[corev1.ResourceStorage], claim.Status.Capacity[corev1.ResourceStorage]
	return claim.Status.Phase == corev1.ClaimBound && !has.IsZero() && has.Cmp(asked) < 0
}

// waitsForNode tells whether a volume has grown, and the file system on it hasn't.
func waitsForNode(claim *corev1.PersistentVolumeClaim) bool {
	for _, condition := range claim.Status.Conditions {
		if condition.Type == corev1.PersistentVolumeClaimFileSystemResizePending && condition.Status == corev1.ConditionTrue {
			return true
		}
	}
	return false
}

// expand adds what is to be done about volumes to a plan that has nothing else to do.
// It comes last of all, so that an expansion that is refused is in nobody's way, and
// in whatever state the cluster is: a volume that is full may be why it stands still.
func (p Plan) expand(o *Observed) Plan {
	if p.Step != nil {
		return p
	}
	e := planExpansion(o, p.identity.members)
	if p.Settled && len(e.small)+len(e.growing) > 0 {
		p.Settled = false
		p = p.wait(verdictf(v1.ReasonExpandingVolumes, "expanding the volumes to %s", e.size.String()), RequeueDegraded)
	}
	if e.next != nil {
		p.Step = ExpandClaim{e.next.Name, string(e.next.UID), e.size.String()}
		p.RequeueAfter = RequeueAfterStep
	}
	return p
}

// volumesGrowing is what VolumesReady tells of volumes that are too small, with no
// reason where there are none.
func volumesGrowing(o *Observed, members int32) verdict {
	e := planExpansion(o, members)
	var refused []string
	words := map[string]string{}
	for _, name := range e.small {
		if refusal, ok := o.RefusedExpansions[o.Claims[name].UID]; ok && refusal.Size == e.size.String() {
			refused, words[name] = append(refused, name), refusal.Message
		}
	}
	switch {
	case len(refused) > 0:
		return verdictf(v1.ReasonVolumeExpansionRefused, "the API server refused to expand claim %s to %s%s", strings.Join(e.small, ", "), e.size.String(), detailsOf(words, refused))
	case len(e.growing) > len(e.onNode):
		return verdictf(v1.ReasonVolumeExpanding, "the volume of claim %s is expanding%s%s", strings.Join(e.growing, ", "), detailsOf(resizeErrors(o), e.growing), warnings(o, e.growing))
	case len(e.growing) > 0:
		return verdictf(v1.ReasonVolumeExpanding, "claim %s is waiting for its node to resize the file system%s", strings.Join(e.growing, ", "), warnings(o, e.growing))
	case len(e.small) > 0:
		return verdictf(v1.ReasonVolumeExpanding, "claim %s is waiting for expansion to %s", strings.Join(e.small, ", "), e.size.String())
	}
	return verdict{}
}

// resizeErrors are the words that claims carry about why they don't grow.
func resizeErrors(o *Observed) map[string]string {
	words := map[string]string{}
	for name, claim := range o.Claims {
		for _, condition := range claim.Status.Conditions {
			failed := condition.Type == corev1.PersistentVolumeClaimControllerResizeError || condition.Type == corev1.PersistentVolumeClaimNodeResizeError
			if failed && condition.Status == corev1.ConditionTrue {
				words[name] = condition.Message
			}
		}
	}
	return words
}

// RefusedExpansion is what was said when a claim was to grow to a size. After a restart
// of the operator each is asked for again.
type RefusedExpansion struct {
	Size, Message string
	At            time.Time
}
