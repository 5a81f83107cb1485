package plan

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// This file recognizes the failures of a pod that a new volume wouldn't fix.

// hasOtherRemedy reports whether a pod's failure has a likely cause outside its volume, such as a wrong image, a low
// memory limit or a missing encryption key.
func (p membershipPlanner) hasOtherRemedy(pod *corev1.Pod) bool {
	if p.lacksResources(pod) || p.hasUnprovenTemplate(pod) || holdsForeignData(pod) {
		return true
	}
	return checkAllEncryptionKeys(p.o).Reason != ""
}

// isRecent reports whether a time is known, and less than replacementTimeout ago.
func (p membershipPlanner) isRecent(at time.Time) bool {
	return !at.IsZero() && p.o.Now.Sub(at) < p.replacementTimeout()
}

// holdsForeignData reports whether the node exits because its volume is another member's or another
// cluster's, as after PVCs were bound to the wrong volumes.
func holdsForeignData(pod *corev1.Pod) bool {
	status := nodeContainerStatus(pod)
	if status == nil || lastTermination(status) == nil {
		return false
	}
	return admin.ReportsForeignData(terminationMessage(lastTermination(status)))
}

// hasUnprovenTemplate reports whether a pod has the new template while other pods still have the old
// one. The template is then the likely cause of the pod's failure.
func (p membershipPlanner) hasUnprovenTemplate(pod *corev1.Pod) bool {
	set := p.o.StatefulSet()
	if set == nil || hasOldTemplate(pod, set) {
		return false
	}
	return slices.ContainsFunc(outdatedPods(p.o, p.id, set), func(other *corev1.Pod) bool {
		return hasOldTemplate(other, set)
	})
}

// hasUnprovenImage reports whether a pod has a new image that the leader doesn't run yet. That image
// may mistake valid data for corrupt data.
func (p membershipPlanner) hasUnprovenImage(pod *corev1.Pod) bool {
	leader := p.o.Pods[p.view.leader.Name]
	return leader != nil && podImage(leader) != podImage(pod) && p.hasUnprovenTemplate(pod)
}

// lacksResources reports whether a pod fails for lack of its image, its configuration or memory.
// After an OOM kill that stays true until the container has run for replacementTimeout, because it
// may be killed again while it loads its data.
func (p membershipPlanner) lacksResources(pod *corev1.Pod) bool {
	status := nodeContainerStatus(pod)
	if status == nil {
		return false
	}
	if ended := lastTermination(status); ended != nil && ended.Reason == "OOMKilled" {
		return !ContainerRuns(pod) || p.o.Now.Sub(startedAt(pod)) < p.replacementTimeout()
	}
	reason := podProblem(pod).Reason
	return reason == v1.ReasonImagePullFailed || reason == v1.ReasonPodRejected
}
