package console

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func request(t *testing.T, method, path string, header http.Header) *httptest.ResponseRecorder {
	t.Helper()
	tour := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusAccepted) })
	r := httptest.NewRequestWithContext(t.Context(), method, path, nil)
	r.Header = header
	w := httptest.NewRecorder()
	Handler(tour, func() string { return "" }).ServeHTTP(w, r)
	return w
}

func TestEveryRouteHasTheSecurityPolicy(t *testing.T) {
	for route, want := range map[string]int{
		"GET /console/": 200, "HEAD /console/main.js": 200, "GET /console": 302, "POST /console/": 405,
		"GET /console/lib/": 404, "GET /console/../console.go": 404, "POST /console/tour-api/run": 202,
	} {
		method, path, _ := strings.Cut(route, " ")
		w := request(t, method, path, nil)
		policy := w.Header().Get("Content-Security-Policy")
		if w.Code != want || strings.Contains(policy, "unsafe") || !strings.Contains(policy, "trusted-types 'none'") {
			t.Errorf("%s: status %d, want %d; policy %q", route, w.Code, want, policy)
		}
	}
}

func TestFilesAreCompressedCachedAndSmall(t *testing.T) {
	all, err := assets()
	if err != nil {
		t.Fatal(err)
	}
	total := 0
	for path := range all {
		plain := request(t, "GET", path, http.Header{"Accept-Encoding": {"br, gzip; q=0"}})
		zipped := request(t, "GET", path, http.Header{"Accept-Encoding": {"br, gzip"}})
		total += zipped.Body.Len()
		reader, err := gzip.NewReader(zipped.Body)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		if body, err := io.ReadAll(reader); err != nil || !bytes.Equal(body, plain.Body.Bytes()) {
			t.Errorf("%s: the encodings differ (%v)", path, err)
		}
		tag := plain.Header().Get("ETag")
		if tag == zipped.Header().Get("ETag") || plain.Header().Get("Content-Type") == "" {
			t.Errorf("%s needs a media type and an ETag for each encoding: %v", path, plain.Header())
		}
		if code := request(t, "GET", path, http.Header{"If-None-Match": {tag}}).Code; code != http.StatusNotModified {
			t.Errorf("%s with its ETag: status %d", path, code)
		}
	}
	t.Logf("%d files, %.1f KiB compressed", len(all), float64(total)/1024)
	if total >= 200<<10 {
		t.Error("the limit is 200 KiB")
	}
}
