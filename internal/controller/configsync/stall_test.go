package configsync_test

import (
	"testing"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// Without spec.waitFor, a deploy tool sees a failure only if nothing but another spec can end it.
func TestInvalidSpecStalls(t *testing.T) {
	tier.CI(t)
	s := sharedKube(t).newSchemaFixture(t, quick)
	s.apply(s.pay, `{apiVersion: v1, kind: ConfigMap, metadata: {name: files}, data: {db.json: '{}'}}`)
	s.attach("app/other/", requires("host"))
	const fromFiles = `prefix: app/, dataFrom: [{configMapName: files}], schemas: {"": 'required: [host]'}`
	for _, c := range []struct {
		name, spec, reason string
		want               kstatus.Status
	}{
		{"a valid value", withSchema("host", "host"), "Synced", kstatus.CurrentStatus},
		{"an inline value", withSchema("hots", "host"), "SchemaViolation", kstatus.FailedStatus},
		{"its revert", withSchema("host", "host"), "Synced", kstatus.CurrentStatus},
		{"an invalid schema", withField("host") + `, schemas: {"": '{'}`, "DataInvalid", kstatus.FailedStatus},
		{"a ConfigMap's value", fromFiles, "SchemaViolation", kstatus.InProgressStatus},
		{"another's schema", `prefix: app/, data: {other/db.json: '{}'}`, "SchemaViolation", kstatus.InProgressStatus},
	} {
		s.equal(c.name, s.kstatus(s.await(s.set(s.pay, "app", c.spec), c.reason)), c.want)
	}
}
