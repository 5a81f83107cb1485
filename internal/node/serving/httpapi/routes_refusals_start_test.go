package httpapi_test

import (
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/access"
)

// hostIntoBase moves prod's only override into the base, and changes another field.
var hostIntoBase = changeOf("base/app.yaml db: {host: db.prod, pool: 9}", "prod/app.yaml")

func TestStartRefusesHarm(t *testing.T) {
	checkHarmCases(t, setup(twoLayers), []harmCase{
		{"a misspelled layer", setup(prodWithLayers(`"base/","prdo/"`)), startProd, "empty_layer prdo/", "has no keys"},
		{"the base is last", setup(prodWithLayers(`"prod/","base/"`)), startProd, "base_last base/", `"prod/"`},
		{"a first release that fails", setup(changeOf("common/a.yaml a: 1", "prod/a.yaml [a]"),
			prodWithLayers(`"common/","prod/"`)), startProd, "merge prod/a.yaml", "get an error"},
	})
	otherKey := changeOf("base/log debug")
	checkHarmCases(t, releasedProd, []harmCase{
		{"a renamed folder", setup(changeOf("prod/app.yaml", "production/app.yaml a: 1")), startProdNow,
			"empty_layer prod/", "would lose all its keys"},
		{"a lost overlay", setup(changeOf("prod/app.yaml")), startProd, "empty_layer prod/", "would lose all its keys"},
		{"a renamed folder that added nothing yet", setup(changeOf("prod/app.yaml # later"), startProdNow,
			changeOf("prod/app.yaml", "production/app.yaml db: {host: a}", "base/app.yaml db: {host: localhost}")),
			startProd, "empty_layer prod/", ""},
		{"a lost base", setup(changeOf("base/app.yaml")), startProd, "empty_layer base/", "would lose all its keys"},
		{"a lost file beside one that moved", setup(changeOf("prod/b.yaml a: 1"), startProdNow, hostIntoBase,
			changeOf("prod/b.yaml")), startProd, "empty_layer prod/", ""},
		{"a lost deletion", setup(changeOf("prod/app.yaml db: null"), startProdNow, changeOf("prod/app.yaml")),
			startProd, "empty_layer prod/", ""},
		{"a lost profile", setup(changeOf("prod/app.yaml {}\n---\nspring.config.activate.on-profile: eu\ndb: {host: a}"),
			startProdNow, changeOf("prod/app.yaml")), startProd, "empty_layer prod/", ""},
		{"a forced write", setup(forced(changeOf("prod/app.yaml db:"))), startProd, "lost_section prod/app.yaml", "/db"},
		{"a rename in the base", setup(changeOf("base/app.yaml", "base/app.yml db: {pool: 9}")), startProd,
			"renamed base/app.yml", `replaces "base/app.yaml"`},
		{"a split of only the base", setup(splitBase), startProd, "renamed prod/app.yaml", "move the override too"},
		{"a rename in the overlay", setup(changeOf("prod/app.yaml", "prod/shop.yaml db: {host: db.prod}")), startProd,
			"renamed prod/shop.yaml", `replaces "prod/app.yaml"`},
		{"a rename into a pair", setup(changeOf("prod/app.yaml", "prod/app-prod.yaml db: {host: db.prod}")), startProd,
			"renamed prod/app-prod.yaml", `replaces "prod/app.yaml"`},
		{"the renamed base of a pair", setup(changeOf("base/b.yaml a: 1", "prod/b-prod.yaml a: 2"), startProdNow,
			changeOf("base/b.yaml", "base/c.yaml a: 1")), startProd, "renamed base/c.yaml", `replaces "base/b.yaml"`},
		{"another extension", setup(changeOf("base/log.yaml a: 1", "prod/log.yml a: 2")), startProd,
			"renamed prod/log.yml", `rename it to "log.yaml"`},
		{"a named release", setup(jsonPut("/v1/releases/pay/v1", "{}")), rolloutOf("prod", `"start","release":"v1"`),
			"release_layers", "name only the channel"},
		{"an undone change", setup(badPool, startProdNow, undoProd, otherKey), startProd, "undone prod/app.yaml", "undone"},
		{"an undone change in an edited file", setup(badPool, startProdNow, undoProd,
			changeOf("prod/app.yaml db:\n  host: db.prod\n  pool: 0\nlog: debug")), startProd, "undone prod/app.yaml", ""},
		{"an undone change by its revision", setup(badPool, startProdNow, undoProd),
			rolloutOf("prod", `"start","revision":5`), "undone prod/app.yaml", "undone"},
		{"a person's withdrawal", setup(badPool, startProd, withdrawProd), startProd, "undone prod/app.yaml", "withdrawn"},
		{"an automatic withdrawal without steps", setup(badPool, startProd, failProd), startProdNow,
			"undone prod/app.yaml", "withdrawn"},
	})
}

func TestStartPassesWithoutNewHarm(t *testing.T) {
	checkHarmCases(t, setup(twoLayers), []harmCase{
		{name: "a corrected layer", setup: setup(prodWithLayers(`"base/","prdo/"`), prodWithLayers(`"base/","prod/"`)),
			change: startProd},
		{name: "global/ as the last layer", setup: setup(changeOf("global/a b"), prodWithLayers(`"prod/","global/"`)),
			change: startProd},
		{name: "a layer with a comment", setup: setup(changeOf("eu/app.yaml # later"), prodWithLayers(`"base/","eu/"`)),
			change: startProd},
		{name: "a layer that was empty", setup: setup(prodWithLayers(`"base/","eu/"`), forced(startProd),
			changeOf("base/a b")), change: startProd},
	})
	copies := changeOf("base/shop.yaml "+baseFile, "prod/shop.yaml db: {host: db.prod}")
	checkHarmCases(t, releasedProd, []harmCase{
		{name: "an overlay that moved into the base", setup: setup(hostIntoBase), change: startProd},
		{name: "a base that moved into the overlay",
			setup: setup(changeOf("base/app.yaml", "prod/app.yaml db: {host: db.prod, pool: 8}")), change: startProd},
		{name: "a plain value that moved into the base", setup: setup(changeOf("prod/log debug"), startProdNow,
			hostIntoBase, changeOf("prod/log", "base/log debug")), change: startProd},
		{name: "a second try", setup: setup(badPool, startProd, failProd), change: startProd},
		{name: "a fix after a withdrawal", setup: setup(badPool, startProd, failProd, changeOf("base/fix a")),
			change: startProd},
		{name: "an undone release by its name", setup: setup(badPool, startProdNow, undoProd),
			change: rolloutOf("prod", `"start","release":"prod-r5","now":true`)},
		{name: "a withdrawn release by its name", setup: setup(badPool, startProd, withdrawProd),
			change: rolloutOf("prod", `"start","release":"prod-r5"`)},
		{name: "half of an undone release", setup: setup(badPool, startProdNow, undoProd, changeOf("prod/flag")),
			change: startProdNow},
		{name: "a corrected value", setup: setup(badPool, startProdNow, undoProd,
			changeOf("prod/app.yaml db:\n  host: db.prod\n  pool: 9\n")), change: startProdNow},
		{name: "an undone change after its revert", setup: setup(badPool, startProdNow, undoProd,
			changeOf("prod/app.yaml db: {host: db.prod}"), badPool), change: startProd},
		{name: "a split file", setup: setup(changeOf("base/app.yaml mode: a", "base/db.yaml "+baseFile, "prod/app.yaml",
			"prod/db.yaml db: {host: db.prod}")), change: startProd},
		{name: "a rename in all layers", setup: setup(copies, changeOf("base/app.yaml", "prod/app.yaml")), change: startProd},
		{name: "a rename in two steps", setup: setup(copies, startProdNow, changeOf("prod/app.yaml")), change: startProd},
		{name: "a rename that keeps the old file",
			setup: setup(changeOf("prod/app.yaml # moved", "prod/shop.yaml db: {host: db.prod}")), change: startProd},
		{name: "a section deleted by null", setup: setup(changeOf("prod/app.yaml db: null")), change: startProd},
		{name: "a deletion and an unrelated file", setup: setup(changeOf("prod/app.yaml", "prod/log.yaml a: 1")),
			change: startProd},
		{name: "a stricter schema", setup: setup(changeOf("prod/app.yaml db: {pool: lots}"), startProdNow,
			baseSchema(poolSchema), changeOf("prod/app.yaml db: {pool: lots, host: a}")), change: startProd},
		{name: "a placeholder", setup: setup(baseSchema(poolSchema), changeOf("prod/app.yaml db: {pool: '${POOL:9}'}")),
			change: startProd},
		{name: "a held channel", setup: setup(rolloutOf("prod", `"hold","reason":"restored"`), changeOf("prod/app.yaml")),
			change: startProdNow},
	})
}

func TestStartNeverForcesSchema(t *testing.T) {
	a := newAPI(t, nil)
	a.all(releasedProd...)
	a.all(baseSchema(poolSchema), forced(changeOf("prod/app.yaml db: {pool: lots}")))
	dryRun := startProd
	dryRun.target += "?dry-run=1"
	for _, q := range []request{startProd, forced(startProdNow), dryRun} {
		got := a.do(q)
		got.wantProblem(t, 422, "schema_violation")
		got.wantText(t, "/db/pool")
	}
	a.all(deleteOf("/v1/schemas/pay/base/"))
	before := a.store.Revision()
	a.do(dryRun).wantHeader(t, map[string]string{"Conclave-Dry-Run": "1"})
	if releases := a.store.Current().Releases("pay"); len(releases) != 1 || a.store.Revision() != before {
		t.Errorf("got %d releases at revision %d, want 1 at %d", len(releases), a.store.Revision(), before)
	}
	a.all(startProd)
}

func TestStartHoldsAPairToTheSchemaOfItsBase(t *testing.T) {
	a := newAPI(t, nil)
	a.all(releasedProd...)
	a.all(baseSchema(poolSchema), forced(changeOf("prod/app-prod.yaml db: {pool: lots}")))
	a.do(startProd).wantProblem(t, 422, "schema_violation")
	a.all(changeOf("prod/app-prod.yaml db: {pool: 9}"), startProd)
}

func TestMergeThatExceedsTheStepsOfItsSchemaPassesWithAWarning(t *testing.T) {
	a := newAPI(t, nil)
	a.all(releasedProd...)
	a.all(baseSchema(`{"properties":{"note":{"pattern":"^(x{1,400}){1,2}x*$"}}}`))
	for _, q := range []request{changeOf("prod/app.yaml note: " + strings.Repeat("x", 500_000)), startProdNow} {
		got := a.do(q)
		if warnings := got.header.Values("Conclave-Warning"); got.status != 200 ||
			!strings.Contains(strings.Join(warnings, "\n"), "too large for the member to check") {
			t.Errorf("%s: got status %d and the warnings %q, want 200 and one of the size", q.describe(), got.status, warnings)
		}
	}
	a.do(changeOf("prod/app.yaml note: y")).wantProblem(t, 422, "harmful_change")
}

func TestNewerSchemaBlocksOnlyReleasesBeforeThePreviousOne(t *testing.T) {
	a := newAPI(t, nil)
	a.all(changeOf("base/app.yaml "+baseFile, "prod/app.yaml db: {pool: lots}"), prodWithLayers(`"base/","prod/"`),
		startProd, changeOf("prod/app.yaml db: {pool: 1}"), startProdNow, baseSchema(poolSchema))
	startOldest := rolloutOf("prod", `"start","release":"prod-r2","now":true`)
	dryRun := startOldest
	dryRun.target += "?dry-run=1"
	a.all(dryRun, changeOf("prod/app.yaml db: {pool: 2}"), startProdNow)
	got := a.do(forced(startOldest))
	got.wantProblem(t, 422, "schema_violation")
	got.wantText(t, "first change or delete the schema")
	a.all(deleteOf("/v1/schemas/pay/base/"), startOldest)
}

func TestExceedingASchemaNeedsItsPermission(t *testing.T) {
	a := newAPI(t, nil)
	a.all(releasedProd...)
	a.all(baseSchema(poolSchema))
	a.protect(access.Enforced)
	detach := deleteOf("/v1/schemas/pay/base/")
	a.setAccess("pay", access.Document{Rules: appMay("", access.Read, access.Write)})
	a.app(forced(changeOf("prod/app.yaml db: {pool: lots}"))).want(t, 200, "-")
	a.app(forced(startProdNow)).wantProblem(t, 422, "schema_violation")
	a.app(forced(detach)).wantProblem(t, 403, "forbidden")

	a.setAccess("pay", access.Document{Rules: appMay("", access.Read, access.Write, access.Schemas)})
	a.app(detach)
	a.app(startProdNow).want(t, 200, "-")
}

func TestGoingBackIsNeverRefused(t *testing.T) {
	// Revision 1 has a broken file, an empty one and an empty layer, and revision 5 repairs them.
	repaired := setup(forced(changeOf("base/app.yaml db: [", "base/log.yaml ")), prodWithLayers(`"base/","prod/"`),
		forced(startProd), changeOf("base/app.yaml "+baseFile, "base/log.yaml a: 1", "prod/a b"), startProdNow)
	rollback := jsonPost("/v1/rollback/pay", `{"to":1}`)
	for name, requests := range map[string][]request{
		"rollback, and its start": {rollback, startProd},
		"revert":                  {revertPost("", "5")},
		"undo":                    {undoProd},
		"the previous release":    {rolloutOf("prod", `"start","release":"prod-r2"`)},
		"an older release":        {changeOf("prod/a c"), startProdNow, rollback, rolloutOf("prod", `"start","revert":true`)},
		"the stable values":       {undoProd, rollback, startProd},
		"a retry": {changeOf("prod/a"), forced(startProd), failProd,
			rolloutOf("prod", `"retry","retry":"scheduled"`)},
	} {
		t.Run(name, func(t *testing.T) {
			a := newAPI(t, nil)
			a.all(repaired...)
			a.all(requests...)
		})
	}
}
