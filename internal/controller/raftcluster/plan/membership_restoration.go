package plan

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// The operator takes a pod out of the client Service by changing a label, and a user's NetworkPolicy that selects
// that label then cuts the member off. This file keeps the operator from mistaking that for a lost member.
// Package silence decides when an excluded pod has its normal label back, which is called a restoration.

// RestorationBeforeReplacement is how long an excluded pod must have had its normal label when its member is
// replaced. The restoration lasts longer, so that a reconcile has the time to act.
const RestorationBeforeReplacement = 15 * time.Second

// AnnotatedTime returns the time in one of a pod's annotations, or the zero time if it has no valid one.
func AnnotatedTime(pod *corev1.Pod, annotation string) time.Time {
	at, _ := time.Parse(time.RFC3339Nano, pod.Annotations[annotation])
	return at
}

// HasNormalLabel reports whether a pod has the label by which the client Service selects it.
func HasNormalLabel(pod *corev1.Pod) bool {
	return pod.Labels[resources.LabelComponent] == resources.ComponentNode
}

// AwaitsReplacement reports whether status.operation is about to remove a pod's member, to replace it.
func AwaitsReplacement(cluster *v1.RaftCluster, pod *corev1.Pod) bool {
	op := cluster.Status.Operation
	return op != nil && op.Type == v1.OperationReplace && op.Step == v1.StepRemoveMember && op.Target == pod.Name
}

// needsRestoration reports whether a lost member's replacement must wait, because the exclusion of its pod may be
// the only thing that keeps it from the leader.
func (p membershipPlanner) needsRestoration(member admin.Member) bool {
	pod := p.o.Pods[member.Name]
	if pod == nil || !IsExcluded(pod) {
		return false
	}
	if isGoneOrTerminating(pod) || isMissingOrDeleting(p.o.claimOf(member.Name)) || p.podRunsOtherMember(member) {
		return false // No label can bring this member back.
	}
	restoredAt := AnnotatedTime(pod, resources.AnnotationLabelRestored)
	isRestored := HasNormalLabel(pod) && !restoredAt.IsZero()
	return !isRestored || p.o.Now.Sub(restoredAt) < RestorationBeforeReplacement
}

// findPodToRestore finds a pod that has left the client Service for a scale-in, in a cluster that has since lost
// its leader. The pod's label may be the cause, as when the second of two voters leaves, and without a leader
// the scale-in can neither finish nor be reverted.
//
// The pod then keeps its label until the member is removed. If the user reverts the scale-in, the operator removes
// the annotation, and the next scale-in drains the pod again.
func findPodToRestore(o *Observed, view raftView) (RestoreLabel, bool) {
	if view.leader != nil || view.followedLeaderMayHaveQuorum() || o.LeaderSeenLately {
		return RestoreLabel{}, false
	}
	for _, name := range sortedNames(o.Pods) {
		pod := o.Pods[name]
		status := o.Reports[name].Status
		wasRemoved := status != nil && status.State == admin.StateRemoved
		if pod.Annotations[v1.AnnotationLeftService] != "" && !isGoneOrTerminating(pod) && !wasRemoved {
			return RestoreLabel{Name: name, UID: string(pod.UID)}, true
		}
	}
	return RestoreLabel{}, false
}
