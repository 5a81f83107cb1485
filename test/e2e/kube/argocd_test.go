package kube

import (
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// withdrawnWatch is how long the test watches a withdrawn change. It covers the operator's first retry.
const withdrawnWatch = 90 * time.Second

// protectUnderArgo follows docs/use/argocd.md, while a client calls the application.
func (s *suite) protectUnderArgo(t *testing.T) {
	store := s.newFixture(t, "argo-store")
	w := &webFixture{fixture: s.newFixture(t, "argo-shop"), store: store.namespace, requestTimeout: 10 * time.Second}
	a := &argoFixture{webFixture: w, argo: s.newFixture(t, "argocd")}
	a.startArgo()
	s.allowRestarts(t)
	s.loadWeb(t)
	store.create(openSample(1, allNamespaces))
	store.awaitReason(v1.ConditionReady, v1.ReasonAllGood, "")

	protected, plain := a.manualApplications()
	a.create()
	a.watchPods()
	a.commitValues("first", "v1", "old")
	a.argo.create(plain)
	a.awaitHealthy("without protection", false, "first")
	a.create(helperPod("load", a.requestTimeout.String()))
	a.until("the client's first answers", func() (bool, any) {
		a.counted = a.results()
		return len(a.counted) >= 2, a.counted
	})

	a.argo.create(protected)
	a.awaitHealthy("moved in", true, "first")
	a.awaitField("deployment/web", ".spec.template.spec.containers[0].envFrom", "web-live")
	firstCopy := "configmap/" + a.ctl("get", "deployment/web", "--output=jsonpath={.spec..configMapRef.name}")
	copyUID := a.ctl("get", firstCopy, "--output=jsonpath={.metadata.uid}")

	a.commitValues("second", "v1", "old")
	a.awaitHealthy("a good change", true, "second")

	a.recordAllPods()
	a.commitValues("crash", "v1", "old")
	a.expectWithdrawn()
	a.git("revert", "--no-edit", "HEAD")
	a.awaitHealthy("the revert", true, "second")
	a.expectUntouched(2, 0)

	a.commitValues("second", "v2", "old")
	a.expectNewPods("a new image", "second")
	a.commitValues("second", "v2", "new")
	a.expectNewPods("a new password", "second")
	a.commitValues("third", "v1", "new")
	a.expectNewPods("an image with its configuration", "third")
	a.git("revert", "--no-edit", "HEAD")
	a.expectNewPods("the revert of both", "second")

	a.argo.create(plain)
	a.awaitHealthy("moved out", false, "second")
	a.until("Argo CD to prune the resources", func() (bool, any) {
		left := a.ctl("get", "configsets,configchannels,configexports", "--output=name")
		return left == "", left
	})
	if got := a.ctl("get", "deployment/web", "--output=jsonpath={..envFrom}"); strings.Contains(got, "-live") {
		t.Errorf("after moving out, the pods use %s, want the original", got)
	}
	if got := a.ctl("get", firstCopy, "--output=jsonpath={.metadata.uid}"); got != copyUID {
		t.Errorf("the copy has the UID %s, want %s as after moving in", got, copyUID)
	}
	a.expectNoFailedRequest()
	total, failed, _ := a.requests()
	a.note("%d of %d requests failed", failed, total)
}

// recordAllPods is like recordBaseline, but also notes the pods that earlier steps have replaced.
func (a *argoFixture) recordAllPods() {
	a.recordBaseline()
	a.mu.Lock()
	defer a.mu.Unlock()
	for uid := range a.seen {
		a.before[uid] = true
	}
}

func (app application) isSyncedTo(revision string) bool {
	return app.Sync.Status == "Synced" && app.Sync.Revision == revision
}

// awaitHealthy waits until the last commit is synced and Healthy. The ready pods must then have the mode.
func (a *argoFixture) awaitHealthy(step string, withPlugin bool, mode string) {
	a.t.Helper()
	head := a.git("rev-parse", "HEAD")
	a.refresh()
	app := a.awaitApplication(step, func(app application) bool {
		hasSource := (app.Sync.ComparedTo.Source.Plugin != nil) == withPlugin
		return hasSource && app.isSyncedTo(head) && app.Health.Status == "Healthy" && app.Operation.Phase == "Succeeded"
	})
	if len(app.Conditions) > 0 {
		a.t.Errorf("%s: the application has the conditions %+v, want none, such as for orphans", step, app.Conditions)
	}
	if got := a.modes(); got[mode] == 0 {
		a.t.Errorf("%s: the application is Healthy with the modes %v, want %s", step, got, mode)
	}
	a.awaitModes(mode, 2)
}

// expectWithdrawn checks that the last commit makes the application Degraded, and never Healthy.
func (a *argoFixture) expectWithdrawn() {
	a.t.Helper()
	head := a.git("rev-parse", "HEAD")
	a.refresh()
	var degraded time.Time
	var states []string
	a.awaitApplication("a bad change", func(app application) bool {
		if !app.isSyncedTo(head) {
			return false
		}
		states = slices.Compact(append(states, app.Health.Status))
		if degraded.IsZero() && app.Health.Status == "Degraded" {
			degraded = time.Now()
		}
		return !degraded.IsZero() && time.Since(degraded) > withdrawnWatch && app.Health.Status == "Degraded"
	})
	a.note("with a bad change, the application was %v", states)
	if slices.Contains(states, "Healthy") {
		a.t.Errorf("with a bad change, the application was %v, want it never Healthy", states)
	}
}

// expectNewPods checks that the last commit replaces both pods, without a trial.
func (a *argoFixture) expectNewPods(step, mode string) {
	a.t.Helper()
	a.recordAllPods()
	trials := len(a.pods(func(pod *corev1.Pod, _ bool) bool { return isTrialPod(pod) }))
	a.awaitHealthy(step, true, mode)
	trials = len(a.pods(func(pod *corev1.Pod, _ bool) bool { return isTrialPod(pod) })) - trials
	if created := len(a.newPods()); created != 2 || trials != 0 {
		a.t.Errorf("%s: got %d new pods and %d trial pods, want 2 and 0", step, created, trials)
	}
}
