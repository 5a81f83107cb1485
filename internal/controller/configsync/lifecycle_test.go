package configsync_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func (s *fixture) deployment(name string) *unstructured.Unstructured {
	return s.apply(s.home, `{apiVersion: apps/v1, kind: Deployment, metadata: {name: `+name+`}, spec: {selector: {matchLabels: {a: b}},
		template: {metadata: {labels: {a: b}}, spec: {containers: [{name: app, image: app}]}}}}`)
}

// awaitRestarts counts a Deployment's restarts by its generation.
func (s *fixture) awaitRestarts(deployment *unstructured.Unstructured, want int) {
	s.t.Helper()
	eventually(s.t, fmt.Sprintf("generation %d.", want+1), func() string {
		return "generation " + s.field(deployment, "metadata.generation") + "."
	})
}

// removeExport stands in for the garbage collector, which envtest lacks.
func (s *fixture) removeExport(export *unstructured.Unstructured) {
	s.remove(export)
	s.remove(configMapOf(export))
}

// TestConfigSetAfterClusterRestore gives the cluster a new ID, while its keys are behind the ConfigSet.
func TestConfigSetAfterClusterRestore(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(slow, false)
	s.await(s.set(s.pay, "app", `prefix: app/, data: {greeting: OLD, legacy: "on"}`), "Synced")
	manual := s.await(s.set(s.pay, "db", "prefix: db/, data: {a: b}"), "Synced")
	s.patchStatus(s.cluster, `{"clusterID": null}`)
	s.await(manual, "StoreUnavailable")
	set := s.await(s.set(s.pay, "app", "prefix: app/, data: {greeting: NEW}"), "StoreUnavailable")
	s.equal("observed cluster", s.field(set, "status.observedClusterID"), nil)
	s.put(s.pay, "db/manual", "1")
	before := s.revision()

	s.patchStatus(s.cluster, `{"clusterID": "2"}`)
	s.equal("observed cluster", s.field(s.await(set, "Synced"), "status.observedClusterID"), 2)
	s.equal("observed cluster", s.field(s.await(manual, "KeysInTheWay", "db/manual"), "status.observedClusterID"), 2)
	s.awaitKeys(s.pay, "app/greeting=NEW db/a=b db/manual=1")
	s.equal("revision", s.revision(), before+1)
}

// TestConfigSetRenameLeavesNoGap proves that there is no gap by counting: each rename is one revision.
func TestConfigSetRenameLeavesNoGap(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(slow, false)
	for _, policy := range []string{"Delete", "Retain"} {
		for _, replaces := range []string{"", ", replaces: old"} {
			spec := "prefix: app/, retention: {whenDeleted: " + policy + "}, "
			old := s.await(s.set(s.pay, "old", spec+`data: {a: "1", kept: x, dropped: x}`), "Synced")
			before := s.revision()
			next := s.set(s.pay, "new", spec+`data: {a: "2", kept: x}`+replaces)
			if replaces == "" {
				s.await(next, "PrefixTaken", "spec.replaces")
			} else {
				s.await(next, "Synced")
				s.await(old, "Replaced", "ConfigSet new")
			}
			s.remove(old)
			s.await(next, "Synced")
			s.awaitKeys(s.pay, "app/a=2 app/kept=x")
			s.equal("revision with "+policy+replaces, s.revision(), before+1)
			s.remove(next)
		}
	}
	if _, err := s.try(s.pay, s.manifest("ConfigSet", "self",
		"prefix: db/, data: {a: b}, replaces: self")); !strings.Contains(fmt.Sprint(err), "predecessor") {
		t.Errorf("a ConfigSet that replaces itself: got %v", err)
	}
}

func TestResourcesReportMisspelledNames(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.grant("restart-rules.yaml")
	s.operate(quick, true)
	right := s.manifest("ConfigSet", "app", "prefix: app/, data: {a: b}")
	wrong := strings.Replace(right, "name: cfg", "name: cgf", 1)
	s.await(s.apply(s.home, wrong), "ClusterMissing", "correct spec.cluster")
	s.await(s.apply(s.home, right), "Synced")
	if _, err := s.try(s.home, wrong); !strings.Contains(fmt.Sprint(err), "immutable") {
		t.Errorf("moving an owner to another cluster: got %v", err)
	}

	deployment := s.deployment("app")
	const spec = "source: {prefix: app/}, restart: [{kind: Deployment, name: %s}]"
	s.awaitData(s.await(s.export(s.home, "app", fmt.Sprintf(spec, "ap")), "WorkloadMissing", "Deployment/ap"), "a:b")
	export := s.await(s.export(s.home, "app", fmt.Sprintf(spec, "app")), "Synced")
	s.remove(deployment)
	s.await(export, "WorkloadMissing", "Deployment/app")
}

func TestExportAfterRecreation(t *testing.T) {
	tier.CI(t)
	s := sharedKube(t).newFixture(t, 1)
	s.grant("restart-rules.yaml")
	s.operate(quick, true)
	s.put(s.home, "one/a", "1")
	s.put(s.home, "two/a", "2")
	web, worker := s.deployment("web"), s.deployment("worker")
	create := func(prefix string) *unstructured.Unstructured {
		return s.await(s.export(s.home, "app",
			"source: {prefix: "+prefix+"}, restart: [{kind: Deployment, name: web}, {kind: Deployment, name: worker}]"), "Synced")
	}
	// A deploy tool may replace the labels.
	dropRecord := func(w client.Object) {
		must(t, s.api.Patch(t.Context(), w, client.RawPatch(types.MergePatchType, []byte(`{"metadata": {"labels": null}}`))))
	}
	export := create("one/")
	dropRecord(web)
	eventually(t, "digest.conclave.dev/app:", func() string { return s.field(web, "metadata.labels") })
	s.removeExport(export)
	s.awaitIdle(create("one/"))
	s.awaitRestarts(web, 0)

	s.removeExport(export)
	s.awaitIdle(create("two/"))
	s.awaitRestarts(web, 1)
	s.awaitRestarts(worker, 1)
	eventually(t, "[web worker]", func() string {
		var events eventsv1.EventList
		must(t, s.api.List(t.Context(), &events, client.InNamespace(s.home)))
		var names []string
		for _, event := range events.Items {
			if event.Reason == "Restarted" && event.Related != nil &&
				strings.Contains(event.Note, event.Related.Kind+" "+event.Related.Name) {
				names = append(names, event.Related.Name)
			}
		}
		slices.Sort(names)
		return fmt.Sprint(names)
	})

	s.removeExport(export)
	dropRecord(worker)
	s.awaitIdle(create("one/"))
	s.awaitRestarts(web, 2)
	s.awaitRestarts(worker, 1)
}

func TestExportWhilePaused(t *testing.T) {
	tier.CI(t)
	s := sharedKube(t).newFixture(t, 1)
	s.grant("restart-rules.yaml")
	s.operate(quick, true)
	s.put(s.home, "app/a", "1")
	const spec = "source: {prefix: app/}, restart: [{kind: Deployment, name: app}]"
	deployment, export := s.deployment("app"), s.await(s.export(s.home, "app", spec), "Synced")

	// The manual's command. Another manager's apply, which lacks the field, keeps it.
	pause := client.RawPatch(types.MergePatchType, []byte(`{"spec": {"reconcilePolicy": "Paused"}}`))
	must(t, s.api.Patch(t.Context(), export, pause, client.FieldOwner("flux-client-side-apply")))
	s.await(s.export(s.home, "app", spec), "SyncPaused")
	s.put(s.home, "app/a", "2")
	s.awaitIdle(export)
	s.awaitData(export, "map[a:1]")
	s.awaitRestarts(deployment, 0)

	s.await(s.export(s.home, "app", spec+", reconcilePolicy: Managed"), "Synced")
	s.awaitData(export, "map[a:2]")
	s.awaitRestarts(deployment, 1)
}

func TestExportRefusesOversizedVariable(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	s.put(s.pay, "app/a", "small")
	export := s.await(s.export(s.pay, "app", "source: {prefix: app/}, format: Env"), "Synced")
	s.put(s.pay, "app/a", strings.Repeat("x", 128<<10))
	s.awaitData(s.await(export, "RenderFailed", "Variable A", "format Files"), "map[A:small]")
	s.await(s.export(s.pay, "app", "source: {prefix: app/}, format: Files"), "Synced")
}

// TestSamplesWorkWithReadmeInstall runs the operator with the chart values of the README's install command.
func TestSamplesWorkWithReadmeInstall(t *testing.T) {
	tier.Long(t)
	deploy, err := os.ReadFile(root + "tools/deploy.sh") // The README installs with make deploy.
	must(t, err)
	s, mayRestart := sharedKube(t).newFixture(t, 1), strings.Contains(string(deploy), "rbac: {restartWorkloads: true}")
	if mayRestart {
		s.grant("restart-rules.yaml")
	}
	s.operate(quick, mayRestart)
	s.await(s.apply(s.home, s.sample("configset.yaml")[0]), "Synced")
	app := s.sample("configexport.yaml")
	export := s.apply(s.home, app[0])
	s.apply(s.home, app[1])
	s.await(export, "Synced")
	s.awaitData(s.await(s.export(s.home, "files", "source: {prefix: app/}"), "Synced"), "greeting:hello")
}

func TestConfigSetMessagesInHistory(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	expect := func(value, message string) {
		t.Helper()
		s.awaitKeys(s.pay, "db/a="+value)
		for change, err := range s.store.History(t.Context(), s.pay, "db/a", store.ReadOptions{}) {
			must(t, err)
			s.equal("the message of "+value, change.Reason, message)
			return
		}
		t.Fatal("the key has no history")
	}
	s.await(s.set(s.pay, "db", "prefix: db/, data: {a: one}, message: main@1"), "Synced")
	expect("one", "main@1")
	longest := strings.Repeat("🚀", 256)
	s.await(s.set(s.pay, "db", "prefix: db/, data: {a: two}, message: "+longest), "Synced")
	expect("two", longest)
	before := s.revision()
	s.await(s.set(s.pay, "db", "prefix: db/, data: {a: two}, message: main@3"), "Synced")
	s.equal("the revision after a new message", s.revision(), before)
	s.put(s.pay, "db/a", "manual")
	expect("two", "reverted a change that the ConfigSet doesn't declare")
}
