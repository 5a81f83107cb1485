package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// No write takes common/ for a base, so only the render can apply its schema.

func commonRender(query string) request {
	render := getOf("/v1/render/pay?prefix=common/&overlay=eu/&overlay=prod/" + query)
	return withHeader(render, "Conclave-Optional: eu/,prod/")
}

var commonSchema = jsonPut("/v1/schemas/pay/common/",
	`{"properties":{"pool":{"type":"integer","maximum":100},"users":{"additionalProperties":{"type":"integer"}}}}`)

func yamlOf(key, text string) request { return upload(key, "application/yaml", text) }

func prodYAML(text string) request { return yamlOf("prod/app.yaml", text) }

// wantRenders expects one status for each kind of render of the layers, and for a cached one.
func (a *api) wantRenders(status int, says string) {
	a.t.Helper()
	for _, query := range []string{"&key=app.yaml", "&key=app.yaml", "&format=tree", "&format=json", "&format=env"} {
		got := a.do(commonRender(query))
		text := got.body
		if got.status == 200 {
			text = strings.Join(got.header.Values("Conclave-Warning"), "\n")
		}
		if got.status != status || !strings.Contains(text, says) || strings.Contains(text, "hunter2") {
			a.t.Errorf("%s: got status %d with %q, want %d with %q", query, got.status, text, status, says)
		}
	}
}

func TestRenderFailsOnlyForANewViolation(t *testing.T) {
	good, bad, schema := prodYAML("pool: 32"), prodYAML("pool: 320"), commonSchema
	beside, baseEdit := prodYAML("pool: 320\nlog: info"), yamlOf("common/app.yaml", "pool: 9")
	rollback := jsonPost("/v1/rollback/pay", `{"to":3}`)
	const warning = "breaks its schema"
	for name, c := range map[string]struct {
		changes []request
		status  int
		says    string
	}{
		"a new overlay":           {setup(schema, bad), 409, `Revision 3 caused that, by changing \"prod/app.yaml\"`},
		"an edit":                 {setup(good, schema, bad), 409, `at \"/pool\" (maximum)`},
		"an edit beside it":       {setup(good, schema, bad, beside, baseEdit), 409, "Revision 4 caused"},
		"a hidden name and value": {setup(schema, prodYAML("users: {hunter2: hunter2}")), 409, `\"/users/*\"`},
		"a second violation":      {setup(bad, schema, prodYAML("{pool: 320, users: {a: b}}")), 409, "/users"},
		"a second attempt":        {setup(good, schema, bad, good, bad), 409, "Revision 4 caused"},
		"an unrelated schema":     {setup(schema, bad, jsonPut("/v1/schemas/pay/other/", "{}")), 409, "/pool"},
		"a deleted correction": {
			setup(yamlOf("eu/app.yaml", "pool: 320"), good, schema, deleteOf("/v1/kv/pay/prod/app.yaml")), 409, "/pool",
		},

		"a correction":                {setup(good, schema, bad, good), 200, ""},
		"a stricter schema":           {setup(bad, schema), 200, warning},
		"a schema that is set again":  {setup(schema, bad, schema), 200, warning},
		"edits beside an old one":     {setup(bad, schema, beside, baseEdit), 200, warning},
		"a reverted correction":       {setup(bad, schema, good, bad), 200, warning},
		"a rollback of a correction":  {setup(bad, schema, good, rollback), 200, warning},
		"an edit after such a revert": {setup(bad, schema, good, bad, beside), 200, warning},
		"a placeholder":               {setup(schema, prodYAML("pool: ${POOL:9}")), 200, warning},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				a := newAPI(t, nil)
				a.all(yamlOf("common/app.yaml", "pool: 8"))
				for _, change := range c.changes {
					a.do(commonRender("&key=app.yaml")) // A cached result must not outlive the change.
					a.all(change)
				}
				a.wantRenders(c.status, c.says)
			})
		})
	}
}

func TestRenderServesAForcedViolation(t *testing.T) {
	a := newAPI(t, nil)
	render := getOf("/v1/render/pay?prefix=base/&overlay=prod/&key=app.yaml")
	a.all(twoLayers, baseSchema(poolSchema), forced(changeOf("prod/app.yaml db: {pool: lots}")), render)
	a.all(changeOf("prod/app.yaml db: {pool: lots, host: b}"), render)
}

func TestRenderOfAFixedVersionIgnoresNewViolations(t *testing.T) {
	a := newAPI(t, nil)
	a.all(yamlOf("common/app.yaml", "pool: 8"), commonSchema, prodYAML("pool: 320"))
	a.all(jsonPut("/v1/releases/pay/v1", "{}"))
	for _, query := range []string{"&revision=3", "&release=v1", "&explain=true"} {
		a.all(commonRender(query))
	}
	a.wantRenders(409, "/pool")
}

func TestRenderKeepsNoRefusalWithoutItsHistory(t *testing.T) {
	a := newAPI(t, nil)
	a.all(yamlOf("common/app.yaml", "pool: 8"), commonSchema, purgeOf("pay"), prodYAML("pool: 320"))
	a.wantRenders(409, "/pool") // The schema's own revision isn't needed.
	a.all(purgeOf("pay"))
	a.wantRenders(200, "breaks its schema") // A member without a cached result would serve it too.
}

func TestRenderValidatesAConvertedNumber(t *testing.T) {
	schema := jsonPut("/v1/schemas/pay/app/", `{"properties":{"mode":{"type":"integer"}}}`)
	mode := func(text string) request { return yamlOf("app/a.yaml", "mode: "+text) }
	for i, c := range []struct {
		changes []request
		status  int
		warns   bool
	}{
		{setup(schema, mode("0644")), 409, true},
		{setup(schema, mode("420"), mode("0644")), 409, true},
		{setup(mode("0644"), schema), 200, true},
		{setup(schema, mode("0o644")), 200, false},
		{setup(schema, mode("1\nzip: 01234")), 200, false},
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			a := newAPI(t, nil)
			a.all(c.changes...)
			const render = "/v1/render/pay?prefix=app/"
			a.all(getOf(render+"&key=a.yaml"), getOf(render+"&format=yaml"), getOf(render+"&format=tree"))
			for _, query := range []string{"", "&key=a.yaml&format=json", "&key=a.yaml&format=toml"} {
				got := a.do(getOf(render + query))
				if got.status != c.status || strings.Contains(got.content(), "schema after the conversion") != c.warns {
					t.Errorf("%q: got %s, want status %d, and a violation: %t", query, got.content(), c.status, c.warns)
				}
			}
		})
	}
}

func TestRenderAsTextTakesAVariableThatTheBaseLacks(t *testing.T) {
	a := newAPI(t, nil)
	a.all(yamlOf("common/app.yaml", "log: info"), commonSchema, upload("prod/app.properties", "text/plain", "pool=5\n"))
	const files = "&key=app.yaml&key=app.properties&format="
	a.do(commonRender(files+"properties")).want(t, 200, "log=info\npool=5\n")
	a.all(commonRender(files + "env"))

	tooLong := "pool=1." + strings.Repeat("0", 300)
	for _, bad := range []string{"pool=5000", "pool=1.5", "pool=true", "pool=many", tooLong} {
		a.all(upload("prod/app.properties", "text/plain", bad+"\n"))
		a.do(commonRender(files+"properties")).wantProblem(t, 409, "render_conflict")
	}
	a.all(upload("prod/app.properties", "text/plain", "# none\n"), commonSchema)
	a.all(upload("prod/app.properties", "text/plain", "pool=6\n"))

	// JSON would have the string "6", until the base gives the field its type.
	got := a.do(commonRender(files + "json"))
	got.wantProblem(t, 409, "render_conflict")
	got.wantText(t, "add the field to the base")
	a.all(yamlOf("common/app.yaml", "{log: info, pool: 1}"), commonRender(files+"json"))
}
