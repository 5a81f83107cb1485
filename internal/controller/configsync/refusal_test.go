package configsync_test

import (
	"fmt"
	"regexp"
	"testing"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

var advisedDigest = regexp.MustCompile(regexp.QuoteMeta(v1.AnnotationForce) + `: "(\w+)"`)

func (s *fixture) annotateForce(object *unstructured.Unstructured, value string) {
	s.t.Helper()
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, v1.AnnotationForce, value)
	must(s.t, s.api.Patch(s.t.Context(), object, client.RawPatch(types.MergePatchType, patch)))
}

// force adds the annotation that a resource's refusal advises.
func (s *fixture) force(object *unstructured.Unstructured) {
	s.t.Helper()
	conditions := s.field(object, "status.conditions")
	match := advisedDigest.FindStringSubmatch(conditions)
	if match == nil {
		s.t.Fatalf("got the conditions %s, want the advice of an annotation", conditions)
	}
	s.annotateForce(object, match[1])
}

func TestConfigSetOverridesOneRefusal(t *testing.T) {
	tier.CI(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	declare := func(text, more string) *unstructured.Unstructured {
		return s.set(s.pay, "app", fmt.Sprintf("prefix: app/, data: {a.yaml: %q}%s", text, more))
	}
	s.await(declare("a: 1", ""), "Synced")
	set := s.await(declare("a: [", ""), "HarmfulChange", `key "app/a.yaml", line 1`, "spec.skipSyntax")
	s.equal("what a deploy tool sees", s.awaitFinalStatus(set), kstatus.FailedStatus)
	s.awaitKeys(s.pay, "app/a.yaml=a: 1")

	s.force(set)
	s.await(set, "Synced")
	s.awaitKeys(s.pay, "app/a.yaml=a: [")
	// Neither the repair of drift nor a revert needs the annotation.
	s.annotateForce(set, "true")
	s.put(s.pay, "app/a.yaml", "a: 2")
	s.awaitKeys(s.pay, "app/a.yaml=a: [")
	s.await(declare("a: 3", ""), "Synced")
	s.await(declare("a: [", ""), "Synced")

	s.await(declare("a: 4", ""), "Synced")
	s.await(declare("a: {{ .B }", ""), "HarmfulChange")
	s.await(declare("a: {{ .B }", ", skipSyntax: ['*.yaml']"), "Synced")
}

func TestConfigSetRefusesAMergeThatBreaksItsSchema(t *testing.T) {
	tier.CI(t)
	s := sharedKube(t).newSchemaFixture(t, quick)
	spec := func(prod, schema string) string {
		return fmt.Sprintf("prefix: app/, data: {base/a.yaml: 'pool: 1', prod/a.yaml: %q}, schemas: {base/: %q}", prod, schema)
	}
	const small, large = "properties: {pool: {maximum: 5}}", "properties: {pool: {maximum: 50}}"
	s.declare(spec("pool: 9", small), "HarmfulChange", "/pool is more than 5")
	s.awaitKeys(s.pay, "")
	s.declare(spec("pool: 2", small), "Synced")
	s.declare(spec("pool: 9", large), "Synced")
	s.declare(spec("pool: 9", "properties: {pool: {maximun: 50}}"), "DataInvalid", `"maximum"`)
}

func TestChannelWaitsForAMisspelledLayer(t *testing.T) {
	tier.CI(t)
	e := &environments{fixture: sharedKube(t).newFixture(t, 1)}
	e.operate(quick, false)
	e.await(e.push("base/a.yaml: 'a: 1', prod/a.yaml: 'a: 2'"), "Synced")
	channel := func(layer string) *unstructured.Unstructured {
		spec := `prefix: app/, steps: ["1"], bake: 0s, layers: [app/base/, app/` + layer + `/]`
		return e.apply(e.pay, e.manifest("ConfigChannel", "prod", spec))
	}
	e.await(channel("prdo"), "NoKeys", `layer "app/prdo/" has no keys`)
	e.equal("the stable release", e.inStore("prod").Stable, "")
	prod := e.await(channel("prod"), "Synced")

	set := e.push("base/a.yaml: 'a: 1', prod/a.yml: 'a: 2'")
	e.await(prod, "RolloutRefused", `replaces "app/prod/a.yaml"`)
	e.equal("what a deploy tool sees", e.awaitFinalStatus(set), kstatus.FailedStatus)
	e.force(prod)
	e.promote("prod")
	e.await(set, "Delivered")
}
