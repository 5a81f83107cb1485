package httpapi_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document/textfile"
	"github.com/conclave-dev/conclave/pkg/access"
	sdk "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// The checks have a time budget, so these tests use a fake clock.

const (
	baseFile   = "db: {host: localhost, pool: 8}"
	poolSchema = `{"properties":{"db":{"required":["host"],"properties":{"pool":{"type":"integer"}}},` +
		`"ports":{"items":{"type":"integer"}},"cache":{"required":["size"]}}}`
)

func withHeader(q request, line string) request {
	q.header = append(slices.Clone(q.header), line)
	return q
}

func forced(q request) request { return withHeader(q, "Conclave-Force: true") }

func byCurl(q request) request { return withHeader(q, "User-Agent: curl/8.14.1") }

// changeOf returns a transaction of some lines "KEY VALUE". A line without a value deletes its key.
func changeOf(lines ...string) request {
	var operations []string
	for _, line := range lines {
		if key, value, isPut := strings.Cut(line, " "); isPut {
			operations = append(operations, putOp(key, "text/plain", value))
		} else {
			operations = append(operations, fmt.Sprintf(`{"op":"delete","key":%q}`, key))
		}
	}
	return txnPost(thenOps(operations...))
}

func baseSchema(schema string) request { return jsonPut("/v1/schemas/pay/base/", schema) }

func prodWithLayers(layers string) request { return jsonPut(prodChannel, `{"layers":[`+layers+`]}`) }

// all sends requests that must succeed.
func (a *api) all(requests ...request) {
	a.t.Helper()
	for _, q := range requests {
		if got := a.do(q); got.status >= 300 {
			a.t.Fatalf("%s: status %d, want a success; body %s", q.describe(), got.status, got.body)
		}
	}
}

// lastReason returns the reason of the newest revision.
func (a *api) lastReason() string {
	view := a.store.Current()
	return view.RevisionAt(view.Revision).Reason
}

type refusalBody struct {
	Harms  []sdk.Harm
	Digest string
}

// wantHarms expects a refusal with some harms, each as "RULE KEY".
func (r reply) wantHarms(t testing.TB, want ...string) (body refusalBody) {
	t.Helper()
	_ = json.Unmarshal([]byte(r.body), &body) // Any other body has no harms.
	var got []string
	for _, harm := range body.Harms {
		got = append(got, strings.TrimSpace(harm.Rule+" "+harm.Key))
	}
	if r.status != 422 || !slices.Equal(got, want) {
		t.Fatalf("%s: status %d with the harms %q, want 422 with %q; body %s",
			r.request.describe(), r.status, got, want, r.body)
	}
	return body
}

// harmCase is a change after some setup. harm is "RULE KEY", or "" if the change passes.
type harmCase struct {
	name   string
	setup  []request
	change request
	harm   string
	// says is a part of the harm's message.
	says string
}

// check expects that a harmful change writes nothing, unless it is forced, and that history marks only that.
func (c harmCase) check(a *api) {
	t := a.t
	a.all(c.setup...)
	if c.harm == "" {
		a.all(c.change)
		if reason := a.lastReason(); reason != "" {
			t.Errorf("the reason is %q, want none", reason)
		}
		return
	}
	before := a.store.Revision()
	refusal := a.do(c.change).wantHarms(t, c.harm)
	a.do(withHeader(c.change, "Conclave-Force: 0123456789ab")).wantHarms(t, c.harm)
	if message := refusal.Harms[0].Message; !strings.Contains(message, c.says) || a.store.Revision() != before {
		t.Errorf("got %q and revision %d, want %q and revision %d", message, a.store.Revision(), c.says, before)
	}
	a.all(withHeader(withHeader(c.change, "Conclave-Force: "+refusal.Digest), "Conclave-Reason: meant"))
	if reason := a.lastReason(); reason != "[forced] meant" {
		t.Errorf("the reason is %q, want [forced] meant", reason)
	}
}

// checkHarmCases runs each case after the common requests.
func checkHarmCases(t *testing.T, common []request, cases []harmCase) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				a := newAPI(t, nil)
				a.all(common...)
				c.check(a)
			})
		})
	}
}

func setup(requests ...request) []request { return requests }

var twoLayers = changeOf("base/app.yaml "+baseFile, "prod/app.yaml db: {host: db.prod}")

// splitBase moves the section db of the base into a new file.
var splitBase = changeOf("base/app.yaml mode: a", "base/db.yaml "+baseFile)

func TestWriteRefusesHarm(t *testing.T) {
	json8, schema := changeOf(`a.json {"pool": 8}`), baseSchema(poolSchema)
	checkHarmCases(t, setup(twoLayers), []harmCase{
		{"a new file", nil, changeOf("a.toml pool = "), "syntax a.toml", "line 1, column"},
		{"a truncated file", setup(json8), upload("a.json", "application/json", `{"pool":`), "syntax a.json", "as json"},
		{"a trailing comma", setup(json8), changeOf(`a.json {"pool": 8,}`), "syntax a.json", "as json"},
		{"new and empty JSON", nil, changeOf("a.json "), "syntax a.json", "write {}"},
		{"UTF-16 without a mark", nil, upload("a.json", "application/json", "{\x00}\x00"), "syntax a.json", "order mark"},
		{"such dotenv", nil, upload(".env", "text/plain", "a\x00=\x001\x00"), "syntax .env", "order mark"},
		{"a broken overlay", nil, changeOf("prod/app.yaml db: ["), "syntax prod/app.yaml", "as yaml"},
		{"a file beside a template", nil, withHeader(changeOf("t/a.yaml {{ a", "b.yaml {{ b"), "Conclave-Skip-Syntax: t"),
			"syntax b.yaml", ""},
		{"an emptied file", nil, upload("prod/app.yaml", "application/yaml", ""), "emptied prod/app.yaml", "a comment"},
		{"null from jq", nil, changeOf("prod/app.yaml null\n"), "emptied prod/app.yaml", "only null"},
		{"a quoted file from jq", nil, changeOf(`prod/app.yaml "db: {host: a}"`), "emptied prod/app.yaml", "single value"},
		{"null outside of layers", setup(json8), changeOf("a.json null"), "emptied a.json", "only null"},
		{"dotenv that was readable", setup(changeOf(`.env A="b"`)), changeOf(`.env A="b`), "syntax .env", "as dotenv"},
		{"new dotenv without a closing quote", nil, changeOf(".env A=\"b\nC=1"), "syntax .env", "closing quote"},
		{"such a quote before another", nil, changeOf(".env A=\"b\nC=\"d\""), "syntax .env", "closing quote"},
		{"a bare list", setup(changeOf("base/app.yaml allow: [a]")), changeOf("prod/app.yaml allow:\n# - b"),
			"lost_section prod/app.yaml", "the list /allow"},
		{"a renamed overlay", nil, changeOf("prod/app.yaml", "prod/ap.yaml db: {host: b}"), "renamed prod/ap.yaml",
			`replaces "prod/app.yaml"`},
		{"a misspelled extension", nil, changeOf("prod/app.yaml", "prod/app.ymal db: {host: b}"),
			"renamed prod/app.ymal", ""},
		{"an overlay in another format", nil, changeOf("prod/app.yaml", "prod/app.properties db.host=b"),
			"renamed prod/app.properties", ""},
		{"a renamed base", nil, changeOf("base/app.yaml", "base/app.yml "+baseFile), "renamed base/app.yml", ""},
		{"a split of only the base", nil, splitBase, "renamed prod/app.yaml", `/db/host has moved from "base/app.yaml"`},
		{"the renamed base of a pair", setup(changeOf("base/b.yaml a: 1", "prod/b-prod.yaml a: 2")),
			changeOf("base/b.yaml", "base/c.yaml a: 1"), "renamed base/c.yaml", `replaces "base/b.yaml"`},
		{"a misspelled pair", setup(changeOf("prod/app-prod.yaml a: 1")),
			changeOf("prod/app-prod.yaml", "prod/app-prd.yaml a: 1"), "renamed prod/app-prd.yaml", ""},
		{"a pair's misspelled extension", setup(changeOf("prod/app-prod.yaml a: 1")),
			changeOf("prod/app-prod.yaml", "prod/app-prod.ymal a: 1"), "renamed prod/app-prod.ymal", ""},
		{"a pair", setup(schema), changeOf("prod/app-prod.yaml db: {pool: lots}"), "schema prod/app-prod.yaml", "/db/pool"},
		{"the base of a pair", setup(changeOf("base/b.yaml cache: {size: 1}", "prod/b-prod.yaml cache: {ttl: 1}"), schema,
			prodWithLayers(`"base/","prod/"`)), changeOf("base/b.yaml a: 1"), "schema prod/b-prod.yaml", "lacks"},
		{"a deleted base with its own schema", setup(prodWithLayers(`"base/","prod/"`),
			jsonPut("/v1/schemas/pay/base/app.yaml", `{"properties":{"db":{"required":["pool"]}}}`)),
			deleteOf("/v1/kv/pay/base/app.yaml"), "schema prod/app.yaml", "doesn't exist"},
		{"curl -F", nil, upload("a.json", "multipart/form-data; boundary=x", "--x\r\n"), "form a.json", "curl -T"},
		{"curl -d", nil, upload("a.properties", textfile.FormType, "host=dbport=5432"), "form a.properties", "curl -T"},
		{"curl -d with a type", nil, byCurl(upload("prod/app.yaml", "application/yaml", "# proddb: {host: a}")),
			"form prod/app.yaml", "curl -T"},
		{"such a certificate", setup(changeOf("ca.pem -----BEGIN A-----\nYQ\n-----END A-----\n")),
			byCurl(upload("ca.pem", "text/plain", "-----BEGIN A-----YQ-----END A-----")), "form ca.pem", "curl -T"},
		{"a list over fields", nil, changeOf("prod/app.yaml [a]"), "merge prod/app.yaml", "only one is an object"},
		{"a new overlay that fails", nil, changeOf("dev/app.yaml failed"), "merge dev/app.yaml", `"base/app.yaml"`},
		{"an overlay that only other parsers read", nil, changeOf("prod/app.yaml <<: !include a"), "merge prod/app.yaml",
			"needs a mapping"},
		{"a mistake after a repeated name", setup(forced(changeOf("a.yaml a: 1\na: 2"))), changeOf("a.yaml a: 1\na: [2"),
			"syntax a.yaml", "as yaml"},
		{"a base that fails", nil, changeOf("base/app.yaml [a]"), "merge prod/app.yaml", "get an error"},
		{"an overlay of a template", setup(forced(changeOf("base/t.yaml {{ a")), prodWithLayers(`"base/","prod/"`)),
			changeOf("prod/t.yaml a: 1"), "merge prod/t.yaml", "can't be read"},
		{"a bare section", nil, changeOf("prod/app.yaml db:\n#  host: db.prod"), "lost_section prod/app.yaml", "/db"},
		{"a violation", setup(schema), changeOf("prod/app.yaml db:\n  pool: lots"), "schema prod/app.yaml",
			`line 2: with the overlay "prod/app.yaml", key "base/app.yaml" breaks its schema after the merge: /db/pool`},
		{"a second violation", setup(changeOf("prod/app.yaml ports: [a]"), schema),
			changeOf("prod/app.yaml ports: [a, b]"), "schema prod/app.yaml", "/ports/1"},
		{"a violation under the profile default", setup(schema),
			changeOf("prod/app.yaml db: {pool: lots}\n---\nspring.config.activate.on-profile: eu\na: 2"),
			"schema prod/app.yaml", "/db/pool"},
		{"a deleted field", setup(schema), changeOf("prod/app.yaml db: {host: null}"), "schema prod/app.yaml", "lacks"},
		{"a missing field in a channel", setup(schema, prodWithLayers(`"base/","prod/"`)),
			changeOf("prod/app.yaml cache: {}"), "schema prod/app.yaml", "lacks"},
		{"a plain overlay",
			setup(jsonPut("/v1/kv/pay/base/pool", "8"), jsonPut("/v1/schemas/pay/base/pool", `{"maximum":9}`)),
			jsonPut("/v1/kv/pay/prod/pool", "10"), "schema prod/pool", "more than 9"},
		{"a deleted middle layer", setup(schema, prodWithLayers(`"base/","eu/","prod/"`),
			changeOf("eu/app.yaml cache: {size: 1}", "prod/app.yaml cache: {ttl: 1}")),
			deleteOf("/v1/kv/pay/eu/app.yaml"), "schema prod/app.yaml", "lacks"},
		{"a misspelled keyword", nil, baseSchema(`{"requierd":["db"]}`), "keyword", `write "required"`},
	})
}

func TestWritePassesWithoutNewHarm(t *testing.T) {
	schema, template := baseSchema(poolSchema), forced(changeOf("t.yaml {{ a"))
	const sops = "a: ENC[AES256_GCM,data:x]\nsops:\n  mac: ENC[AES256_GCM,data:y]"
	checkHarmCases(t, setup(twoLayers), []harmCase{
		{name: "needless force", change: forced(changeOf("a.yaml a: 1"))},
		{name: "a template", change: withHeader(changeOf("base/a,b.yaml {{ a", "prod/a,b.yaml {{ b"),
			"Conclave-Skip-Syntax: other, *%2Cb.yaml")},
		{name: "an edit of a template", setup: setup(template), change: changeOf("t.yaml {{ b")},
		{name: "new JSON with comments", change: changeOf("ocelot.json {/* a */}")},
		{name: "a first comment for .NET", setup: setup(changeOf("appsettings.json {}")),
			change: changeOf("appsettings.json {/* a */}")},
		{name: "a tag", change: changeOf("a.yaml a: !include b.yaml")},
		{name: "a tag after a merge key", change: changeOf("a.yaml <<: !include b.yaml")},
		{name: "a file beyond the parser", change: changeOf("a.yaml " + strings.Repeat("[", 65) + strings.Repeat("]", 65))},
		{name: "YAML 1.2", change: changeOf("a.yaml %YAML 1.2\n---\na: 1")},
		{name: "another dialect of dotenv", change: changeOf(".env [section]")},
		{name: "a shell's quotes", change: changeOf(`.env A='it'"'"'s'`)},
		{name: "a value of several lines", change: changeOf(".env A=\"b\nYQ==\"\nC=\"d\"")},
		{name: "an edit beside an old open quote", setup: setup(forced(changeOf(`.env A="b`))),
			change: changeOf(".env A=\"b\nC=1")},
		{name: "an edit of UTF-16 without a mark", setup: setup(forced(upload(".env", "text/plain", "a\x00=\x001\x00"))),
			change: upload(".env", "text/plain", "a\x00=\x002\x00")},
		{name: "a new empty file", change: changeOf("a.yaml ")},
		{name: "a comment", change: changeOf("prod/app.yaml # nothing")},
		{name: "an empty object", setup: setup(changeOf(`a.json {"a": 1}`)), change: changeOf("a.json {}")},
		{name: "one line by curl -d", change: upload("prod/app.yaml", textfile.FormType, "debug: true")},
		{name: "one line with its type", change: upload("a.properties", "text/plain", "host=dbport=5432")},
		{name: "one line by curl with its type", setup: setup(changeOf("a.yaml a: 1\nb: 2\n")),
			change: byCurl(upload("a.yaml", "application/yaml", "db: {a: 1, b: 2}"))},
		{name: "a line break from curl", change: byCurl(upload("prod/app.yaml", "application/yaml", "# see: base\n"))},
		{name: "a new file of one line by curl", change: byCurl(upload("a.conf", "text/plain", "listen 80;"))},
		{name: "a comment from another client", change: upload("prod/app.yaml", "application/yaml", "# see: base")},
		{name: "a value and a parent", change: changeOf("db x", "db/host y")},
		{name: "null", change: changeOf("prod/app.yaml db: null")},
		{name: "a bare scalar", change: changeOf("prod/app.yaml db:\n  host:")},
		{name: "a bare empty section", change: changeOf("base/app.yaml labels: {}", "prod/app.yaml labels:")},
		{name: "a section that readers never had", setup: setup(changeOf("prod/app.yaml cache:")),
			change: changeOf("base/app.yaml cache: {size: 1}")},
		{name: "a deleted overlay", change: deleteOf("/v1/kv/pay/prod/app.yaml")},
		{name: "a rename in one layer of a channel", setup: setup(prodWithLayers(`"base/","prod/"`)),
			change: changeOf("base/app.yaml", "base/app.yml "+baseFile)},
		{name: "a rename in all layers", change: changeOf("base/app.yaml", "prod/app.yaml",
			"base/b.yaml "+baseFile, "prod/b.yaml db: {host: db.prod}")},
		{name: "a renamed pair", setup: setup(changeOf("prod/app-prod.yaml a: 1")),
			change: changeOf("prod/app-prod.yaml", "prod/app-prod.yml a: 1")},
		{name: "a paired overlay in another format", setup: setup(changeOf("prod/app-prod.yaml a: 1")),
			change: changeOf("prod/app-prod.yaml", "prod/app-prod.properties a=1")},
		{name: "a pair renamed in all layers", setup: setup(changeOf("base/b.yaml a: 1", "prod/b-prod.yaml a: 2")),
			change: changeOf("base/b.yaml", "base/c.yaml a: 1", "prod/b-prod.yaml", "prod/c-prod.yaml a: 2")},
		{name: "a pair's base in another format", setup: setup(changeOf("base/b.yaml a: 1", "prod/b-prod.yaml a: 2")),
			change: changeOf("base/b.yaml", "base/b.properties a=1")},
		{name: "a deletion beside a new file", change: changeOf("prod/app.yaml", "prod/log.yaml level: 1")},
		{name: "a needless overlay beside a new file", setup: setup(changeOf("prod/app.yaml db: {pool: 8}")),
			change: changeOf("prod/app.yaml", "prod/reports.yaml db: {pool: 8}")},
		{name: "a file that was a single value", setup: setup(changeOf(`v.json "1.2"`)), change: changeOf("v.json null")},
		{name: "null in a key that is no file", setup: setup(jsonPut("/v1/kv/pay/db", `{"a":1}`)),
			change: jsonPut("/v1/kv/pay/db", "null")},
		{name: "an edit of another dialect", setup: setup(changeOf(".env [a]")), change: changeOf(".env [b]")},
		{name: "a bare empty list", change: changeOf("base/app.yaml hosts: []", "prod/app.yaml hosts:")},
		{name: "an overlay's own file beside a schema of the whole base", setup: setup(schema,
			prodWithLayers(`"base/","prod/"`)), change: changeOf("prod/secret.yaml db: {password: a}")},
		{name: "both layers at once", change: changeOf("base/app.yaml [a]", "prod/app.yaml [b]")},
		{name: "an old failure", setup: setup(forced(changeOf("prod/app.yaml [a]"))), change: changeOf("base/app.yaml a: 1")},
		{name: "a stricter schema", setup: setup(changeOf("prod/app.yaml db: {pool: lots}"), schema),
			change: changeOf("prod/app.yaml db: {pool: lots, host: a}")},
		{name: "an old violation that moves", setup: setup(changeOf("prod/app.yaml ports: [a]"), schema),
			change: changeOf("prod/app.yaml ports: [1, a]")},
		{name: "a placeholder", setup: setup(schema),
			change: changeOf("prod/app.yaml {db: {pool: '${POOL:9}'}, ports: ['${PORT}']}")},
		{name: "a third layer that no channel names", setup: setup(schema), change: changeOf("prod/app.yaml cache: {}")},
		{name: "a pair that needs its base", setup: setup(schema, prodWithLayers(`"base/","prod/"`)),
			change: changeOf("prod/app-prod.yaml db: {pool: 9}")},
		{name: "a pair's list", setup: setup(schema), change: changeOf("prod/app-prod.yaml ports: [a]")},
		{name: "an encrypted overlay", setup: setup(schema), change: changeOf("prod/app.yaml db: {pool: lots}\n" + sops)},
		{name: "Spring profiles",
			change: changeOf("prod/app.yaml a: 1\n---\nspring.config.activate.on-profile: eu\na: 2")},
		{name: "a branch that doesn't run", change: txnPost(`"if":[{"key":"none","exists":true}],` +
			thenOps(putOp("prod/app.yaml", "text/plain", "")) + `,"else":[` + putOp("a", "text/plain", "") + `]`)},
		{name: "an annotation", change: baseSchema(`{"note":"a","titel":"b","type":"object","types":1,"min":1}`)},
		{name: "an old misspelling", setup: setup(forced(baseSchema(`{"requierd":["db"]}`))),
			change: baseSchema(`{"requierd":["db"],"type":"object"}`)},
	})
}

func TestWritePassesASplitThatKeepsTheOverrides(t *testing.T) {
	checkHarmCases(t, setup(twoLayers), []harmCase{
		{name: "a split in all layers", change: changeOf("base/app.yaml mode: a", "base/db.yaml "+baseFile,
			"prod/app.yaml mode: b", "prod/db.yaml db: {host: db.prod}")},
		{name: "a split after a copy of the override", setup: setup(changeOf("prod/db.yaml db: {host: db.prod}")),
			change: splitBase},
		{name: "a split of fields without an override",
			change: changeOf("base/app.yaml db: {host: localhost}", "base/db.yaml db: {pool: 8}")},
		{name: "a split beside a needless override", setup: setup(changeOf("prod/app.yaml db: {pool: 8}")),
			change: splitBase},
		{name: "a split beside a pair", setup: setup(changeOf("prod/app.yaml"),
			changeOf("prod/app-prod.yaml db: {host: a}")), change: splitBase},
		{name: "a copy of a section", change: changeOf("base/app.yaml db: {host: localhost}", "base/db.yaml "+baseFile)},
		{name: "a new file with a field of the same name",
			change: changeOf("base/app.yaml mode: a", "base/reports.yaml db: {host: reports}")},
	})
}

func TestOtherErrorsPrecedeRefusal(t *testing.T) {
	a := newAPI(t, nil)
	a.all(twoLayers, baseSchema(poolSchema))
	a.do(upload("prod/app.yaml", "application/yaml", "", "If-None-Match: *")).wantProblem(t, 412, "revision_mismatch")
	for _, q := range []request{changeOf("base/app.yaml db: ["), forced(changeOf("base/app.yaml db: ["))} {
		a.do(q).wantProblem(t, 422, "schema_violation")
	}
	a.do(withHeader(twoLayers, "Conclave-Force: yes")).wantProblem(t, 400, "malformed")
	a.do(withHeader(twoLayers, "Conclave-Skip-Syntax: [")).wantProblem(t, 400, "malformed")
}

func TestRetryOfAppliedWriteIsNotRefused(t *testing.T) {
	a := newAPI(t, nil)
	create := upload("a.yaml", "application/yaml", "", "Idempotency-Key: once")
	first := a.do(create)
	a.all(changeOf("a.yaml a: 1"))
	a.do(create).wantHeader(t, map[string]string{"Etag": first.header.Get("Etag")})

	// A refusal stores nothing under the idempotency key, so the same request can be forced.
	empty := upload("a.yaml", "application/yaml", "", "Idempotency-Key: twice")
	a.do(empty).wantHarms(t, "emptied a.yaml")
	a.do(forced(empty)).wantWarning(t, "overridden: ")
	a.do(forced(empty)).wantHeader(t, map[string]string{"Etag": quoted(a.store.Revision())})
}

func TestDigestForcesOneChange(t *testing.T) {
	a := newAPI(t, nil)
	digest := a.do(changeOf("a.yaml a: [1")).wantHarms(t, "syntax a.yaml").Digest
	a.do(withHeader(changeOf("a.yaml a: [2"), "Conclave-Force: "+digest)).wantHarms(t, "syntax a.yaml")
	a.all(withHeader(changeOf("a.yaml a: [1", "b.yaml b: 1"), "Conclave-Force: "+digest))
}

func TestDigestDoesNotOutlastAnotherUndo(t *testing.T) {
	a := newAPI(t, nil)
	a.all(releasedProd...)
	a.all(badPool, startProdNow, undoProd, changeOf("base/log debug"))
	force := "Conclave-Force: " + a.do(startProd).wantHarms(t, "undone prod/app.yaml").Digest
	// The digest still holds for a commit that replaces the forced rollout.
	a.all(withHeader(startProd, force), changeOf("base/log info"), withHeader(startProdNow, force))
	a.all(undoProd, changeOf("base/log warn"))
	a.do(withHeader(startProd, force)).wantHarms(t, "undone prod/app.yaml")
}

func TestRefusalHidesSensitiveNamesAndValues(t *testing.T) {
	a := withSecrets(t)
	a.app(changeOf("app/a.yaml hunter2: 1\nhunter2: 2")).wantText(t, "hunter2")
	got := a.app(changeOf("secrets/a.yaml hunter2: 1\nhunter2: 2"))
	other := a.app(changeOf("secrets/a.yaml hunter3: 1\nhunter3: 2"))
	if strings.Contains(got.content(), "hunter2") {
		t.Errorf("the refusal is %s, want no name of a field", got.content())
	}
	const harm = "syntax secrets/a.yaml"
	if a, b := got.wantHarms(t, harm), other.wantHarms(t, harm); a.Digest != b.Digest {
		t.Errorf("the digests are %s and %s, want one that can't confirm a guess", a.Digest, b.Digest)
	}
}

func TestRefusedSplitHidesSensitiveNames(t *testing.T) {
	a := withSecrets(t)
	a.app(changeOf("secrets/base/a.yaml hunter2: 1", "secrets/prod/a.yaml hunter2: 2"))
	got := a.app(changeOf("secrets/base/a.yaml mode: a", "secrets/base/b.yaml hunter2: 1"))
	got.wantHarms(t, "renamed secrets/prod/a.yaml")
	if strings.Contains(got.content(), "hunter2") {
		t.Errorf("the refusal is %s, want no name of a field", got.content())
	}
}

func TestRefusalDependsOnNoHiddenFile(t *testing.T) {
	newStore := func(rules []access.Rule, overlay string) *api {
		a := newAPI(t, nil)
		a.all(changeOf("base/app.yaml "+baseFile, "prod/app.yaml "+overlay), baseSchema(poolSchema))
		a.protect(access.Enforced)
		a.setAccess("pay", access.Document{Rules: rules})
		return a
	}
	t.Run("the base counts", func(t *testing.T) {
		got := newStore(appMay("prod/", access.Read, access.Write), "a: 1").app(changeOf("prod/app.yaml db: {pool: a}"))
		got.wantHarms(t, "schema prod/app.yaml")
		if strings.Contains(got.body, "base/") || strings.Contains(got.body, "integer") {
			t.Errorf("the refusal is %s, want nothing of the base or its schema", got.body)
		}
	})
	t.Run("an overlay is ignored", func(t *testing.T) {
		a := newStore(appMay("base/", access.Read, access.Write), "a: 1")
		a.app(changeOf("base/app.yaml [a]")).want(t, 200, "-")
	})
	t.Run("the old value counts as valid", func(t *testing.T) {
		for _, old := range []string{"a: 1", ""} {
			a := newStore(appMay("prod/", access.Write), old)
			a.app(upload("prod/app.yaml", "text/plain", "")).wantHarms(t, "emptied prod/app.yaml")
		}
	})
}

func TestLargeChangeIsCheckedWhole(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		a.all(changeOf("base/app.yaml "+baseFile+"\n#"+strings.Repeat("x", 900_000)), baseSchema(poolSchema))
		var overlays, largeFiles []string
		for i := range 6 {
			overlays = append(overlays, fmt.Sprintf("e%d/app.yaml a: 1", i))
			largeFiles = append(largeFiles, fmt.Sprintf("prod/a%d.yaml a: 1", i))
			a.all(changeOf(fmt.Sprintf("base/a%d.yaml a: 0\n#%s", i, strings.Repeat("x", 900_000))))
		}
		a.do(changeOf(append(overlays, "prod/app.yaml db:")...)).wantHarms(t, "lost_section prod/app.yaml")

		a.all(forced(changeOf(append(largeFiles, "prod/app.yaml db: {pool: lots}")...)), prodWithLayers(`"base/","prod/"`))
		a.do(forced(startProd)).wantProblem(t, 422, "schema_violation")
	})
}

func TestForcedStartFindsAViolationBehindManyHarms(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var filled, bare strings.Builder
		for i := range 1001 { // That is more harms than a search records.
			fmt.Fprintf(&filled, "s%d: {a: 1}\n", i)
			fmt.Fprintf(&bare, "s%d:\n", i)
		}
		a := newAPI(t, nil)
		a.all(baseSchema(poolSchema), forced(changeOf("base/a.yaml "+filled.String(), "prod/a.yaml "+bare.String(),
			"base/z.yaml "+baseFile, "prod/z.yaml db: {pool: lots}")), prodWithLayers(`"base/","prod/"`))
		a.do(forced(startProd)).wantProblem(t, 422, "schema_violation")
	})
}

func TestHarmlessMergeIsCheckedAgainUnderANewSchema(t *testing.T) {
	a := newAPI(t, nil)
	lots := changeOf("prod/app.yaml db: {pool: lots}")
	a.all(twoLayers, lots, twoLayers, baseSchema(poolSchema))
	a.do(lots).wantHarms(t, "schema prod/app.yaml")
}

func TestOnlyFilesNeedReadBarrier(t *testing.T) {
	a := newAPI(t, nil)
	a.all(twoLayers, baseSchema(poolSchema))
	a.fake.set(func(f *fakeReplicator) { f.barrier = config.ErrNoLeader })
	a.all(upload("prod/url", "text/plain", "a"), jsonPut("/v1/kv/pay/app.json", "{}"), deleteOf("/v1/kv/pay/prod/url"))
	got := a.do(changeOf("prod/app.yaml a: 1")).problem(t)
	if got.Code != "no_leader" || got.Outcome != "rejected" {
		t.Errorf("the write of a layer got %+v, want a rejected no_leader", got)
	}
}

var (
	startProd    = rolloutOf("prod", `"start"`)
	startProdNow = rolloutOf("prod", `"start","now":true`)
	undoProd     = rolloutOf("prod", `"undo"`)
	withdrawProd = rolloutOf("prod", `"withdraw"`)
	failProd     = rolloutOf("prod", `"fail","reason":"errors rose"`)
	releasedProd = setup(twoLayers, prodWithLayers(`"base/","prod/"`), startProd)
	// badPool is a change of two files.
	badPool = changeOf("prod/app.yaml db:\n  host: db.prod\n  pool: 0\n", "prod/flag on")
)

// refusalCases has a request for each route's refusals.
func refusalCases() []statusCase {
	released := func(a *api) {
		a.all(releasedProd...)
		a.all(baseSchema(poolSchema), jsonPut("/v1/channels/pay/eu", `{"layers":["base/","eu/","de/"]}`),
			jsonPut("/v1/kv/pay/base/b.json", "{}"), jsonPut("/v1/kv/pay/eu/b.json", `{"cache":{"size":1}}`),
			jsonPut("/v1/kv/pay/de/b.json", `{"cache":{}}`), changeOf("prod/app.yaml"),
			jsonPut("/v1/channels/pay/bad", `{"layers":["base/","bad/"]}`), forced(changeOf("bad/app.yaml db: {pool: a}")))
	}
	list := errorCases(422, "harmful_change", jsonPut("/v1/kv/pay/new", "{"), changeOf("new.json {"),
		deleteOf("/v1/kv/pay/eu/b.json"), baseSchema(`{"requierd":[]}`), startProd, request{
			method: "PATCH", target: "/v1/kv/pay/eu/b.json", body: `{"cache":null}`,
			header: []string{"If-Match: *", "Content-Type: application/merge-patch+json"},
		})
	list = append(list, errorCases(422, "schema_violation", rolloutOf("bad", `"start"`))...)
	for i := range list {
		list[i].prepare = released
	}
	return list
}
