package identity

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/pkg/access"
)

const (
	account    = "shop/checkout"
	checkout   = "serviceaccount:shop/checkout"
	adminToken = "admin-0123456789abcdef"
)

type fixture struct {
	*Authenticator
	t      testing.TB
	issuer *identitytest.Issuer
	policy *access.Policy
	now    time.Time
}

func newFixture(t testing.TB, edits ...func(*Options)) *fixture {
	f := &fixture{t: t, issuer: identitytest.New(t), policy: new(access.Policy), now: time.Now().Truncate(time.Second)}
	o := Options{
		File: f.issuer.File, AdminTokenFile: filepath.Join(t.TempDir(), "token"), ClusterID: "ours",
		Now: func() time.Time { return f.now }, Logger: slog.New(slog.DiscardHandler),
	}
	f.write(o.AdminTokenFile, adminToken)
	for _, edit := range edits {
		edit(&o)
	}
	f.Authenticator = New(o)
	return f
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (f *fixture) write(path, content string) { check(f.t, os.WriteFile(path, []byte(content), 0o600)) }

func (f *fixture) publish(edit func(*admin.IdentityFile)) {
	f.issuer.Publish(edit)
	f.Reload()
}

func withBearer(token string) *http.Request {
	r := &http.Request{Header: http.Header{"Authorization": {"Bearer " + token}}, RemoteAddr: "192.0.2.1:4000"}
	return r.WithContext(ConnContext(context.Background(), nil))
}

func (f *fixture) accepts(r *http.Request, name string) access.Caller {
	f.t.Helper()
	caller, err := f.Identify(CredentialsOf(r), f.policy)
	if err != nil || caller.Name != name {
		f.t.Fatalf("Identify = %+v, %v; want %s", caller, err, name)
	}
	return caller
}

func (f *fixture) refuses(r *http.Request, cause Cause) *Error {
	f.t.Helper()
	caller, err := f.Identify(CredentialsOf(r), f.policy)
	authErr, ok := errors.AsType[*Error](err)
	if !ok || authErr.Cause != cause || (caller == anonymous) == (cause == Plaintext) {
		f.t.Fatalf("Identify = %+v, %#v; want the cause %s", caller, err, cause)
	}
	for part := range strings.SplitSeq(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "), ".") {
		if len(part) > 8 && strings.Contains(authErr.Detail, part) {
			f.t.Errorf("the error quotes the token: %s", authErr.Detail)
		}
	}
	return authErr
}

func TestOnlyACredentialGivesAnIdentity(t *testing.T) {
	f := newFixture(t)
	f.accepts(&http.Request{RemoteAddr: "127.0.0.1:1", Header: http.Header{
		"User-Agent": {"conclave-node"}, "X-Remote-User": {"admin"}, "Cookie": {"token=" + adminToken},
	}}, access.Anonymous)
	for _, header := range []string{
		"Bearer", "Bearer  ", "Basic " + adminToken, adminToken, "Bearer " + strings.Repeat("x", MaxTokenBytes+1),
	} {
		f.refuses(&http.Request{Header: http.Header{"Authorization": {header}}}, Malformed)
	}
	f.accepts(&http.Request{Header: http.Header{"Authorization": {"bearer  " + adminToken}}}, access.Admin)
}

func TestCallersOnOneConnectionStayApart(t *testing.T) {
	f, r := newFixture(t), withBearer(adminToken)
	f.accepts(r, access.Admin)
	f.refuses(withBearer(adminToken+"0").WithContext(r.Context()), UnknownToken)
	f.accepts(withBearer(f.issuer.Token(account)).WithContext(r.Context()), checkout)
	f.accepts(new(http.Request).WithContext(r.Context()), access.Anonymous)
	f.accepts(r, access.Admin)
}

func TestThereIsNoDefaultCredential(t *testing.T) {
	f := newFixture(t, func(o *Options) { *o = Options{} })
	f.refuses(withBearer(adminToken), UnknownToken)
	f.refuses(withBearer(f.issuer.Token(account)), NoKeys)
}

func TestAdminTokensFollowTheirFileAndNoDocument(t *testing.T) {
	const next = "next-0123456789abcdef"
	f := newFixture(t)
	f.policy = f.policy.With("", &access.Document{
		Tokens: []access.Token{{Name: "x", SHA256: access.HashToken(adminToken), Expires: f.now}},
	})
	f.write(f.options.AdminTokenFile, next)
	f.accepts(withBearer(adminToken), access.Admin) // A request reads no file.
	f.policy = new(access.Policy)
	f.Reload()
	f.accepts(withBearer(next), access.Admin)
	f.refuses(withBearer(adminToken), UnknownToken)
	check(t, os.Remove(f.options.AdminTokenFile))
	f.Reload()
	f.refuses(withBearer(next), NoKeys)
}

func TestStoreTokensEndByRemovalOrExpiry(t *testing.T) {
	f := newFixture(t)
	secret, record := access.NewToken("ci", f.now, f.now.Add(time.Hour))
	f.policy = f.policy.With("", &access.Document{Tokens: []access.Token{record}})
	f.accepts(withBearer(secret), "token:ci")
	f.refuses(withBearer(record.SHA256), UnknownToken)
	f.now = record.Expires
	if err := f.refuses(withBearer(secret), Expired); err.Caller.TokenID != record.ID() {
		t.Errorf("the error names %+v", err.Caller)
	}
	f.policy = new(access.Policy)
	f.refuses(withBearer(secret), UnknownToken)
}

func TestPlaintextTokens(t *testing.T) {
	for _, c := range []struct {
		flag, file     string
		https, refused bool
	}{
		{"", "", false, false},
		{"", "", true, true},
		{"", "Allowed", true, false},
		{"", "Refused", false, true},
		{"allowed", "Refused", true, false},
		{"refused", "Allowed", false, true},
	} {
		f := newFixture(t, func(o *Options) { o.PlaintextTokens, o.HTTPS = c.flag, c.https })
		f.publish(func(file *admin.IdentityFile) { file.PlaintextTokens = c.file })
		r := withBearer(adminToken)
		r.Header.Set("X-Forwarded-For", "127.0.0.1")
		if c.refused {
			f.refuses(r, Plaintext)
		} else {
			f.accepts(r, access.Admin)
		}
		r.TLS = new(tls.ConnectionState)
		f.accepts(r, access.Admin)
		r.TLS, r.RemoteAddr = nil, "[::1]:4000"
		f.accepts(r, access.Admin)
	}
}

func BenchmarkKnownToken(b *testing.B) {
	f := newFixture(b, func(o *Options) { o.Now = nil })
	r := withBearer(f.issuer.Token(account))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := f.Identify(CredentialsOf(r), f.policy); err != nil {
			b.Fatal(err)
		}
	}
}
