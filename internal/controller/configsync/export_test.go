package configsync_test

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const webSpec = `selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: app, image: app, envFrom: [{configMapRef: {name: web}}]}]}}`

// release writes pay's keys, given as pairs, and starts their rollout on the channel live.
func (s *fixture) release(now bool, pairs ...string) {
	s.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		s.put(s.pay, pairs[i], pairs[i+1])
	}
	_, err := s.store.StartRollout(s.t.Context(), s.pay, "live", store.StartOptions{Now: now})
	must(s.t, err)
}

func (s *fixture) setReporters(reporters ...string) {
	s.t.Helper()
	policy := store.ChannelPolicy{
		Prefix:        "app/",
		Steps:         []string{"1", "100%"},
		SilenceMillis: new(int64(10_000)),
		Reporters:     reporters,
	}
	_, err := s.store.SetChannel(s.t.Context(), s.pay, "live", policy, store.ChannelWriteOptions{})
	must(s.t, err)
}

// TestExportRolloutPrerequisites supplies the prerequisites of spec.rollout one by one, until a trial starts with
// the chart's permissions.
func TestExportRolloutPrerequisites(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, true)
	s.setReporters("serviceaccount:other/app")
	s.release(true, "app/a", "one")
	s.apply(s.pay, `{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {`+webSpec+`}}`)
	export := s.export(s.pay, "web", "format: Env, source: {prefix: app/, channel: live}, restart: [{kind: Deployment, name: web}], rollout: {}")
	s.awaitData(s.await(export, "RestartFailed", "spec.rollout has no effect", "rbac.restartWorkloads"), "A:one")
	s.grant("restart-rules.yaml")
	s.await(export, "RolloutUnavailable", "Add configexports:"+s.pay+" to the channel's reporters")
	s.release(true, "app/a", "two")
	s.awaitData(export, "A:two")
	s.setReporters("configexports:" + s.pay)
	s.await(export, "Synced", "Deployment web has no readiness probe")
	s.awaitMissingPods(export) // Before Synced, this could find the record of the earlier release.
	s.awaitIdle(export)
	s.release(false, "app/a", "three")
	trials := func() string {
		var sets appsv1.ReplicaSetList
		must(t, s.api.List(t.Context(), &sets, client.InNamespace(s.pay)))
		var found []string
		for _, set := range sets.Items {
			copied := configMapOf(export)
			copied.SetName(set.Spec.Template.Spec.Containers[0].EnvFrom[0].ConfigMapRef.Name)
			found = append(found,
				fmt.Sprint(*set.Spec.Replicas, " ", s.field(copied, "data"), " ", s.field(copied, "immutable")))
		}
		return fmt.Sprint("trials: ", found)
	}
	eventually(t, "trials: [1 map[A:three] true]", trials)
	s.awaitData(s.await(export, "Progressing", "waits for its pods"), "A:two")
	_, err := s.store.WithdrawRollout(t.Context(), s.pay, "live", "enough", store.RolloutOptions{})
	must(t, err)
	eventually(t, "trials: []", trials)
	s.awaitData(s.await(export, "Synced"), "A:two")
}

// TestExportsShareOneTrial checks that two exports find each other, and that a pause takes one out of their trial.
func TestExportsShareOneTrial(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.grant("restart-rules.yaml")
	s.operate(quick, true)
	s.setReporters()
	s.release(true, "app/web/a", "one", "app/db/b", "one")
	spec := strings.Replace(webSpec, "envFrom: [", "envFrom: [{configMapRef: {name: db}}, ", 1)
	s.apply(s.pay, `{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {`+spec+`}}`)
	const protected = "format: Env, source: {prefix: app/%s/, channel: live}, restart: [{kind: Deployment, name: web}], rollout: {}"
	web := s.export(s.pay, "web", fmt.Sprintf(protected, "web"))
	s.awaitMissingPods(s.await(s.export(s.pay, "db", fmt.Sprintf(protected, "db")), "Synced", "db, web form a group"))
	s.awaitMissingPods(web)
	s.awaitIdle(s.await(web, "Synced", "db, web form a group"))

	trialsRead := func() string {
		var sets appsv1.ReplicaSetList
		must(t, s.api.List(t.Context(), &sets, client.InNamespace(s.pay)))
		var found []string
		for _, set := range sets.Items {
			for _, from := range set.Spec.Template.Spec.Containers[0].EnvFrom {
				object := configMapOf(web)
				object.SetName(from.ConfigMapRef.Name)
				found = append(found, s.field(object, "data"))
			}
		}
		return fmt.Sprint("trials read ", found)
	}
	s.release(false, "app/web/a", "two", "app/db/b", "two")
	eventually(t, "trials read [map[B:two] map[A:two]]", trialsRead)
	s.awaitData(s.await(web, "Progressing", "waits for its pods"), "A:one")
	s.export(s.pay, "db", fmt.Sprintf(protected, "db")+", reconcilePolicy: Paused")
	eventually(t, "trials read [map[B:one] map[A:two]]", trialsRead)
}

func TestExportFollowsUndoThatRemovesFile(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	s.setReporters()
	s.release(true, "app/a.yaml", "a: 1")
	s.release(true, "app/b.yaml", "b: 2")
	export := s.export(s.pay, "web", "source: {prefix: app/, keys: [a.yaml, b.yaml], channel: live}, format: Env")
	s.awaitData(s.await(export, "Synced"), "map[A:1 B:2]")
	_, err := s.store.UndoRollout(t.Context(), s.pay, "live", store.RolloutOptions{})
	must(t, err)
	s.awaitData(export, "map[A:1]")
	s.await(export, "Synced")
}

// TestExportRestartsArgoRollout uses a CRD with the name of Argo's, and no schema.
func TestExportRestartsArgoRollout(t *testing.T) {
	tier.Long(t)
	k := startKube(t)
	k.installCRDs(t)
	s := k.newFixture(t, 1)
	s.grant("restart-rules.yaml")
	s.operate(quick, true)
	s.put(s.pay, "app/a", "1")
	export := s.await(s.export(s.pay, "web", "source: {prefix: app/}, restart: [{kind: Rollout, name: web}]"),
		"WorkloadMissing")
	crd := s.apply("", `{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: rollouts.argoproj.io}, spec: {
		group: argoproj.io, scope: Namespaced, names: {kind: Rollout, plural: rollouts},
		versions: [{name: v1alpha1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`)
	eventually(t, "status:True type:Established", func() string { return s.field(crd, "status.conditions") })
	const head = `{apiVersion: argoproj.io/v1alpha1, kind: Rollout, metadata: {name: web}, spec: {`
	eventually(t, "<nil>", func() string {
		_, err := s.try(s.pay, head+`workloadRef: {kind: Deployment, name: web}}}`)
		return fmt.Sprint(err)
	})
	s.await(export, "RestartFailed", "spec.workloadRef")
	rollout := s.apply(s.pay, head+webSpec+`}}`)
	s.await(export, "Synced")
	s.put(s.pay, "app/a", "2")
	eventually(t, "export.conclave.dev/web:2-", func() string {
		return s.field(rollout, "spec.template.metadata.annotations")
	})
}

func TestDeployToolOwnsEntriesAfterMovingOut(t *testing.T) {
	tier.CI(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	s.set(s.pay, "app", "prefix: app/, data: {MODE: one, DEBUG: 'on'}")
	export := s.await(s.export(s.pay, "web", "source: {prefix: app/}"), "Synced")
	s.remove(export)
	s.equal("the owners", s.field(configMapOf(export), "metadata.ownerReferences"), nil)

	for _, data := range []map[string]any{{"MODE": "two", "DEBUG": "on"}, {"MODE": "two"}} {
		declared := configMapOf(export)
		declared.Object["data"] = data
		must(t, s.api.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(declared), client.FieldOwner("git")))
		s.equal("the data after an apply without force", s.field(configMapOf(export), "data"), data)
	}
}

func TestLaterExportNeedsConsentAfterMovingOut(t *testing.T) {
	tier.CI(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	s.set(s.pay, "app", "prefix: app/, data: {MODE: one}")
	create := func() *unstructured.Unstructured { return s.export(s.pay, "web", "source: {prefix: app/}") }
	s.remove(s.await(create(), "Synced"))
	export := s.await(create(), "Synced") // A reinstall needs no consent.
	s.remove(export)

	declared := configMapOf(export)
	declared.Object["data"] = map[string]any{"MODE": "two"}
	must(t, s.api.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(declared), client.FieldOwner("git")))
	export = s.await(create(), "ConfigMapTaken", "conclave.dev/adopt=web conclave.dev/export-")
	s.awaitData(export, "map[MODE:two]")

	offer := client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"labels":{"conclave.dev/export":null}}}`))
	must(t, s.api.Patch(t.Context(), configMapOf(export), offer))
	s.awaitData(s.await(export, "Synced"), "map[MODE:one]")
}

// TestTakeoverGoesOnWithAddedEntry follows the remedy of a refused takeover, which needs a rollout.
func TestTakeoverGoesOnWithAddedEntry(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.grant("restart-rules.yaml")
	s.runKubelet()
	s.operate(quick, true)
	s.apply(s.pay, `{apiVersion: v1, kind: ConfigMap, metadata: {name: web, labels: {conclave.dev/adopt: web}},
		data: {MODE: first, KEY: only}}`)
	web := s.newApp(s.pay, "web", 0)
	s.awaitData(s.await(web.export, "ConfigMapTaken", `its entries ["KEY"]`), "map[KEY:only MODE:first]")
	s.set(s.pay, "web", "prefix: web/, data: {MODE: second, KEY: only}")
	s.awaitData(web.export, "map[KEY:only MODE:second]")
	s.await(web.export, "Synced")
}
