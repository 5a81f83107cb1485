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

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/pkg/access"
)

// withProvider returns an authenticator that trusts an OpenID Connect provider, but hasn't fetched its keys yet.
func withProvider(t *testing.T) (*fixture, *identitytest.Provider) {
	f := newFixture(t)
	provider := identitytest.NewProvider(t)
	f.publish(provider.Trust)
	return f, provider
}

// tick advances the clock, and does what Run does each round: it fetches the provider's keys if they are due. It
// returns when no fetch is in flight.
func (f *fixture) tick(elapsed time.Duration) {
	f.now = f.now.Add(elapsed)
	provider := f.trust.Load().provider
	provider.refreshIfDue(f.now)
	provider.mu.Lock()
	fetching := provider.fetching
	provider.mu.Unlock()
	if fetching != nil {
		<-fetching
	}
}

func checkFetches(t *testing.T, provider *identitytest.Provider, want int64) {
	t.Helper()
	if got := provider.Fetches.Load(); got != want {
		t.Errorf("the provider got %d fetches, want %d", got, want)
	}
}

// withOnlyAProvider returns an authenticator without the API server's keys. Its provider takes the person's name
// from the claim sub, and the teams from the claim roles.
func withOnlyAProvider(t *testing.T) (*fixture, *identitytest.Provider) {
	f, provider := withProvider(t)
	provider.Config.NameClaim = "sub"
	provider.Config.GroupsClaim = "roles"
	provider.Config.Scopes = []string{"roles"}
	f.publish(func(file *admin.IdentityFile) { *file = admin.IdentityFile{OIDC: &provider.Config} })
	f.tick(0)
	return f, provider
}

// aliceBySubject is the caller's name if it comes from the claim sub.
const aliceBySubject = "person:id-" + email

func TestProviderWithCustomClaims(t *testing.T) {
	f, provider := withOnlyAProvider(t)
	// The email isn't the name here, so it needn't be verified.
	token := provider.Token(email, []string{"pay"}, claim("email_verified", false), claim("roles", []string{"ops"}))
	caller := f.accepts(withBearer(token), aliceBySubject)
	if caller.Teams != access.NewTeams("ops") {
		t.Errorf("the teams are %q, want ops", caller.Teams.Names())
	}

	login := f.Login()
	if want := []string{"openid", "roles"}; !slices.Equal(login.Scopes, want) {
		t.Errorf("Scopes = %q, want %q", login.Scopes, want)
	}
	if want := provider.Config.Issuer + "/token"; login.TokenEndpoint != want {
		t.Errorf("TokenEndpoint = %q, want %q", login.TokenEndpoint, want)
	}
	if got := f.TokenOrigin(); got != provider.Config.Issuer {
		t.Errorf("TokenOrigin = %q, want %q", got, provider.Config.Issuer)
	}
	f.refuses(withBearer(f.issuer.Token(account)), NoKeys)
}

func TestInvalidProviderSettingsKeepThePreviousProvider(t *testing.T) {
	f, provider := withOnlyAProvider(t)
	for wantError, settings := range map[string]admin.OIDC{
		"must use https":    {Issuer: "http://login.example.com", ClientID: "c"},
		"expected a URL":    {Issuer: "https://a;script-src", ClientID: "c"},
		"/.well-known/":     {Issuer: "https://a/.well-known/openid-configuration", ClientID: "c"},
		"clientID":          {Issuer: "https://a"},
		"single words":      {Issuer: "https://a", ClientID: "c", Scopes: []string{"email groups"}},
		"no certificate":    {Issuer: "https://a", ClientID: "c", CA: "ca.crt"},
		"different issuers": {Issuer: identitytest.Name, ClientID: "c"},
	} {
		f.publish(func(file *admin.IdentityFile) { file.OIDC = &settings })
		if got := f.Status().FileError; !strings.Contains(got, wantError) {
			t.Fatalf("FileError = %q, want it to contain %q", got, wantError)
		}
	}
	f.accepts(withBearer(provider.Token(email, nil)), aliceBySubject)
	checkFetches(t, provider, 1)
}

func TestRemovedProviderEndsSignIn(t *testing.T) {
	f, provider := withOnlyAProvider(t)
	request := withBearer(provider.Token(email, nil))
	f.accepts(request, aliceBySubject)

	f.publish(func(*admin.IdentityFile) {}) // The unedited file has only the API server's keys.
	f.refuses(request, Audience)
	if f.Login().Issuer != "" || f.TokenOrigin() != "" || f.Status().SignIn != nil {
		t.Errorf("Login = %+v, TokenOrigin = %q, SignIn = %+v; want all empty",
			f.Login(), f.TokenOrigin(), f.Status().SignIn)
	}
	checkFetches(t, provider, 1)
}

func TestProviderKeysRotate(t *testing.T) {
	f, provider := withSignIn(t)
	signedWithOldKey := withBearer(provider.Token(email, nil, f.valid(0, 9000)))
	f.accepts(signedWithOldKey, alice)

	// Concurrent requests with the new key share one fetch.
	keysChanged := f.Changed()
	provider.Signer.Store(identitytest.New(t))
	var requests sync.WaitGroup
	for range 20 {
		request := withBearer(provider.Token(email, nil))
		requests.Go(func() { _, _ = f.Identify(CredentialsOf(request), f.policy) })
	}
	requests.Wait()
	f.tick(0)
	<-keysChanged
	f.accepts(withBearer(provider.Token(email, nil)), alice)
	f.refuses(signedWithOldKey, UnknownKey)

	// A change of the API server's keys keeps the provider's keys, so it causes no fetch.
	f.publish(func(file *admin.IdentityFile) {
		file.OIDC = &provider.Config
		file.Keys = []json.RawMessage{identitytest.New(t).Key}
	})
	f.tick(keysInterval - time.Second)
	checkFetches(t, provider, 2)

	// The periodic fetch finds the same keys, so it announces no change.
	keysChanged = f.Changed()
	f.tick(time.Second)
	checkFetches(t, provider, 3)
	if f.Changed() != keysChanged {
		t.Error("Changed returns a new channel after a fetch of the same keys, want the old one")
	}
}

func respondWith(body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) }
}

// discoveryDocument answers every request with the provider's discovery document, so that document also serves as
// the key set. extraFields is appended to its JSON fields.
func discoveryDocument(provider *identitytest.Provider, keysURL, extraFields string) http.HandlerFunc {
	return respondWith(fmt.Sprintf(`{"issuer":%q,"authorization_endpoint":%[1]q,"token_endpoint":%[1]q,"jwks_uri":%q%s}`,
		provider.Config.Issuer, keysURL, extraFields))
}

func checkSignInError(t *testing.T, f *fixture, want string) {
	t.Helper()
	if got := f.Status().SignIn.Error; !strings.Contains(got, want) {
		t.Errorf("SignIn.Error = %q, want it to contain %q", got, want)
	}
}

func TestBrokenProviderKeepsServiceAccountsAndKnownKeys(t *testing.T) {
	f, provider := withProvider(t)
	signIn := func() *http.Request { return withBearer(provider.Token(email, nil, f.valid(0, 600))) }

	// The provider is broken from the start, so only ServiceAccounts get in.
	provider.Broken.Store(new(http.HandlerFunc(http.NotFound)))
	f.refuses(signIn(), NoKeys)
	f.accepts(withBearer(f.issuer.Token(account)), checkout)
	f.tick(0)

	keysURL := provider.Config.Issuer + "/keys"
	plaintextURL := strings.Replace(provider.Config.Issuer, "https", "http", 1)
	for wantError, fault := range map[string]http.HandlerFunc{
		"status 302":     http.RedirectHandler("/keys", http.StatusFound).ServeHTTP,
		"expected JSON":  respondWith("<html>"),
		"larger than":    respondWith(strings.Repeat(" ", 1<<20+1)),
		"calls itself":   respondWith(`{"issuer":"other"}`),
		"as the issuer":  discoveryDocument(provider, plaintextURL, ""),
		"not a JSON Web": discoveryDocument(provider, keysURL, ""),
		"lists 65 keys":  discoveryDocument(provider, keysURL, `,"keys":[`+strings.Repeat("{},", 64)+`{}]`),
	} {
		// The node first recovers from the previous fault.
		provider.Broken.Store(nil)
		f.tick(retryInterval)
		if got := f.Status().SignIn.Error; got != "" {
			t.Fatalf("SignIn.Error = %q after the provider has recovered, want none", got)
		}

		provider.Broken.Store(&fault)
		f.tick(keysInterval)
		checkSignInError(t, f, wantError)
		f.accepts(signIn(), alice)
	}

	// An empty key set is no fault: the provider has withdrawn its keys.
	provider.Broken.Store(new(discoveryDocument(provider, keysURL, `,"keys":[]`)))
	f.tick(retryInterval)
	f.refuses(signIn(), NoKeys)
}

func TestProviderWithUnknownCA(t *testing.T) {
	f, provider := withSignIn(t)
	provider.Config.CA = ""
	f.publish(provider.Trust)
	f.tick(0)
	checkSignInError(t, f, "certificate")
}
