//go:build linux

package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestHistoryChecksForwardedRead(t *testing.T) {
	for served, wantViolation := range map[string]bool{"1": true, "2": false} {
		// The server takes each written value as its revision, and answers every read with the same value.
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			value, _ := io.ReadAll(r.Body)
			if r.Method == http.MethodGet {
				value = []byte(served)
				w.Header().Set("Conclave-Served-By", "b")
			}
			w.Header().Set("ETag", fmt.Sprintf("%q", value))
			w.Write(value)
		}))
		defer server.Close()
		h := &historyRecorder{
			lab:        &lab{trial: trial{Dir: t.TempDir()}},
			client:     server.Client(),
			start:      time.Now(),
			stopRounds: func() {},
		}
		h.write(t.Context(), 1, server.URL)
		h.write(t.Context(), 2, server.URL)
		h.read(t.Context(), 2, server.URL)
		stats := h.finish(t.Context())
		if err := (resultSet{{History: stats}}).check(); (err != nil) != wantViolation {
			t.Errorf("read %s after writing 1 and 2: check() = %v, want a violation: %t", served, err, wantViolation)
		}
		if stats.Forwarded != 1 {
			t.Errorf("Forwarded = %d, want 1", stats.Forwarded)
		}
	}
}
