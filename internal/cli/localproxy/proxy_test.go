package localproxy

import (
	"cmp"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestProxy(t *testing.T) {
	serve := func(handler http.HandlerFunc) *httptest.Server {
		server := httptest.NewTLSServer(new(http.CrossOriginProtection).Handler(handler))
		t.Cleanup(server.Close)
		return server
	}
	good := serve(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = io.WriteString(w, r.RequestURI+r.Header.Get("Authorization")+r.Header.Get("Cookie")+string(body))
	})
	dying := serve(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }).URL
	stopping := serve(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }).URL
	plain := httptest.NewServer(nil)
	defer plain.Close()
	noHandshake := "https://" + plain.Listener.Addr().String()
	for name, test := range map[string]struct {
		first, method, host, origin string
		statuses                    []int
	}{
		"own origin":         {good.URL, "PUT", "", "http://127.0.0.1:7", []int{200}},
		"other origin":       {good.URL, "PUT", "", "http://127.0.0.1:8", []int{403}},
		"other host":         {good.URL, "GET", "other.invalid:7", "", []int{421}},
		"read, member dies":  {dying, "GET", "", "", []int{200}},
		"read, member stops": {stopping, "GET", "localhost:7", "", []int{200}},
		"write, not sent":    {noHandshake, "PUT", "", "", []int{200}},
		"write, member dies": {dying, "PUT", "", "", []int{502, 200}},
	} {
		proxy := New(7, []string{test.first, good.URL}, good.Client().Transport)
		for _, status := range test.statuses {
			r := httptest.NewRequestWithContext(t.Context(), test.method, "/v1/kv/pay/a%2Fb?x=1", strings.NewReader(" value"))
			r.Host, r.Header = cmp.Or(test.host, "127.0.0.1:7"), http.Header{"Origin": {test.origin}, "Cookie": {"a=b"}}
			w := httptest.NewRecorder()
			proxy.ServeHTTP(w, r)
			if w.Code != status || (status == 200 && w.Body.String() != "/v1/kv/pay/a%2Fb?x=1 value") {
				t.Errorf("%s: %d %s, want %d", name, w.Code, w.Body, status)
			}
		}
	}
}
