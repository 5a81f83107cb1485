package plan

import (
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/admin"
)

// isRepelled reports whether a pod that isn't a member may find no node until the outdated pods restart.
// The scheduler also obeys the anti-affinity of running pods, so a rule that the spec has dropped lasts
// as long as they do. The rolling update must not wait for such a pod.
//
// It does wait for any other unscheduled pod, because the new template may fit no node.
func isRepelled(v view, pod *corev1.Pod, outdated []*corev1.Pod) bool {
	if v.leader == nil || podTrouble(pod).Reason != v1.ReasonUnschedulable {
		return false
	}
	if slices.ContainsFunc(v.leader.Members, func(member admin.Member) bool { return member.Name == pod.Name }) {
		return false
	}
	dropped := func(rule corev1.PodAffinityTerm) bool {
		return !slices.ContainsFunc(RequiredAntiAffinity(pod), func(kept corev1.PodAffinityTerm) bool { return reflect.DeepEqual(kept, rule) })
	}
	return slices.ContainsFunc(outdated, func(old *corev1.Pod) bool { return slices.ContainsFunc(RequiredAntiAffinity(old), dropped) })
}

// waitsForRepelledPod reports whether an operation, which may be nil, needs the rolling update to go first.
func (p Plan) waitsForRepelledPod(o *Observed, op *v1.Operation) bool {
	if op == nil || op.Step != v1.StepAddLearner {
		return false
	}
	pod, set := o.Pods[op.Target], o.StatefulSet()
	return pod != nil && set != nil && isRepelled(p.view, pod, outdatedPods(o, p.identity, set))
}

// RequiredAntiAffinity returns the rules by which a pod keeps other pods away.
func RequiredAntiAffinity(pod *corev1.Pod) []corev1.PodAffinityTerm {
	if pod.Spec.Affinity == nil || pod.Spec.Affinity.PodAntiAffinity == nil {
		return nil
	}
	return pod.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution
}
