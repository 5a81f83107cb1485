package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/admin"
)

// This file decides whether an empty volume could bring back a member that is down. A replacement deletes one
// copy of the data. So the operator replaces no member whose failure has another likely cause, or whose pod
// doesn't start for an unknown reason.

// newVolumeMayHelp reports whether a new volume could repair a member that the leader no longer hears from. It
// is false if the remedy lies elsewhere, such as in a corrected image or memory limit.
func (p membershipPlanner) newVolumeMayHelp(name string) bool {
	pod := p.o.Pods[name]
	claim := p.o.claimOf(name)
	switch {
	case pod != nil && pod.DeletionTimestamp != nil:
		return false // The Kubernetes node may be cut off, and the member intact.
	case isMissingOrDeleting(claim) || claim.Status.Phase == corev1.ClaimLost:
		return true // No volume is left to protect.
	case pod == nil:
		return false // The pod can't be created, such as for a quota. The same would stop the new member's pod.
	case isUnschedulable(pod):
		return p.isPinnedByVolume(pod)
	case p.lacksResources(pod) || p.hasUnprovenTemplate(pod) || holdsForeignData(pod):
		return false
	case checkAllEncryptionKeys(p.o).Reason != "":
		return false // The Secret of the encryption keys is unusable or lacks a key.
	case p.isRecent(latest(pod.CreationTimestamp.Time, startedAt(pod))):
		// The pod or its container is new, so the cause may have just been corrected. The leader counts the
		// silence from before that, so give this start a full timeout of its own.
		return false
	case !hasStarted(pod):
		// The container never ran, and only the pod's last warning event says why. The volume is the cause if
		// that event names it, as for a failed attachment or mount. An event about a missing Secret doesn't.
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

// These are parts of the scheduler's reasons for rejecting a Kubernetes node.
var (
	// volumeRejections mean that the pod's volume can't be used on the node.
	volumeRejections = []string{
		"volume node affinity conflict",
		"didn't match PersistentVolume's node affinity",
		"no available volume zone",
		"[VolumeBinding]",
	}
	// lostNodeRejections are the taints of a node that is down.
	lostNodeRejections = []string{corev1.TaintNodeUnreachable, corev1.TaintNodeNotReady, corev1.TaintNodeOutOfService}
)

// PendingVolumes holds each member's UnscheduledVolume by the volume's name. It omits a volume whose read failed.
type PendingVolumes map[string]PendingVolume

// PendingVolume describes the Kubernetes nodes that could mount a volume.
type PendingVolume struct {
	// NodesUnknown is set if the operator may not read the volume or the nodes, or if the volume names no nodes.
	// IsRejectedOnlyForVolume then says whether the volume is stranded.
	NodesUnknown bool
	// StrandedSince is the time since which all those nodes have been gone or lost. It is zero while one is left.
	StrandedSince time.Time
}

// isPinnedByVolume reports whether an unschedulable pod can't return to its volume.
//
// The volume must be stranded for a whole timeout of its own. The member may have waited for hours for a full or
// cordoned node, and a short absence of that node must not cost its data.
func (p membershipPlanner) isPinnedByVolume(pod *corev1.Pod) bool {
	volume := p.o.PendingVolumes[p.o.UnscheduledVolume(pod.Name)]
	if volume.StrandedSince.IsZero() || p.isRecent(volume.StrandedSince) {
		return false
	}
	if p.hasUnprovenTemplate(pod) {
		// The template may fit no node, and an autoscaler may then have removed the idle nodes of the volume's zone.
		// A corrected spec would bring them back. The scheduler checks the volume only on nodes that fit the pod.
		return containsAny(schedulingFailure(pod).Message, volumeRejections)
	}
	return true
}

// IsRejectedOnlyForVolume reports whether the scheduler rejects every node that is up because of the pod's volume.
// The scheduler doesn't say which node has the volume. So any other reason, such as insufficient memory, may be all
// that keeps the pod from its data.
func IsRejectedOnlyForVolume(pod *corev1.Pod) bool {
	pinned := false
	for _, rejection := range schedulerRejections(pod) {
		if containsAny(rejection, volumeRejections) {
			pinned = true
		} else if !containsAny(rejection, lostNodeRejections) {
			return false
		}
	}
	return pinned
}

// describePendingVolume returns a suffix for the scheduler's message that says what happens to a member's volume.
func describePendingVolume(o *Observed, member string) string {
	name := o.UnscheduledVolume(member)
	volume, observed := o.PendingVolumes[name]
	switch {
	case !observed:
		return ""
	case !volume.StrandedSince.IsZero():
		return fmt.Sprintf(" No node can mount its volume %s since %s; spec.recovery.memberReplacement counts from then",
			name, volume.StrandedSince.UTC().Format(time.RFC3339))
	case !containsAny(schedulingFailure(o.Pods[member]).Message, volumeRejections):
		return ""
	case volume.NodesUnknown:
		return fmt.Sprintf(" The operator can't see the nodes of its volume %s; if they are gone for good, delete the pod and its PVC", name)
	}
	return fmt.Sprintf(" It waits for a node of its volume %s; if that node is gone for good, delete the Node", name)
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
	pod := o.Pods[member]
	claim := o.claimOf(member)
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
