package kube

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	conclave "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

var exportConcurrency = flag.Int("export-scenes", 5, "on Kubernetes: how many scenes of ConfigExports run side by side")

// exportRows test ConfigExports thoroughly. The row "deliver files from kustomize" is the quick test.
var exportRows = []row{
	{
		name:  "protect unmodified workloads",
		tier:  tier.Release,
		needs: anOperator | nodeControl,
		run:   (*suite).protectWorkloads,
	},
	{name: "protect a chart with Helm", tier: tier.Release, needs: anOperator | nodeControl, run: (*suite).protectChart},
	{
		name:  "protect a chart under Argo CD",
		tier:  tier.Release,
		needs: anOperator | nodeControl,
		run:   (*suite).protectUnderArgo,
	},
}

type webScenario struct {
	name string
	run  func(*webFixture)
}

// protectWorkloads runs the scenarios of ConfigExport rollouts, the slowest first.
func (s *suite) protectWorkloads(t *testing.T) {
	s.allowRestarts(t)
	s.loadWeb(t)
	w := &webFixture{fixture: s.newFixture(t, "exports"), requestTimeout: 10 * time.Second}
	if _, err := exec.LookPath("prometheus"); err == nil {
		w.targets = w.startPrometheus()
	}
	w.create(openSample(1, allNamespaces))
	w.awaitReason(v1.ConditionReady, v1.ReasonAllGood, "")
	w.store, w.member = w.namespace, w.pod(t, w.namespace, "cfg-0").Status.PodIP
	scenarios := []webScenario{
		{"helm upgrade and a budget", (*webFixture).upgradeDuringTrial},
		{"good", (*webFixture).passGood},
		{"with its image", (*webFixture).rescueNewImage},
		{"crash", (*webFixture).stopCrash},
		{"errors", (*webFixture).stopErrors},
		{"two exports", (*webFixture).stopAtSecondExport},
		{"outside", (*webFixture).returnFromLastStep},
		{"unready", (*webFixture).stopUnready},
		{"late", (*webFixture).stopLateCrash},
		{"StatefulSet unready", func(w *webFixture) { w.repairStatefulSet("unready", "didn't become ready") }},
		{"StatefulSet crash", func(w *webFixture) { w.repairStatefulSet("crash", "exited with code 3") }},
		{"a Secret, a quota, a pause and a deletion", (*webFixture).endTrials},
	}
	w.runScenarios(t, *exportConcurrency, scenarios)
}

func (w *webFixture) deployProtected(channel string) {
	w.t.Helper()
	w.deploy(8, w.channel(channel), w.export("Deployment", "web", ""), webWorkload("Deployment", "web", 8, ""))
}

// expectStopped checks that only a trial (canary) pod has had the change.
func (w *webFixture) expectStopped(deleted int, message ...string) {
	w.t.Helper()
	w.awaitExport("web", append(message, v1.ReasonSynced)...)
	w.awaitNoTrial()
	w.awaitModes("good", 8)
	w.expectUntouched(8, deleted)
}

func (w *webFixture) stopCrash() {
	w.deployProtected("")
	w.commit("web/mode: crash")(conclave.RolloutWithdrawn, "rejected")
	w.expectStopped(0, "trial pod web-trial-", "exited with code 3 (Error)")
	w.awaitField("events", ".items[*].reason", "Rejected")
	w.deletePods(4)
	w.awaitModes("good", 8)
	w.expectNoFailedRequest()
}

func (w *webFixture) stopUnready() {
	w.deployProtected("timeout: 60s")
	ended := w.commit("web/mode: unready")
	w.awaitTrialPod(false, "")
	w.expectUntouched(8, 0)
	w.deletePods(4)
	ended(conclave.RolloutWithdrawn, "rejected")
	w.expectStopped(4, "didn't become ready within 1m0s")
	w.expectNoFailedRequest()
}

// stopLateCrash checks that a change which crashes after a delay stops at the trial pod. A request without a
// response doesn't name its pod, so the test allows the trial pod's share of such failures: one in nine.
func (w *webFixture) stopLateCrash() {
	w.deployProtected("")
	w.commit("web/mode: late")(conclave.RolloutWithdrawn, "rejected")
	w.expectStopped(0, "exited with code 4")
	if total, failed, failures := w.requests(); failed != failures["no answer"] || failed > total/9 {
		w.t.Errorf("of %d requests, these failed: %v", total, failures)
	}
}

func (w *webFixture) stopErrors() {
	if w.targets == "" {
		tier.Missing(w.t, "needs prometheus in the PATH (Debian: prometheus)")
	}
	w.deployProtected(errorsCheck)
	w.listTargets()
	w.commit("web/mode: errors")(conclave.RolloutWithdrawn, "check errors failed 2 times in a row: the query returned 0")
	w.expectStopped(0)
	_, failed, failures := w.requests()
	if trial := w.pods(func(pod *corev1.Pod, _ bool) bool { return isTrialPod(pod) }); len(trial) != 1 ||
		failed == 0 || failures["500 errors "+trial[0].Name] != failed {
		w.t.Errorf("with %d trial pods, these requests failed: %v", len(trial), failures)
	}
}

func (w *webFixture) passGood() {
	w.deployProtected("")
	ended := w.commit("web/mode: better")
	trial := w.awaitTrialPod(true, "")
	w.until("conclave readers to name the trial pod", func() (bool, any) {
		time.Sleep(2 * time.Second)
		list, err := w.try(w.t.Context(), "", "../../../bin/conclave", "readers",
			"list", w.namespace, "--endpoint=http://"+w.member+":8400")
		return strings.Contains(list, trial.Name) || w.rollout().Step > 1, fmt.Sprint(list, err)
	})
	if w.rollout().Step > 1 {
		w.t.Error("conclave readers didn't name the trial pod")
	}
	ended(conclave.RolloutCompleted, "")
	w.expectBaked(trial)
	w.awaitModes("better", 8)
	w.awaitNoTrial()
	w.awaitExport("web", v1.ReasonSynced)
	w.expectNoFailedRequest()
	versions := func() string {
		return w.ctl("get", "configexport/web", "configmap/web", "deployment/web",
			"--output=jsonpath={.items[*].metadata.resourceVersion}")
	}
	before := versions()
	if time.Sleep(25 * time.Second); versions() != before {
		w.t.Errorf("at rest, the versions went from %s to %s", before, versions())
	}
}

// expectBaked checks that the workload got the change a whole bake after a trial pod's creation.
func (w *webFixture) expectBaked(trial *corev1.Pod) {
	w.t.Helper()
	shared := strings.Split(w.ctl("get", "deployment/web",
		`--output=jsonpath={.spec.template.metadata.annotations.export\.conclave\.dev/web}`), "-")[0]
	if shared != "2" {
		w.t.Errorf("the Deployment was restarted for change %q, want 2", shared)
	}
	for _, pod := range w.newPods() {
		if after := pod.CreationTimestamp.Sub(trial.CreationTimestamp.Time); pod.Annotations[v1.AnnotationExportPrefix+
			"web"] != "" && after < exportBake {
			w.t.Errorf("pod %s got the change %v after the trial began", pod.Name, after)
		}
	}
}

func (w *webFixture) returnFromLastStep() {
	w.deployProtected("")
	w.commit("web/mode: outside")(conclave.RolloutWithdrawn, "rejected")
	w.awaitExport("web", v1.ReasonSynced, "exited with code 3")
	w.awaitModes("good", 8)
	w.awaitNoTrial()
	w.awaitField("configmap/web", ".data.MODE", "good")
}

func (w *webFixture) rescueNewImage() {
	w.deployProtected("")
	began := time.Now()
	ended := w.commit("web/mode: better, web/token: new",
		w.edit(webWorkload("Deployment", "web", 8, ""), "web:v1", "web:v2\n        env: [{name: NEEDS, value: TOKEN}]"))
	trial := w.awaitTrialPod(true, "")
	w.awaitField("events", ".items[*].reason", "Rescued")
	w.note("from the trial pod's creation to the rescue: %.0f s", time.Since(trial.CreationTimestamp.Time).Seconds())
	w.awaitModes("better", 8)
	w.note("from the commit to eight new pods: %.0f s", time.Since(began).Seconds())
	ended(conclave.RolloutCompleted, "")
	w.awaitExport("web", v1.ReasonSynced)
	w.awaitNoTrial()
	w.expectNoFailedRequest()
}

func (w *webFixture) repairStatefulSet(mode, message string) {
	w.deploy(8, w.channel("timeout: 60s"), w.export("StatefulSet", "web", ""),
		webWorkload("StatefulSet", "web", 8, "serviceName: web"))
	w.awaitExport("web", "StatefulSet web gets changes without a trial")
	w.commit("web/mode: "+mode)(conclave.RolloutWithdrawn, "rejected")
	w.awaitExport("web", v1.ReasonSynced, message)
	w.awaitModes("good", 8)
	ran := w.pods(func(pod *corev1.Pod, _ bool) bool {
		return strings.HasPrefix(pod.Annotations[v1.AnnotationExportPrefix+"web"], "2-")
	})
	if len(ran) != 1 {
		w.t.Errorf("%d pods ran the change", len(ran))
	}
}

func (w *webFixture) stopAtSecondExport() {
	w.deploy(8+2, w.keys("web/mode: good, worker/mode: good"), w.channel(""),
		w.export("Deployment", "web", ""), webWorkload("Deployment", "web", 8, ""),
		w.export("Deployment", "worker", ""), webWorkload("Deployment", "worker", 2, ""))
	// The leader chooses which export gets the change first. So alternate the bad export, until the good one has
	// come first.
	for _, bad := range []string{"worker", "web", "worker", "web"} {
		good, began := map[string]string{"web": "worker", "worker": "web"}[bad], time.Now().Truncate(time.Second)
		w.recordBaseline()
		r := w.commit(bad+"/mode: late, "+good+"/mode: better")(conclave.RolloutWithdrawn, "/"+bad+" rejected")
		w.awaitExport(bad, v1.ReasonSynced, "exited with code 4")
		w.awaitNoTrial()
		w.expectUntouched(8+2, 0)
		if len(w.pods(func(pod *corev1.Pod, _ bool) bool {
			return pod.Labels[v1.LabelTrial] == good && !pod.CreationTimestamp.Time.Before(began)
		})) > 0 {
			w.note("%s was first, and the change stopped at the trial pod of %s", r.First, bad)
			return
		}
	}
	w.t.Error("the bad export was always the first")
}

func (w *webFixture) upgradeDuringTrial() {
	chart := w.t.TempDir()
	w.must(os.Mkdir(chart+"/templates", 0o700))
	w.must(os.WriteFile(chart+"/Chart.yaml", []byte("{apiVersion: v2, name: web, version: 1.0.0}"), 0o600))
	w.must(os.WriteFile(chart+"/templates/web.yaml",
		[]byte(w.edit(webWorkload("Deployment", "web", 8, ""), "web:v1", "web:{{ .Values.tag }}")+
			"\n---\napiVersion: policy/v1\nkind: PodDisruptionBudget\nmetadata: {name: web}\nspec: {maxUnavailable: 25%, selector: {matchLabels: {app: web}}}"), 0o600))
	install := func(tag string) {
		w.run(w.t, "helm", "upgrade", "--install", "web", chart, "--namespace", w.namespace, "--set", "tag="+tag)
	}
	w.create()
	install("v1")
	w.deploy(8, w.channel(""), w.export("Deployment", "web", ""))
	ended := w.commit("web/mode: better")
	first := w.awaitTrialPod(true, "")
	w.until("the budget to allow the trial pod's eviction", func() (bool, any) {
		err := w.clientset.PolicyV1().Evictions(w.namespace).Evict(w.t.Context(), &policyv1.Eviction{
			ObjectMeta: metav1.ObjectMeta{Namespace: w.namespace, Name: first.Name},
		})
		return err == nil, err
	})
	second := w.awaitTrialPod(true, first.UID)
	install("v2")
	third := w.awaitTrialPod(true, second.UID)
	if image := third.Spec.Containers[0].Image; image != "conclave-web:v2" {
		w.t.Errorf("the new trial runs %s", image)
	}
	ended(conclave.RolloutCompleted, "")
	w.expectBaked(third)
	w.awaitModes("better", 8)
	w.awaitNoTrial()
	w.expectNoFailedRequest()
}

func (w *webFixture) endTrials() {
	const quota = "apiVersion: v1\nkind: ResourceQuota\nmetadata: {name: pods}\nspec: {hard: {pods: 3}}"
	w.deploy(2, w.channel(""), w.export("Deployment", "web", "target: Secret"),
		w.edit(webWorkload("Deployment", "web", 2, ""), "configMapRef", "secretRef"))
	w.create(quota)
	w.commit("web/mode: better")
	w.awaitExport("web", v1.ReasonCandidateBlocked, "exceeded quota", "trialPods")
	w.ctl("delete", "resourcequota/pods")
	first := w.awaitTrialPod(true, "")
	if got := w.fetch("http://" + first.Status.PodIP + ":8080/"); !strings.HasPrefix(got, "better ") {
		w.t.Errorf("the trial pod answers %q", got)
	}
	if copies := w.ctl("get", "configmaps,secrets", "--selector="+v1.LabelTrial,
		"--output=name"); !strings.HasPrefix(copies, "secret/web-trial-") {
		w.t.Errorf("the copies are %s", copies)
	}
	w.create(w.export("Deployment", "web", "target: Secret, reconcilePolicy: Paused"))
	w.awaitNoTrial()
	w.create(w.export("Deployment", "web", "target: Secret, reconcilePolicy: Managed"))
	w.awaitTrialPod(true, first.UID)
	w.ctl("delete", "configexport/web")
	w.awaitNoTrial()
	w.expectUntouched(2, 0)
	if r := w.rollout(); r.State != conclave.RolloutRunning {
		w.t.Errorf("the rollout is %s, because %s", r.State, r.Reason)
	}
}
