package httpapi_test

import (
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	adminToken = "admin-secret-for-the-tests-of-httpapi"
	// appToken is the store token of token:app.
	appToken = access.TokenPrefix + "app-secret"
	account  = "shop/checkout"
)

// newIdentity accepts adminToken and the tokens of a.issuer.
func (a *api) newIdentity(o identity.Options) *identity.Authenticator {
	a.issuer = identitytest.New(a.t)
	o.File, o.AdminTokenFile, o.Logger = a.issuer.File, a.issuer.File+".admin", slog.New(slog.DiscardHandler)
	if err := os.WriteFile(o.AdminTokenFile, []byte(adminToken), 0o600); err != nil {
		a.t.Fatal(err)
	}
	return identity.New(o)
}

// reconfigure replaces the handler by one with changed options, on the same store.
func (a *api) reconfigure(change func(*httpapi.Options)) {
	a.t.Helper()
	options := a.handler.Options
	change(&options)
	var err error
	if a.handler, err = httpapi.New(options); err != nil {
		a.t.Fatal(err)
	}
}

// newEnforcedAPI is an enforced store with pay/a at revision 1.
func newEnforcedAPI(t testing.TB, rights ...access.Right) *api {
	a := newAPI(t, nil)
	a.put("a", "1")
	a.protect(access.Enforced, rights...)
	return a
}

// appMay gives permissions to token:app and to the ServiceAccount.
func appMay(key string, rights ...access.Right) []access.Rule {
	if len(rights) == 0 {
		return nil
	}
	return []access.Rule{{Who: []string{"token:app", "serviceaccount:" + account}, May: rights, Keys: []string{key}}}
}

// protect sets the store's document: a mode, appToken for an hour, and its permissions everywhere.
func (a *api) protect(mode access.Mode, rights ...access.Right) {
	a.t.Helper()
	token := access.Token{
		Name:    "app",
		SHA256:  access.HashToken(appToken),
		Issued:  time.Now(),
		Expires: time.Now().Add(time.Hour),
	}
	a.setAccess("", access.Document{Mode: mode, Rules: appMay("", rights...), Tokens: []access.Token{token}})
}

// grant sets pay's document.
func (a *api) grant(key string, rights ...access.Right) {
	a.t.Helper()
	a.setAccess("pay", access.Document{Rules: appMay(key, rights...)})
}

func (a *api) setAccess(namespace string, d access.Document) {
	a.t.Helper()
	if _, err := a.store.SetAccess(a.t.Context(), config.SetAccess{Namespace: namespace, Document: &d}); err != nil {
		a.t.Fatal(err)
	}
}

// commitUnseen commits one write that the member sees only after its next barrier or proposal.
func (a *api) commitUnseen(write func()) {
	a.t.Helper()
	a.fake.set(func(f *fakeReplicator) { f.behind = true })
	before := a.store.Revision()
	if write(); a.store.Revision() != before {
		a.t.Fatalf("revision after a hidden write = %d, want still %d", a.store.Revision(), before)
	}
	a.fake.set(func(f *fakeReplicator) { f.behind = false })
}

// accessLoss is one way in which token:app loses its access in a store that was in mode.
type accessLoss struct {
	name   string
	mode   access.Mode
	status int
	edit   func(*access.Document)
}

func accessLosses() []accessLoss {
	return []accessLoss{
		{name: "rule removed", mode: access.Enforced, status: 403, edit: func(d *access.Document) { d.Rules = nil }},
		{
			name: "mode raised", mode: access.Open, status: 403,
			edit: func(d *access.Document) { d.Rules, d.Mode = nil, access.Enforced },
		},
		{
			name: "token removed", mode: access.Enforced, status: 401,
			edit: func(d *access.Document) { d.Tokens = []access.Token{} },
		},
		{
			name: "token revoked", mode: access.Enforced, status: 401,
			edit: func(d *access.Document) {
				d.Revocations = []access.Revocation{{Who: "token:app", IssuedBefore: time.Now().Add(time.Second)}}
			},
		},
	}
}

func (l accessLoss) apply(a *api) {
	d := *a.store.Current().Access().Document("")
	l.edit(&d)
	a.setAccess("", d)
}

// as replaces a request's token. The empty one removes it.
func as(token string, q request) request {
	q.header = slices.DeleteFunc(slices.Clone(q.header), func(line string) bool {
		return strings.HasPrefix(line, "Authorization:")
	})
	if token != "" {
		q.header = append(q.header, "Authorization: Bearer "+token)
	}
	return q
}

func (a *api) app(q request) reply { return a.do(as(appToken, q)) }

func getOf(target string, header ...string) request {
	return request{method: "GET", target: target, header: header}
}

func deleteOf(target string, header ...string) request {
	return request{method: "DELETE", target: target, header: header}
}

func routeOf(q request) httpapi.Route {
	path, _, _ := strings.Cut(q.target, "?")
	pattern, _ := httpapi.PathOf(path)
	rows := httpapi.Routes()
	return rows[slices.IndexFunc(rows, func(row httpapi.Route) bool {
		return row.Path == pattern && slices.Contains(row.Methods, q.method)
	})]
}

func (r reply) wantText(t testing.TB, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(r.body, part) {
			t.Errorf("%s: status %d, body %.600s, want it to contain %s", r.request.describe(), r.status, r.body, part)
		}
	}
}
