package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// tokenNode answers requests in turn, without a network, and records their tokens.
type tokenNode struct {
	replies []http.HandlerFunc
	tokens  string
}

func (n *tokenNode) RoundTrip(r *http.Request) (*http.Response, error) {
	n.tokens += strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	w := httptest.NewRecorder()
	n.replies[0](w, r)
	n.replies = n.replies[min(1, len(n.replies)-1):]
	return w.Result(), nil
}

func withTokens(t *testing.T, o client.Options, replies ...http.HandlerFunc) (*client.Client, *tokenNode) {
	n := &tokenNode{replies: replies}
	o.Endpoints, o.HTTPClient = []string{"http://node.invalid"}, &http.Client{Transport: n}
	return newClient(t, o), n
}

// rotating returns each letter as a token, and then fails.
func rotating(letters string) client.Options {
	r := strings.NewReader(letters)
	return client.Options{TokenFunc: func(context.Context) (string, error) {
		letter, _, err := r.ReadRune()
		return string(letter), err
	}}
}

func denies(status int, code client.Code, cause string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		writeProblem(w, status, fmt.Sprintf(`"code":%q,"cause":%q,"outcome":"rejected","retryable":%t`,
			code, cause, code == client.CodeUnknownKey))
	}
}

var (
	tokenExpired = denies(401, client.CodeUnauthenticated, "expired")
	rightMissing = denies(403, client.CodeForbidden, "")
)

func TestTokenFileIsReadEachMinuteAndTheLastTokenStays(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	bubble.Test(t, func(t *testing.T) {
		save := func(text string) {
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		save("\ufeffa\r\n")
		c, n := withTokens(t, client.Options{TokenFile: file}, respondFound)
		for _, step := range []func(){
			func() { save("b") }, func() {}, func() { save("") }, func() { _ = os.Remove(file) }, func() { save("c") },
		} {
			step()
			if _, err := c.Get(t.Context(), "pay", "k", client.ReadOptions{}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
		}
		if n.tokens != "abbbc" {
			t.Errorf("sent %s", n.tokens)
		}
	})
}

func TestInvalidTokenOptionsAreNotQuoted(t *testing.T) {
	for _, o := range []client.Options{
		{Token: "Bearer s3cret"},
		{Token: "s3cret", TokenFile: "f"},
		{TokenFile: t.TempDir()},
	} {
		o.Endpoints = []string{"http://node.invalid"}
		if _, err := client.New(o); err == nil || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%+v: %v", o, err)
		}
	}
}

func TestWritesAfterADenial(t *testing.T) {
	redirect := http.RedirectHandler("http://node.invalid:81/", http.StatusTemporaryRedirect).ServeHTTP
	for name, test := range map[string]struct {
		tokens, key   string
		first, second http.HandlerFunc
		sent          string
		outcome       client.Outcome
	}{
		"new token":         {"ab", "", tokenExpired, respondWritten, "ab", ""},
		"same token":        {"aa", "", tokenExpired, respondWritten, "a", client.Rejected},
		"one resend":        {"abc", "", tokenExpired, tokenExpired, "ab", client.Rejected},
		"no token":          {"", "", respondWritten, respondWritten, "", client.Rejected},
		"forbidden":         {"ab", "k", rightMissing, respondWritten, "a", client.Rejected},
		"unknown key":       {"a", "", denies(401, client.CodeUnknownKey, "unknown_key"), respondWritten, "aa", ""},
		"unknown, then 403": {"a", "k", respondOutcomeUnknown, rightMissing, "aa", client.Unknown},
		"unknown, then 401": {"ab", "k", respondOutcomeUnknown, tokenExpired, "aab", client.Unknown},
		"redirect":          {"a", "", redirect, respondWritten, "a", client.Unknown},
	} {
		bubble.Test(t, func(t *testing.T) {
			c, n := withTokens(t, rotating(test.tokens), test.first, test.second)
			_, err := c.Put(t.Context(), "pay", "k", nil, client.PutOptions{IdempotencyKey: test.key})
			failure := new(client.Error)
			if (err != nil && !errors.As(err, &failure)) || failure.Outcome != test.outcome || n.tokens != test.sent {
				t.Errorf("%s: sent %q and got %v", name, n.tokens, err)
			}
		})
	}
}

func TestCacheSurvivesTokenExpiryButNotLostPermission(t *testing.T) {
	stream := func(after, events, reason string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if got := r.Header.Get("Last-Event-ID"); got != after {
				t.Errorf("resumed after %q, want %q", got, after)
			}
			fmt.Fprintf(w, "%s\n\nevent: bye\ndata: {\"reason\":%q}\n\n", events, reason)
		}
	}
	first := stream("", "event: sync\ndata: {\"revision\":4}", "expired")
	second := stream("4", "event: change\nid: 5\ndata: "+`[{"op":"put","key":"k","revision":5,"by":"token:ci"}]`,
		"forbidden")
	bubble.Test(t, func(t *testing.T) {
		c, n := withTokens(t, rotating("aaab"), first, tokenExpired, tokenExpired, second, rightMissing)
		cache := c.NewCache("pay", "")
		err := cache.Run(t.Context())
		if entry, ok := cache.Get("k"); !errors.Is(err, client.CodeForbidden) || !ok ||
			entry.Author != "token:ci" || n.tokens != "aaab" {
			t.Errorf("sent %q, got %+v and %v", n.tokens, entry, err)
		}
		cache = c.NewCache("pay", "")
		go func() { _ = cache.Run(t.Context()) }()
		if err := cache.Ready(t.Context()); !errors.Is(err, client.CodeForbidden) {
			t.Errorf("Ready without the right: %v", err)
		}
		c, _ = withTokens(t, client.Options{Token: "a"}, first, tokenExpired)
		if err := c.NewCache("pay", "").Run(t.Context()); !errors.Is(err, client.CodeUnauthenticated) {
			t.Errorf("with a fixed token: %v", err)
		}
	})
}

func TestWatchAfterForbiddenBye(t *testing.T) {
	bye := func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "event: sync\ndata: {\"revision\":4}\n\nevent: bye\ndata: {\"reason\":\"forbidden\"}\n\n")
	}
	for tokens, want := range map[string]string{"aa": "a", "abb": "ab", "abcc": "abc"} {
		bubble.Test(t, func(t *testing.T) {
			c, n := withTokens(t, rotating(tokens), bye, bye, denies(401, client.CodeUnauthenticated, "unknown_token"))
			err := c.NewCache("pay", "").Run(t.Context())
			if !errors.Is(err, client.CodeForbidden) || n.tokens != want {
				t.Errorf("Run sent %q and returned %v, want %q and forbidden", n.tokens, err, want)
			}
		})
	}
}

func TestTokenRotatesAfterReloadDuringPoll(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var c *client.Client
		slowDenial := func(w http.ResponseWriter, r *http.Request) {
			if !r.URL.Query().Has("wait") || r.Header.Get("Authorization") == "Bearer b" {
				respondFound(w, r)
				return
			}
			time.Sleep(20 * time.Second)
			c.Get(t.Context(), "pay", "k", client.ReadOptions{}) // This reload still finds the old token.
			tokenExpired(w, r)
		}
		c, n := withTokens(t, rotating("aab"), slowDenial)
		c.Get(t.Context(), "pay", "k", client.ReadOptions{})
		time.Sleep(50 * time.Second)
		if err := c.WaitKey(t.Context(), "pay", "k", 1, client.ReadOptions{}); err != nil || n.tokens != "aaab" {
			t.Errorf("WaitKey sent %q and returned %v, want aaab and nil", n.tokens, err)
		}
	})
}
