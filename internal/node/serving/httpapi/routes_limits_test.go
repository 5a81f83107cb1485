package httpapi_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
)

func TestClusterListsLimitsOnRequest(t *testing.T) {
	e := newEnvironments(t)
	e.ok("admin", jsonPut("/v1/settings/pay", `{"quotaBytes":1024}`))
	e.ok("admin", getOf("/v1/cluster?limits=1")).wantText(t, "namespace pay has used all of its quota", `"name":"tokens"`)
	for who, path := range map[string]string{
		"admin":   "/v1/cluster?limits=1&namespace=shop",
		developer: "/v1/cluster?limits=1", // The developer may read only a part of pay.
	} {
		if got := e.ok(who, getOf(path)).body; strings.Contains(got, "pay") || !strings.Contains(got, "store_quota") {
			t.Errorf("GET %s by %s: got %s, want the store's quota and nothing of pay", path, who, got)
		}
	}
	if got := e.ok(developer, getOf("/v1/cluster?limits=1")).body; strings.Contains(got, "tokens") {
		t.Errorf("the developer got %s, want nothing of the access documents", got)
	}
	if got := e.ok("admin", getOf("/v1/cluster")).body; strings.Contains(got, "limits") {
		t.Errorf("GET /v1/cluster: got %s, want no limits", got)
	}
	e.refused("admin", getOf("/v1/cluster?namespace=pay"), 400, "needs limits=1")
	e.refused("admin", getOf("/v1/cluster?limits=1&namespace=No"), 400, "invalid_namespace")
}

func TestClusterListsUndoBoundsForANamespace(t *testing.T) {
	e := newEnvironments(t)
	e.ok(developer, getOf("/v1/cluster?limits=1&namespace=pay")).wantText(t, `"undo_transaction"`, `"undo_batches"`)
	if got := e.ok("admin", getOf("/v1/cluster?limits=1")).body; strings.Contains(got, "undo_") {
		t.Errorf("GET /v1/cluster?limits=1: got %s, want no undo bounds", got)
	}
	if got := e.ok("outsider", getOf("/v1/cluster?limits=1&namespace=pay")).body; strings.Contains(got, "undo_") {
		t.Errorf("a caller without a permission in pay got %s, want no undo bounds", got)
	}
}

func TestCheckWarnsOfADeleteThatHistoryMayLose(t *testing.T) {
	a := newAPI(t, nil)
	a.do(jsonPut("/v1/settings", `{"historyBytes":1048576}`)).want(t, 200, "")
	a.put("large", strings.Repeat("x", 1<<20))
	a.put("small", "x")
	for operations, wantWarning := range map[string]bool{
		`{"op":"delete","key":"large"}`:                                      true,
		`{"op":"delete","key":"small"},{"op":"put","key":"large","text":""}`: true,
		`{"op":"delete","key":"small"},{"op":"get","key":"large"}`:           false,
		`{"op":"put","key":"large","text":""}`:                               false,
	} {
		check := jsonPut("/v1/check", `{"namespace":"pay","then":[`+operations+`]}`)
		check.method = "POST"
		got := a.do(check)
		got.want(t, 200, "-")
		sharedContract(t).check(t, check, got)
		if warning := got.header.Get("Conclave-Undo-Warning"); (warning != "") != wantWarning {
			t.Errorf("the check of %s has the warning %q, want one: %v", operations, warning, wantWarning)
		}
	}
}

func TestQuotaRefusalNamesPrune(t *testing.T) {
	e := newEnvironments(t)
	e.ok("admin", deleteOf(stagingChannel))
	e.set("prod/k", "next")
	e.ok("admin", jsonPut("/v1/settings/pay", `{"quotaBytes":1024}`))
	for _, q := range []request{
		writeOf("prod/new", "1"),
		{method: "PUT", target: "/v1/kv/pay/prod/new?dry-run=1", body: "1"},
		jsonPost("/v1/txn", `{"namespace":"pay","then":[{"op":"put","key":"prod/new","text":"1"}]}`),
		jsonPut(stagingChannel+"-2", `{"prefix":"prod/"}`),
		rolloutOf("prod", `"start"`),
	} {
		e.refused("admin", q, 507, "conclave release prune pay")
		e.refused("admin", q, 507, "of the quota's 1024 bytes are used")
	}
	if got := e.by("b", writeOf("prod/new", "1")); got.status != 507 || strings.Contains(got.body, "used bytes") {
		t.Errorf("a writer of prod/ got %d %s, want 507 without the namespace's usage", got.status, got.body)
	}
}

func TestDeleteReleaseWarnsOfUndo(t *testing.T) {
	e := newEnvironments(t)
	var names []string
	for _, value := range []string{"second", "third"} {
		names = append(names, e.stable("prod"))
		e.set("prod/k", value)
		e.ok("b", rolloutOf("prod", `"start","now":true`))
	}
	for i, wantsWarning := range []bool{false, true} {
		got := e.ok("admin", deleteOf("/v1/releases/pay/"+names[i])).header.Get("Conclave-Warning")
		if strings.Contains(got, "previous release of channel prod") != wantsWarning {
			t.Errorf("DELETE of %s: got the warning %q, want one: %t", names[i], got, wantsWarning)
		}
	}
}

// putAccessOf returns a request that stores a copy of the store's document after an edit.
func (r review) putAccessOf(edit func(*access.Document)) request {
	d := *r.store.Current().Access().Document("")
	edit(&d)
	body, err := json.Marshal(d)
	if err != nil {
		r.t.Fatal(err)
	}
	return jsonPut("/v1/access", string(body))
}

func TestFullAccessDocumentDropsOnlyTheDead(t *testing.T) {
	longAgo := time.Now().AddDate(-3, 0, 0)
	revoke := func(format string, count int) func(*access.Document) {
		return func(d *access.Document) {
			for range count {
				who := fmt.Sprintf(format, len(d.Revocations))
				d.Revocations = append(d.Revocations, access.Revocation{Who: who, IssuedBefore: longAgo})
			}
		}
	}
	r := newReview(t)
	stored := func() int { return len(r.store.Current().Access().Document("").Revocations) }
	r.ok("admin", r.putAccessOf(revoke("serviceaccount:pr-%d/app", access.MaxRevocations)))
	if got := stored(); got != access.MaxRevocations {
		t.Fatalf("while there is room: got %d revocations, want all %d", got, access.MaxRevocations)
	}

	warning := r.ok("admin", r.putAccessOf(revoke("user:first-%d", 1))).header.Get("Conclave-Warning")
	if got := stored(); got != 1 || !strings.Contains(warning, "1000 of its revocations") {
		t.Errorf("got %d revocations and the warning %q, want 1 and a warning", got, warning)
	}
	r.ok("a", writeOf("k", "the valid tokens stay"))

	// A certificate from years ago may still be valid.
	r.ok("admin", r.putAccessOf(revoke("user:u%d", access.MaxRevocations-1)))
	r.refused("admin", r.putAccessOf(revoke("user:u%d", 1)), 400, "expired certificates, with conclave access edit")
}

func TestExpiredTokensGiveWayAtTheSizeLimit(t *testing.T) {
	r := newReview(t)
	addTokens := func(count int, expires time.Time) request {
		return r.putAccessOf(func(d *access.Document) {
			for range count {
				_, token := access.NewToken(strings.Repeat("n", 250), time.Unix(1, 0), expires)
				d.Tokens = append(d.Tokens, token)
			}
		})
	}
	r.ok("admin", addTokens(640, time.Unix(2, 0)))
	beyondLimit := addTokens(20, time.Now().Add(time.Hour))
	if len(beyondLimit.body) <= access.MaxDocumentBytes {
		t.Fatalf("the document has %d bytes, want more than its limit", len(beyondLimit.body))
	}
	r.ok("admin", beyondLimit)
	if got := len(r.store.Current().Access().Document("").Tokens); got != 25 {
		t.Errorf("got %d tokens, want the 25 valid ones", got)
	}
}
