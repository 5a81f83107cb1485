package httpapi_test

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// specifiedRights states each route's permissions independently of the route table.
func specifiedRights(method, path string) []access.Right {
	switch resource := strings.Split(path+"/", "/")[2]; {
	case slices.Contains([]string{"", "cluster", "login", "whoami", "can-i", "namespaces", "activity"}, resource):
		return nil
	case path == "/v1/channels": // Like /v1/namespaces, it lists only what the caller may read.
		return nil
	case resource == "purge":
		return []access.Right{access.Access}
	case resource == "settings" || resource == "access":
		return []access.Right{access.Right(resource)}
	case (resource == "schemas" && method != "GET" && method != "HEAD") || resource == "rollback":
		return []access.Right{access.Right(resource), access.Read}
	case resource == "txn" || resource == "check" || resource == "revert" || resource == "rollouts" || method == "PATCH" ||
		resource == "edit" || ((resource == "releases" || resource == "channels") && (method == "PUT" || method == "DELETE")):
		return []access.Right{access.Write, access.Read}
	case method == "PUT" || method == "DELETE":
		return []access.Right{access.Write}
	}
	return []access.Right{access.Read}
}

// everyRoute runs a test, on a fake clock, for each method of each row and for its
// dry run. The request uses all of the row's permissions.
func everyRoute(t *testing.T, test func(t *testing.T, q request, rights []access.Right)) {
	samples := append([]request{
		jsonPost("/v1/txn", `{"namespace":"pay","then":[{"op":"put","key":"b","text":"2"},{"op":"get","key":"a"}]}`),
		jsonPost("/v1/rollback/pay", `{"from":1,"to":0}`),
	}, validRequests()...)
	for _, row := range httpapi.Routes() {
		i := slices.IndexFunc(samples, func(q request) bool { return reflect.DeepEqual(routeOf(q), row) })
		if i < 0 {
			t.Fatalf("validRequests has no request for %v %s", row.Methods, row.Path)
		}
		q := as(appToken, samples[i])
		targets := []string{q.target}
		if slices.Contains(row.Query, "dry-run") {
			targets = append(targets, withQuery(q.target, "?dry-run=1"))
		}
		for _, q.method = range row.Methods {
			for _, q.target = range targets {
				t.Run(q.method+" "+q.target, func(t *testing.T) {
					bubble.Test(t, func(t *testing.T) { test(t, q, specifiedRights(q.method, row.Path)) })
				})
			}
		}
	}
}

// newPopulatedAPI has a key, a schema, settings, a release and a channel in pay. Its watches end by themselves.
func newPopulatedAPI(t *testing.T, mode access.Mode, rights ...access.Right) *api {
	a := newAPI(t, nil)
	a.do(jsonPut("/v1/kv/pay/a", "{}")).want(t, 201, "")
	a.do(jsonPut("/v1/schemas/pay/x/", "{}")).want(t, 201, "")
	a.do(jsonPut("/v1/settings/pay", `{"quotaBytes":1048576}`)).want(t, 201, "")
	withRelease(a)
	withChannel(a)
	a.protect(mode, rights...)
	a.handler.Drain()
	return a
}

// wantServed accepts a success, and the 404 of the samples' schema.
func (r reply) wantServed(t *testing.T) {
	t.Helper()
	if r.status >= 400 && r.problem(t).Code != "schema_not_found" {
		t.Errorf("%s: status %d, want a success; body %s", r.request.describe(), r.status, r.body)
	}
}

func TestEveryRouteWithEveryRightMissing(t *testing.T) {
	everyRoute(t, func(t *testing.T, q request, rights []access.Right) {
		newPopulatedAPI(t, access.Enforced, rights...).do(q).wantServed(t)
		for i, missing := range access.Rights() {
			held := slices.Delete(access.Rights(), i, i+1)
			if missing == access.Write && strings.HasPrefix(q.target, "/v1/revert/") { // Either permission will do.
				held = slices.DeleteFunc(held, func(r access.Right) bool { return r == access.Rollback })
			}
			a := newPopulatedAPI(t, access.Enforced, held...)
			a.setAccess("shop", access.Document{Rules: appMay("", access.Rights()...)})
			before := a.fake.proposals
			got := a.do(q)
			if !slices.Contains(rights, missing) {
				got.wantServed(t)
				continue
			}
			got.wantProblem(t, 403, "forbidden")
			if !strings.Contains(got.body, "token:app lacks "+string(missing)) || a.fake.proposals != before {
				t.Errorf("without %s: %d proposals and body %s, want none and an error that names this permission",
					missing, a.fake.proposals-before, got.body)
			}
		}
	})
}

func TestRouteWithoutPermissionsPanics(t *testing.T) {
	defer func() {
		if cause := fmt.Sprint(recover()); !strings.Contains(cause, "declares no needs") {
			t.Errorf(`panic = %s, want one that says "declares no needs"`, cause)
		}
	}()
	httpapi.AddRouteWithoutNeeds()
}

func TestRefusalsAreIdenticalForPresentAndAbsentKeys(t *testing.T) {
	requestID := regexp.MustCompile(`"requestId":"[^"]*"`)
	everyRoute(t, func(t *testing.T, q request, rights []access.Right) {
		present, absent := newPopulatedAPI(t, access.Enforced), newAPI(t, nil)
		for absent.protect(access.Enforced); absent.store.Revision() < present.store.Revision(); {
			absent.do(as(adminToken, jsonPut("/v1/kv/shop/a", "1"))).wantServed(t)
		}
		absent.handler.Drain()
		for token, status := range map[string]int{"": 401, "wrong": 401, appToken: 403} {
			one, other := present.do(as(token, q)), absent.do(as(token, q))
			x, y := requestID.ReplaceAllString(fmt.Sprint(one), ""), requestID.ReplaceAllString(fmt.Sprint(other), "")
			if rights != nil && (one.status != status || x != y) {
				t.Errorf("want two equal replies with status %d:\n%s\n%s", status, x, y)
			}
		}
	})
}

func TestALaggingMemberDecidesByTheAcknowledgedRules(t *testing.T) {
	everyRoute(t, func(t *testing.T, q request, rights []access.Right) {
		a := newPopulatedAPI(t, access.Enforced)
		a.commitUnseen(func() { a.protect(access.Enforced, rights...) })
		a.do(q).wantServed(t)
		for _, loss := range accessLosses() {
			a := newPopulatedAPI(t, loss.mode, rights...)
			before := a.store.Revision()
			a.commitUnseen(func() { loss.apply(a) })
			if got := a.do(q); rights != nil && (got.status != loss.status || a.store.Revision() != before+1) {
				t.Errorf("%s: %s: status %d and %d new revisions, want %d and only the access change; body %s",
					loss.name, q.describe(), got.status, a.store.Revision()-before, loss.status, got.body)
			}
		}
	})
}

func TestOpenAndReportServeAnyCredentials(t *testing.T) {
	everyRoute(t, func(t *testing.T, q request, rights []access.Right) {
		for mode, mark := range map[access.Mode]string{access.Open: "", access.Report: "would-refuse"} {
			for _, token := range []string{"", "wrong", access.TokenPrefix + "unknown", identitytest.New(t).Token(account)} {
				got := newPopulatedAPI(t, mode).do(as(token, q))
				if slices.Contains(rights, access.Access) ||
					(token != "" && (q.target == "/v1/whoami" || q.target == "/v1/can-i")) {
					got.want(t, 401, "-")
				} else if got.wantServed(t); rights != nil {
					got.wantHeader(t, map[string]string{"Conclave-Access": mark})
				}
			}
		}
	})
}

func TestAnEnforcedNamespaceLeavesOtherClientsAlone(t *testing.T) {
	a := newPopulatedAPI(t, access.Open)
	a.setAccess("shop", access.Document{Mode: access.Enforced})
	for target, status := range map[string]int{
		"/v1/kv/pay/a": 200, "/v1/cluster": 200, "/v1/kv/shop/a": 401, "/v1/settings": 401,
	} {
		a.do(getOf(target)).want(t, status, "-")
	}
}

func TestARuleCoversOnlyItsKeyOrFolder(t *testing.T) {
	a := newEnforcedAPI(t)
	a.put("db/url", "1")
	a.setAccess("pay", access.Document{Rules: append(appMay("db/", access.Read), appMay("app", access.Read)...)})
	for prefix, status := range map[string]int{
		"db/": 200, "db/u": 200, "db": 403, "db0": 403, "app": 403, "app/": 403, "": 403,
	} {
		for _, route := range []string{
			"keys/pay?", "keys/pay?search=x&", "render/pay?", "watch/pay?", "diff/pay?from=0&", "revisions/pay?",
		} {
			a.app(request{method: "HEAD", target: "/v1/" + route + "prefix=" + prefix}).want(t, status, "-")
		}
		a.app(jsonPost("/v1/batch", `{"items":[{"namespace":"pay","key":"app"},{"namespace":"pay","prefix":"`+prefix+`"}]}`)).
			want(t, status, "-")
	}
	a.app(getOf("/v1/usage/pay")).want(t, 403, "-")
	a.app(getOf("/v1/keys/pay")).wantText(t, `it has read on \"db/\", \"app\"`)
}

func TestAuthorizedPathIsServedPath(t *testing.T) {
	a := newEnforcedAPI(t)
	a.put("db/url", "1")
	a.grant("db/", access.Read)
	for path, status := range map[string]int{
		"db%2Furl": 200, "db/../a": 400, "db/%2E%2E/a": 400, "db/%252E%252E/a": 404,
		"a/": 400, "a;db/url": 403, "DB/url": 403,
	} {
		a.app(getOf("/v1/kv/pay/"+path)).want(t, status, "-")
	}
	a.do(getOf("/v1/kv/pay/a", "User-Agent: conclave-node", "X-Forwarded-For: 127.0.0.1", "Conclave-Author: admin")).
		want(t, 401, "-")
}

func TestTxnNeedsPermissionsForBothBranches(t *testing.T) {
	a := newEnforcedAPI(t)
	a.grant("a", access.Write)
	const put = `{"namespace":"pay","then":[{"op":"put","key":"a","text":"2"}]`
	for rest, lack := range map[string]string{
		`"if":[{"key":"a","exists":true}]`: `read on key \"a\"`, `"else":[{"op":"get","key":"a"}]`: `read on key \"a\"`,
		`"else":[{"op":"delete","key":"b"}]`: `write on key \"b\"`,
	} {
		a.app(jsonPost("/v1/txn", put+","+rest+"}")).wantText(t, "lacks "+lack)
	}
	a.app(jsonPost("/v1/txn", put+"}")).want(t, 200,
		fmt.Sprintf(`{"succeeded":true,"revision":%[1]d,"results":[{"op":"put","key":"a","revision":%[1]d}]}`,
			a.store.Revision()))
}

func TestAWriterWithoutReadLearnsNoStoredData(t *testing.T) {
	a := newAPI(t, nil)
	a.do(jsonPut("/v1/kv/pay/hidden-key", "{}")).want(t, 201, "")
	a.do(deleteOf("/v1/kv/pay/hidden-key")).want(t, 204, "")
	a.do(jsonPut("/v1/kv/pay/a", `{"hidden":1}`)).want(t, 201, "")
	a.do(jsonPut("/v1/schemas/pay/", `{"required":["hidden"]}`)).want(t, 201, "")
	stored := regexp.MustCompile(`hidden|currentETag|revision 3`)
	for status, requests := range map[int][]request{
		403: {patchOf(`{"hidden":null}`, "If-Match: *"), jsonPost("/v1/rollback/pay?dry-run=1", `{"to":0}`),
			jsonPost("/v1/rollback/pay", `{"from":2,"to":2}`)},
		412: {deleteOf("/v1/kv/pay/a", `If-Match: "1"`), jsonPut("/v1/kv/pay/a", "1", "If-None-Match: *"),
			jsonPut("/v1/kv/pay/a?dry-run=1", "1", `If-Match: W/"1"`)},
		422: {
			jsonPut("/v1/kv/pay/a", "{}"), jsonPut("/v1/kv/pay/a?dry-run=1", "{}"), jsonPost("/v1/rollback/pay", `{"to":1}`),
			jsonPost("/v1/txn", `{"namespace":"pay","then":[{"op":"put","key":"a","type":"application/json","text":"{}"}]}`),
		},
	} {
		for _, q := range requests {
			a.protect(access.Enforced, access.Write, access.Rollback)
			if got := a.app(q); got.status != status || stored.MatchString(got.body) {
				t.Errorf("%s without read: status %d, body %s; want %d and no stored data",
					q.describe(), got.status, got.body, status)
			}
			a.protect(access.Enforced, access.Write, access.Rollback, access.Read)
			if got := a.app(q); !stored.MatchString(got.body) {
				t.Errorf("%s with read: body %s, want a match of %s", q.describe(), got.body, stored)
			}
		}
	}
}

func TestTheDecisionComesBeforeEveryCache(t *testing.T) {
	a := newEnforcedAPI(t, access.Read, access.Write)
	keyed := request{method: "PUT", target: "/v1/kv/pay/b", header: []string{"Idempotency-Key: k"}}
	a.app(keyed).want(t, 201, "")
	if got := a.do(as(adminToken, keyed)); got.status == 201 {
		t.Errorf("%s by another caller: status 201, want anything but the stored result of the idempotency key",
			keyed.describe())
	}
	cached := []request{keyed, getOf("/v1/render/pay"), getOf("/v1/render/pay", "If-None-Match: *"),
		getOf("/v1/kv/pay/a", `If-None-Match: "1"`),
		getOf("/v1/kv/pay/a?revision=1", `If-Match: "1"`)}
	for _, q := range cached {
		a.app(q).wantServed(t)
	}
	a.protect(access.Enforced)
	for _, q := range cached {
		a.app(q).wantProblem(t, 403, "forbidden")
	}
}

func TestInvalidCredentialsAre401WithTheirCause(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newEnforcedAPI(t)
		q := getOf("/v1/kv/pay/a")
		a.do(q).wantHeader(t, map[string]string{"WWW-Authenticate": `Bearer realm="conclave"`})
		a.setAccess("pay", access.Document{
			Rules: []access.Rule{{Who: []string{"anonymous"}, May: []access.Right{access.Read}, Keys: []string{""}}},
		})
		a.do(q).want(t, 200, "-")
		time.Sleep(2 * time.Hour)
		for cause, token := range map[string]string{
			"expired": appToken, "unknown_token": access.TokenPrefix + "x", "unknown_key": identitytest.New(t).Token(account),
			"audience": a.issuer.Token(account, func(claims map[string]any) { claims["aud"] = []string{identitytest.Name} }),
		} {
			got := a.do(as(token, q))
			got.wantText(t, `"status":401`, `"cause":"`+cause+`"`)
			got.wantHeader(t, map[string]string{"WWW-Authenticate": `Bearer realm="conclave", error="invalid_token"`})
			if n := a.handler.Decisions().Unauthenticated[cause]; n != 1 {
				t.Errorf("Unauthenticated[%s] = %d, want 1", cause, n)
			}
		}
	})
}

func TestRefusalsShareBarriersAndNeedNoQuorum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newEnforcedAPI(t, access.Read)
		refuse := func(rounds int) time.Duration {
			start := time.Now()
			var callers sync.WaitGroup
			for range 100 {
				callers.Go(func() {
					for range rounds {
						a.do(as(access.TokenPrefix+"unknown", getOf("/v1/kv/pay/a"))).want(t, 401, "-")
					}
				})
			}
			callers.Wait()
			return time.Since(start)
		}
		a.fake.barriers = 0
		if took := refuse(10); a.fake.barriers > min(25, 1+int(took/(10*time.Millisecond))) {
			t.Errorf("%d barriers in %v, want at most 25, and one in 10 ms", a.fake.barriers, took)
		}
		a.fake.cutOff = true
		if took := refuse(1); took > time.Second {
			t.Errorf("the refusal of a cut-off member took %v, want at most 1s", took)
		}
		a.fake.leaderless = true
		if took := refuse(1); took > 0 {
			t.Errorf("the refusal of a member without a leader took %v, want no wait", took)
		}
		a.app(getOf("/v1/kv/pay/a?consistency=local")).want(t, 200, "-")
		a.app(getOf("/v1/whoami")).want(t, 200, "-")
		a.protect(access.Open)
		a.fake.leaderless, a.fake.barriers = false, 0
		if a.do(as("of-a-proxy", jsonPut("/v1/kv/pay/a", "1"))).want(t, 200, ""); a.fake.barriers > 0 {
			t.Errorf("a foreign token in open mode caused %d barriers, want none", a.fake.barriers)
		}
	})
}

func TestWriteDuringRuleChangeKeepsAuthor(t *testing.T) {
	for _, mode := range []access.Mode{access.Open, access.Enforced} {
		a := newPopulatedAPI(t, mode)
		a.setAccess("", access.Document{Mode: mode})
		for range 2 { // First the token is new, then only the revision of the rules.
			a.commitUnseen(func() { a.protect(mode, access.Read, access.Write) })
			a.app(jsonPut("/v1/kv/pay/a", "1")).want(t, 200, "")
			a.app(getOf("/v1/kv/pay/a")).wantHeader(t, map[string]string{"Conclave-Author": "token:app"})
		}
	}
}

func TestWriteIsRefusedIfItsTokenArrivesLate(t *testing.T) {
	a := newAPI(t, nil)
	a.put("a", "1")
	a.protect(access.Open)
	a.setAccess("", access.Document{Mode: access.Open})
	a.commitUnseen(func() { a.protect(access.Open) })
	// The first barrier fails, so the write begins as anonymous. Its proposal then reveals the token.
	a.fake.set(func(f *fakeReplicator) {
		f.barrier = errBroken
		f.afterBarrier = func() { f.set(func(f *fakeReplicator) { f.barrier = nil }) }
	})
	got := a.app(jsonPut("/v1/kv/pay/a", "2"))
	got.wantProblem(t, 503, "overloaded")
	got.wantText(t, "learned of the credential", `"retryable":true`)
	a.app(getOf("/v1/kv/pay/a")).want(t, 200, "1")

	a.app(jsonPut("/v1/kv/pay/a", "2")).want(t, 200, "")
	a.app(getOf("/v1/kv/pay/a")).wantHeader(t, map[string]string{"Conclave-Author": "token:app"})
}

func TestTheInitialModeHoldsUntilTheStoreHasAMinimum(t *testing.T) {
	a := newAPI(t, func(_ *config.StoreOptions, o *httpapi.Options) { o.InitialAccessMode = access.Enforced })
	q := jsonPut("/v1/kv/pay/a", "1")
	a.do(q).want(t, 401, "-")
	a.do(as(adminToken, q)).want(t, 201, "")
	a.protect(access.Open)
	a.do(q).want(t, 401, "-")
	a.do(as(adminToken, jsonPut("/v1/access", `{"minimumMode":"open"}`))).want(t, 200, "")
	a.do(q).want(t, 200, "")
}
