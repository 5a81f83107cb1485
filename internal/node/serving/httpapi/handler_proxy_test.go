package httpapi_test

import (
	"net/http"
	"strings"
	"testing"
)

func TestETagWithProxySuffixMatches(t *testing.T) {
	for _, suffix := range []string{"-gzip", "-br", "-zstd"} {
		a := newAPI(t, nil)
		a.do(jsonPut("/v1/kv/pay/a", "{}")).want(t, http.StatusCreated, "")
		for _, target := range []string{"/v1/kv/pay/a", "/v1/render/pay", "/v1/settings", "/openapi.json"} {
			tag := strings.TrimSuffix(a.do(getOf(target)).header.Get("Etag"), `"`) + suffix + `"`
			if got := a.do(getOf(target, "If-None-Match: "+tag)).status; got != http.StatusNotModified {
				t.Errorf("GET %s with If-None-Match %s: got %d, want 304", target, tag, got)
			}
		}
		write := jsonPut("/v1/kv/pay/a", "[]")
		write.header = append(write.header, `If-Match: "1`+suffix+`"`)
		for _, want := range []int{http.StatusOK, http.StatusPreconditionFailed} {
			if got := a.do(write).status; got != want {
				t.Errorf("PUT with suffix %s: got %d, want %d", suffix, got, want)
			}
		}
	}
}

func TestStreamEscapesLineSeparators(t *testing.T) {
	a := newAPI(t, nil)
	a.put("a", "\r\v\x1c\u0085\u2028\u2029")
	got := a.do(getOf("/v1/keys/pay?values=1", "Accept: application/x-ndjson")).body
	const want = `"text":"\r\u000b\u001c\u0085\u2028\u2029"`
	if !strings.Contains(got, want) {
		t.Errorf("stream = %q, want it to contain %s", got, want)
	}
}
