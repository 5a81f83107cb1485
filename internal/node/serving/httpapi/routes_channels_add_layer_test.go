package httpapi_test

import (
	"fmt"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/access"
)

const (
	// withEU is staging's layers, and a new last one.
	withEU      = `"layers":["base/","staging/","eu/"]`
	startWithEU = `"start",` + withEU
)

func TestAddLayerByRollout(t *testing.T) {
	e := newEnvironments(t)
	e.set("eu/k", "europe")
	shortForm := getOf("/v1/render/pay?channel=staging")
	longForm := getOf("/v1/render/pay?channel=staging&prefix=base/&overlay=eu/")

	e.refused(developer, rolloutOf("staging", `"start","layers":["base/","prod/","staging/"]`), 403, "lacks write")
	e.refused(developer, rolloutOf("staging?dry-run=1", startWithEU), 403, "lacks write")
	e.refused("admin", rolloutOf("staging", `"start","layers":["base/","eu/"]`), 409, "first drop it")
	e.refused("admin", rolloutOf("staging", `"start","layers":["base/","staging/","eu"]`), 400, "ends in a slash")
	e.refused("admin", rolloutOf("staging", `"start","layers":["base/","staging/","ue/"]`), 422, "has no keys")
	e.refused("admin", rolloutOf("staging", startWithEU+`,"release":"`+e.stable("staging")+`"`), 400, "takes only")
	e.refused("admin", longForm, 404, "serves only the layers")

	e.ok("admin", rolloutOf("staging", startWithEU)).wantText(t, `"changesLayers":true`)
	e.ok("admin", shortForm).wantText(t, "first")
	e.by("admin", longForm).wantProblem(t, 409, "render_conflict")
	e.ok(developer, getOf(stagingChannel))
	e.refused(developer, rolloutOf("staging", `"promote"`), 403, "lacks write")
	e.ok("admin", rolloutOf("staging", `"promote"`))
	e.ok("admin", shortForm).wantText(t, "europe")
	e.ok("admin", jsonPut(stagingChannel, "{"+withEU+"}"))
	e.ok("admin", longForm).wantText(t, "europe")

	e.ok("admin", rolloutOf("staging", `"undo"`)).wantText(t, `"layers":["base/","staging/"]`)
	e.ok(developer, shortForm).wantText(t, "first")
}

// TestAddLayerRevert checks that a dropped layer returns with short bakes only if its values are the same.
func TestAddLayerRevert(t *testing.T) {
	e := newEnvironments(t)
	e.ok("admin", jsonPut(stagingChannel, `{"layers":["base/"]}`))
	e.ok("admin", rolloutOf("staging", `"start","now":true`))
	for value, want := range map[string]bool{"first": true, "other": false} {
		e.set("staging/k", value)
		e.ok("admin", rolloutOf("staging", `"start","layers":["base/","staging/"]`))
		view := e.store.Current()
		if got := rollout.Reverts(view, "pay", view.Channel("pay", "staging")); got != want {
			t.Errorf("Reverts with the value %q: got %t, want %t", value, got, want)
		}
	}
}

func TestAddLayerWithApprovers(t *testing.T) {
	e := newEnvironments(t)
	readWrite := []access.Right{access.Read, access.Write}
	e.editAccess(func(d *access.Document) {
		d.Rules = append(d.Rules,
			access.Rule{Who: []string{"token:b"}, May: readWrite, Keys: []string{"eu/"}},
			access.Rule{Who: []string{"token:c"}, May: readWrite, Keys: []string{""}})
	})
	e.ok("b", jsonPut("/v1/kv/pay/eu/k", `{"v":"europe"}`))
	e.set("staging/k", "second") // The stable release is then newer than the write to eu/.
	e.ok("admin", jsonPut(stagingChannel, `{"approvers":["group:pay"]}`))
	approve := func() request {
		approval := rolloutOf("staging", `"approve"`)
		approval.header = append(approval.header, fmt.Sprintf(`If-Match: "%d"`, e.store.Revision()))
		return approval
	}
	e.ok("admin", rolloutOf("staging", `"start","now":true`))
	e.ok("c", approve())

	e.ok("admin", rolloutOf("staging", startWithEU)).wantText(t, `"awaitsApproval":true`)
	e.refused("viewer", approve(), 403, "adds a layer that token:viewer may not read")
	e.refused("b", approve(), 403, "changed eu/k")
	e.ok("c", approve())
	e.ok("b", rolloutOf("staging", `"promote"`)) // It may write the candidate's last layer.

	policy := func(fields string) request { return jsonPut(stagingChannel, `{"approvers":["group:pay"],`+fields+"}") }
	for _, q := range []request{
		policy(withEU + `,"bakeMillis":1`), jsonPut(stagingChannel, "{"+withEU+"}"),
		policy(`"layers":["base/","eu/"]`), policy(`"layers":["base/"]`), policy(`"layers":["base/","eu/","staging/"]`),
	} {
		e.refused("c", q, 403, "lacks access")
	}
	e.ok("c", policy(withEU))
	e.ok("c", policy(`"layers":["base/","staging/"]`)) // A revert begins with this.
	e.ok("c", policy(withEU))
	e.ok("c", rolloutOf("staging", `"undo"`)).wantText(t, `"layers":["base/","staging/"]`)
	e.refused("c", jsonPut(stagingChannel, `{"approvers":[]}`), 403, "lacks access")
}
