package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// warningLog collects what OnWarning gets.
type warningLog struct {
	mu   sync.Mutex
	list []string
}

func (w *warningLog) add(warning string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.list = append(w.list, warning)
}

func (w *warningLog) wantOne(t *testing.T, part string) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.list) != 1 || !strings.Contains(w.list[0], part) {
		t.Errorf("warnings %q, want one with %q", w.list, part)
	}
}

// handlerTransport serves requests in the caller's goroutine, so that synctest controls the clock.
type handlerTransport http.HandlerFunc

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	reply := httptest.NewRecorder()
	reply.Header().Set("Conclave-Revision", "1")
	reply.Header().Set("Content-Type", "application/json")
	h(reply, r)
	return reply.Result(), nil
}

func clientOf(t *testing.T, warnings *warningLog, handle handlerTransport) *client.Client {
	c, err := client.New(client.Options{
		Endpoints:  []string{"http://127.0.0.1:1"},
		HTTPClient: &http.Client{Transport: handle},
		OnWarning:  warnings.add,
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestWithoutETagsTheClientPollsSlowly(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var warnings warningLog
		requests, change := 0, time.Now().Add(time.Minute)
		c := clientOf(t, &warnings, func(w http.ResponseWriter, _ *http.Request) {
			requests++
			_, _ = io.WriteString(w, map[bool]string{true: "{}", false: `{"a":1}`}[time.Now().Before(change)])
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		etag := ""
		for _, want := range []string{"{}", `{"a":1}`} {
			d, err := c.WaitRender(ctx, "pay", client.RenderOptions{}, etag)
			if err != nil || string(d.Bytes) != want {
				t.Fatalf("got %+v, %v, want %s", d, err, want)
			}
			etag = d.ETag
		}
		if requests != 14 {
			t.Errorf("%d requests in a minute, want the first read and one every 5 s", requests)
		}
		if _, err := c.Access(ctx, "", client.ReadOptions{}); !errors.As(err, new(*client.Error)) ||
			!strings.Contains(err.Error(), "no ETag; configure the proxy") {
			t.Errorf("Access: %v", err)
		}
		warnings.wantOne(t, "polling")
	})
}

func TestOnWarningSkipsTheWarningThatSettingsReturns(t *testing.T) {
	var warnings warningLog
	c := clientOf(t, &warnings, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"1"`)
		w.Header()["Conclave-Warning"] = []string{r.Method, "second"}
		_, _ = io.WriteString(w, "{}")
	})
	settings, err := c.Settings(t.Context(), client.ReadOptions{})
	if err != nil || settings.Warning != "GET" {
		t.Fatal(settings, err)
	}
	if _, err := c.Put(t.Context(), "pay", "k", nil, client.PutOptions{}); err != nil ||
		!slices.Equal(warnings.list, []string{"PUT", "second"}) {
		t.Errorf("warnings %q, error %v", warnings.list, err)
	}
}
