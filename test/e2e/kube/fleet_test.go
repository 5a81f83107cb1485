package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

const (
	fleetPods  = 4
	fleetSteps = 3
	fleetBake  = 80 * time.Second
	// fleetTimeout covers all bakes, each twice, and the longest crash back-off.
	fleetTimeout = 2*fleetSteps*fleetBake + 5*time.Minute
)

// rollOutInChangingFleets runs its scenarios side by side, each in its own namespace.
func (s *suite) rollOutInChangingFleets(t *testing.T) {
	s.loadApp(t)
	var running sync.WaitGroup
	var mu sync.Mutex
	for name, run := range map[string]func(*fleet) (result string){
		"image-rolling":  func(f *fleet) string { return f.shipImageWithItsKey("RollingUpdate") },
		"image-recreate": func(f *fleet) string { return f.shipImageWithItsKey("Recreate") },
		"restarts":       (*fleet).restartInEachStep,
		"drain":          (*fleet).drainTheLeadersNode,
		"zero":           (*fleet).scaleToZeroAndBack,
		"revert":         (*fleet).revertInCrashBackOff,
	} {
		running.Go(func() { // t.Parallel would run only as many as there are cores.
			t.Run(name, func(t *testing.T) {
				result := run(&fleet{fixture: &fixture{suite: s, t: t}, name: name})
				mu.Lock()
				defer mu.Unlock()
				s.recordMeasurement(name, result)
			})
		})
	}
	running.Wait()
}

// A fleet is a Deployment of testdata/app on the channel "live".
type fleet struct {
	*fixture
	name, deployment string
	// prefix is what the application prints before its greeting.
	prefix string
	// lastLogged is the rollout's state as last logged.
	lastLogged string
	// committed is the time of the last commit.
	committed time.Time
}

// program returns agent-program.yaml for testdata/app.
func (f *fleet) program(edits ...string) string {
	return f.configSample("agent-program.yaml", append([]string{
		"curlimages/curl:8.17.0", "conclave-app:e2e", `[sh, -c, 'echo "$GREETING"; exec sleep 365d']`, "[/app]",
		"# - --probe", "- --probe", "/readyz, port: 8403", "/healthz, port: 8080",
	}, edits...)...)
}

// sidecar returns agent.yaml for testdata/app, which drains for longer than three probes take.
func (f *fleet) sidecar() string {
	return f.configSample("agent.yaml",
		"- --prefix=app/", "- --prefix=app/\n        - --channel=live\n        - --probe=http://127.0.0.1:8080/healthz",
		"{prefix: app/}", "{prefix: app/, channel: live}", "  selector:",
		fmt.Sprintf("  replicas: %d\n  selector:", fleetPods),
		"curlimages/curl:8.17.0", "conclave-app:e2e\n        env: [{name: DRAIN, value: 25s}]", "- sh\n", "- /app\n")
}

// start starts a store, the channel and the pods. The pods are from agent.yaml if sidecar is set, and otherwise
// from agent-program.yaml.
func (f *fleet) start(members int, sidecar bool) {
	f.fixture = f.newConfigFixture(f.t, f.name, members)
	f.put("/v1/access/"+f.namespace, fmt.Sprintf(
		`{"rules": [{"who": ["serviceaccount:%s/reader", "serviceaccount:%[1]s/server"], "may": ["read"], "keys": ["app/"]}]}`, f.namespace))
	f.create(fmt.Sprintf(`{apiVersion: conclave.dev/v1, kind: ConfigChannel, metadata: {name: live},
  spec: {cluster: {name: cfg}, prefix: app/, steps: ["1", "50%%", "100%%"], bake: %v}}`, fleetBake))
	f.awaitChannel(v1.ReasonSynced, "1")
	if f.deployment = "server"; sidecar {
		f.deployment, f.prefix = "reader", "greeting: "
		f.create(f.sidecar())
	} else {
		f.create(f.program())
	}
	f.t.Cleanup(func() {
		if f.t.Failed() {
			f.t.Log(f.try(context.WithoutCancel(f.t.Context()), "", "kubectl", "--namespace", f.namespace,
				"logs", "--prefix", "--all-containers", "--tail=25", "--selector=app.kubernetes.io/name="+f.deployment))
			f.t.Log(f.get(context.WithoutCancel(f.t.Context()), "/v1/readers/"+f.namespace, new(any)))
		}
	})
	f.awaitGreeting("hello")
}

func (f *fleet) awaitGreeting(greeting string) {
	f.t.Helper()
	f.awaitFleet("every pod to be ready", func(pods []corev1.Pod) bool {
		return len(pods) == fleetPods && countReady(pods) == fleetPods
	})
	f.awaitPods(f.deployment, slices.Repeat([]string{"true " + f.prefix + greeting}, fleetPods)...)
}

// commit applies a greeting, and other manifests with it.
func (f *fleet) commit(greeting string, others ...string) {
	f.committed = time.Now()
	f.create(append(others, f.configSample("configset.yaml", "hello", greeting))...)
}

func (f *fleet) elapsed() time.Duration { return time.Since(f.committed).Round(time.Second) }

// get decodes the reply of any member.
func (f *fleet) get(ctx context.Context, path string, into any) (reply string, err error) {
	for _, member := range f.members {
		attempt, cancel := context.WithTimeout(ctx, 5*time.Second)
		reply, err = send(attempt, member, f.ca, f.adminToken, "GET "+path, "")
		cancel()
		if body, ok := strings.CutPrefix(reply, "200 "); ok {
			return reply, json.Unmarshal([]byte(body), into)
		}
	}
	return reply, fmt.Errorf("GET %s: %s: %w", path, reply, err)
}

// awaitRollout waits until the last commit's rollout meets a condition. A withdrawal fails the test.
func (f *fleet) awaitRollout(what string, met func(*store.Rollout) bool) (rollout *store.Rollout) {
	f.t.Helper()
	f.await(f.t, what, fleetTimeout, func(ctx context.Context) (bool, any) {
		time.Sleep(time.Second)
		var channel store.Channel
		_, err := f.get(ctx, "/v1/channels/"+f.namespace+"/live", &channel)
		if rollout = channel.Rollout; err != nil || rollout == nil || rollout.Started.Before(f.committed) {
			return false, err
		}
		line := fmt.Sprint(rollout.State, " in step ", rollout.Step, ": ", rollout.Reason)
		if rollout.Progress != nil {
			line += rollout.Progress.Waiting
		}
		if line != f.lastLogged {
			f.lastLogged = line
			f.t.Log(f.name, f.elapsed(), line)
		}
		if rollout.State != store.RolloutRunning && !met(rollout) {
			f.t.Fatalf("waiting for %s, but the rollout is %s", what, line)
		}
		return met(rollout), line
	})
	return rollout
}

func (f *fleet) awaitBake(step int) *store.Rollout {
	f.t.Helper()
	return f.awaitRollout(fmt.Sprint("the bake of step ", step), func(r *store.Rollout) bool {
		return r.Step == step && r.Progress != nil && r.Progress.BakeLeftMillis > 0 && len(r.Progress.Readers) > 0
	})
}

// awaitCompletion waits until the rollout has completed, and every pod and the resource show it.
func (f *fleet) awaitCompletion(greeting, generation string) string {
	f.t.Helper()
	rollout := f.awaitRollout("completion", func(r *store.Rollout) bool { return r.State == store.RolloutCompleted })
	result := fmt.Sprintf("completed after %v: %s", f.elapsed(), rollout.Reason)
	f.awaitGreeting(greeting)
	f.awaitChannel(v1.ReasonSynced, generation)
	return result
}

func (f *fleet) awaitFleet(what string, met func([]corev1.Pod) bool) {
	f.t.Helper()
	f.await(f.t, what, fleetTimeout, func(ctx context.Context) (bool, any) {
		time.Sleep(time.Second / 2)
		var pods corev1.PodList
		err := f.client.List(ctx, &pods, client.InNamespace(f.namespace),
			client.MatchingLabels{"app.kubernetes.io/name": f.deployment})
		return err == nil && met(pods.Items), fmt.Sprint(countReady(pods.Items),
			" of ", len(pods.Items), " pods are ready; ", err)
	})
}

func countReady(pods []corev1.Pod) (n int) {
	for i := range pods {
		if podReady(&pods[i]) && pods[i].DeletionTimestamp == nil {
			n++
		}
	}
	return n
}

// shipImageWithItsKey commits an image that crashes without a key, and that key.
func (f *fleet) shipImageWithItsKey(strategy string) string {
	f.start(1, false)
	f.commit("hello\n    feature: enabled",
		f.program("conclave-app:e2e", "conclave-app:next\n        env: [{name: NEEDS, value: FEATURE}]",
			"  selector:", "  strategy: {type: "+strategy+"}\n  selector:"))
	fewest := fleetPods
	f.awaitFleet("the update to end", func(pods []corev1.Pod) bool {
		fewest = min(fewest, countReady(pods))
		return len(pods) == fleetPods && countReady(pods) == fleetPods &&
			!slices.ContainsFunc(pods, func(pod corev1.Pod) bool { return pod.Spec.Containers[0].Image != "conclave-app:next" })
	})
	updated := f.elapsed()
	if strategy == "RollingUpdate" && (fewest < 2 || updated >= fleetSteps*fleetBake) {
		f.t.Errorf("%d pods were ready at worst, and the update took %v; want at least 2, and less than the bakes", fewest, updated)
	}
	return fmt.Sprintf("updated after %v, with at least %d pods ready; %s",
		updated, fewest, f.awaitCompletion("hello", "2"))
}

// restartInEachStep uses sidecars, whose probes fail while their pods drain.
func (f *fleet) restartInEachStep() string {
	f.start(1, true)
	f.commit("welcome")
	for step := 1; step <= fleetSteps; step++ {
		f.awaitBake(step)
		f.ctl("rollout", "restart", "deployment/"+f.deployment)
	}
	return f.awaitCompletion("welcome", "2")
}

// drainTheLeadersNode evicts the leader together with a pod that runs the candidate.
func (f *fleet) drainTheLeadersNode() string {
	f.start(3, false)
	f.commit("welcome")
	f.awaitBake(fleetSteps) // Every pod has the candidate.
	leader := f.pod(f.t, f.namespace, f.connect().Leader)
	node, evicted := leader.Spec.NodeName, map[string]bool{}
	f.awaitFleet("the pods", func(pods []corev1.Pod) bool {
		for _, pod := range pods {
			if pod.Spec.NodeName == node {
				evicted[pod.Name] = true
			}
		}
		return true
	})
	if len(evicted) == 0 {
		f.t.Fatalf("no reader runs on %s", node)
	}
	uncordon := func() { _, _ = f.try(context.WithoutCancel(f.t.Context()), "", "kubectl", "uncordon", node) }
	f.t.Cleanup(uncordon)
	f.ctl("label", "pods", "--all", "drained=true") // The other scenarios keep their pods.
	f.ctl("drain", node, "--delete-emptydir-data", "--pod-selector=drained=true", "--timeout=100s")
	uncordon()
	return fmt.Sprintf("evicted %s and %s; %s",
		leader.Name, slices.Sorted(maps.Keys(evicted)), f.awaitCompletion("welcome", "2"))
}

// scaleToZeroAndBack leaves the rollout without readers for longer than the policy's silence.
func (f *fleet) scaleToZeroAndBack() string {
	f.start(1, false)
	f.commit("welcome")
	f.awaitBake(2)
	f.ctl("scale", "deployment/"+f.deployment, "--replicas=0")
	f.awaitFleet("no pod", func(pods []corev1.Pod) bool { return len(pods) == 0 })
	emptied := time.Now()
	f.awaitRollout("the pause to end", func(r *store.Rollout) bool {
		return r.State == store.RolloutRunning && time.Since(emptied) > fleetBake+10*time.Second
	})
	f.ctl("scale", "deployment/"+f.deployment, fmt.Sprint("--replicas=", fleetPods))
	return f.awaitCompletion("welcome", "2")
}

// revertInCrashBackOff forces a crashing value on every pod, and then reverts the commit.
func (f *fleet) revertInCrashBackOff() string {
	f.start(1, false)
	f.commit("crash")
	f.awaitField("configset/app", ".status.appliedGeneration", "2")
	f.expect(0, f.adminToken, "POST /v1/rollouts/"+f.namespace+"/live", `{"action": "start", "now": true}`, "20")
	f.awaitFleet("every pod to wait 80 s for its restart", func(pods []corev1.Pod) bool {
		return countReady(pods) == 0 && !slices.ContainsFunc(pods, func(pod corev1.Pod) bool {
			return len(pod.Status.ContainerStatuses) == 0 || pod.Status.ContainerStatuses[0].RestartCount < 4
		})
	})
	f.commit("hello")
	result := f.awaitCompletion("hello", "3")
	return fmt.Sprintf("%s; all pods ready after %v", result, f.elapsed())
}
