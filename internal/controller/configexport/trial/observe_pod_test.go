package trial

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// observeTrialPod returns a pod of the trial web-trial, which was created at second 0 and has a readiness gate.
func observeTrialPod(t *testing.T, status string) *Pod {
	t.Helper()
	pod := parse[corev1.Pod](t, `{metadata: {name: p, ownerReferences: [{controller: true}]},
  spec: {readinessGates: [{conditionType: gate}]}, status: {`+status+`}}`)
	pod.CreationTimestamp.Time = at(0)
	set := parse[appsv1.ReplicaSet](t, `{metadata: {name: web-trial}}`)
	return &ObserveTrial(set, []corev1.Pod{*pod}).Pods[0]
}

func TestObservePodBlocked(t *testing.T) {
	waiting := func(reason string) string {
		return `phase: Pending, containerStatuses: [{name: app, state: {waiting: {reason: ` + reason + `}}}]`
	}
	configError := func(message string) string { return waiting("CreateContainerConfigError, message: " + message) }
	withInit := func(state string) string {
		return waiting("PodInitializing") + `, initContainerStatuses: [{name: init, state: {` + state + `}}]`
	}
	withGate := func(status string) string {
		return `conditions: [{type: ContainersReady, status: "True"}, {type: gate, status: ` + status + `}]`
	}
	for name, c := range map[string]struct {
		status string
		now    int
		want   podState
	}{
		"a usual creation":         {waiting("ContainerCreating"), 29, podStarting},
		"a slow creation":          {waiting("ContainerCreating"), 30, podBlocked},
		"no report of the kubelet": {`phase: Pending`, 60, podBlocked},
		"an unrelated Secret":      {configError(`secret "tls" not found`), 60, podBlocked},
		"an unrelated key":         {configError("couldn't find key A in Secret shop/tls"), 60, podBlocked},
		"a key of the candidate":   {configError("couldn't find key A in ConfigMap shop/web-trial"), 1, podFailing},
		"a refusal of the runtime": {waiting("CreateContainerError"), 60, podFailing},
		"a pull after the init":    {withInit("terminated: {exitCode: 0}"), 60, podBlocked},
		"a hanging init container": {withInit("running: {}"), 60, podFailing},
		"a failed init container":  {withInit("terminated: {exitCode: 1}"), 60, podFailing},
		"a lost node with a gate":  {withGate(`"True"`), 60, podBlocked},
		"a closed gate":            {withGate(`"False"`), 60, podFailing},
		"a gate that just opened":  {withGate(`"True", lastTransitionTime: "2001-09-09T01:46:45Z"`), 5, podStarting},
	} {
		got, _ := observeTrialPod(t, c.status).classify(podCriteria{now: at(c.now), timeout: 20 * time.Second})
		if got != c.want {
			t.Errorf("%s: got state %d, want %d", name, got, c.want)
		}
	}
}

func TestObservePodForgottenInitRun(t *testing.T) {
	const restarted = `conditions: [{type: Ready, status: "True"}],
  initContainerStatuses: [{name: init, restartCount: 1, state: {terminated: {exitCode: 0}}}]`
	recorded := baselineExitsOf(new(Workload), observeTrialPod(t, restarted), at(60), 0)
	failing := observeTrialPod(t, `initContainerStatuses: [{name: init, state: {terminated: {exitCode: 2}}}]`)
	if got := recorded.lastCrash(failing); got != nil {
		t.Errorf("with the habits %+v: got the crash %+v, want none", recorded, got)
	}
	rebooted := observeTrialPod(t, restarted+`, containerStatuses: [{lastState: {terminated: {reason: Unknown}}}]`)
	if len(rebooted.Exits) > 0 {
		t.Errorf("after a node's restart: got the exits %+v, want none", rebooted.Exits)
	}
}
