package kubesim

import (
	"cmp"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// BackOffReset is the length of a run, in seconds, after which the kubelet forgets a container's back-off.
const BackOffReset = 600

// resyncSeconds is how often the kubelet looks at a pod without an event. Until then, a container in its back-off has
// the state Terminated, and not yet the reason CrashLoopBackOff.
const resyncSeconds = 60

// NextBackOff returns the seconds of back-off that follow an earlier back-off. A container's first restart has no
// back-off.
func NextBackOff(last int) int { return min(max(2*last, 10), 300) }

// Kubelet runs the containers of pods whose restart policy is Always.
type Kubelet struct {
	// Start is called when a container is about to start, and so reads its configuration. It returns why the container
	// must wait, or nil. Start itself may be nil.
	Start func(*corev1.Pod, *corev1.Container) *corev1.ContainerStateWaiting
	// Program says what a running container does. The kubelet asks at each step, so an outside event can change that.
	Program func(*corev1.Pod, *corev1.Container, *corev1.ContainerStatus) Program
}

// MissingConfigMap returns the state of a container whose variables come from a ConfigMap that doesn't exist.
func MissingConfigMap(name string) *corev1.ContainerStateWaiting {
	message := "configmap " + strconv.Quote(name) + " not found"
	return &corev1.ContainerStateWaiting{Reason: "CreateContainerConfigError", Message: message}
}

// IsReady reports whether a pod's condition Ready is true.
func IsReady(pod *corev1.Pod) bool {
	for i := range pod.Status.Conditions {
		if c := &pod.Status.Conditions[i]; c.Type == corev1.PodReady {
			return c.Status == corev1.ConditionTrue
		}
	}
	return false
}

func hasEnded(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodFailed || pod.Status.Phase == corev1.PodSucceeded
}

// StepPod updates a pod's status, and reports whether the pod was deleted and has now stopped. Each container makes
// at most one transition, so a step in each second gives the timing of a real kubelet.
func (k Kubelet) StepPod(pod *corev1.Pod, now time.Time) (isGone bool) {
	if pod.DeletionTimestamp != nil {
		return k.hasStopped(pod, now)
	}
	if hasEnded(pod) {
		return false
	}
	status := &pod.Status
	if status.StartTime == nil {
		admit(pod, now)
	}
	deadline := pod.Spec.ActiveDeadlineSeconds
	if deadline != nil && secondsSince(*status.StartTime, now) >= int(*deadline) {
		endAtDeadline(pod, now)
		return false
	}
	if status.Phase == corev1.PodPending && !k.initialize(pod, now) {
		return false
	}
	allReady := true
	allHaveRun := true
	for i := range pod.Spec.Containers {
		c := &status.ContainerStatuses[i]
		k.stepContainer(pod, &pod.Spec.Containers[i], c, now)
		allReady = allReady && c.Ready
		allHaveRun = allHaveRun && c.ContainerID != ""
	}
	if allHaveRun {
		status.Phase = corev1.PodRunning
	}
	setReady(pod, allReady, now)
	return false
}

// admit gives a pod its first status.
func admit(pod *corev1.Pod, now time.Time) {
	at := metav1.NewTime(now)
	reason := "ContainerCreating"
	if len(pod.Spec.InitContainers) > 0 {
		reason = "PodInitializing"
	}
	waiting := func(containers []corev1.Container) (statuses []corev1.ContainerStatus) {
		for _, c := range containers {
			state := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}
			statuses = append(statuses, corev1.ContainerStatus{Name: c.Name, State: state})
		}
		return statuses
	}
	pod.Status = corev1.PodStatus{
		Phase: corev1.PodPending, StartTime: &at,
		InitContainerStatuses: waiting(pod.Spec.InitContainers), ContainerStatuses: waiting(pod.Spec.Containers),
		Conditions: []corev1.PodCondition{
			{Type: corev1.PodReady, Status: corev1.ConditionFalse, LastTransitionTime: at},
			{Type: corev1.PodScheduled, Status: corev1.ConditionTrue, LastTransitionTime: at},
		},
	}
}

func setReady(pod *corev1.Pod, isReady bool, now time.Time) {
	want := corev1.ConditionFalse
	if isReady {
		want = corev1.ConditionTrue
	}
	for i := range pod.Status.Conditions {
		if c := &pod.Status.Conditions[i]; c.Type == corev1.PodReady && c.Status != want {
			c.Status = want
			c.LastTransitionTime = metav1.NewTime(now)
		}
	}
}

// initialize steps the first init container that hasn't succeeded, and reports whether all have.
func (k Kubelet) initialize(pod *corev1.Pod, now time.Time) bool {
	for i := range pod.Spec.InitContainers {
		c := &pod.Status.InitContainerStatuses[i]
		if !c.Ready {
			k.stepContainer(pod, &pod.Spec.InitContainers[i], c, now)
		}
		c.Ready = c.State.Terminated != nil && c.State.Terminated.ExitCode == 0
		if !c.Ready {
			return false
		}
	}
	return true
}

func (k Kubelet) stepContainer(pod *corev1.Pod, spec *corev1.Container, c *corev1.ContainerStatus, now time.Time) {
	if c.State.Running == nil {
		k.start(pod, spec, c, now)
		return
	}
	program := k.Program(pod, spec, c)
	age := secondsSince(c.State.Running.StartedAt, now)
	c.Ready = program.isReady(age)
	if program.Exit > 0 && age >= program.Exit {
		terminate(c, program.Code, now)
	}
}

func terminate(c *corev1.ContainerStatus, code int32, now time.Time) {
	end := &corev1.ContainerStateTerminated{
		ExitCode: code, Reason: "Error", StartedAt: c.State.Running.StartedAt, FinishedAt: metav1.NewTime(now),
	}
	if code == 0 {
		end.Reason = "Completed"
	}
	c.State = corev1.ContainerState{Terminated: end}
	c.Ready = false
}

// start starts a container once its back-off has passed. A real kubelet remembers the next back-off in memory, and
// this one in the container's ID.
func (k Kubelet) start(pod *corev1.Pod, spec *corev1.Container, c *corev1.ContainerStatus, now time.Time) {
	last := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
	nextBackOff := 0
	if last != nil {
		backOff, _ := strconv.Atoi(c.ContainerID)
		if secondsSince(last.StartedAt, last.FinishedAt.Time) > BackOffReset {
			backOff = 0
		}
		waited := secondsSince(last.FinishedAt, now)
		if waited >= min(backOff, resyncSeconds) {
			c.LastTerminationState = corev1.ContainerState{Terminated: last}
			c.State = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
		}
		if waited < backOff {
			return
		}
		nextBackOff = NextBackOff(backOff)
	}
	if k.Start != nil {
		if waiting := k.Start(pod, spec); waiting != nil {
			c.State.Waiting = waiting
			return
		}
	}
	if last != nil {
		c.RestartCount++
	}
	c.ContainerID = strconv.Itoa(nextBackOff)
	c.State = corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(now)}}
}

// endAtDeadline ends a pod that has exceeded its activeDeadlineSeconds. Its programs exit cleanly.
func endAtDeadline(pod *corev1.Pod, now time.Time) {
	pod.Status.Phase = corev1.PodFailed
	pod.Status.Reason = "DeadlineExceeded"
	for _, statuses := range [][]corev1.ContainerStatus{pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses} {
		for i := range statuses {
			if statuses[i].State.Running != nil {
				terminate(&statuses[i], 0, now)
			}
		}
	}
	setReady(pod, false, now)
}

// hasStopped reports whether the programs of a deleted pod have ended. Its DeletionTimestamp is the time of the
// deletion, without the grace period that an API server adds.
func (k Kubelet) hasStopped(pod *corev1.Pod, now time.Time) bool {
	waited := secondsSince(*pod.DeletionTimestamp, now)
	for i := range pod.Status.ContainerStatuses {
		c := &pod.Status.ContainerStatuses[i]
		if c.State.Running != nil && waited < k.Program(pod, &pod.Spec.Containers[i], c).Stop {
			return false
		}
	}
	return true
}

func secondsSince(start metav1.Time, now time.Time) int { return int(now.Unix() - start.Unix()) }
