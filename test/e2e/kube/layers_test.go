package kube

import (
	"fmt"
	"maps"
	"testing"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// rollOutStagingOnly runs staging and prod from one ConfigSet, with a ConfigChannel for each.
func (s *suite) rollOutStagingOnly(t *testing.T) {
	s.allowRestarts(t)
	s.loadWeb(t)
	w := &webFixture{fixture: s.newFixture(t, "layers")}
	w.store = w.namespace
	w.create(openSample(1, allNamespaces))
	w.awaitReason(v1.ConditionReady, v1.ReasonAllGood, "")
	w.watchPods()
	commit := func(staging, prod string) {
		w.create(w.keys(fmt.Sprintf("base/mode: base, staging/mode: %s, prod/mode: %s", staging, prod)))
		want := map[string]int{staging: 2, prod: 2}
		w.until(fmt.Sprint("pods with the modes ", want), func() (bool, any) {
			got := w.modes()
			return maps.Equal(got, want), got
		})
		for _, name := range []string{"staging", "prod"} {
			w.awaitField("configchannel/"+name, ".status.rollout.state", "completed")
			w.awaitExport(name, v1.ReasonSynced)
		}
	}
	w.createEnvironment("staging")
	w.createEnvironment("prod")
	commit("staging-1", "prod-1")

	want := w.environmentHistory("prod")
	commit("staging-2", "prod-1")
	if got := w.environmentHistory("prod"); got != want {
		t.Errorf("prod after a change to staging: got %s, want %s", got, want)
	}
	t.Log("prod is unchanged:", want)

	want = w.environmentHistory("staging")
	commit("staging-2", "prod-2")
	if got := w.environmentHistory("staging"); got != want {
		t.Errorf("staging after a change to prod: got %s, want %s", got, want)
	}
}

// createEnvironment applies a channel, an export and a Deployment of two pods, all with one name.
func (w *webFixture) createEnvironment(name string) {
	const channel = `prefix: app/, layers: [app/base/, app/%s/], steps: ["1", "100%%"], bake: 5s`
	const export = "format: Env, source: {channel: %[1]s}, restart: [{kind: Deployment, name: %[1]s}], rollout: {}"
	w.create(
		w.resource("ConfigChannel", name, fmt.Sprintf(channel, name)),
		w.resource("ConfigExport", name, fmt.Sprintf(export, name)),
		webWorkload("Deployment", name, 2, ""))
}

// environmentHistory names an environment's last rollout, and every pod that it has had, with its restarts.
func (w *webFixture) environmentHistory(name string) string {
	history := "rollout " + w.ctl("get", "configchannel", name, "--output=jsonpath={.status.rollout.id}")
	for _, pod := range w.pods(func(pod *corev1.Pod, _ bool) bool { return pod.Labels["app"] == name }) {
		restarts := int32(0)
		for _, container := range pod.Status.ContainerStatuses {
			restarts += container.RestartCount
		}
		history += fmt.Sprintf(", %s with %d restarts", pod.Name, restarts)
	}
	return history
}
