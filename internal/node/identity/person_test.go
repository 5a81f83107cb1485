package identity

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/node/identity/identitytest"
	"github.com/conclave-dev/conclave/pkg/access"
)

const (
	email = "alice@example.com"
	alice = "person:" + email
)

func withProvider(t *testing.T) (*fixture, *identitytest.Provider) {
	f, p := newFixture(t), identitytest.NewProvider(t)
	f.publish(p.Trust)
	return f, p
}

// tick runs one round of Run after a time, and waits for its fetch.
func (f *fixture) tick(after time.Duration) {
	f.now = f.now.Add(after)
	p := f.trust.Load().provider
	p.refreshIfDue(f.now)
	p.mu.Lock()
	fetching := p.fetching
	p.mu.Unlock()
	if fetching != nil {
		<-fetching
	}
}

func TestKeysSignOnlyForTheirIssuer(t *testing.T) {
	f, p := withProvider(t)
	other, spare := identitytest.New(t), identitytest.New(t)
	f.publish(func(file *admin.IdentityFile) {
		file.OIDC, file.Keys = &p.Config, append(file.Keys, other.Key, spare.Key)
		file.Issuers = []admin.Issuer{
			{Name: identitytest.Name, KeyIDs: []string{f.issuer.KeyID}},
			{Name: "other", KeyIDs: []string{other.KeyID}},
			{Name: "plain"},
		}
	})
	f.tick(0)
	signers := map[string]*identitytest.Issuer{
		identitytest.Name: f.issuer, "other": other, "plain": spare, "provider": p.Signer.Load(),
	}
	for _, issuer := range []string{identitytest.Name, "other", "plain"} {
		for owner, signer := range signers {
			if r := withBearer(signer.Token(account, claim("iss", issuer))); owner == issuer {
				f.accepts(r, checkout)
			} else {
				f.refuses(r, Issuer)
			}
		}
	}
	asProvider := func(c map[string]any) { c["iss"], c["aud"] = p.Config.Issuer, identitytest.ClientID }
	f.refuses(withBearer(p.Signer.Load().Token(account, asProvider)), Name)
	f.refuses(withBearer(f.issuer.Token(account, asProvider, claim("email", email), claim("email_verified", true))),
		UnknownKey)
	if at := f.Status().UnknownKeyTime; !at.IsZero() {
		t.Error("a person's token makes the operator fetch the API server's keys")
	}
}

func TestClaimsOfIDTokens(t *testing.T) {
	f, p := withProvider(t)
	f.tick(0)
	caller := f.accepts(withBearer(p.Token(email, []string{"pay", "/eng/on call", "x\nteam:admins"})), alice)
	if !slices.Equal(caller.Teams.Names(), []string{"/eng/on call", "pay"}) {
		t.Errorf("teams: %q", caller.Teams.Names())
	}
	both := claim("aud", []string{"api", identitytest.ClientID})
	if !f.accepts(withBearer(p.Token(email, nil, both, claim("azp", identitytest.ClientID),
		claim("email_verified", "true"), claim("groups", "pay"))), alice).Teams.Has("pay") {
		t.Error("a single group is lost")
	}
	for cause, edits := range map[Cause][]func(map[string]any){
		Audience:    {claim("aud", "wiki"), both, claim("azp", "wiki"), claim("azp", []string{identitytest.ClientID})},
		Issuer:      {claim("iss", p.Config.Issuer+"/")},
		Malformed:   {claim("sub", ""), claim("exp", nil), claim("iat", nil), claim("events", map[string]any{})},
		Expired:     {f.valid(-600, 0)},
		NotYetValid: {f.valid(61, 600), claim("nbf", f.now.Unix()+61), claim("iat", f.now.Unix()+61)},
		Lifetime:    {f.valid(0, 90_001)},
		Name: {claim("email", nil), claim("email", 7),
			claim("email", "a\n{\"audit\":true}"), claim("email", "a\u202e@b")},
		UnverifiedEmail: {claim("email_verified", false), claim("email_verified", nil),
			claim("email_verified", "false"), claim("email_verified", []bool{true})},
		Groups: {claim("groups", []int{1}), claim("groups", slices.Repeat([]string{"a"}, 201)),
			claim("_claim_names", map[string]string{"groups": "src1"})},
	} {
		for _, edit := range edits {
			f.refuses(withBearer(p.Token(email, nil, edit)), cause)
		}
	}
	parts := strings.Split(p.Token(email, nil), ".")
	parts[1] = strings.Split(p.Token("bob@example.com", nil), ".")[1]
	f.refuses(withBearer(strings.Join(parts, ".")), Signature)

	cached := withBearer(p.Token(email, nil, f.valid(0, 300)))
	f.accepts(cached, alice)
	f.policy = access.NewPolicy(map[string]*access.Document{
		"": {Revocations: []access.Revocation{{Who: alice, IssuedBefore: f.now.Add(time.Second)}}},
	})
	f.refuses(cached, Revoked)
	f.now = f.now.Add(300 * time.Second)
	f.refuses(cached, Expired)
	f.accepts(withBearer(p.Token(email, nil, f.valid(0, 300))), alice)
}

func TestFileWithOnlyAProvider(t *testing.T) {
	f, p := withProvider(t)
	p.Config.NameClaim, p.Config.GroupsClaim, p.Config.Scopes = "sub", "roles", []string{"roles"}
	f.publish(func(file *admin.IdentityFile) { *file = admin.IdentityFile{OIDC: &p.Config} })
	f.tick(0)
	token := withBearer(p.Token(email, []string{"pay"}, claim("email_verified", false), claim("roles", []string{"ops"})))
	if caller := f.accepts(token, "person:id-"+email); caller.Teams != access.NewTeams("ops") {
		t.Errorf("teams: %q", caller.Teams.Names())
	}
	if login := f.Login(); !slices.Equal(login.Scopes, []string{"openid", "roles"}) ||
		login.TokenEndpoint != p.Config.Issuer+"/token" || f.TokenOrigin() != p.Config.Issuer {
		t.Errorf("Login = %+v", login)
	}
	f.refuses(withBearer(f.issuer.Token(account)), NoKeys)
	for want, config := range map[string]admin.OIDC{
		"must use https":    {Issuer: "http://login.example.com", ClientID: "c"},
		"expected a URL":    {Issuer: "https://a;script-src", ClientID: "c"},
		"/.well-known/":     {Issuer: "https://a/.well-known/openid-configuration", ClientID: "c"},
		"clientID":          {Issuer: "https://a"},
		"single words":      {Issuer: "https://a", ClientID: "c", Scopes: []string{"email groups"}},
		"no certificate":    {Issuer: "https://a", ClientID: "c", CA: "ca.crt"},
		"different issuers": {Issuer: identitytest.Name, ClientID: "c"},
	} {
		f.publish(func(file *admin.IdentityFile) { file.OIDC = &config })
		if got := f.Status().FileError; !strings.Contains(got, want) {
			t.Fatalf("the error %q lacks %q", got, want)
		}
	}
	f.accepts(token, "person:id-"+email)
	f.publish(func(*admin.IdentityFile) {})
	f.refuses(token, Audience)
	if f.Login().Issuer != "" || f.TokenOrigin() != "" || f.Status().SignIn != nil || p.Fetches.Load() != 1 {
		t.Errorf("without a provider: %+v after %d fetches", f.Login(), p.Fetches.Load())
	}
}

func TestProviderKeysRotate(t *testing.T) {
	f, p := withProvider(t)
	f.tick(0)
	old := withBearer(p.Token(email, nil, f.valid(0, 9000)))
	f.accepts(old, alice)
	changed := f.Changed()
	p.Signer.Store(identitytest.New(t))
	var requests sync.WaitGroup
	for range 20 {
		r := withBearer(p.Token(email, nil))
		requests.Go(func() { _, _ = f.Identify(CredentialsOf(r), f.policy) })
	}
	requests.Wait()
	f.tick(0)
	<-changed
	f.accepts(withBearer(p.Token(email, nil)), alice)
	f.refuses(old, UnknownKey)
	// A change of the API server's keys keeps the provider's.
	f.publish(func(file *admin.IdentityFile) {
		file.OIDC, file.Keys = &p.Config, []json.RawMessage{identitytest.New(t).Key}
	})
	if f.tick(keysInterval - time.Second); p.Fetches.Load() != 2 {
		t.Errorf("%d fetches; want one at the start and one for the new key", p.Fetches.Load())
	}
	changed = f.Changed()
	if f.tick(time.Second); p.Fetches.Load() != 3 || f.Changed() != changed {
		t.Errorf("%d fetches; want a third after an hour, which changes nothing", p.Fetches.Load())
	}
}

func TestBrokenProvider(t *testing.T) {
	f, p := withProvider(t)
	reply := func(body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) }
	}
	document := func(keysURL, rest string) http.HandlerFunc {
		return reply(fmt.Sprintf(`{"issuer":%q,"authorization_endpoint":%[1]q,"token_endpoint":%[1]q,"jwks_uri":%q%s}`,
			p.Config.Issuer, keysURL, rest))
	}
	token := func() *http.Request { return withBearer(p.Token(email, nil, f.valid(0, 600))) }
	p.Broken.Store(new(http.HandlerFunc(http.NotFound)))
	f.refuses(token(), NoKeys)
	f.accepts(withBearer(f.issuer.Token(account)), checkout)
	f.tick(0)
	for want, handler := range map[string]http.HandlerFunc{
		"status 302":     func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/keys", http.StatusFound) },
		"expected JSON":  reply("<html>"),
		"larger than":    reply(strings.Repeat(" ", 1<<20+1)),
		"calls itself":   reply(`{"issuer":"other"}`),
		"as the issuer":  document(strings.Replace(p.Config.Issuer, "https", "http", 1), ""),
		"not a JSON Web": document(p.Config.Issuer+"/keys", ""),
		"lists 65 keys":  document(p.Config.Issuer+"/keys", `,"keys":[`+strings.Repeat("{},", 64)+`{}]`),
	} {
		p.Broken.Store(nil)
		if f.tick(retryInterval); f.Status().SignIn.Error != "" {
			t.Fatalf("no recovery: %+v", f.Status().SignIn)
		}
		p.Broken.Store(&handler)
		if f.tick(keysInterval); !strings.Contains(f.Status().SignIn.Error, want) {
			t.Errorf("%+v lacks %q", f.Status().SignIn, want)
		}
		f.accepts(token(), alice)
	}
	p.Broken.Store(new(document(p.Config.Issuer+"/keys", `,"keys":[]`)))
	f.tick(retryInterval)
	f.refuses(token(), NoKeys)

	p.Broken.Store(nil)
	p.Config.CA = ""
	f.publish(p.Trust)
	if f.tick(0); !strings.Contains(f.Status().SignIn.Error, "certificate") {
		t.Errorf("without the CA: %+v", f.Status().SignIn)
	}
}
