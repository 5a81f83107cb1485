package httpapi_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// withSecrets is an open store in which only token:app has rights, and pay/secrets/ is sensitive.
func withSecrets(t *testing.T) *api {
	a := newAPI(t, nil)
	a.putTogether(map[string]string{"app/url": "hunter2", "secrets/db": "hunter2"})
	a.protect(access.Open, access.Rights()...)
	a.setAccess("pay", access.Document{Sensitive: []string{"secrets/"}})
	return a
}

func (r reply) wantSensitive(t testing.TB, want string) {
	t.Helper()
	r.wantHeader(t, map[string]string{access.SensitiveHeader: want})
}

func TestEveryRouteOfKeysEnforcesAndNamesASensitivePrefix(t *testing.T) {
	everyRoute(t, func(t *testing.T, q request, rights []access.Right) {
		ofKeys := strings.Contains(q.target+q.body, "pay") && rights != nil &&
			!slices.Contains(rights, access.Settings) && !slices.Contains(rights, access.Access)
		if !ofKeys || strings.HasPrefix(q.target, "/v1/revision-at/") { // Its reply is one number.
			return
		}
		for _, mode := range []access.Mode{access.Open, access.Report} {
			a := newPopulatedAPI(t, mode, rights...)
			// A member that hasn't seen the change yet must apply it too.
			a.commitUnseen(func() { a.setAccess("pay", access.Document{Sensitive: []string{"a"}}) })
			for _, token := range []string{"", "wrong"} {
				refused := a.do(as(token, q))
				refused.want(t, 401, "-")
				refused.wantSensitive(t, "")
			}
			got := a.do(q)
			got.wantServed(t)
			got.wantSensitive(t, "pay/a")
		}
	})
}

func TestOnlyRequestsThatOverlapASensitivePrefixChange(t *testing.T) {
	a := withSecrets(t)
	a.app(jsonPut("/v1/releases/pay/v1", "{}")).want(t, 201, "-")
	for target, header := range map[string]string{
		"/v1/kv/pay/app/url": "", "/v1/keys/pay?prefix=app/": "", "/v1/render/pay?prefix=app/": "",
		"/v1/settings/pay": "", "/v1/namespaces": "",
		"/v1/render/pay?key=app/url":                         "",
		"/v1/kv/pay/secrets/absent":                          "pay/secrets/",
		"/v1/kv/pay/secrets/db?release=v1":                   "pay/secrets/",
		"/v1/kv/pay/secrets/db?revision=2":                   "pay/secrets/",
		"/v1/keys/pay?prefix=s&delimiter=/":                  "pay/secrets/",
		"/v1/render/pay?prefix=app/&overlay=secrets/":        "pay/secrets/",
		"/v1/render/pay?prefix=app/&overlay=secrets/&key=db": "pay/secrets/",
		"/v1/render/pay?format=tree":                         "pay/secrets/",
	} {
		got := a.app(getOf(target))
		got.wantSensitive(t, header)
		if tag := got.header.Get("ETag"); got.status == 200 && tag != "" {
			unchanged := a.app(getOf(target, "If-None-Match: "+tag))
			unchanged.want(t, 304, "")
			unchanged.wantSensitive(t, header)
		}
		if anonymous := a.do(getOf(target)); header != "" {
			anonymous.want(t, 401, "-")
			anonymous.wantText(t, `prefix \"secrets/\" is sensitive`, "also in mode open")
		} else if anonymous.status != got.status {
			t.Errorf("%s: anonymous gets status %d, want %d as for token:app", target, anonymous.status, got.status)
		}
	}
	a.setAccess("shop", access.Document{Sensitive: []string{"a b/"}})
	a.app(jsonPost("/v1/batch", `{"items":[{"namespace":"shop","key":"a b/c"},{"namespace":"pay","prefix":"s"}]}`)).
		wantSensitive(t, "pay/secrets/, shop/a%20b/")
}

func TestSearchMatchesOnlyTheNamesOfSensitiveKeys(t *testing.T) {
	a := withSecrets(t)
	if got := a.app(getOf("/v1/keys/pay?search=hunter")); !strings.Contains(got.body, "app/url") ||
		strings.Contains(got.body, "secrets/db") {
		t.Errorf("a search for the value gives %s, want app/url but not secrets/db", got.body)
	}
	a.app(getOf("/v1/keys/pay?search=DB")).wantText(t, "secrets/db")
}

func TestSensitivePrefixesStayUntilTheyAreRemovedByName(t *testing.T) {
	a := withSecrets(t)
	a.app(jsonPut("/v1/access/pay", `{"rules":[]}`)).want(t, 200, "-")
	a.app(getOf("/v1/access/pay")).wantText(t, `"sensitive":["secrets/"]`)
	a.app(deleteOf("/v1/access/pay")).wantText(t, "would expose the sensitive prefixes")
	a.app(jsonPost("/v1/can-i", `{"right":"read","namespace":"pay","as":"anonymous"}`)).wantText(t,
		`"mode":"enforced"`, "is sensitive")
	a.app(jsonPut("/v1/access/pay", `{"sensitive":[]}`)).want(t, 200, "-")
	a.do(getOf("/v1/kv/pay/secrets/db")).want(t, 200, "hunter2")
}

func TestAWatchOrWaitLearnsOfANewSensitivePrefixBeforeItsValues(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := withSecrets(t)
		watch := getOf("/v1/watch/pay?prefix=app/&from=3")
		known, anonymous := a.watch(t, as(appToken, watch)), a.watch(t, watch)
		unaffected := a.watch(t, as(appToken, getOf("/v1/watch/pay?prefix=secrets/&from=3")))
		wait := a.watch(t, as(appToken, getOf("/v1/kv/pay/app/key?wait=10m", `If-None-Match: "0"`)))
		a.commitUnseen(func() { a.setAccess("pay", access.Document{Sensitive: []string{"secrets/", "app/key"}}) })
		a.put("app/key", "hunter2") // Both revisions appear together.
		known.want("bye draining")
		anonymous.want("bye forbidden")
		unaffected.want()
		if !wait.over() || wait.header.Get(access.SensitiveHeader) != "pay/app/key" {
			t.Errorf("the wait has status %d and the headers %v, want it ended with pay/app/key marked as sensitive",
				wait.status, wait.header)
		}
	})
}

func TestErrorsQuoteNoNameFromASensitiveValue(t *testing.T) {
	const value, closed = `{"hunter2": 1}`, `{"additionalProperties": false}`
	a := withSecrets(t)
	for prefix, hidden := range map[string]bool{"app/": false, "secrets/": true} {
		check := func(what string, got reply, code string) {
			t.Helper()
			if got.problem(t).Code != code || strings.Contains(got.body, "hunter2") == hidden {
				t.Errorf("%s under %s: body %s, want code %s, and the value hidden: %v", what, prefix, got.body, code, hidden)
			}
		}
		key, schema := "/v1/kv/pay/"+prefix+"x/a", "/v1/schemas/pay/"+prefix+"x/"
		bad := a.app(jsonPut(key, value)).header.Get("Conclave-Revision")
		check("attach", a.app(jsonPut(schema, closed)), "schema_violation")
		good := a.app(jsonPut(key, "{}")).header.Get("ETag")
		a.app(jsonPut(schema, closed)).want(t, 201, "")
		check("put", a.app(jsonPut(key, value)), "schema_violation")
		check("dry run", a.app(jsonPut(key+"?dry-run=1", value)), "schema_violation")
		patch := request{
			method: "PATCH",
			target: key,
			body:   value,
			header: []string{"Content-Type: application/merge-patch+json", "If-Match: " + good},
		}
		check("patch", a.app(patch), "schema_violation")
		check("txn",
			a.app(jsonPost("/v1/txn", `{"namespace":"pay","then":[{"op":"put","key":"`+prefix+
				`x/a","type":"application/json","text":"{\"hunter2\":1}"}]}`)), "schema_violation")
		check("rollback", a.app(jsonPost("/v1/rollback/pay", `{"prefix":"`+prefix+`","to":`+bad+`}`)), "schema_violation")
		a.app(jsonPut("/v1/kv/pay/"+prefix+"twice.json", `{"hunter2": 1, "hunter2": 2}`))
		check("render", a.app(getOf("/v1/render/pay?format=yaml&key=twice.json&prefix="+prefix)), "render_conflict")
	}
	if strings.Contains(a.log.String(), "hunter2") {
		t.Errorf("want no value in the log, got:\n%s", a.log)
	}
}

func TestAReplyLeavesOutSensitiveValuesOnRequest(t *testing.T) {
	a := withSecrets(t)
	a.app(jsonPut("/v1/releases/pay/v1", "{}")).want(t, 201, "-")
	a.putTogether(map[string]string{"app/url": "public", "secrets/db": "changed"})
	post := func(target, body string) request {
		q := jsonPut(target, body)
		q.method = "POST"
		return q
	}
	for _, q := range []request{
		getOf("/v1/keys/pay?values=1"), getOf("/v1/history/pay/secrets/db"), getOf("/v1/diff/pay?from-release=v1"),
		post("/v1/batch", `{"items":[{"namespace":"pay","prefix":""}]}`),
		post("/v1/rollback/pay?dry-run=1", `{"toRelease":"v1"}`),
	} {
		if body := a.app(q).body; !strings.Contains(body, `"text":"changed"`) || strings.Contains(body, "hidden") {
			t.Errorf("%s without the header: body %s, want the value, and nothing hidden", q.target, body)
		}
		q.header = append(q.header, "Prefer: hide-sensitive")
		body := a.app(q).body
		if strings.Contains(body, `"text":"changed"`) || !strings.Contains(body, `"hidden":true`) ||
			strings.Contains(body, "app/url") != strings.Contains(body, `"text":"public"`) {
			t.Errorf("%s: body %s, want the sensitive value hidden, and the public one shown", q.target, body)
		}
	}
}
