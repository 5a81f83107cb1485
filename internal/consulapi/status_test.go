package consulapi

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestAChannelIsNotReadyBelowItsFeatureLevel(t *testing.T) {
	// A new node can't start below the newest level, so this server answers as a member of 0.2.0.
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Conclave-Revision", "1")
		w.Header().Set("Content-Type", "application/json")
		body, known := map[string]string{
			"/v1/cluster":    `{"ready": true, "leader": "a", "featureLevel": 4}`,
			"/v1/namespaces": `{"namespaces": []}`,
		}[r.URL.Path]
		if !known {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusNotFound)
			body = `{"code": "no_such_endpoint", "outcome": "rejected"}`
		}
		_, _ = io.WriteString(w, body)
	}))
	defer member.Close()
	store, err := client.New(client.Options{Endpoints: []string{member.URL}})
	if err != nil {
		t.Fatal(err)
	}
	a := &Adapter{
		options: Options{Channel: "live", Timeout: time.Minute},
		log:     slog.New(slog.DiscardHandler),
		store:   store,
	}
	for path, handler := range map[string]http.HandlerFunc{"/readyz": a.ready, "/v1/kv/pay/db/url": a.handle} {
		got := httptest.NewRecorder()
		handler(got, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost"+path, nil))
		if got.Code != http.StatusServiceUnavailable || !strings.Contains(got.Body.String(), "--feature-level 5") {
			t.Errorf("%s: got %d %s", path, got.Code, got.Body)
		}
	}
}
