package plan

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// serviceDrainTime is how long a pod may still get traffic after it leaves the client Service, until
// every Kubernetes node has the new endpoints. A member that is shutting down keeps serving for the
// same time.
const serviceDrainTime = 5 * time.Second

// IsExcluded reports whether a pod is out of the client Service because the leader lost contact with it. The
// label counts too, so that the pod still returns if a user has removed the annotation.
func IsExcluded(pod *corev1.Pod) bool {
	labelled := pod.Labels[resources.LabelComponent] == resources.ComponentSilent
	return labelled || pod.Annotations[v1.AnnotationSilentSince] != ""
}

// skipsDrain reports whether a pod has left the client Service for a scale-in, and has got its label back. On an
// excluded pod, the same annotation belongs to the exclusion.
func skipsDrain(pod *corev1.Pod) bool {
	return !IsExcluded(pod) && pod.Annotations[resources.AnnotationLabelRestored] != ""
}

// leaveService takes a member out of the client Service before a scale-in removes it, because a
// removed member refuses clients. It returns false once the traffic has drained, or if the pod isn't
// Ready and so gets no traffic.
func (p membershipPlanner) leaveService(op v1.Operation) (next memberAction, ok bool) {
	pod := p.o.Pods[op.Target]
	if op.Type != v1.OperationScaleIn || !PodReady(pod) {
		return memberAction{}, false
	}
	if skipsDrain(pod) {
		return memberAction{}, false // The cluster lost its leader when this pod last left. See findPodToRestore.
	}
	op.Step = v1.StepLeaveService
	since, err := time.Parse(time.RFC3339Nano, pod.Annotations[v1.AnnotationLeftService])
	if err != nil || since.After(p.o.Now) { // It hasn't left, or a wrong clock set the time.
		return p.do(op, LeaveService{Name: pod.Name, UID: string(pod.UID)}, "removing %s from the client Service",
			op.Target), true
	}
	if p.o.Now.Sub(since) < serviceDrainTime {
		return p.wait(op, "waiting for client traffic to drain from %s", op.Target), true
	}
	return memberAction{}, false
}

// findPodToRejoin finds a pod that left the client Service for a scale-in which the spec has since
// reverted. It ignores status.operation, because another operation may have started since. It considers
// only current members: a removed member serves no clients, and its pod gets replaced.
//
// It also finds a pod that already has its label back, so that the next scale-in drains that pod again.
func findPodToRejoin(o *Observed, view raftView) (RejoinService, bool) {
	if view.leader == nil || view.changeBlockedReason() != "" {
		return RejoinService{}, false
	}
	for _, member := range view.leader.Members {
		ordinal, ok := resources.PodOrdinal(o.Cluster.Name, member.Name)
		pod := o.Pods[member.Name]
		wanted := ok && ordinal < o.Cluster.Spec.Replicas
		if !wanted || isGoneOrTerminating(pod) {
			continue
		}
		if pod.Annotations[v1.AnnotationLeftService] != "" || skipsDrain(pod) {
			return RejoinService{Name: pod.Name, UID: string(pod.UID)}, true
		}
	}
	return RejoinService{}, false
}
