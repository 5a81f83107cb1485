package httpapi_test

import (
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document/textfile"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	jsonMediaType = "application/json"
	yamlMediaType = "application/yaml"
)

func TestCurlKeepsAStringAString(t *testing.T) {
	for _, c := range []struct{ mediaType, old, value, rendered, warning string }{
		{jsonMediaType, `"1.9"`, `1.10`, `"1.10"`, "loses the media type"},
		{jsonMediaType, `"on"`, `true`, `"true"`, "loses the media type"},
		{jsonMediaType, `"a"`, `null`, `null`, "null"},
		{jsonMediaType, `"1.9"`, `"1.10"`, `"1.10"`, ""},
		{jsonMediaType, `"none"`, `{"a":1}`, `{"a":1}`, "was a string, and is an object now"},
		{yamlMediaType, `blue`, `{name}`, `"{name}"`, "stays a string"},
		{jsonMediaType, `1.9`, `2`, `2`, ""},
		{yamlMediaType, `blue`, `red`, `"red"`, ""},
		{yamlMediaType, `blue`, `'#fff'`, `"#fff"`, ""},
		{yamlMediaType, `blue`, `#fff`, `"#fff"`, "loses the media type"},
		{yamlMediaType, `blue`, `room #1`, `"room #1"`, "loses the media type"},
		{yamlMediaType, `"1.9"`, `1.10`, `"1.10"`, "loses the media type"},
	} {
		a := newAPI(t, nil)
		a.do(upload("app/v", c.mediaType, c.old))
		a.do(upload("app/v", textfile.FormType, c.value)).wantWarning(t, c.warning)
		got := strings.TrimSpace(a.do(getOf("/v1/render/pay?prefix=app/")).body)
		if want := `{"v":` + c.rendered + `}`; got != want {
			t.Errorf("%s over the %s %s renders as %s, want %s", c.value, c.mediaType, c.old, got, want)
		}
	}
}

func TestPutKeepsTheTypeOfAFileOrACheckedString(t *testing.T) {
	a := newAPI(t, nil)
	a.do(jsonPut("/v1/schemas/pay/checked", `{"type":["string","number"]}`))
	for _, key := range []string{"named.json", "checked"} {
		a.do(upload(key, jsonMediaType, `"auto"`))
		a.do(upload(key, textfile.FormType, "8")).wantWarning(t, "was a string, and is a number now")
		a.do(getOf("/v1/kv/pay/"+key)).wantHeader(t, map[string]string{"Content-Type": jsonMediaType})
	}
}

func TestPutWithKeepTypeKeepsTheKind(t *testing.T) {
	a := newAPI(t, nil)
	for key, value := range map[string]string{"debug": "true", "db": `{"a":1}`, "tag": `"1.9"`, "port": "80"} {
		a.do(upload("base/"+key, jsonMediaType, value))
	}
	for key, value := range map[string]string{"prod/debug": "false", "prod/db": `{"b":2}`} {
		a.do(upload(key, "text/plain", value, "Prefer: keep-type")).wantWarning(t, "")
	}
	a.do(upload("base/tag", "text/plain", "1.10", "Prefer: keep-type")).wantWarning(t, "stays a string")
	a.do(upload("prod/port", "text/plain", "true", "Prefer: keep-type")).wantWarning(t, "overrides a number")
	got := strings.TrimSpace(a.do(getOf("/v1/render/pay?prefix=base/&overlay=prod/")).body)
	if want := `{"db":{"a":1,"b":2},"debug":false,"port":"true","tag":"1.10"}`; got != want {
		t.Errorf("the render is %s, want %s", got, want)
	}
}

func TestPutRefusesUTF16WithoutAMark(t *testing.T) {
	a := newAPI(t, nil)
	a.do(upload("a.json", jsonMediaType, "{\x00}\x00")).wantHarms(t, "syntax a.json")
	a.do(upload("a.json", jsonMediaType, "\xff\xfe{\x00}\x00")).want(t, 201, "")
}

func TestPutWarnsOfATypeThatWasLostEarlier(t *testing.T) {
	a := newAPI(t, nil)
	a.do(upload("flag", jsonMediaType, "true"))
	a.do(upload("flag", textfile.FormType, "False")).wantWarning(t, "loses the media type")
	a.do(upload("flag", textfile.FormType, "off")).wantWarning(t, "")
	a.do(upload("flag", textfile.FormType, "false")).wantWarning(t, "has lost the media type application/json")
	a.do(upload("flag", "text/plain", "true")).wantWarning(t, "")
	a.do(upload("flag", textfile.FormType, "false")).wantWarning(t, "") // The last type was named on purpose.
	a.do(upload("flag", jsonMediaType, "false")).wantWarning(t, "")

	a.do(upload("version", jsonMediaType, `"1.9"`))
	a.do(upload("version", textfile.FormType, "1.10"))
	a.do(upload("version", textfile.FormType, "1.11")).wantWarning(t, "")
	a.do(upload("version", textfile.FormType, `"1.12"`)).wantWarning(t, "has lost the media type")
	a.do(upload("version", textfile.FormType, `[1]`)).wantWarning(t, "has lost the media type")
}

func TestPutWarnsOfAWrapperOnce(t *testing.T) {
	a := newAPI(t, nil)
	a.do(upload("chart", jsonMediaType, `{"rows":[]}`))
	a.do(upload("chart", textfile.FormType, `{"data":[1]}`)).wantWarning(t, "wrapper")
	a.do(upload("chart", textfile.FormType, `{"data":[2]}`)).wantWarning(t, "")
}

func TestPutWarnsOfAnotherKindThanTheBase(t *testing.T) {
	for _, c := range []struct{ baseKey, baseType, base, key, mediaType, value, warning string }{
		{"base/flag", jsonMediaType, "true", "prod/flag", "text/plain", "false",
			`is a string, but overrides a boolean in "base/flag"`},
		{"a/base/db/pool", yamlMediaType, "8", "a/prod/db/pool", jsonMediaType, `"8"`, "is a string, but overrides a number"},
		{"common/flag", jsonMediaType, "true", "live/flag", jsonMediaType, "0", `overrides a boolean in "common/flag"`},
		{"base/db", yamlMediaType, "# db\n\npool: 1\n", "prod/db", yamlMediaType, "- pool: 2\n",
			"is a list, but overrides an object"},
		{"base/flag", jsonMediaType, "true", "prod/flag", yamlMediaType, "~", `is null, so a merge deletes "base/flag"`},
		{"base/flag", jsonMediaType, "true", "prod/flag", yamlMediaType, "false\n", ""},
		{"base/flag", jsonMediaType, "true", "prod/flag", yamlMediaType, "# as in the base\n", ""},
		{"base/flag", jsonMediaType, "null", "prod/flag", jsonMediaType, "1", ""},
		{"base/host", jsonMediaType, `"a"`, "prod/host", "text/plain", "b", ""},
		{"base/app.yaml", yamlMediaType, "a: 1\n", "prod/app.yaml", "text/plain", "{a: 2}\n", ""},
		{"staging/flag", jsonMediaType, "true", "prod/flag", "text/plain", "false", ""},
	} {
		a := newAPI(t, nil)
		a.do(jsonPut("/v1/channels/pay/live", `{"layers":["common/","live/"]}`))
		a.do(upload(c.baseKey, c.baseType, c.base))
		a.do(upload(c.key+"?dry-run=1", c.mediaType, c.value)).wantWarning(t, c.warning)
		a.do(upload(c.key, c.mediaType, c.value)).wantWarning(t, c.warning)
	}
}

func TestPutAcceptsAnOverlayThatFollowsItsBase(t *testing.T) {
	a := newAPI(t, nil)
	a.do(upload("base/pool", jsonMediaType, "8"))
	a.do(upload("prod/pool", jsonMediaType, `"32"`))
	a.do(upload("prod/pool", jsonMediaType, "32")).wantWarning(t, "")
}

func TestKindWarningNeedsReadPermission(t *testing.T) {
	e := newEnvironments(t)
	e.editAccess(func(d *access.Document) {
		d.Rules = []access.Rule{{Who: []string{"token:a"}, May: []access.Right{access.Write}, Keys: []string{"staging/"}}}
	})
	e.ok(developer, jsonPut("/v1/kv/pay/staging/k", "1")).wantWarning(t, "")
	e.ok("admin", jsonPut("/v1/kv/pay/staging/k", "2")).wantWarning(t, "overrides an object")
}

func TestPutResolvesTheTypeAfterABarrier(t *testing.T) {
	a := newAPI(t, nil)
	a.fake.set(func(f *fakeReplicator) { f.behind = true })
	a.do(upload("flag", jsonMediaType, "true"))
	a.fake.set(func(f *fakeReplicator) { f.behind = false })
	a.do(upload("flag", textfile.FormType, "false")).wantWarning(t, "")
	a.do(getOf("/v1/kv/pay/flag")).wantHeader(t, map[string]string{"Content-Type": jsonMediaType})

	a.fake.set(func(f *fakeReplicator) { f.barrier = config.ErrNoLeader })
	a.do(upload("flag", textfile.FormType, "false")).wantProblem(t, 503, "no_leader")
	a.do(upload("flag", jsonMediaType, "false")).wantWarning(t, "") // A named type needs no barrier.
}

func TestRenderWarnsOfAFileNamedForItsLayer(t *testing.T) {
	for _, c := range []struct{ base, overlay, keys, warning string }{
		{"default.yml", "prod.yml", "default.yml", `overlay "prod/" has the file "prod.yml", which this render omits`},
		{"app.json", "app.Prod.json", "app.json", `has the file "app.Prod.json"`},
		{"k", "k-prod", "k", `has the file "k-prod"`}, // The layer has the namesake too.
		{"default.yml", "prod.yml", "default.yml&key=prod.yml", ""},
		{"log.json", "app.prod.json", "log.json", ""},
		{"log.json", "prod.yml", "log.json", ""},
	} {
		e := newEnvironments(t)
		e.set("base/"+c.base, "1")
		e.set("prod/"+c.overlay, "2")
		e.ok("admin", rolloutOf("prod", `"start","now":true`))
		e.ok("admin", getOf("/v1/render/pay?channel=prod&key="+c.keys)).wantWarning(t, c.warning)
	}
}
