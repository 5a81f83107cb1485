package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
	sdk "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

func decoded[T any](t *testing.T, r reply) (body T) {
	t.Helper()
	if err := json.Unmarshal([]byte(r.body), &body); err != nil || r.status != 200 {
		t.Fatalf("%s: status %d, decoding: %v; want 200 with JSON; body %.500s",
			r.request.describe(), r.status, err, r.body)
	}
	return body
}

func putOp(key, mediaType, text string) string {
	op, _ := json.Marshal(map[string]string{"op": "put", "key": key, "type": mediaType, "text": text})
	return string(op)
}

func thenOps(ops ...string) string { return `"then":[` + strings.Join(ops, ",") + `]` }

// brief lists findings as "kind severity key line:column otherKey".
func brief(r sdk.CheckResult) string {
	var lines []string
	for _, f := range r.Findings {
		lines = append(lines,
			strings.TrimSpace(fmt.Sprintf("%s %s %s %d:%d %s", f.Kind, f.Severity, f.Key, f.Line, f.Column, f.OtherKey)))
	}
	return strings.Join(lines, "; ")
}

// Each check's result is compared with what the real write and the real render then do.
func TestACheckPredictsTheWriteAndTheRender(t *testing.T) {
	const yaml, text = "application/yaml", "text/plain"
	for _, c := range []struct{ body, want string }{
		{thenOps(putOp("app/a.yaml", yaml, "a: 1\n---\nb: 2\n")), ""},
		{thenOps(putOp("app/a.yaml", yaml, "a: 1\nb: c: d\nx: 1\n")), "harm error app/a.yaml 2:5"},
		{thenOps(putOp("app/a.yaml", yaml, "a:\n\tb: 1\n")), "harm error app/a.yaml 2:1"},
		{thenOps(putOp("app/a.yaml", yaml, "a: 1\na: 2\n")), "harm error app/a.yaml 2:0"},
		{thenOps(putOp("app/a", "application/json", "{\n \"é\": 1,\n \"é2\" 2}")), "harm error app/a 3:7"},
		{thenOps(putOp("app/a", "application/json", "")), "harm error app/a 1:0"},
		{thenOps(putOp("app/a", "application/json", "[1,]")), "syntax error app/a 1:4"},
		{thenOps(putOp("app/a", "application/json", strings.Repeat("[", 70)+strings.Repeat("]", 70))),
			"render error app/a 1:0"},
		{thenOps(putOp("app/db", text, "x")), "render error app/db 0:0 app/db/password"},
		{thenOps(putOp("app/db/password/old", text, "x")), "render error app/db/password/old 0:0 app/db/password"},
		{thenOps(putOp("app/n", text, "x"), putOp("app/n/m", text, "x")), "render error app/n/m 0:0 app/n"},
		{thenOps(putOp("app/db", text, "x"), `{"op":"delete","key":"app/db/password"}`), ""},
		{thenOps(putOp("app/db-password", text, "x")), "render warning app/db-password 0:0 app/db/password"},
		{thenOps(putOp("typed/a", yaml, "# pools\ndb:\n  name: x\n  pools:\n  - 1\n  - 99\n")), "schema error typed/a 6:0"},
		{thenOps(putOp("typed/a", "application/json", "{\n\"db\": {\n\"pools\": true}}")), "schema error typed/a 3:0"},
		{thenOps(putOp("typed/a", yaml, "a: 1\ndb:\n  name: x\n")), "schema error typed/a 2:0"},
		{thenOps(putOp("typed/a", text, "x")), "schema error typed/a 0:0"},
		{thenOps(putOp("app/ok", text, "x")) + `,"else":[` + putOp("typed/a", text, "x") + `]`, "schema error typed/a 0:0"},
		{`"if":[{"key":"app/db/password","exists":false}],` + thenOps(putOp("app/ok", text, "x")),
			"conflict error app/db/password 0:0"},
		{`"if":[{"key":"none","exists":true}],` + thenOps(putOp("app/db", text, "x")) +
			`,"else":[{"op":"get","key":"a"}]`, ""},
		{thenOps(putOp("app/big", text, strings.Repeat("x", 1<<20))), "store error  0:0"},
	} {
		a := newAPI(t, nil)
		a.put("app/db/password", "hunter2")
		a.do(jsonPut("/v1/settings/pay", `{"quotaBytes":1048576}`)).want(t, 201, "")
		a.do(jsonPut("/v1/schemas/pay/typed/",
			`{"properties":{"db":{"required":["pools"],"properties":{"pools":{"type":"array","items":{"maximum":64}}}}}}`)).want(t, 201, "")
		before := a.fake.proposals
		got := decoded[sdk.CheckResult](t, send(t, a.serve(), checkPost(c.body)))
		if brief(got) != c.want || a.fake.proposals != before {
			t.Errorf("%.200s:\n got %s\nwant %s", c.body, brief(got), c.want)
		}
		render := getOf("/v1/render/pay?prefix=app/", anyOptional)
		if applied := a.do(txnPost(c.body)).status == 200; applied != got.Accepted {
			t.Errorf("%.200s: the check says accepted: %v, but the transaction applied: %v; want the same",
				c.body, got.Accepted, applied)
		} else if renders := a.do(render).status == 200; applied && renders != got.OK() {
			t.Errorf("%.200s: the check says OK: %v, but the render succeeds: %v; want the same", c.body, got.OK(), renders)
		}
	}
}

func TestACheckReadsAFileByItsName(t *testing.T) {
	got := newAPI(t, nil).
		do(checkPost(thenOps(putOp("a.toml", "text/plain", "a = 1\nb = = 2\n"), putOp("b.yaml", "text/plain", "a: \"x\n"))))
	if found := brief(decoded[sdk.CheckResult](t, got)); found != "harm error a.toml 2:5; harm error b.yaml 1:4" {
		t.Error(found)
	}
}

func TestADryRunOfAPutKeepsItsStatusAndWarns(t *testing.T) {
	a := newAPI(t, nil)
	a.do(jsonPut("/v1/schemas/pay/typed/", `{"additionalProperties":false}`))
	for key, want := range map[string]struct {
		status  int
		body    string
		warning string
	}{
		"é":       {201, "{\n// a\n}", `key "\u00e9", line 2, column 1: invalid JSON`},
		"typed/a": {422, "{\n\"x\": 1}", `key "typed/a", line 2: /x is not allowed`},
	} {
		got := send(t, a.serve(), jsonPut("/v1/kv/pay/"+url.PathEscape(key)+"?dry-run=1", want.body))
		if warning := got.header.Get("Conclave-Warning"); got.status != want.status ||
			!strings.HasPrefix(warning, want.warning) {
			t.Errorf("%s: status %d, warning %q; want %d and a warning that starts with %q",
				key, got.status, warning, want.status, want.warning)
		}
	}
}

func TestACheckNamesTheConfigSetAndHidesWhatTheCallerMayNotRead(t *testing.T) {
	a := newOperatorAPI(t, access.Enforced)
	a.protect(access.Enforced, access.Read, access.Write)
	owned := config.WithAuthority(t.Context(), config.Authority{Author: "configset:pay/app"})
	if _, err := a.store.Put(owned, config.Put{Namespace: "pay", Key: "app/db/hidden"}); err != nil {
		t.Fatal(err)
	}
	a.do(as(adminToken, jsonPut("/v1/schemas/pay/typed/", `{"required":["hidden"]}`))).want(t, 201, "")
	q := checkPost(thenOps(putOp("app/db/new", "text/plain", "x"), putOp("app", "text/plain", "x"),
		putOp("typed/a", "application/json", "{}")))
	a.app(q).wantText(t, `"configSet":"pay/app"`, `"otherKey":"app/db/hidden"`, `lacks \"hidden\"`)
	a.protect(access.Enforced, access.Write)
	got := a.app(q)
	if got.wantText(t, "a ConfigSet", "may not read", "the details need"); strings.Contains(got.body, "hidden") ||
		strings.Contains(got.body, "pay/app") {
		t.Error(got.body)
	}
}

func TestFindingsQuoteNoMemberOfASensitiveValue(t *testing.T) {
	a := newAPI(t, nil)
	a.do(jsonPut("/v1/schemas/pay/secret/typed", `{"additionalProperties":false}`)).want(t, 201, "")
	a.setAccess("pay", access.Document{Sensitive: []string{"secret/"}})
	for key, value := range map[string][2]string{
		"secret/typed": {"application/yaml", "{hunter2}"}, "secret/a.toml": {"text/plain", "hunter2 = 1\nhunter2 = 2"},
		"secret/.env": {"text/plain", "A=1\nhunter2 x"}, "secret/a.json": {"text/plain", `{"hunter2":1,"hunter2":2}`},
	} {
		check := a.do(as(adminToken, checkPost(thenOps(putOp(key, value[0], value[1])))))
		put := a.do(as(adminToken, request{
			method: "PUT",
			target: "/v1/kv/pay/" + key + "?dry-run=1",
			header: []string{"Content-Type: " + value[0]},
			body:   value[1],
		}))
		if check.wantText(t, `"line":`); strings.Contains(check.content()+put.content(), "hunter2") {
			t.Errorf("the check got %s and the put %s, want neither to quote the value", check.content(), put.content())
		}
	}
}

func TestAReasonComesBackEverywhere(t *testing.T) {
	const reason = `100% <b>"größer"</b> + 池; a=b 🎉`
	a := newAPI(t, nil)
	a.put("gone", "1")
	header := "Conclave-Reason: " + url.PathEscape(reason)
	want, _ := json.Marshal(reason)
	for _, q := range []request{
		jsonPut("/v1/kv/pay/a", "{}"), patchOf(`{"w":1}`, "If-Match: *"), deleteOf("/v1/kv/pay/gone"),
		txnPost(thenOps(putOp("b", "text/plain", "x"))), jsonPost("/v1/rollback/pay", `{"to":3}`), revertPost("", "6"),
		jsonPut("/v1/schemas/pay/x/", "{}"), jsonPut("/v1/settings/pay", `{"quotaBytes":1048576}`),
		jsonPut("/v1/releases/pay/v1", "{}"),
		jsonPut(liveChannel, "{}"), as(adminToken, jsonPut("/v1/access/pay", "{}")),
	} {
		q.header = append(q.header, header)
		a.do(q).wantServed(t)
		if got := decoded[sdk.ActivityPage](t,
			a.do(getOf("/v1/activity?limit=1"))); got.Revisions[0].Revision != got.Revision ||
			got.Revisions[0].Reason != reason {
			t.Errorf("activity after %s = %+v, want the newest revision with the reason %q", q.describe(), got, reason)
		}
	}
	a.handler.Drain()
	for _, target := range []string{
		"history/pay/a", "history/pay/gone", "revisions/pay", "diff/pay?from=1", "keys/pay?times=1",
	} {
		a.do(getOf("/v1/"+target)).wantText(t, `"reason":`+string(want))
	}
	if got := a.do(getOf("/v1/keys/pay")); strings.Contains(got.body, "reason") || strings.Contains(got.body, "time") {
		t.Errorf("listing without times=1 = %s, want no reason and no time", got.body)
	}
}

// activityKeys pages through the activity, and returns "namespace/key" for each change.
func activityKeys(t *testing.T, a *api, token, query string) string {
	t.Helper()
	var keys []string
	for before := ""; ; {
		page := decoded[sdk.ActivityPage](t, a.do(as(token, getOf("/v1/activity?limit=1"+query+before))))
		for _, r := range page.Revisions {
			if r.Changed != len(r.Changes) {
				t.Errorf("revision %d: changed = %d, want %d, without hidden keys", r.Revision, r.Changed, len(r.Changes))
			}
			for _, c := range r.Changes {
				keys = append(keys, r.Namespace+"/"+c.Key)
			}
		}
		if before = fmt.Sprint("&before=", page.Next); page.Next == 0 {
			return strings.Join(keys, " ")
		}
	}
}

func TestActivityShowsOnlyWhatTheCallerMayRead(t *testing.T) {
	a := newEnforcedAPI(t)
	a.grant("db/", access.Read, access.Write)
	a.do(as(adminToken, txnPost(thenOps(putOp("db/pool", "text/plain", "32"), putOp("other", "text/plain", "x"))))).want(t,
		200, "-")
	a.do(as(adminToken, jsonPut("/v1/kv/shop/b", "1"))).want(t, 201, "")
	a.app(jsonPut("/v1/kv/pay/db/url", "1")).want(t, 201, "")
	for _, c := range [][3]string{
		{appToken, "", "pay/db/url pay/db/pool"},
		{appToken, "&namespace=pay&author=admin", "pay/db/pool"},
		{adminToken, "", "pay/db/url shop/b pay/db/pool pay/other pay/a"},
		{adminToken, "&namespace=shop", "shop/b"},
		{adminToken, "&prefix=o", "pay/other"},
		{adminToken, "&author=token:app", "pay/db/url"},
	} {
		if got := activityKeys(t, a, c[0], c[1]); got != c[2] {
			t.Errorf("%q: got %s, want %s", c[1], got, c[2])
		}
	}
	a.app(getOf("/v1/activity?namespace=shop")).wantProblem(t, 403, "forbidden")
	a.do(getOf("/v1/activity")).wantProblem(t, 401, "unauthenticated")
	a.app(getOf(revisionAt)).want(t, 200, "-")
}

func TestActivitySummarizesValuesButNoSensitiveOnes(t *testing.T) {
	a := newAPI(t, nil)
	a.setAccess("pay", access.Document{Sensitive: []string{"secret/"}})
	for _, pool := range []string{"32", "2"} {
		a.do(as(adminToken,
			txnPost(thenOps(putOp("pool", "text/plain", pool), putOp("secret/pin", "text/plain", "hunter"+pool),
				putOp("app.yaml", "application/yaml", "db:\n  name: x\n  pool: "+pool+"\nv"+pool+": [1]\n"),
				putOp("long", "text/plain", strings.Repeat(pool, 99)))))).want(t, 200, "-")
	}
	send(t, a.serve(), as(adminToken, getOf("/v1/activity?values=1"))).wantText(t,
		`{"key":"pool","change":"modified","before":"32","after":"2"}`, `{"key":"pool","change":"created","after":"32"}`,
		`{"key":"secret/pin","change":"modified","sensitive":true}`, `{"key":"long","change":"created"}`,
		`"after":"`+strings.Repeat("2", 80)+`..."`,
		`"fields":[{"path":"db.pool","before":"32","after":"2"},{"path":"v2","after":"[1]"},{"path":"v32","before":"[1]"}],"changedFields":3`)
	if got := a.do(getOf("/v1/activity?values=1&namespace=pay")); got.status != 200 ||
		strings.Contains(got.body, "secret") {
		t.Errorf("anonymous activity: status %d, body %s; want 200 without the secret", got.status, got.body)
	}
}

func TestActivityWaitsForAChangeThatTheCallerMayRead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newEnforcedAPI(t)
		a.grant("db/", access.Read)
		wait := func(query string) chan reply {
			replies := make(chan reply, 1)
			q := getOf(fmt.Sprint("/v1/activity?wait=1m&after=", a.store.Revision(), query))
			go func() { replies <- a.app(q) }()
			synctest.Wait()
			return replies
		}
		replies := wait("")
		a.put("hidden", "1")
		if synctest.Wait(); len(replies) != 0 {
			t.Fatalf("a hidden change ended the wait with %s, want it to go on", (<-replies).body)
		}
		start, revision := time.Now(), a.put("db/pool", "2")
		if page := decoded[sdk.ActivityPage](t, <-replies); len(page.Revisions) != 1 ||
			page.Revision != revision || time.Since(start) != 0 {
			t.Errorf("page = %+v after %v, want only revision %d, at once", page, time.Since(start), revision)
		}
		(<-wait("")).want(t, 200, fmt.Sprintf(`{"revision":%d,"revisions":[]}`, revision))
		replies = wait("&namespace=pay")
		a.grant("db/")
		(<-replies).wantProblem(t, 403, "forbidden")
	})
}

func TestARevertUndoesOneRevisionAndStopsAtALaterChange(t *testing.T) {
	a := newAPI(t, nil)
	a.put("pool", "32")
	a.put("gone", "back")
	a.do(txnPost(thenOps(putOp("pool", "text/plain", "2"), putOp("new", "text/plain", "x"),
		`{"op":"delete","key":"gone"}`))).want(t, 200, "-")
	a.put("later", "stays")
	a.put("new", "edited")

	preview := decoded[sdk.RevertPreview](t, send(t, a.serve(), revertPost("?dry-run=1", "3")))
	if first := preview.Changes[0]; preview.Changed != 3 || preview.Conflicts != 1 || first.Key != "new" ||
		!first.Conflict || string(preview.Changes[1].After.Value) != "32" {
		t.Errorf(`preview = %+v, want 3 changes: first a conflict on "new", then the value 32`, preview)
	}
	got := a.do(revertPost("", "3"))
	got.wantProblem(t, 412, "revision_mismatch")
	got.wantText(t, `key \"new\" changed since, at revision 5`)

	a.do(revertPost("", "5")).want(t, 200, `{"reverted":5,"revision":6,"changed":1}`)
	for range 2 {
		a.do(revertPost("", "3", "Idempotency-Key: once")).want(t, 200, `{"reverted":3,"revision":7,"changed":3}`)
	}
	a.do(getOf("/v1/render/pay")).want(t, 200, `{"gone":"back","later":"stays","pool":"32"}`+"\n")
	a.do(getOf("/v1/history/pay/pool")).wantText(t, `"reason":"revert of revision 3"`)
	resetHistory(a)
	a.do(revertPost("", "3")).wantProblem(t, 410, "pruned")
}

func TestRevertChecksEachKeyAndHidesUnreadable(t *testing.T) {
	for _, c := range []struct {
		status int
		rules  []access.Rule
	}{
		{200, appMay("db/", access.Read, access.Write)},
		{200, appMay("db/", access.Read, access.Rollback)},
		{403, appMay("db/", access.Read)},
		{403, appMay("db/", access.Write, access.Rollback)},
		{403, slices.Concat(appMay("db/", access.Write), appMay("db/pool", access.Read))},
	} {
		for _, query := range []string{"?dry-run=1", ""} {
			a := newAPI(t, nil)
			a.do(txnPost(thenOps(putOp("db/pool", "text/plain", "2"), putOp("db/hidden", "text/plain", "x"))))
			a.protect(access.Enforced)
			a.setAccess("pay", access.Document{Rules: c.rules})
			readsAll := slices.Contains(c.rules[0].May, access.Read)
			if got := a.app(revertPost(query, "1")); got.status != c.status ||
				(!readsAll && strings.Contains(got.body, "hidden")) {
				t.Errorf("rules %v: status %d, body %s; want %d, and no key that the caller can't read",
					c.rules, got.status, got.body, c.status)
			}
		}
	}
}
