package plan

import (
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file lists the failures that a new volume may fix, and measures how long each has lasted. A replacement
// deletes one copy of the data, so a member with any other problem keeps its volume.
//
// Each cause has its own clock. For example, a member may wait for hours for a node's maintenance, and then fail
// its first mount. The leader has missed it for hours, but the mount has failed for only a second.
// TestReplacementTimelines has a row for each reason why a member may be missing.

// failureCause is a failure that a new volume may fix. The zero value stands for every other state.
type failureCause int

const (
	causeNone failureCause = iota
	// causeClaimGone means that the PVC is missing or being deleted, so no volume is left to protect.
	causeClaimGone
	// causeVolumeLost means that the PVC's PersistentVolume was deleted. An admin may be about to create it again.
	causeVolumeLost
	// causeStranded means that no node can mount the volume, and that a new member would find a node.
	causeStranded
	// causeMountFails means that the pod has a node, but its volume doesn't attach or mount there.
	causeMountFails
	// causeCrashLoop means that the node program keeps exiting, although the pod has everything that it needs.
	causeCrashLoop
	// causeLogIncomplete means that the member has lost entries, and that the leader hasn't repaired its log.
	causeLogIncomplete
	// causeUnreachable stands for any container that runs on a working Kubernetes node. It is a failure only if the
	// member is silent, which isSilentTooLong checks.
	causeUnreachable
)

// Failures holds the current failure of each member that has one, by the member's name.
type Failures map[string]failure

// failure records since when the operator has seen one cause without a break.
type failure struct {
	cause failureCause
	// object is the UID of the pod or PVC that fails. Its successor gets a new clock.
	object types.UID
	since  time.Time
}

// TrackFailures returns the value for o.Failures, given the value from the previous observation.
//
// Kubernetes has no timestamp for most causes, so the caller keeps the result in memory. A restart of the operator
// or a failed read can thus delay a replacement, but never hasten it.
func TrackFailures(o *Observed, previous Failures) Failures {
	id, blocked := identify(o)
	if blocked != nil {
		return nil
	}
	p := membershipPlanner{o: o, id: id, view: deriveView(o, id.clusterID)}
	failures := Failures{}
	for ordinal := range int32(v1.MaxReplicas) {
		name := resources.PodName(o.Cluster.Name, ordinal)
		current := failure{cause: p.causeOf(name), since: o.Now}
		if current.cause == causeUnreachable && previous[name].cause == causeLogIncomplete && p.hasMissedPoll(name) {
			current.cause = causeLogIncomplete
		}
		switch current.cause {
		case causeNone, causeClaimGone, causeUnreachable:
			continue // See hasLastingFailure.
		case causeVolumeLost, causeStranded:
			current.object = o.claimOf(name).UID
		case causeMountFails, causeCrashLoop, causeLogIncomplete:
			current.object = o.Pods[name].UID
		}
		if before := previous[name]; before.cause == current.cause && before.object == current.object {
			current.since = before.since
		}
		failures[name] = current
	}
	return failures
}

// hasLastingFailure reports whether a member has a failure that a new volume may fix, and whether that failure has
// lasted for replacementTimeout.
func (p membershipPlanner) hasLastingFailure(name string) bool {
	cause := p.causeOf(name)
	pod := p.o.Pods[name]
	switch {
	case cause == causeNone:
		return false
	case cause == causeClaimGone:
		return true
	case cause == causeUnreachable:
		// The leader measures the silence, which may have begun for another reason, such as a node's outage.
		return !p.isRecent(lastStatusChange(pod))
	case cause == causeCrashLoop && ContainerRuns(pod):
		return false // This start may succeed.
	case cause == causeLogIncomplete && p.isRecent(startedAt(pod)):
		return false // The repair has begun again with this start.
	}
	tracked := p.o.Failures[name]
	return tracked.cause == cause && p.o.Now.Sub(tracked.since) >= p.replacementTimeout()
}

// causeOf returns the failure of a member that a new volume may fix.
func (p membershipPlanner) causeOf(name string) failureCause {
	pod := p.o.Pods[name]
	claim := p.o.claimOf(name)
	switch {
	case pod != nil && pod.DeletionTimestamp != nil:
		return causeNone // The Kubernetes node may be cut off, and the member intact.
	case pod != nil && p.awaitsRepair(pod):
		return causeLogIncomplete
	case isMissingOrDeleting(claim):
		return causeClaimGone
	case claim.Status.Phase == corev1.ClaimLost:
		return causeVolumeLost
	case pod == nil:
		return causeNone // The pod can't be created, such as for a quota. The same would stop the new member's pod.
	case isUnschedulable(pod) && p.isPinnedByVolume(pod):
		return causeStranded
	case isUnschedulable(pod) || p.hasOtherRemedy(pod):
		return causeNone
	case p.failsToMount(pod, claim):
		return causeMountFails
	case p.isInCrashLoop(pod):
		return causeCrashLoop
	case ContainerRuns(pod) && !isOnLostNode(pod):
		return causeUnreachable
	}
	return causeNone
}

// awaitsRepair reports whether a pod is unready because its member has lost entries that it acknowledged. Only a
// leader can send them, so time without a leader doesn't count.
func (p membershipPlanner) awaitsRepair(pod *corev1.Pod) bool {
	status := p.reportOf(pod.Name)
	hasLeader := p.view.leader != nil || p.o.LeaderSeenLately
	return status != nil && status.Faulty && !PodReady(pod) && hasLeader
}

// hasMissedPoll reports whether only a member's report is missing to say that it still awaits its repair. A member
// with a failing disk often answers late, and would never be replaced if each miss restarted its clock.
func (p membershipPlanner) hasMissedPoll(name string) bool {
	return p.reportOf(name) == nil && !PodReady(p.o.Pods[name]) && p.view.leader != nil
}

// failsToMount reports whether a pod's last warning event names its volume, as after a failed attachment or mount.
// An event about a missing Secret doesn't.
func (p membershipPlanner) failsToMount(pod *corev1.Pod, claim *corev1.PersistentVolumeClaim) bool {
	if ContainerRuns(pod) || claim.Spec.VolumeName == "" {
		return false
	}
	return strings.Contains(p.o.Warnings[pod.Name], `"`+claim.Spec.VolumeName+`"`)
}

// isInCrashLoop reports whether the node program keeps exiting. That includes the short runs between the exits.
func (p membershipPlanner) isInCrashLoop(pod *corev1.Pod) bool {
	status := nodeContainerStatus(pod)
	if status == nil {
		return false
	}
	ended := lastTermination(status)
	if ended == nil {
		return podProblem(pod).Reason == v1.ReasonCrashLooping
	}
	if !programExited(ended) || status.RestartCount < 1 {
		return false
	}
	if resources.MentionsConfigFile(terminationMessage(ended)) {
		return false // A new member would read the same setting, token or certificate.
	}
	if ContainerRuns(pod) {
		return p.isRecent(startedAt(pod))
	}
	return podProblem(pod).Reason == v1.ReasonCrashLooping || p.awaitsBackOff(pod, ended)
}

// backOffMax is the longest time for which a kubelet delays a container's restart, with a margin.
const backOffMax = 6 * time.Minute

// awaitsBackOff reports whether only the kubelet's delay seems to keep an exited container from its restart. The status
// may not say CrashLoopBackOff yet. It looks the same after an orderly reboot, while the pod lacks a Secret or its
// network.
func (p membershipPlanner) awaitsBackOff(pod *corev1.Pod, ended *corev1.ContainerStateTerminated) bool {
	warning := p.o.Warnings[pod.Name]
	hasOtherBlocker := warning != "" && !containsAny(warning, []string{"Back-off restarting", " probe "})
	return !hasOtherBlocker && p.o.Now.Sub(ended.FinishedAt.Time) < backOffMax
}

// isOnLostNode reports whether Kubernetes has marked a pod as unready because its kubelet is silent. The pod's
// container status is then outdated, and still says ready.
//
// No new pod can start before Kubernetes has removed this one. By then the node is back, or the volume can move, or
// it is stranded.
func isOnLostNode(pod *corev1.Pod) bool {
	ready := podCondition(pod, corev1.PodReady)
	markedUnready := ready.Status == corev1.ConditionFalse && ready.Reason != "ReadinessGatesNotReady"
	return markedUnready && podCondition(pod, corev1.ContainersReady).Status == corev1.ConditionTrue
}

// lastStatusChange returns when a pod was created, started its container, or last changed a condition.
func lastStatusChange(pod *corev1.Pod) time.Time {
	changed := latest(pod.CreationTimestamp.Time, startedAt(pod))
	for _, condition := range pod.Status.Conditions {
		changed = latest(changed, condition.LastTransitionTime.Time)
	}
	return changed
}
