package login

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// The console's tests run the flows against a real provider. These cover the replies that it never sends.

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newStore(t *testing.T) Store {
	dir := t.TempDir()
	return OpenStore(func(string) string { return dir })
}

// fakeProvider answers token requests with a status and a body. In the body, ID stands for an ID token with the claims.
func fakeProvider(t *testing.T, status int, body, claims string) admin.OIDC {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		base := "http://" + r.Host
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Path != "/token" {
			fmt.Fprintf(w, `{"issuer":%q,"authorization_endpoint":%[1]q,"token_endpoint":"%[1]s/token","jwks_uri":%[1]q}`, base)
			return
		}
		payload := fmt.Appendf(nil, `{"iss":%q,"iat":%d,"exp":%d%s}`, base, time.Now().Unix(), time.Now().Unix()+300, claims)
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(status)
		fmt.Fprint(w, strings.ReplaceAll(body, "ID", "SECRET."+base64.RawURLEncoding.EncodeToString(payload)+".x"))
	}))
	t.Cleanup(server.Close)
	return admin.OIDC{Issuer: server.URL, ClientID: "conclave"}
}

const granted = `{"access_token":"SECRET","id_token":"ID"}`

func TestFailedRefreshKeepsTheSessionAndQuotesNoToken(t *testing.T) {
	for want, config := range map[string]admin.OIDC{
		"status 500":         fakeProvider(t, 500, "refresh_token=SECRET", ""),
		"status 307":         fakeProvider(t, 307, "", ""),
		"without a secret":   fakeProvider(t, 401, `{"error":"invalid_client"}`, ""),
		"has ended":          fakeProvider(t, 400, `{"error":"invalid_grant"}`, ""),
		"doesn't renew":      fakeProvider(t, 200, `{"access_token":"SECRET"}`, ""),
		"no signed ID token": fakeProvider(t, 200, `{"access_token":"SECRET","id_token":"SECRET"}`, ""),
		"another issuer":     fakeProvider(t, 200, granted, `,"iss":"other"`),
		"filter the groups":  fakeProvider(t, 200, granted, `,"groups":"`+strings.Repeat("a", 7000)+`"`),
	} {
		store, targets := newStore(t), []string{"a"}
		check(t, store.Save(t.Context(), Session{targets, config, Tokens{ID: "old", Refresh: "SECRET"}}))
		if token, err := store.Token(t.Context(), targets); token != "" || err == nil ||
			!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("Token = %q, %v; want %q", token, err, want)
		}
		if session, err := store.Find(t.Context(), targets); err != nil || session.Refresh != "SECRET" {
			t.Errorf("after %q: %+v, %v", want, session, err)
		}
	}
}

func TestRefreshKeepsARefreshTokenThatIsNotReplaced(t *testing.T) {
	store, targets := newStore(t), []string{"a"}
	check(t, store.Save(t.Context(),
		Session{
			targets, fakeProvider(t, 200, granted, `,"iat":4000000000,"exp":4000000300`), Tokens{ID: "old", Refresh: "r"},
		}))
	token, err := store.Token(t.Context(), targets)
	check(t, err)
	session, err := store.Find(t.Context(), targets)
	check(t, err)
	if session.ID != token || token == "old" || session.Refresh != "r" ||
		session.Expires.Sub(session.Renew) != renewalMargin {
		t.Errorf("session = %+v, want a new ID token, the old refresh token and the full renewal margin", session)
	}
	if time.Until(session.Expires) > 300*time.Second {
		t.Errorf("a clock that is behind extends the token to %v", session.Expires)
	}
}

func TestBrowserRefusesAForeignAnswer(t *testing.T) {
	provider, err := Discover(t.Context(), fakeProvider(t, 200, granted, `,"nonce":"other"`))
	check(t, err)
	for answer, want := range map[string]string{
		"code=c":              "another issuer or sign-in",
		"code=c&iss=other":    `issuer "other"`,
		"error=access_denied": "access_denied",
	} {
		_, err := provider.Browser(t.Context(), 0, func(address string) {
			u, err := url.Parse(address)
			check(t, err)
			reply, err := http.Get(u.Query().Get("redirect_uri") + "?state=" + u.Query().Get("state") + "&" + answer)
			check(t, err)
			reply.Body.Close()
		})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", answer, err)
		}
	}
}

func TestTokensGoOnlyToTheirTargets(t *testing.T) {
	store := newStore(t)
	want := func(token string, targets ...string) {
		t.Helper()
		if got, err := store.Token(t.Context(), targets); got != token || err != nil {
			t.Errorf("Token(%v) = %q, %v; want %q", targets, got, err, token)
		}
	}
	want("", "a")
	later := time.Now().Add(time.Hour)
	check(t, store.Save(t.Context(), Session{Targets: []string{"a", "b", "c"}, Tokens: Tokens{ID: "first", Renew: later}}))
	check(t, store.Save(t.Context(), Session{Targets: []string{"c"}, Tokens: Tokens{ID: "second", Renew: later}}))
	want("first", "b", "a")
	want("first", "b")
	want("second", "c")
	want("", "a", "stranger")
	want("")
	if ended, err := store.Forget(t.Context(), []string{"b", "stranger"}); err != nil || len(ended) != 1 {
		t.Errorf("Forget = %v, %v", ended, err)
	}
	want("", "a")
	want("second", "c")

	check(t, os.WriteFile(store.Path, []byte(`[{"idToken": SECRET`), 0o600))
	if _, err := store.Token(t.Context(), []string{"c"}); err == nil ||
		!strings.Contains(err.Error(), store.Path+" is damaged; remove it") {
		t.Errorf("a damaged file: %v", err)
	}
	store = OpenStore(func(string) string { return "" })
	want("", "c")
}

func TestLockHasOneHolder(t *testing.T) {
	path := t.TempDir() + "/lock"
	unlock, err := lock(t.Context(), path)
	check(t, err)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := lock(ended, path); !errors.Is(err, context.Canceled) {
		t.Errorf("a second holder: %v", err)
	}
	unlock()
	unlock, err = lock(t.Context(), path)
	check(t, err)
	unlock()
}

func TestOnlyADeadRefreshTokenEndsTheSignIn(t *testing.T) {
	for _, c := range []struct {
		status int
		code   string
		ended  bool
	}{
		{400, "invalid_grant", true},
		{400, "invalid_request", true},
		{500, "invalid_request", false},
		{400, "temporarily_unavailable", false},
	} {
		session := Session{Provider: fakeProvider(t, c.status, `{"error":"`+c.code+`"}`, ""), Tokens: Tokens{Refresh: "r"}}
		if err := session.renew(t.Context()); err == nil || errors.Is(err, ErrEnded) != c.ended {
			t.Errorf("renew after %d %s: got %v, want an error that is ErrEnded only for an invalid refresh token",
				c.status, c.code, err)
		}
	}
}
