package kube

import (
	"context"
	"os"
	"regexp"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	conclave "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// comparisonRows measure the results in docs/understand/comparison.md.
var comparisonRows = []row{
	{name: "compare with Reloader", tier: tier.Release, needs: anOperator | nodeControl, run: (*suite).compareTools},
}

const (
	comparedPods = 4
	// comparedAtOnce limits the concurrent cases. With more, two slow cores can't replace the pods within a window.
	comparedAtOnce = 4
)

// deployTool is a way to bring a change to a Deployment.
type deployTool string

const (
	// byChecksum changes the ConfigMap and an annotation of the pods, as Helm charts do.
	byChecksum deployTool = "checksum"
	// byMinReady is like byChecksum, with a minReadySeconds that equals Conclave's bake.
	byMinReady deployTool = "minReadySeconds"
	// byHashedName creates a ConfigMap for each content, as kustomize does.
	byHashedName deployTool = "hashed name"
	byReloader   deployTool = "Reloader"
	byConclave   deployTool = "Conclave"
)

// comparedChange is a change, and the effect that it must have with each tool.
type comparedChange struct {
	name string
	// mode is the program's mode after the change. It was "good" before, unless the change rotates.
	mode string
	// rotates changes only the password. The database refuses the old one at once.
	rotates bool
	// drains deletes two of the first pods in the middle of the window.
	drains bool
	// window is how long the test watches. At 0, it watches until the change has had its effect.
	window time.Duration
	// channel has further fields of the ConfigChannel.
	channel string
	want    map[deployTool]effect
}

// effect is what a change has done to the Deployment's own pods and to their client.
type effect struct {
	// arrived is set if all pods were replaced and ready at some time.
	arrived bool
	// crashed counts the pods that have crashed.
	crashed int
	// readyAfterDrain counts the ready pods at the end, if the change drains.
	readyAfterDrain int
	failures        failurePattern
	// verdict is the final state of the change's first rollout in Conclave.
	verdict conclave.RolloutState
}

// failurePattern says when requests fail.
type failurePattern string

const (
	failNever     failurePattern = "never"
	failForAWhile failurePattern = "for a while"
	failToTheEnd  failurePattern = "to the end"
	// failByChance matches any pattern: requests may miss the moment in which a pod is down.
	failByChance failurePattern = "by chance"
)

// withdrawnByConclave returns the expected effects of a change that Conclave withdraws: own with Conclave, and
// others with the other tools.
func withdrawnByConclave(others, own effect) map[deployTool]effect {
	own.verdict = conclave.RolloutWithdrawn
	return map[deployTool]effect{byChecksum: others, byMinReady: others, byReloader: others, byConclave: own}
}

// deliveredByAll expects the change to reach every pod with each tool.
func deliveredByAll(others effect) map[deployTool]effect {
	others.arrived = true
	own := others
	own.verdict = conclave.RolloutCompleted
	return map[deployTool]effect{byChecksum: others, byMinReady: others, byReloader: others, byConclave: own}
}

// comparedChanges lists the changes, the slowest first.
var comparedChanges = []comparedChange{
	{
		name: "crash after 4 minutes",
		mode: "latent",
		want: deliveredByAll(effect{crashed: comparedPods, failures: failByChance}),
	},
	{name: "password", mode: "login", rotates: true, want: deliveredByAll(effect{failures: failForAWhile})},
	{name: "probed password", mode: "probed", rotates: true, want: deliveredByAll(effect{failures: failForAWhile})},
	{name: "good", mode: "better", want: deliveredByAll(effect{failures: failNever})},
	{name: "errors", mode: "errors", want: deliveredByAll(effect{failures: failToTheEnd})},
	{
		name: "checked errors", mode: "errors", channel: errorsCheck,
		want: map[deployTool]effect{byConclave: {failures: failForAWhile, verdict: conclave.RolloutWithdrawn}},
	},
	{
		name: "crash after 30 s", mode: "late", window: 2 * time.Minute,
		want: map[deployTool]effect{
			byChecksum: {arrived: true, crashed: comparedPods, failures: failByChance},
			byReloader: {arrived: true, crashed: comparedPods, failures: failByChance},
			// The default strategy starts two new pods at once.
			byMinReady: {crashed: 2, failures: failByChance},
			byConclave: {failures: failByChance, verdict: conclave.RolloutWithdrawn},
		},
	},
	{
		name: "unready", mode: "unready", drains: true, window: 2 * time.Minute, channel: "timeout: 60s",
		want: withdrawnByConclave(effect{readyAfterDrain: 1, failures: failNever}, effect{
			readyAfterDrain: comparedPods, failures: failNever,
		}),
	},
	{
		name: "crash", mode: "crash", drains: true, window: 2 * time.Minute,
		want: map[deployTool]effect{
			// Two pods of the update crash, and so do the two that replace the deleted ones.
			byChecksum:   {crashed: 4, readyAfterDrain: 1, failures: failNever},
			byReloader:   {crashed: 4, readyAfterDrain: 1, failures: failNever},
			byMinReady:   {crashed: 4, readyAfterDrain: 1, failures: failNever},
			byHashedName: {crashed: 2, readyAfterDrain: 3, failures: failNever},
			byConclave:   {readyAfterDrain: comparedPods, failures: failNever, verdict: conclave.RolloutWithdrawn},
		},
	},
}

// compareTools makes each change with each tool, in a namespace of its own.
func (s *suite) compareTools(t *testing.T) {
	tier.Program(t, "prometheus", "Debian: prometheus")
	s.installReloader(t)
	s.allowRestarts(t)
	s.loadWeb(t)
	store := s.newFixture(t, "compared")
	w := &webFixture{
		fixture:        store,
		store:          store.namespace,
		targets:        store.startPrometheus(),
		requestTimeout: 2 * time.Second,
	}
	store.create(sizedSample(3, allNamespaces))
	store.connect()
	s.run(t, "kubectl", "--namespace=default", "rollout", "status", "deployment/reloader-reloader")

	var scenarios []webScenario
	for _, change := range comparedChanges {
		for _, tool := range []deployTool{byConclave, byChecksum, byMinReady, byReloader, byHashedName} {
			if _, compared := change.want[tool]; !compared {
				continue
			}
			scenarios = append(scenarios, webScenario{change.name + " by " + string(tool), func(own *webFixture) {
				c := &comparisonFixture{webFixture: own, storeFixture: store, change: change, tool: tool}
				c.runChange()
			}})
		}
	}
	w.runScenarios(t, comparedAtOnce, scenarios)
	w.noteMemory("default", client.MatchingLabels{"app": "reloader-reloader"})
	w.noteMemory(operatorNamespace, client.MatchingLabels{"app.kubernetes.io/name": "conclave-operator"})
	w.noteMemory(store.namespace, nil)
}

// installReloader applies Reloader's own manifest, and changes only the image's name.
func (s *suite) installReloader(t *testing.T) {
	file := os.Getenv(variableReloader)
	manifest, err := os.ReadFile(file)
	if err != nil {
		tier.Missing(t, "needs %s; test/e2e/kube.sh provides it: %v", variableReloader, err)
	}
	t.Cleanup(func() {
		t.Log(s.try(context.WithoutCancel(t.Context()), "", "kubectl", "delete", "--ignore-not-found", "--filename", file))
	})
	local := regexp.MustCompile(`image: \S+`).ReplaceAllString(string(manifest), "image: reloader:e2e")
	if _, err := s.try(t.Context(), local, "kubectl", "apply", "--filename=-"); err != nil {
		t.Fatal(err)
	}
}

// noteMemory notes the peak resident memory of a tool's pods. A restart would have spoiled the comparison.
func (w *webFixture) noteMemory(namespace string, labels client.MatchingLabels) {
	var pods corev1.PodList
	w.must(w.client.List(w.t.Context(), &pods, client.InNamespace(namespace), labels))
	for _, pod := range pods.Items {
		if !podReady(&pod) || hasRestarted(&pod) {
			w.t.Errorf("%s is unready or has restarted: %+v", pod.Name, pod.Status.ContainerStatuses)
			continue
		}
		w.note("peak resident memory of %s: %s", pod.Name, podProcessField(w.t, &pod, "VmHWM"))
	}
}
