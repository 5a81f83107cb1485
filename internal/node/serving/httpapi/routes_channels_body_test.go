package httpapi_test

import (
	"testing"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	sdk "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// The reasons are those that 0.13.0 has stored.
func TestCompletedRolloutHasItsGapsAsFields(t *testing.T) {
	const skipped = "every step passed; without a verdict from some importers, such as configset:shop/cart"
	for _, c := range []struct {
		reason, importer string
		noReplicas       bool
	}{
		{"every step passed", "", false},
		{"every step passed; untried for lack of replicas: web/", "", false},
		{"untried: no workload that it changes has replicas", "", true},
		{skipped, "configset:shop/cart", false},
		{skipped + "; untried for lack of replicas: web/", "configset:shop/cart", false},
	} {
		e := newEnvironments(t)
		e.ok("b", rolloutOf("prod", `"start","now":true`))
		e.set("prod/k", "next")
		e.ok("b", rolloutOf("prod", `"start"`))
		running := e.store.Current().Channel("pay", "prod")
		_, err := e.store.SetChannel(t.Context(), config.SetChannel{
			Namespace: "pay", Name: "prod", IfRevision: running.Revision, Channel: rollout.Complete(running, c.reason),
		})
		if err != nil {
			t.Fatal(err)
		}
		got := decoded[sdk.Channel](t, e.ok("admin", getOf(prodChannel))).Rollout
		if got.NoReplicas != c.noReplicas || got.SkippedImporter != c.importer {
			t.Errorf("%q: got %+v, want noReplicas %t and skippedImporter %q", c.reason, got, c.noReplicas, c.importer)
		}
	}
}
