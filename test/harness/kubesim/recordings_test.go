package kubesim

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// recordedSeconds is the length of each recording.
const recordedSeconds = 110

// recordedPod is a kind of pod whose statuses from a real kubelet are in testdata.
type recordedPod struct {
	name string
	app  Program
	// init is the program of an init container, or nil.
	init *Program
	// deadline is the pod's activeDeadlineSeconds, or nil.
	deadline       *int64
	lacksConfigMap bool
}

var recordedPods = []recordedPod{
	{name: "slow-start", app: ReadyAt(15)},
	{name: "never-ready"},
	{name: "flapping", app: Program{Flips: []int{5, 25}, Period: 40}},
	{name: "crash-loop", app: Program{Exit: 3, Code: 1}},
	{name: "late-crash", app: ReadyAt(5).Exiting(25, 2)},
	{name: "exits-by-design", app: ReadyAt(5).Exiting(25, 0)},
	{name: "init-works", app: ReadyAt(5), init: &Program{Exit: 12}},
	{name: "init-times-out", app: ReadyAt(5), init: &Program{Exit: 12, Code: 3}},
	{name: "init-hangs", app: ReadyAt(5), init: &Program{}},
	{name: "deadline", app: ReadyAt(5), deadline: new(int64(30))},
	{name: "missing-configmap", app: ReadyAt(5), lacksConfigMap: true},
}

func (r *recordedPod) file() string { return filepath.Join("testdata", r.name+".txt") }

// change is a new status of a pod, and its seconds since the pod's creation.
type change struct {
	second int
	status string
}

// describe returns the parts of a pod's status that the operator reads, without their times.
func describe(pod *corev1.Pod) string {
	text := strings.TrimSpace(fmt.Sprint(pod.Status.Phase, " ", pod.Status.Reason))
	if IsReady(pod) {
		text += ", ready"
	}
	for _, statuses := range [][]corev1.ContainerStatus{pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses} {
		for _, c := range statuses {
			text += fmt.Sprintf("; %s %s, restarts %d", c.Name, describeState(c.State), c.RestartCount)
			if c.LastTerminationState.Terminated != nil {
				text += ", last " + describeState(c.LastTerminationState)
			}
			if c.Ready {
				text += ", ready"
			}
		}
	}
	return text
}

func describeState(state corev1.ContainerState) string {
	switch {
	case state.Terminated != nil:
		return fmt.Sprintf("exited %d (%s)", state.Terminated.ExitCode, state.Terminated.Reason)
	case state.Waiting != nil:
		return "waits (" + state.Waiting.Reason + ")"
	}
	return "runs"
}

// withChange appends a pod's status if it is new.
func withChange(changes []change, second int, pod *corev1.Pod) []change {
	status := describe(pod)
	if len(changes) > 0 && changes[len(changes)-1].status == status {
		return changes
	}
	return append(changes, change{second, status})
}

func (r *recordedPod) simulate(seconds int) (changes []change) {
	kubelet := Kubelet{
		Start: func(*corev1.Pod, *corev1.Container) *corev1.ContainerStateWaiting {
			if r.lacksConfigMap {
				return MissingConfigMap("missing")
			}
			return nil
		},
		Program: func(_ *corev1.Pod, c *corev1.Container, _ *corev1.ContainerStatus) Program {
			if c.Name == "init" {
				return *r.init
			}
			return r.app
		},
	}
	pod := r.manifest()
	for second := range seconds {
		kubelet.StepPod(pod, time.Unix(int64(second), 0))
		changes = withChange(changes, second, pod)
	}
	return changes
}

func (r *recordedPod) readRecording(t *testing.T) (changes []change) {
	data, err := os.ReadFile(r.file())
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(data)) {
		number, status, _ := strings.Cut(strings.TrimSpace(line), " ")
		second, err := strconv.Atoi(number)
		if err != nil {
			t.Fatalf("%s: %v", r.file(), err)
		}
		changes = append(changes, change{second, status})
	}
	return changes
}

// period is a status and its length in seconds. The length of the last status is unknown, and 0.
type period struct {
	status  string
	seconds int
}

// lastingPeriods omits the statuses that last at most 2 s, and the first wait for a container. Whether a real kubelet
// reports those depends on chance.
func lastingPeriods(changes []change) (periods []period) {
	for i, c := range changes {
		isLast := i == len(changes)-1
		isCreating := i == 0 && !strings.Contains(c.status, " runs")
		switch {
		case isLast:
			periods = append(periods, period{status: c.status})
		case !isCreating && changes[i+1].second-c.second > 2:
			periods = append(periods, period{c.status, changes[i+1].second - c.second})
		}
	}
	return periods
}

// matches reports whether a simulated period fits a real one. A real kubelet may end a back-off later.
func (p period) matches(recorded period) bool {
	const slack = 3 // Creating a container takes up to 3 s, and a deadline includes that time.
	longest := p.seconds + slack
	isBackOff := !strings.Contains(p.status, " runs")
	if isBackOff {
		longest = p.seconds*3/2 + slack
	}
	hasSimilarLength := p.seconds-slack <= recorded.seconds && recorded.seconds <= longest
	return p.status == recorded.status && (recorded.seconds == 0 || hasSimilarLength)
}

func TestKubeletMatchesRecordings(t *testing.T) {
	if *record {
		recordAll(t)
	}
	for _, r := range recordedPods {
		t.Run(r.name, func(t *testing.T) {
			recorded := lastingPeriods(r.readRecording(t))
			simulated := lastingPeriods(r.simulate(2 * recordedSeconds))
			if len(recorded) == 0 || len(simulated) < len(recorded) {
				t.Fatalf("the simulated statuses are %v, want %v", simulated, recorded)
			}
			for i, want := range recorded {
				if !simulated[i].matches(want) {
					t.Errorf("simulated status %d is %+v, want %+v", i, simulated[i], want)
				}
			}
		})
	}
}
