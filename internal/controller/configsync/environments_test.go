package configsync_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func (s *fixture) patch(object client.Object, patch string) {
	s.t.Helper()
	must(s.t, s.api.Patch(s.t.Context(), object, client.RawPatch(types.MergePatchType, []byte(patch))))
}

func TestEnvironmentsStopMistakes(t *testing.T) {
	tier.Long(t)
	harness.Program(t, "conclave")
	s := fixtureWithKubelet(t, quick)
	web := func(data string) string { return service("web", data, "staging", "prod") }
	expectPods := func(when, staging, prod string) {
		t.Helper()
		s.equal(when, []string{s.runs("web-staging"), s.runs("web-prod")}, []string{staging, prod})
	}
	s.program("web-staging")
	s.program("web-prod")

	// A first install with a misspelled folder creates nothing.
	const misspelled = "base/MODE: v1, production/DB: own"
	s.await(s.set(s.pay, "web", web(misspelled)), "KeysRefused", "production/DB", "status:True type:Stalled")
	s.equal("the channel exists",
		s.field(s.resource(v1.KindConfigChannel, "web-prod"), "kind") == v1.KindConfigChannel, false)
	set := s.deliver("web", web("base/MODE: v1, prod/DB: own"))
	expectPods("the install", "MODE v1", "DB own\nMODE v1")
	before := s.revision()
	s.set(s.pay, "web", web(misspelled))
	s.wait("web", 1, `["production/DB"] are in none of the folders ["base/" "staging/" "prod/"]`)
	s.equal("the revision after a misspelled folder", s.revision(), before)

	prodRollout := s.lastRollout("web-prod")
	s.set(s.pay, "web", web("base/MODE: crash, prod/DB: own"))
	s.wait("web", 8, "web-staging-trial")
	expectPods("a crash", "MODE v1", "DB own\nMODE v1")
	s.equal("prod's last rollout after a crash in staging", s.lastRollout("web-prod"), prodRollout)
	s.deliver("web", web("base/MODE: v1, prod/DB: own"))

	// Only the ConfigSet may empty a layer. While it is paused, a person may also pause a child.
	s.await(s.set(s.pay, "web", web("base/MODE: v1, prod/DB: own")+", reconcilePolicy: Paused"), "SyncPaused")
	channel, export := s.resource(v1.KindConfigChannel, "web-prod"), s.resource(v1.KindConfigExport, "web-staging")
	s.drop(s.pay, "web/prod/DB")
	s.field(channel, "status")
	s.await(channel, "LayerEmptied")
	s.patch(export, `{"spec": {"reconcilePolicy": "Paused"}}`)
	s.await(export, "SyncPaused")
	s.awaitPass(set)
	s.equal("the paused child", s.field(export, "spec.reconcilePolicy"), "Paused")
	s.deliver("web", web("base/MODE: v1, prod/DB: own"))
	s.equal("the child after the pause", s.field(export, "spec.reconcilePolicy"), "Managed")

	// An export's mistake reaches the ConfigSet, and so does the API server's rejection of an export.
	withExport := func(fields string) string {
		return strings.Replace(web("base/MODE: v1, prod/DB: own"), "{name: prod,", "{name: prod, export: {"+fields+"},", 1)
	}
	s.await(s.set(s.pay, "web", withExport("keys: [MODE, typo.yaml]")),
		"DeliveryBlocked", "ConfigExport web-prod", "typo.yaml")
	s.await(s.set(s.pay, "web", withExport("keys: [MODE], fallback: true, rollout: {}")),
		"DeliveryBlocked", "Kubernetes refuses ConfigExport web-prod", "remove rollout")
	s.deliver("web", web("base/MODE: v1, prod/DB: own"))
	expectPods("all mistakes", "MODE v1", "DB own\nMODE v1")

	// The pods of a retired environment keep their values, although its folder goes before its channel.
	s.deliver("web", service("web", "base/MODE: v2", "staging"))
	eventually(t, "no_channel", func() string { return s.lastRollout("web-prod") })
	eventually(t, "not found", func() string { return s.field(s.resource(v1.KindConfigExport, "web-prod"), "kind") })
	s.awaitData(channel, "map[DB:own MODE:v1]")
	expectPods("the retirement", "MODE v2", "DB own\nMODE v1")
	s.deliver("web", web("base/MODE: v2, prod/DB: new"))
	expectPods("the return", "MODE v2", "DB new\nMODE v2")
}

// TestEnvironmentMergesEveryFile also has a hand-written export of the same channel, which keeps the bytes of 0.13.0.
func TestEnvironmentMergesEveryFile(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	const spec = `prefix: web/, environments: [{name: prod, export: {%s}}], data: {
		base/app.properties: "host=local\npool=8\n", prod/app.properties: "host=prod\n",
		base/app.toml: "host = \"local\"\npool = 8\n", prod/app.toml: "host = \"prod\"\n",
		base/.env: "HOST=local\nPOOL=8\n", prod/.env: "HOST=prod\n",
		base/app.yaml: "# kept\npool: 8\nhost: local\n", prod/app.yaml: "host: prod\n",
		base/MODE: local, prod/MODE: prod, base/base.yaml: "a:   1", prod/prod.yaml: "b:   2"}`
	expect := func(export *unstructured.Unstructured, want map[string]string) {
		t.Helper()
		s.equal("the data of "+export.GetName(), s.field(configMapOf(export), "data"), fmt.Sprint(want))
	}
	merged := map[string]string{
		"app.properties": "host=prod\npool=8\n", "app.toml": "host = \"prod\"\npool = 8\n",
		".env": "HOST=prod\nPOOL=8\n", "app.yaml": "# kept\npool: 8\nhost: prod\n",
		"MODE": "prod", "base.yaml": "a:   1", "prod.yaml": "b:   2",
	}
	export := s.resource(v1.KindConfigExport, "web-prod")
	s.deliver("web", fmt.Sprintf(spec, "target: ConfigMap"))
	expect(export, merged)
	s.equal("the export warns", strings.Contains(s.field(export, "status.conditions"), "Warning"), false)

	s.deliver("web", fmt.Sprintf(spec, "keys: [app.toml]"))
	expect(export, map[string]string{"app.toml": merged["app.toml"]})

	replaced := map[string]string{
		"app.properties": "host=prod\n", "app.toml": "host = \"prod\"\n", ".env": "HOST=prod\n",
		"app.yaml": "host: prod\npool: 8\n", "MODE": "prod", "base.yaml": "a:   1", "prod.yaml": "b:   2",
	}
	expect(s.await(s.export(s.pay, "by-hand", "source: {channel: web-prod}"), "Synced", "set format Tree"), replaced)
	s.deliver("web", fmt.Sprintf(spec, "format: Files"))
	expect(export, replaced)

	s.deliver("java", `prefix: java/, environments: [{name: prod, export: {profile: prod}}], data: {
		base/application.yml: "a: 1\n---\nspring.config.activate.on-profile: prod\na: 2\n", prod/application.yml: "b: 3\n"}`)
	expect(s.resource(v1.KindConfigExport, "java-prod"), map[string]string{"application.yml": "a: 2\nb: 3\n"})
}

// TestEnvironmentsWithEverySource covers an environment without an export, and another whose first keys are imported.
func TestEnvironmentsWithEverySource(t *testing.T) {
	tier.Long(t)
	s := fixtureWithKubelet(t, quick)
	s = s.in(t, s.home) // Elsewhere, schemas need a rule.
	s.deliver("kafka", `prefix: kafka/, data: {base/kafka.yaml: "brokers: a"}, environments: [{name: all}]`)
	s.equal("an export exists",
		s.field(s.resource(v1.KindConfigExport, "kafka-all"), "kind") == v1.KindConfigExport, false)

	s.markSensitive("web/prod/")
	s.apply(s.pay, `{apiVersion: v1, kind: Secret, metadata: {name: db, labels: {conclave.dev/import: "true"}}, stringData: {password: hunter2}}`)
	s.configMap("files", `data: {app.yaml: "pool: 8"}`)
	const spec = `prefix: web/, dataFrom: [{configMapName: files, prefix: base/}], secretData: {prod/password: {name: db, key: password}},
		schemas: {base/: "required: [pool]"}, environments: [{name: prod, export: {target: Secret}}`
	s.deliver("web", spec+"]")
	secret := new(corev1.Secret)
	must(t, s.api.Get(t.Context(), client.ObjectKey{Namespace: s.pay, Name: "web-prod"}, secret))
	s.equal("the Secret", fmt.Sprintf("%s", secret.Data), "map[app.yaml:pool: 8 password:hunter2]")

	imports := ", imports: [{namespace: " + s.pay + ", channel: kafka-all, keys: [kafka.yaml], prefix: %s/}]"
	const qa = ", {name: qa, export: {name: variables, format: Env, keys: [app.yaml, kafka.yaml]}}]"
	s.await(s.set(s.pay, "web", spec+qa+fmt.Sprintf(imports, "aq")), "KeysRefused", "aq/kafka.yaml")
	set := s.deliver("web", spec+qa+fmt.Sprintf(imports, "qa"))
	s.awaitData(s.resource(v1.KindConfigExport, "variables"), "map[BROKERS:a POOL:8]")

	// A child is recreated, and has the ConfigSet's labels except those by which deploy tools prune.
	s.patch(set, `{"metadata": {"labels": {"team": "pay", "kustomize.toolkit.fluxcd.io/name": "web"}}}`)
	channel, rollout := s.resource(v1.KindConfigChannel, "web-qa"), s.lastRollout("web-qa")
	must(t, s.api.Delete(t.Context(), channel))
	eventually(t, "map[team:pay]", func() string { return s.field(channel, "metadata.labels") })
	s.await(channel, "Synced")
	s.equal("the last rollout after the deletion of a child", s.lastRollout("web-qa"), rollout)
}

func TestEnvironmentsWriteNothingWhileIdle(t *testing.T) {
	tier.Long(t)
	s := fixtureWithKubelet(t, quick)
	s.program("web-prod")
	set := s.deliver("web", "prefix: web/, data: {base/MODE: v1}, environments: [{name: prod, restart: [{kind: Deployment, name: web-prod}]}]")
	export, channel := s.resource(v1.KindConfigExport, "web-prod"), s.resource(v1.KindConfigChannel, "web-prod")
	s.equal("the trial", s.field(export, "spec.rollout"), "map[trialPods:1]")
	s.equal("the steps", s.field(channel, "spec.steps"), "[1 10% 50% 100%]")
	s.await(export, "Synced", "1 of 1 pods work")
	eventually(t, "1", func() string { return s.field(channel, "status.readers") })
	s.awaitPass(set, export, channel)
	s.awaitIdle(set)
}

// TestEnvironmentForcesOnlyNamedRefusal renames a file in only one layer, and forces that with the ConfigSet's
// annotation.
func TestEnvironmentForcesOnlyNamedRefusal(t *testing.T) {
	tier.Long(t)
	s := fixtureWithKubelet(t, quick)
	s.program("web-prod")
	s.deliver("web", service("web", `base/app.yaml: "a: 1\nb: 1", prod/app.yaml: "a: 2"`, "prod"))
	renamed := service("web", `base/app.yml: "a: 1\nb: 1", prod/app.yaml: "a: 2"`, "prod")
	set := s.await(s.set(s.pay, "web", renamed), "KeysRefused", v1.AnnotationForce)
	_, digest, _ := strings.Cut(s.field(set, "status.conditions"), v1.AnnotationForce+`: "`)
	s.patch(set, fmt.Sprintf(`{"metadata": {"annotations": {%q: %q}}}`, v1.AnnotationForce, digest[:12]))
	s.deliver("web", renamed+", message: forced")
	s.equal("the pod", s.runs("web-prod"), "app.yaml a: 2\napp.yml a: 1\napp.yml b: 1")
}

// TestExportByHandFollowsEnvironmentWithoutFolder stands for an export in another Kubernetes namespace.
func TestExportByHandFollowsEnvironmentWithoutFolder(t *testing.T) {
	tier.Long(t)
	s := fixtureWithKubelet(t, quick)
	s.program("own")
	s.export(s.pay, "own", "source: {channel: web-prod}, restart: [{kind: Deployment, name: own}], rollout: {}")
	for _, mode := range []string{"v1", "v2"} {
		s.deliver("web",
			"prefix: web/, data: {base/MODE: "+mode+"}, environments: [{name: prod, channel: {"+fastChannel+"}}]")
		eventually(t, "MODE "+mode, func() string { return s.runs("own") })
	}
	_, err := s.store.Channel(t.Context(), s.pay, "web-prod", store.ChannelOptions{})
	must(t, err)
}

// TestEnvironmentWaitsForEditOfExport renames a file while the export's reconciles stand still.
func TestEnvironmentWaitsForEditOfExport(t *testing.T) {
	tier.Long(t)
	all := fixtureWithKubelet(t, quick)
	s := all.in(t, all.shop)
	var reconcile func(context.Context, string) (string, error)
	eventually(t, "true", func() string {
		reconcile = all.controllers.TakeOver(access.ConfigExports, s.pay)
		return fmt.Sprint(reconcile != nil)
	})
	var standstill sync.Mutex
	var running sync.WaitGroup
	running.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(quick) {
			if standstill.TryLock() {
				_, _ = reconcile(t.Context(), "web-prod") // The next call repeats a failed reconcile.
				standstill.Unlock()
			}
		}
	})
	t.Cleanup(running.Wait)
	withFile := func(name string) string {
		return strings.Replace(service("web", "base/"+name+`: "a: 1"`, "prod"), "{name: prod,",
			"{name: prod, export: {keys: ["+name+"]},", 1)
	}
	s.program("web-prod")
	s.deliver("web", withFile("old.yaml"))
	channel, first := s.resource(v1.KindConfigChannel, "web-prod"), s.lastRollout("web-prod")
	eventually(t, "1", func() string { return s.field(channel, "status.readers") })

	standstill.Lock()
	s.set(s.pay, "web", withFile("new.yaml"))
	s.await(channel, "Progressing", "once ConfigExport web-prod has seen its new spec")
	s.equal("the last rollout before the export's reconcile", s.lastRollout("web-prod"), first)
	standstill.Unlock()
	s.deliver("web", withFile("new.yaml"))
	s.equal("the pod", s.runs("web-prod"), "new.yaml a: 1")
}
