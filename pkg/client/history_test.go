package client_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestHistoryPagingStopsOnRepeatedCursor(t *testing.T) {
	requests := 0
	c := connect(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests++
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(`{"changes":[],"next":"same"}`))
	}))
	var last error
	for _, err := range c.Diff(t.Context(), "pay", client.DiffOptions{From: 1}) {
		last = err
	}
	if last == nil || !strings.Contains(last.Error(), "does not advance") || requests != 2 {
		t.Errorf("the difference ended with %v after %d requests, want an error after 2", last, requests)
	}
}
