package clientport

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestTheRouteLabelIsTheSegmentAfterV1(t *testing.T) {
	for target, want := range map[string]string{
		"/v1/kv/pay/a":         "kv",
		"/v1/kv/pay/a?wait=1s": "kv_wait",
		"/v1/releases/pay/v1":  "releases",
		"/v1/access":           "access",
		"/v1/can-i":            "can-i",
		"/v1/unknown/pay":      "other",
		"/openapi.json":        "other",
	} {
		if got := routeOf(httptest.NewRequestWithContext(t.Context(), http.MethodGet, target, nil)); got != want {
			t.Errorf("%s has the label %q, want %q", target, got, want)
		}
	}
}
