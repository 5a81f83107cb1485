package plan

import (
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// PodReady reports whether a pod is Ready and not terminating.
func PodReady(pod *corev1.Pod) bool {
	return !isGoneOrTerminating(pod) && podCondition(pod, corev1.PodReady).Status == corev1.ConditionTrue
}

func isGoneOrTerminating(pod *corev1.Pod) bool {
	return pod == nil || pod.DeletionTimestamp != nil
}

// nodeContainerStatus returns the status of the container that runs the Conclave node, or nil if the
// kubelet has reported none.
func nodeContainerStatus(pod *corev1.Pod) *corev1.ContainerStatus {
	for i := range pod.Status.ContainerStatuses {
		if pod.Status.ContainerStatuses[i].Name == resources.ContainerName {
			return &pod.Status.ContainerStatuses[i]
		}
	}
	return nil
}

// ContainerRuns reports whether the pod's status shows the node container as running. The status
// stays that way when the kubelet is cut off, so only false is certain.
func ContainerRuns(pod *corev1.Pod) bool {
	status := nodeContainerStatus(pod)
	return status != nil && status.State.Running != nil
}

// startedAt returns when the node container started, or the zero time if it isn't running.
func startedAt(pod *corev1.Pod) (since time.Time) {
	if ContainerRuns(pod) {
		since = nodeContainerStatus(pod).State.Running.StartedAt.Time
	}
	return since
}

// podImage returns the node container's image in the pod's spec.
func podImage(pod *corev1.Pod) string { return nodeImage(&pod.Spec) }

func nodeImage(spec *corev1.PodSpec) string {
	for i := range spec.Containers {
		if spec.Containers[i].Name == resources.ContainerName {
			return spec.Containers[i].Image
		}
	}
	return ""
}

// podCondition returns one of a pod's conditions, or the zero value.
func podCondition(pod *corev1.Pod, kind corev1.PodConditionType) corev1.PodCondition {
	for _, condition := range pod.Status.Conditions {
		if condition.Type == kind {
			return condition
		}
	}
	return corev1.PodCondition{}
}

// schedulingFailure returns a pod's PodScheduled condition if it is False, and otherwise the zero value.
func schedulingFailure(pod *corev1.Pod) corev1.PodCondition {
	condition := podCondition(pod, corev1.PodScheduled)
	if condition.Status != corev1.ConditionFalse {
		return corev1.PodCondition{}
	}
	return condition
}

func isUnschedulable(pod *corev1.Pod) bool { return schedulingFailure(pod).Type != "" }

// waitingReasons maps the kubelet's reasons for a waiting container to condition reasons.
var waitingReasons = map[string]string{
	"ErrImagePull":               v1.ReasonImagePullFailed,
	"ImagePullBackOff":           v1.ReasonImagePullFailed,
	"InvalidImageName":           v1.ReasonImagePullFailed,
	"ErrImageNeverPull":          v1.ReasonImagePullFailed,
	"ImageInspectError":          v1.ReasonImagePullFailed,
	"RegistryUnavailable":        v1.ReasonImagePullFailed,
	"CreateContainerConfigError": v1.ReasonPodRejected,
	"CreateContainerError":       v1.ReasonPodRejected,
	"RunContainerError":          v1.ReasonPodRejected,
	"CrashLoopBackOff":           v1.ReasonCrashLooping,
}

// podProblem explains why a pod isn't ready, with a reason of MembersReady. It leaves out text that
// keeps changing, such as back-off times, because each change would cause a status write.
func podProblem(pod *corev1.Pod) explanation {
	if status := nodeContainerStatus(pod); status != nil && status.State.Waiting != nil {
		switch reason := waitingReasons[status.State.Waiting.Reason]; reason {
		case v1.ReasonImagePullFailed:
			return explainf(reason, "pod %s can't pull image %q (%s)", pod.Name, podImage(pod), status.State.Waiting.Reason)
		case v1.ReasonPodRejected:
			return explainf(reason, "pod %s can't start its container (%s)%s",
				pod.Name, status.State.Waiting.Reason, waitingMessage(status.State.Waiting))
		case v1.ReasonCrashLooping:
			return explainf(reason, "pod %s is crash-looping%s", pod.Name, lastExit(status))
		}
	}
	if isUnschedulable(pod) {
		return explainf(v1.ReasonUnschedulable, "pod %s can't be scheduled: %s", pod.Name, schedulingFailure(pod).Message)
	}
	if pod.DeletionTimestamp != nil {
		return explainf(v1.ReasonMemberNotReady, "pod %s is terminating", pod.Name)
	}
	return explainf(v1.ReasonMemberNotReady, "pod %s isn't ready", pod.Name)
}

// waitingMessage returns the kubelet's message about a waiting container, as a message suffix. It
// omits the message of CreateContainerError, which differs with each attempt.
func waitingMessage(waiting *corev1.ContainerStateWaiting) string {
	if waiting.Message == "" || waiting.Reason == "CreateContainerError" {
		return ""
	}
	return ": " + waiting.Message
}

// lastTermination returns the container's latest termination, or nil if it never exited.
func lastTermination(status *corev1.ContainerStatus) *corev1.ContainerStateTerminated {
	if status.State.Terminated != nil {
		return status.State.Terminated
	}
	return status.LastTerminationState.Terminated
}

// programExited reports whether a container's program has ended by itself, or after a failed probe. The kubelet has
// other reasons for an OOM kill, for a program that it couldn't start, and for a reboot.
func programExited(ended *corev1.ContainerStateTerminated) bool {
	return ended.Reason == "Error" || ended.Reason == "Completed"
}

// isCrashing reports whether the node container is down again after at least one restart. An OOM kill
// doesn't count, because it says nothing about the member's data.
func isCrashing(pod *corev1.Pod) bool {
	status := nodeContainerStatus(pod)
	if status == nil || status.State.Running != nil || status.RestartCount < 1 {
		return false
	}
	ended := lastTermination(status)
	return ended != nil && ended.Reason != "OOMKilled"
}

// hasCorruptData reports whether the node keeps exiting because its data is corrupt beyond repair.
func hasCorruptData(pod *corev1.Pod) bool {
	return isCrashing(pod) && lastTermination(nodeContainerStatus(pod)).ExitCode == admin.ExitDamaged
}

// lastExit describes the container's last exit as a message suffix: the kubelet's reason, the exit
// code, and the node's own error if there is one.
func lastExit(status *corev1.ContainerStatus) string {
	ended := status.LastTerminationState.Terminated
	if ended == nil {
		return ""
	}
	text := fmt.Sprintf(" (last: %s, exit code %d)", ended.Reason, ended.ExitCode)
	if message := terminationMessage(ended); message != "" {
		text += ": " + message
		if resources.ReportsUnwritableVolume(message) {
			text += ". " + unwritableVolumeRemedy
		}
	}
	return text
}

// unwritableVolumeRemedy follows the error of a node that may not write its volume.
const unwritableVolumeRemedy = "The member may not write its volume. Use a StorageClass that applies fsGroup, " +
	"or give the volume's files to the pod's user, 65532 by default. See docs/troubleshooting.md#a-member-may-not-write-its-volume"

// terminationMessage returns the node's final error: the lines that start with "node: ". It skips
// the log lines before them, whose timestamps differ at each exit. If the program couldn't start at
// all, it returns the kubelet's message.
func terminationMessage(ended *corev1.ContainerStateTerminated) string {
	if ended.Reason == "StartError" || ended.Reason == "ContainerCannotRun" {
		return strings.TrimSpace(ended.Message)
	}
	var messages []string
	for line := range strings.Lines(ended.Message) {
		if message, ok := strings.CutPrefix(strings.TrimSpace(line), admin.ExitMessagePrefix); ok {
			messages = append(messages, message)
		}
	}
	return strings.Join(messages, "; ")
}

// startingTime is how long a pod may take to start before the operator looks up its events. Nearly
// all pods start sooner.
const startingTime = 30 * time.Second

// IsSlowToStart reports whether a scheduled pod hasn't started its container within startingTime,
// and its status names no cause. Only its events can then explain the delay.
func IsSlowToStart(pod *corev1.Pod, now time.Time) bool {
	if pod.Spec.NodeName == "" || pod.DeletionTimestamp != nil {
		return false
	}
	if now.Sub(pod.CreationTimestamp.Time) <= startingTime {
		return false
	}
	status := nodeContainerStatus(pod)
	if status == nil {
		return true
	}
	if ended := status.State.Terminated; ended != nil {
		// After a reboot, the container stays in this state until the kubelet has mounted the volumes again.
		return ended.Reason != "OOMKilled" && now.Sub(ended.FinishedAt.Time) > startingTime
	}
	return status.State.Waiting != nil && waitingReasons[status.State.Waiting.Reason] == ""
}
