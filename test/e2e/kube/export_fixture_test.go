package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	conclave "github.com/conclave-dev/conclave/pkg/client"
)

const (
	exportBake    = time.Minute
	exportTimeout = 8 * time.Minute
	errorsCheck   = `checks: [{name: errors, query: 'sum by (pod) (rate(errors_total{pod=~"$readers"}[3m])) < bool 0.1'}]`
	webSecurity   = `securityContext: {allowPrivilegeEscalation: false, runAsNonRoot: true, runAsUser: 65532, capabilities: {drop: [ALL]}, seccompProfile: {type: RuntimeDefault}}`
)

// webFixture is a namespace with the program testdata/web behind a Service, and a client that keeps calling it.
type webFixture struct {
	*fixture
	// store is the namespace of the RaftCluster, and member the address of its only member.
	store, member string
	// targets is the folder for Prometheus's lists of targets, or "".
	targets string
	// requestTimeout is the timeout of the client's requests.
	requestTimeout time.Duration

	mu sync.Mutex
	// seen holds the last state of every pod that the program has had.
	seen map[types.UID]*corev1.Pod
	// live marks the pods that exist and aren't being deleted.
	live map[types.UID]bool
	// crashed is the time of the first crash, and noticed is when the API server reported it.
	crashed, noticed time.Time
	// before holds the pods, and counted the client's results, from before the change.
	before  map[types.UID]bool
	counted map[string]int
}

func webWorkload(kind, name string, replicas int, spec string) string {
	return fmt.Sprintf(`apiVersion: apps/v1
kind: %s
metadata: {name: %s}
spec:
  replicas: %d
  selector: {matchLabels: {app: %[2]s}}
  %[4]s
  template:
    metadata: {labels: {app: %[2]s}}
    spec:
      automountServiceAccountToken: false
      containers:
      - name: app
        image: conclave-web:v1
        envFrom: [{configMapRef: {name: %[2]s}}]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 5, timeoutSeconds: 5}
        %[5]s`, kind, name, replicas, spec, webSecurity)
}

func (w *webFixture) resource(kind, name, spec string) string {
	return fmt.Sprintf("apiVersion: conclave.dev/v1\nkind: %s\nmetadata: {name: %s}\nspec: {cluster: {name: cfg, namespace: %s}, %s}",
		kind, name, w.store, spec)
}

// keys returns the ConfigSet with the keys under app/.
func (w *webFixture) keys(data string) string {
	return w.resource("ConfigSet", "app", "prefix: app/, data: {"+data+"}")
}

func (w *webFixture) channel(spec string) string {
	return w.resource("ConfigChannel", "live", `prefix: app/, steps: ["1", "100%"], bake: 60s, `+spec)
}

func (w *webFixture) export(kind, name, spec string) string {
	return w.resource("ConfigExport", name, fmt.Sprintf("format: Env, source: {prefix: app/%s/, channel: live}, restart: [{kind: %s, name: %[1]s}], rollout: {}, %[3]s",
		name, kind, spec))
}

// helperPod runs testdata/web in the role of that name.
func helperPod(role, argument string) string {
	return fmt.Sprintf(`apiVersion: v1
kind: Pod
metadata: {name: %s}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: %[1]s, image: 'conclave-web:v1', args: [%[1]s, %[2]q], %[3]s}]`, role, argument, webSecurity)
}

// deploy serves the first keys with the documents, which include the export web.
func (w *webFixture) deploy(pods int, documents ...string) {
	w.t.Helper()
	w.serve("good", pods, append([]string{w.keys("web/mode: good")}, documents...)...)
	w.awaitExport("web", v1.ReasonSynced)
	w.recordBaseline()
}

// serve applies the Service and the documents, waits for the pods, and starts the client.
func (w *webFixture) serve(mode string, pods int, documents ...string) {
	w.t.Helper()
	const service = "apiVersion: v1\nkind: Service\nmetadata: {name: web}\nspec: {selector: {app: web}, ports: [{port: 8080}]}"
	w.watchPods()
	w.create(append([]string{service}, documents...)...)
	w.awaitModes(mode, pods)
	w.create(helperPod("load", w.requestTimeout.String()))
	w.until("the client's first answers", func() (bool, any) {
		w.counted = w.results()
		return len(w.counted) >= min(pods, 8), w.counted
	})
}

// listTargets keeps Prometheus's targets equal to the pods, until the test ends.
func (w *webFixture) listTargets() {
	file := filepath.Join(w.targets, w.namespace+".yml")
	var listing sync.WaitGroup
	w.t.Cleanup(listing.Wait)
	listing.Go(func() {
		for w.t.Context().Err() == nil {
			var list []byte
			for _, pod := range w.pods(func(pod *corev1.Pod, live bool) bool { return live && pod.Status.PodIP != "" }) {
				list = fmt.Appendf(list, "- {targets: ['%s:8080'], labels: {pod: %s}}\n", pod.Status.PodIP, pod.Name)
			}
			if err := os.WriteFile(file+".new", list, 0o600); err == nil {
				_ = os.Rename(file+".new", file)
			}
			time.Sleep(time.Second)
		}
	})
}

// recordBaseline notes the pods that exist before a change, and forgets earlier crashes.
func (w *webFixture) recordBaseline() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.before, w.crashed = maps.Clone(w.live), time.Time{}
}

func (w *webFixture) until(what string, poll func() (bool, any)) {
	w.t.Helper()
	w.await(w.t, what, exportTimeout, func(context.Context) (bool, any) {
		time.Sleep(10 * pollInterval)
		return poll()
	})
}

func (w *webFixture) watchPods() {
	w.seen, w.live = map[types.UID]*corev1.Pod{}, map[types.UID]bool{}
	note := func(object any, exists bool) {
		pod, ok := object.(*corev1.Pod)
		if !ok {
			return
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.seen[pod.UID], w.live[pod.UID] = pod, true; !exists || pod.DeletionTimestamp != nil {
			delete(w.live, pod.UID)
		}
		for _, c := range pod.Status.ContainerStatuses {
			for _, end := range []*corev1.ContainerStateTerminated{c.LastTerminationState.Terminated, c.State.Terminated} {
				if end != nil && (end.ExitCode == 3 || end.ExitCode == 4) && w.crashed.IsZero() {
					w.crashed, w.noticed = end.FinishedAt.Time, time.Now()
				}
			}
		}
	}
	_, informer := toolscache.NewInformerWithOptions(toolscache.InformerOptions{
		ListerWatcher: toolscache.NewFilteredListWatchFromClient(w.clientset.CoreV1().RESTClient(), "pods",
			w.namespace, func(o *metav1.ListOptions) { o.LabelSelector = "app" }),
		ObjectType: &corev1.Pod{}, Handler: toolscache.ResourceEventHandlerFuncs{
			AddFunc: func(o any) { note(o, true) }, UpdateFunc: func(_, o any) { note(o, true) },
			DeleteFunc: func(o any) { note(o, false) },
		},
	})
	var watching sync.WaitGroup
	watching.Go(func() { informer.RunWithContext(w.t.Context()) })
	w.t.Cleanup(watching.Wait)
}

// pods returns the pods that have existed and match, by name.
func (w *webFixture) pods(match func(pod *corev1.Pod, live bool) bool) (found []*corev1.Pod) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for uid, pod := range w.seen {
		if match(pod, w.live[uid]) {
			found = append(found, pod)
		}
	}
	slices.SortFunc(found, func(a, b *corev1.Pod) int { return strings.Compare(a.Name, b.Name) })
	return found
}

// isTrialPod reports whether a pod is an export's trial (canary) pod, which gets a change first.
func isTrialPod(pod *corev1.Pod) bool { return pod.Labels[v1.LabelTrial] != "" }

// newPods returns the pods outside trials that were created after the change.
func (w *webFixture) newPods() []*corev1.Pod {
	return w.pods(func(pod *corev1.Pod, _ bool) bool { return !isTrialPod(pod) && !w.before[pod.UID] })
}

func (w *webFixture) awaitTrialPod(ready bool, otherThan types.UID) (pod *corev1.Pod) {
	w.t.Helper()
	w.until("a trial pod", func() (bool, any) {
		for _, pod = range w.pods(func(pod *corev1.Pod, live bool) bool {
			return live && isTrialPod(pod) && pod.UID != otherThan &&
				pod.Status.Phase == corev1.PodRunning && podReady(pod) == ready
		}) {
			return true, nil
		}
		return false, w.ready("web")
	})
	return pod
}

func (w *webFixture) fetch(url string) string {
	request, err := http.NewRequestWithContext(w.t.Context(), http.MethodGet, url, nil)
	w.must(err)
	reply, err := (&http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}).Do(request)
	if err != nil {
		return ""
	}
	defer func() { _ = reply.Body.Close() }()
	body, _ := io.ReadAll(reply.Body)
	return string(body)
}

// modes asks each pod for its mode, and counts the answers. An unready pod counts as "".
func (w *webFixture) modes() map[string]int {
	counts := map[string]int{}
	for _, pod := range w.pods(func(_ *corev1.Pod, live bool) bool { return live }) {
		mode := ""
		if podReady(pod) {
			mode, _, _ = strings.Cut(w.fetch("http://"+pod.Status.PodIP+":8080/"), " ")
		}
		counts[mode]++
	}
	return counts
}

func (w *webFixture) awaitModes(mode string, pods int) {
	w.t.Helper()
	w.until(fmt.Sprint(pods, " ready pods with mode ", mode), func() (bool, any) {
		time.Sleep(time.Second)
		modes := w.modes()
		return maps.Equal(modes, map[string]int{mode: pods}), modes
	})
}

// results returns the client's counts of "STATUS MODE POD" and "no answer".
func (w *webFixture) results() (counts map[string]int) {
	var pod corev1.Pod
	if w.client.Get(w.t.Context(), client.ObjectKey{Namespace: w.namespace, Name: "load"}, &pod) == nil &&
		pod.Status.PodIP != "" {
		_ = json.Unmarshal([]byte(w.fetch("http://"+pod.Status.PodIP+":8080/")), &counts)
	}
	return counts
}

// requests counts the requests since the change, and the failed ones by their result.
func (w *webFixture) requests() (total, failed int, failures map[string]int) {
	failures = map[string]int{}
	for result, count := range w.results() {
		count -= w.counted[result]
		if total += count; count > 0 && !strings.HasPrefix(result, "200 ") {
			failed, failures[result] = failed+count, count
		}
	}
	if total == 0 {
		w.t.Error("the client has sent no request")
	}
	return total, failed, failures
}

func (w *webFixture) expectNoFailedRequest() {
	w.t.Helper()
	if _, failed, failures := w.requests(); failed > 0 {
		w.t.Errorf("requests failed: %v", failures)
	}
}

// expectUntouched checks that the original pods, except the deleted ones, are ready and have never restarted.
// Apart from trial pods, only replacements of the deleted pods may have been created.
func (w *webFixture) expectUntouched(pods, deleted int) {
	w.t.Helper()
	kept := w.pods(func(pod *corev1.Pod, live bool) bool {
		return live && w.before[pod.UID] && podReady(pod) && pod.Status.ContainerStatuses[0].RestartCount == 0
	})
	if created := len(w.newPods()); len(kept) != pods-deleted || created != deleted {
		w.t.Errorf("%d of %d pods are untouched, and %d were created after %d were deleted",
			len(kept), pods, created, deleted)
	}
}

// deletePods deletes the oldest pods, as a drain would.
func (w *webFixture) deletePods(count int) {
	for _, pod := range w.pods(func(pod *corev1.Pod, live bool) bool { return live && w.before[pod.UID] })[:count] {
		w.must(w.client.Delete(w.t.Context(), pod.DeepCopy()))
	}
}

func (w *webFixture) ready(name string) string {
	var export v1.ConfigExport
	err := w.client.Get(w.t.Context(), client.ObjectKey{Namespace: w.namespace, Name: name}, &export)
	if c := meta.FindStatusCondition(export.Status.Conditions, v1.ConditionReady); c != nil &&
		c.ObservedGeneration == export.Generation {
		return c.Reason + ": " + c.Message
	}
	return fmt.Sprint(err)
}

func (w *webFixture) awaitExport(name string, parts ...string) {
	w.t.Helper()
	w.until(fmt.Sprintf("export %s to say %q", name, parts), func() (bool, any) {
		ready := w.ready(name)
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(ready, part) }), ready
	})
	w.t.Log(w.ready(name))
}

func (w *webFixture) rollout() conclave.Rollout {
	channel := conclave.Channel{Rollout: new(conclave.Rollout)}
	_ = json.Unmarshal([]byte(w.fetch("http://"+w.member+":8400/v1/channels/"+w.namespace+"/live")), &channel)
	return *channel.Rollout
}

// commit applies keys and other documents, and returns a function that waits for their rollout's result.
func (w *webFixture) commit(data string, documents ...string) (
	await func(conclave.RolloutState, string) conclave.Rollout,
) {
	earlier := w.rollout().ID
	w.create(append(documents, w.keys(data))...)
	return func(state conclave.RolloutState, reason string) (r conclave.Rollout) {
		w.t.Helper()
		w.until("the rollout's end", func() (bool, any) {
			r = w.rollout()
			return r.ID > earlier && r.State != conclave.RolloutRunning, fmt.Sprint(r.Progress, w.ready("web"))
		})
		if r.State != state || !strings.Contains(r.Reason, reason) {
			w.t.Fatalf("the rollout is %s, because %s; want %s and %q; the export says %s",
				r.State, r.Reason, state, reason, w.ready("web"))
		}
		w.note("%s after %.0f s: %s", r.State, r.Ended.Sub(r.Started).Seconds(), r.Reason)
		w.mu.Lock()
		crashed, noticed := w.crashed, w.noticed
		w.mu.Unlock()
		if state == conclave.RolloutWithdrawn && !crashed.IsZero() {
			w.note("from the crash, cut to whole seconds, to the withdrawal: %.1f s; from the kubelet's report: %.1f s",
				r.Ended.Sub(crashed).Seconds(), r.Ended.Sub(noticed).Seconds())
		}
		return r
	}
}

func (w *webFixture) awaitNoTrial() {
	w.t.Helper()
	w.until("no trial or copy to remain", func() (bool, any) {
		left := w.ctl("get", "replicasets,pods,configmaps,secrets", "--selector="+v1.LabelTrial, "--output=name")
		return left == "", left
	})
}

var measurementsMu sync.Mutex

func (w *webFixture) note(format string, args ...any) {
	measurementsMu.Lock()
	defer measurementsMu.Unlock()
	w.t.Logf(format, args...)
	w.recordMeasurement(w.t.Name()[strings.LastIndex(w.t.Name(), "/")+1:], fmt.Sprintf(format, args...))
}

// runScenarios runs each scenario in its own namespace, up to atOnce at a time.
func (w *webFixture) runScenarios(t *testing.T, atOnce int, scenarios []webScenario) {
	var running sync.WaitGroup
	slots := make(chan struct{}, atOnce)
	name := strings.TrimPrefix(w.namespace, testNamespace+"-")
	for i, scenario := range scenarios {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(scenario.name, func(t *testing.T) {
				own := &webFixture{
					fixture:        w.newFixture(t, fmt.Sprint(name, i)),
					store:          w.store,
					member:         w.member,
					targets:        w.targets,
					requestTimeout: w.requestTimeout,
				}
				scenario.run(own)
				total, failed, _ := own.requests()
				own.note("%d of %d requests failed", failed, total)
			})
		})
		time.Sleep(5 * time.Second) // Pods that all start at once would slow each other.
	}
	running.Wait()
}
