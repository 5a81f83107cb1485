package configsync_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// These tests run the operator at its default period, because the promise is a minute.

const outageBake = 15 * time.Second

func (s *fixture) withinAMinute(what string, since time.Time) {
	s.t.Helper()
	took := time.Since(since)
	s.t.Logf("EVIDENCE %s: within %v", what, took.Round(time.Second))
	if took > time.Minute {
		s.t.Errorf("%s took over a minute", what)
	}
}

// startBakes leaves one app in the bake of its trial, and another in its last bake.
func startBakes(inTrial, updated *app) {
	s := inTrial.site
	updated.commit("second")
	s.await(updated.export, "Progressing", "isn't stable yet")
	inTrial.commit("second")
	s.await(inTrial.export, "Progressing", "is on trial")
}

// crashAll crashes the pods of three apps, and checks what the operator makes of it.
func crashAll(idle, inTrial, updated *app, meanwhile func()) {
	s := idle.site
	idle.crashPods()
	inTrial.crashTrial()
	updated.crashPods()
	meanwhile()
	began := time.Now()
	s.await(idle.export, "WorkloadFailing")
	s.withinAMinute("a resting export shows its crash", began)
	s.await(idle.channel, "ReadersFailing")
	s.withinAMinute("its channel shows it", began)
	s.await(inTrial.channel, "Withdrawn")
	s.equal("writes of the object whose trial crashed", s.field(inTrial.export, "status.changes"), 1)
	s.await(updated.channel, "Withdrawn")
	s.awaitData(updated.export, "MODE:first")
}

func (s *fixture) threeApps() (idle, inTrial, updated *app) {
	idle = s.newApp(s.shop, "resting", outageBake)
	inTrial = s.newApp(s.pay, "tried", outageBake)
	updated = s.newApp(s.pay, "updated", outageBake)
	awaitSynced(idle, inTrial, updated)
	s.proxy.awaitIdle(s.t)
	return idle, inTrial, updated
}

// holdsBeyondTheBake checks that no rollout ends a step during an outage.
func holdsBeyondTheBake(inTrial, updated *app, began time.Time) {
	s := inTrial.site
	time.Sleep(time.Until(began.Add(2 * outageBake)))
	s.equal("the step of the rollout in its trial", inTrial.rollout().Step, 1)
	s.equal("the rollout in its last bake", updated.rollout().State, store.RolloutRunning)
}

func TestWatchesThatHang(t *testing.T) {
	tier.Long(t)
	s := fixtureWithPods(t)
	s.operate(0, true)
	const files = "{apiVersion: v1, kind: ConfigMap, metadata: {name: files}, data: {a: %s}}"
	s.apply(s.home, fmt.Sprintf(files, "old"))
	s.set(s.home, "files", "prefix: files/, dataFrom: [{configMapName: files}]")
	edited, grouped := s.newApp(s.pay, "edited", outageBake), s.newApp(s.pay, "grouped", outageBake)
	s.export(s.pay, "joiner", "format: Env, source: {prefix: grouped/, channel: grouped}")
	idle, inTrial, updated := s.threeApps()
	startBakes(inTrial, updated)

	s.proxy.hangsWatches.Store(true)
	began := time.Now()
	edited.commit("crash")
	s.apply(s.home, fmt.Sprintf(files, "new"))
	joiner := s.export(s.pay, "joiner", fmt.Sprintf(exportSpec, "grouped"))
	must(t, s.api.Delete(t.Context(), configMapOf(grouped.export)))
	crashAll(idle, inTrial, updated, func() {})
	s.await(edited.channel, "Withdrawn")
	s.await(joiner, "Synced", "grouped, joiner form a group")
	s.awaitData(grouped.export, "MODE:first")
	s.awaitKeys(s.home, "files/a=new")
	s.withinAMinute("edits of a ConfigSet, its ConfigMap, an export and its object take effect", began)
}

func TestAChannelStaysForAnExportThatNoWatchReported(t *testing.T) {
	tier.Long(t)
	s := fixtureWithPods(t)
	s.operate(5*quick, true)
	s.await(s.set(s.pay, "app", "prefix: app/, data: {a: b}"), "Synced")
	// The first deletion fills the controller's cache of exports.
	s.remove(s.await(s.channel(s.pay, "retention: {whenDeleted: Delete}"), "Synced"))
	channel := s.await(s.channel(s.pay, "retention: {whenDeleted: Delete}"), "Synced")
	// A new leader would delay the deletion too, and the event names only the first cause.
	eventually(t, `incomplete: ""`, func() string {
		page, err := s.store.Readers(t.Context(), s.pay, store.ReadersOptions{Prefix: "app/", Channel: "live"})
		must(t, err)
		return fmt.Sprintf("incomplete: %q", page.Incomplete)
	})

	s.proxy.hangsWatches.Store(true)
	s.export(s.pay, "late", "source: {prefix: app/, channel: live}")
	must(t, s.api.Delete(t.Context(), channel))
	s.awaitEventText("/late names it")
}

func TestAnAPIServerThatHangs(t *testing.T) {
	tier.Long(t)
	s := fixtureWithPods(t)
	s.operate(0, true)
	idle, inTrial, updated := s.threeApps()
	startBakes(inTrial, updated)

	s.proxy.hangsAll.Store(true)
	began := time.Now()
	crashAll(idle, inTrial, updated, func() {
		// The operator can't write a status now.
		s.awaitMetric(s.shop, "configexport/resting=0 configset/resting=0")
		s.withinAMinute("the metric of resting resources drops", began)
		holdsBeyondTheBake(inTrial, updated, began)
		s.proxy.hangsAll.Store(false)
	})
}

func TestAnAPIServerThatRestarts(t *testing.T) {
	tier.Long(t)
	s := fixtureWithPods(t)
	s.operate(0, true)
	idle, inTrial, updated := s.threeApps()
	startBakes(inTrial, updated)

	began := time.Now()
	must(t, s.env.ControlPlane.APIServer.Stop())
	holdsBeyondTheBake(inTrial, updated, began)
	// The pods crash before the operator is back, so no new watch reports it.
	s.proxy.hangsAll.Store(true)
	must(t, s.env.ControlPlane.APIServer.Start())
	crashAll(idle, inTrial, updated, func() { s.proxy.hangsAll.Store(false) })
}

func TestWithoutPermissionToWatchWorkloads(t *testing.T) {
	tier.Long(t)
	s := fixtureWithPods(t)
	role := new(rbacv1.ClusterRole)
	must(t, s.api.Get(t.Context(), client.ObjectKey{Name: s.home + "restart-rules.yaml"}, role))
	for i := range role.Rules {
		if rule := &role.Rules[i]; slices.Contains(rule.Resources, "deployments") {
			rule.Verbs = []string{"get", "patch"}
		}
	}
	must(t, s.api.Update(t.Context(), role))
	s.operate(5*quick, true)
	web := s.newApp(s.pay, "web", time.Second)
	awaitSynced(web)
	web.commit("second")
	s.awaitData(web.export, "MODE:second")
	awaitSynced(web)
	s.proxy.awaitIdle(t)
	web.crashPods()
	s.await(web.export, "WorkloadFailing")
}

// TestResourcesWakeOnChangedInputs runs an operator that never polls.
func TestResourcesWakeOnChangedInputs(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.grant("restart-rules.yaml")
	s.operate(slow, true)
	set := s.await(s.set(s.pay, "app", "prefix: app/, dataFrom: [{configMapName: files}]"), "ConfigMapMissing")
	for _, value := range []string{"one", "two", "three"} {
		s.apply(s.pay, "{apiVersion: v1, kind: ConfigMap, metadata: {name: files}, data: {a: "+value+"}}")
		s.awaitKeys(s.pay, "app/a="+value)
	}
	s.await(set, "Synced")
	web := s.apply(s.pay, `{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {`+webSpec+`}}`)
	export := s.await(s.export(s.pay, "web", "source: {prefix: app/}, restart: [{kind: Deployment, name: web}]"), "Synced")
	s.awaitRestarts(web, 0)
	s.remove(web)
	s.await(export, "WorkloadMissing")
}
