package httpapi_test

import (
	"context"
	"encoding/json"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/conclave-dev/conclave/internal/node/serving/audit"
	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// startAudit returns a function that returns the audit log since its last call.
func (a *api) startAudit() func() string {
	var out strings.Builder
	a.reconfigure(func(o *httpapi.Options) { o.Audit = audit.New(&out, "node-1") })
	ended, end := context.WithCancel(a.t.Context())
	end()
	return func() string {
		out.Reset()
		a.handler.Audit.Run(ended)
		return out.String()
	}
}

func wantAudit(t *testing.T, log string, want ...string) {
	t.Helper()
	var got []string
	for line := range strings.Lines(log) {
		var e audit.Entry
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Fatal(err)
		}
		if e.Prefix != nil {
			e.Key = *e.Prefix + "*"
		}
		got = append(got,
			strings.TrimSpace(strings.Join([]string{e.Decision, e.Who, e.Right,
				e.Namespace + "/" + e.Key, e.Outcome, e.Cause}, " ")))
	}
	if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("audit log (-want +got):\n%s", diff)
	}
}

func TestReportModeAuditsEveryMissingPermission(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newEnforcedAPI(t)
		log := a.startAudit()
		a.protect(access.Open)
		a.grant("a", access.Write)
		w := a.watch(t, as(appToken, getOf("/v1/watch/pay?from=1&prefix=db/")))
		wantAudit(t, log())
		a.protect(access.Report)
		w.want()
		wantAudit(t, log(), "would-refuse token:app read pay/db/* ok")
		a.app(jsonPost("/v1/txn", `{"namespace":"pay","if":[{"key":"a","exists":true}],"then":[{"op":"delete","key":"a"}],"else":[{"op":"delete","key":"b"}]}`))
		wantAudit(t, log(), "would-refuse token:app read pay/a ok", "would-refuse token:app write pay/b ok")
		a.app(jsonPut("/v1/kv/pay/a", "1")).wantHeader(t, map[string]string{"Conclave-Access": ""})
		if d := a.handler.Decisions(); d.Allowed != 1 || d.WouldRefuse != 2 || d.Refused != 0 {
			t.Errorf("Decisions() = %+v, want 1 allowed, 2 that would be refused and 0 refused", d)
		}
	})
}

func TestTheAuditHasRefusalsChangesAndRequestedReads(t *testing.T) {
	a := newEnforcedAPI(t)
	log := a.startAudit()
	id := a.app(getOf("/v1/kv/pay/a")).problem(t).RequestID
	refusal := log()
	wantAudit(t, refusal, "refused token:app read pay/a forbidden")
	reply{body: refusal}.wantText(t, id)
	a.protect(access.Enforced, access.Rights()...)
	for _, q := range []request{
		getOf("/v1/kv/pay/a"), jsonPut("/v1/kv/pay/a", "2"), getOf("/v1/settings"),
		jsonPost("/v1/rollback/pay?dry-run=1", `{"to":1}`),
		jsonPost("/v1/rollback/pay", `{"to":1}`), jsonPut("/v1/schemas/pay/x/", "{}"), deleteOf("/v1/settings/pay"),
		jsonPut("/v1/access", `{"minimumMode":"open"}`),
		jsonPut("/v1/access/pay", `{"auditReads":true}`), getOf("/v1/kv/pay/a"),
	} {
		a.app(q)
	}
	wantAudit(t, log(), "allowed token:app rollback pay/* ok", "allowed token:app schemas pay/x/* ok",
		"allowed token:app settings pay/* settings_not_found",
		"allowed token:app access /* forbidden", "allowed token:app access pay/* ok", "allowed token:app read pay/a ok")
}

func TestATokenWithoutTLSCountsUntilTheModeIsEnforced(t *testing.T) {
	a := newEnforcedAPI(t, access.Read)
	a.reconfigure(func(o *httpapi.Options) { o.Identity = a.newIdentity(identity.Options{HTTPS: true}) })
	a.app(getOf("/v1/kv/pay/a")).wantText(t, `"cause":"plaintext"`)
	a.protect(access.Report, access.Read)
	log := a.startAudit()
	a.app(getOf("/v1/kv/pay/a")).want(t, 200, "1")
	wantAudit(t, log(), "would-refuse token:app read pay/a ok plaintext")
	a.app(getOf("/v1/whoami")).wantText(t, `"who":"token:app"`)
}

func TestTokensAndValuesReachNoLog(t *testing.T) {
	for _, mode := range []access.Mode{access.Report, access.Enforced} {
		a := newEnforcedAPI(t)
		a.protect(mode)
		log := a.startAudit()
		for _, token := range []string{adminToken, appToken, "secret", "secret.secret.secret"} {
			for _, q := range []request{
				jsonPut("/v1/schemas/pay/x/", `{"additionalProperties":{"type":"integer"}}`),
				jsonPut("/v1/kv/pay/x/a", `{"secret":"secret"}`),
				jsonPost("/v1/txn", `{"secret":1}`), jsonPut("/v1/access", `{"mode":"secret"}`),
				getOf("/v1/keys/pay?search=secret&limit=secret"),
				getOf("/v1/kv/pay/a?" + appToken), getOf("/v1/kv/pay/a", "If-Match: "+appToken),
			} {
				a.do(as(token, q))
			}
		}
		for _, text := range []string{log(), a.log.String()} {
			if text == "" || strings.Contains(text, "secret") {
				t.Errorf("audit log = %q, want a line without the secret", text)
			}
		}
	}
}

// BenchmarkGuardedGet measures the handler alone: a read in open mode without a
// token, and in enforced mode with each kind of known token.
func BenchmarkGuardedGet(b *testing.B) {
	a := newEnforcedAPI(b)
	for _, c := range []struct {
		name, token string
		mode        access.Mode
	}{
		{"none", "", access.Open},
		{"store", appToken, access.Enforced},
		{"serviceaccount", a.issuer.Token(account), access.Enforced},
	} {
		b.Run(c.name, func(b *testing.B) {
			a.protect(c.mode, access.Read)
			q := as(c.token, getOf("http://127.0.0.1/v1/kv/pay/a?consistency=local"))
			a.do(q).want(b, 200, "1")
			r, w := httptest.NewRequest(q.method, q.target, nil), &discard{header: map[string][]string{}}
			setHeader(r, q.header)
			b.ReportAllocs()
			for b.Loop() {
				clear(w.header)
				a.handler.ServeHTTP(w, r)
			}
		})
	}
}

func TestTheAuditNamesAChangedRelease(t *testing.T) {
	a := newAPI(t, nil)
	a.put("a", "1")
	withRelease(a)
	a.protect(access.Enforced, access.Read, access.Write)
	log := a.startAudit()
	for method, q := range map[string]request{
		"PUT": jsonPut("/v1/releases/pay/v2", "{}"), "DELETE": deleteOf("/v1/releases/pay/v1"),
	} {
		a.app(q)
		line := log()
		wantAudit(t, line, "allowed token:app write pay/* ok")
		reply{body: line}.wantText(t, `"release":"v`, `"method":"`+method)
	}
	a.do(deleteOf("/v1/releases/pay/v2"))
	reply{body: log()}.wantText(t, `"refused"`, `"release":"v2"`)
}
