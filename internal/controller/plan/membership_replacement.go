package plan

import (
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// This file decides whether an empty volume could bring back a member that is down. A replacement
// deletes a copy of the data, so an unknown cause forbids it.

// newVolumeMayHelp reports whether replacing a silent member could repair it, and a corrected manifest
// could not.
func (p membershipPlanner) newVolumeMayHelp(name string) bool {
	pod, claim := p.o.Pods[name], p.o.claimOf(name)
	switch {
	case pod != nil && pod.DeletionTimestamp != nil:
		return false // The Kubernetes node may be cut off, and the member intact.
	case isMissingOrDeleting(claim) || claim.Status.Phase == corev1.ClaimLost:
		return true // No volume is left to protect.
	case pod == nil:
		return false // A quota or a policy would reject the new member's pod too.
	case isUnschedulable(pod):
		return p.isPinnedByVolume(pod)
	case p.lacksResources(pod) || p.hasUnprovenTemplate(pod) || holdsForeignData(pod):
		return false
	case checkEncryptionKeys(p.o, sortedNames(p.o.Reports)...).Reason != "":
		return false // The Secret of the encryption keys is unusable or lacks a key.
	case p.isRecent(latest(pod.CreationTimestamp.Time, startedAt(pod))):
		// The leader's silence includes the time before the cause was corrected.
		return false
	case !hasStarted(pod):
		// Events about a failed attachment or mount name the volume. A missing Secret's don't.
		return claim.Spec.VolumeName != "" && strings.Contains(p.o.Warnings[name], `"`+claim.Spec.VolumeName+`"`)
	}
	return true
}

// isRecent reports whether a time is known, and less than replacementTimeout ago.
func (p membershipPlanner) isRecent(at time.Time) bool {
	return !at.IsZero() && p.o.Now.Sub(at) < p.replacementTimeout()
}

// hasStarted reports whether a pod's node container has ever run.
func hasStarted(pod *corev1.Pod) bool {
	status := nodeContainerStatus(pod)
	if status == nil {
		return false
	}
	crashLoops := podProblem(pod).Reason == v1.ReasonCrashLooping
	return status.State.Running != nil || lastTermination(status) != nil || crashLoops
}

// holdsForeignData reports whether the node exits because its volume is another member's or another
// cluster's, as after PVCs were bound to the wrong volumes.
func holdsForeignData(pod *corev1.Pod) bool {
	status := nodeContainerStatus(pod)
	if status == nil || lastTermination(status) == nil {
		return false
	}
	return containsAny(terminationMessage(lastTermination(status)), []string{"belongs to cluster", "belongs to node"})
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

// These are parts of the scheduler's reasons for rejecting a node.
var (
	volumeRejections = []string{
		"volume node affinity conflict",
		"didn't match PersistentVolume's node affinity",
		"no available volume zone",
		"[VolumeBinding]",
	}
	// Newer schedulers don't name the taint.
	lostNodeRejections  = []string{corev1.TaintNodeUnreachable, corev1.TaintNodeNotReady, corev1.TaintNodeOutOfService}
	placementRejections = []string{"untolerated taint", "didn't match Pod's node affinity/selector"}
)

// isPinnedByVolume reports whether an unschedulable pod would fit a node if its volume could move,
// and can't return to the volume's node.
//
// The scheduler gives one reason for each node, and doesn't say which node has the volume. So a taint
// or a selector may be what keeps the pod from its volume, unless all the volume's nodes are lost.
func (p membershipPlanner) isPinnedByVolume(pod *corev1.Pod) bool {
	ignoresPlacement := p.o.StrandedVolumes[pod.Name]
	pinned := false
	for _, rejection := range schedulerRejections(pod) {
		switch {
		case containsAny(rejection, volumeRejections):
			pinned = true
		// These two cases neither prove nor disprove that the volume is the cause.
		case containsAny(rejection, lostNodeRejections):
		case ignoresPlacement && containsAny(rejection, placementRejections):
		default:
			return false
		}
	}
	return pinned
}

// schedulerRejections returns A and B of the message "0/3 nodes are available: A, B. preemption: C."
func schedulerRejections(pod *corev1.Pod) []string {
	_, reasons, _ := strings.Cut(schedulingFailure(pod).Message, " available: ")
	reasons, _, _ = strings.Cut(reasons, ". ")
	return strings.Split(reasons, ", ")
}

// UnscheduledVolume returns the name of an unschedulable member's PersistentVolume. It returns ""
// if the PVC is unbound, and for any other member.
func (o *Observed) UnscheduledVolume(member string) string {
	pod, claim := o.Pods[member], o.claimOf(member)
	if pod == nil || claim == nil || !isUnschedulable(pod) {
		return ""
	}
	return claim.Spec.VolumeName
}

func containsAny(text string, parts []string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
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
