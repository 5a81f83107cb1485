package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// postTo sends one event to a receiver, at a URL with credentials and a secret path.
func postTo(t *testing.T, receive http.HandlerFunc) error {
	receiver := httptest.NewServer(receive)
	defer receiver.Close()
	file := filepath.Join(t.TempDir(), "url")
	address := strings.Replace(receiver.URL, "//", "//bot:p%40ss@",
		1) + "/hooks/s3cret-of-the-path?token=s3cret-of-the-query"
	if err := os.WriteFile(file, []byte(address), 0o600); err != nil {
		t.Fatal(err)
	}
	return postEvent(t.Context(), file, "prod", client.Activity{Revision: 8})
}

func TestAWebhookGetsTheCredentialsOfItsURL(t *testing.T) {
	err := postTo(t, func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		if user != "bot" || password != "p@ss" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	})
	if err != nil {
		t.Error(err)
	}
}

func TestWebhookErrorHasReasonAndNoSecret(t *testing.T) {
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{404, "channel_not_found\n", "HTTP 404: channel_not_found"},
		{400, "{\n \"message\": \"Unable to parse\"\n}", `{ "message": "Unable to parse" }`},
		{404, "Cannot POST URI as bot:p@ss", "Cannot POST /hooks/***?token=*** as bot:***"},
		{301, "Moved to https://chat.example/s3cret", "a redirect; put the final URL"},
		{500, strings.Repeat("x", 1<<20), "xxx..."},
	} {
		err := postTo(t, func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(c.status)
			fmt.Fprint(w, strings.ReplaceAll(c.body, "URI", r.RequestURI))
		})
		text := fmt.Sprint(err)
		if !strings.Contains(text, c.want) || strings.Contains(text, "s3cret") || len(text) > 400 {
			t.Errorf("got %.500s, want %s", text, c.want)
		}
	}
}

func TestRetryAfterHasSecondsOrADate(t *testing.T) {
	now := time.Date(2026, 1, 31, 10, 0, 0, 0, time.UTC)
	for header, want := range map[string]time.Duration{
		"30": 30 * time.Second, "4000000000": time.Hour, "": 0, "-1": 0, "soon": 0,
		"Sat, 31 Jan 2026 10:02:00 GMT": 2 * time.Minute, "Sat, 31 Jan 2026 09:00:00 GMT": 0,
	} {
		if got := retryAfter(header, now); got != want {
			t.Errorf("%q: got %v, want %v", header, got, want)
		}
	}
	err := postTo(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "30")
		w.WriteHeader(http.StatusTooManyRequests)
	})
	if refusal, ok := errors.AsType[*webhookError](err); !ok || refusal.retryAfter != 30*time.Second {
		t.Errorf("got %#v, want a webhookError with retryAfter 30s", err)
	}
}

// cancelOn records its input, and calls cancel once the input contains a given text.
type cancelOn struct {
	said   strings.Builder
	text   string
	cancel func()
}

func (c *cancelOn) Write(data []byte) (int, error) {
	c.said.Write(data)
	if strings.Contains(c.said.String(), c.text) {
		c.cancel()
	}
	return len(data), nil
}

// followUntil runs a command until it says a text on standard error.
func (g *apiFixture) followUntil(line, text string) {
	g.t.Helper()
	ctx, cancel := context.WithTimeout(g.t.Context(), time.Minute)
	defer cancel()
	messages := &cancelOn{text: text, cancel: cancel}
	run(ctx, g.program("", io.Discard, messages), words(line))
	if !strings.Contains(messages.said.String(), text) {
		g.t.Errorf("%s says %q, want %q", line, messages.said.String(), text)
	}
}

func TestFollowWarnsOfEmptySelection(t *testing.T) {
	g := newServing(t)
	g.followUntil("log pya --follow --kind withdrawn", `namespace "pya" has no keys`)
	g.followUntil("log pay --follow --prefix ap/", `prefix "ap/" matches no key`)
	g.followUntil("log --follow --prefix pay/app/", `no change of a key with the prefix "pay/app/"`)
	g.followUntil("log --follow --author ci", `history has no change by "ci"`)
}

func TestFollowNamesClusterAndObeysRetryAfter(t *testing.T) {
	g := newServing(t)
	bodies := make(chan string, 2)
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies <- strings.ReplaceAll(string(body), "\u200b", "")
		w.Header().Set("Retry-After", "90")
		http.Error(w, "rate_limited", http.StatusTooManyRequests)
	}))
	defer receiver.Close()
	g.save("url", receiver.URL)
	for flags, want := range map[string]string{"": g.server.URL, " --label production": "production"} {
		g.followUntil("log pay --follow --from 1 --webhook-file url"+flags, "HTTP 429: rate_limited; retrying in 1m30s")
		if body := <-bodies; !strings.Contains(body, "(cluster "+want+")") {
			t.Errorf("the webhook got %s, want %s", body, want)
		}
	}
}

func TestFollowDetectsReplacedStoreWithSameID(t *testing.T) {
	for name, c := range map[string]struct {
		members, witness string
		replaced         bool
	}{
		"the same store":                     {"000000000000000a", "SAME", false},
		"a file with only its first line":    {"", "0 0", false},
		"every member was wiped":             {"000000000000000b", "0 0", true},
		"wiped, and the witness isn't there": {"000000000000000b", "1 1", true},
		"volumes returned to a snapshot":     {"000000000000000a", "6 1", true},
		"every member was replaced in turn":  {"000000000000000b", "SAME", false},
	} {
		t.Run(name, func(t *testing.T) {
			g := newServing(t)
			g.want("put pay n --value 1", "", 0, "6")
			_, stop := g.start("log pay --follow --from 6 --state at")
			g.eventually("the position is saved", func() bool { return g.load("at") != "" })
			stop()
			g.want("put pay n --value 2", "", 0, "7")
			next, stop := g.start("log pay --follow --state at -o json")
			next()
			g.eventually("the position is saved", func() bool {
				return strings.HasPrefix(g.load("at"), "7 c1\nmembers 000000000000000a\nwitness 7 ")
			})
			stop()
			_, same, _ := strings.Cut(g.load("at"), "witness ")
			g.save("at", fmt.Sprintf("7 c1\nmembers %s\nwitness %s", c.members, strings.ReplaceAll(c.witness, "SAME", same)))
			g.want("put pay n --value 3", "", 0, "8")
			next, _ = g.start("log pay --follow --state at -o json")
			first := next()
			if strings.Contains(first, "was replaced") != c.replaced {
				t.Fatalf("the first event is %s", first)
			}
			if c.replaced && !strings.Contains(next(), "app/v") {
				t.Error("the new store's first write doesn't follow the gap")
			}
		})
	}
}
