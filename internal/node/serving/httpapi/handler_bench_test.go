package httpapi_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/config"
)

// discard is a ResponseWriter that costs nothing, so that only the handler is measured. It is reused, like a
// connection.
type discard struct{ header http.Header }

func (d *discard) Header() http.Header         { return d.header }
func (d *discard) Write(b []byte) (int, error) { return len(b), nil }
func (d *discard) WriteHeader(int)             {}

// BenchmarkGet measures the handler alone, without net/http.
func BenchmarkGet(b *testing.B) {
	a := newAPI(b, func(_ *config.StoreOptions, o *httpapi.Options) { o.Logger = nil })
	a.put("db/url", strings.Repeat("v", 256))
	for _, c := range []struct {
		name, target string
		header       []string
	}{
		{"linear", "/v1/kv/pay/db/url", nil},
		{"local", "/v1/kv/pay/db/url?consistency=local", nil},
		{"unchanged", "/v1/kv/pay/db/url?consistency=local", []string{`If-None-Match: "1"`}},
		{"envelope", "/v1/kv/pay/db/url?meta=1", nil},
	} {
		b.Run(c.name, func(b *testing.B) {
			r := httptest.NewRequest(http.MethodGet, c.target, nil)
			r.Host = "127.0.0.1:8400"
			setHeader(r, c.header)
			w := &discard{header: http.Header{}}
			b.ReportAllocs()
			for b.Loop() {
				clear(w.header)
				a.handler.ServeHTTP(w, r)
			}
		})
	}
}

// BenchmarkServerGet measures a local get over a real connection against a bare
// handler that answers with the same bytes and headers.
func BenchmarkServerGet(b *testing.B) {
	a := newAPI(b, func(_ *config.StoreOptions, o *httpapi.Options) { o.Logger = nil })
	value := strings.Repeat("v", 256)
	a.put("db/url", value)
	base := a.serve()
	const target = "/v1/kv/pay/db/url?consistency=local"
	headers := send(b, base, request{method: "GET", target: target}).header
	bare := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for name, values := range headers {
			w.Header()[name] = values
		}
		_, _ = io.WriteString(w, value)
	}))
	b.Cleanup(bare.Close)
	for _, c := range []struct{ name, base string }{{"bare", bare.URL}, {"store", base}} {
		b.Run(c.name, func(b *testing.B) {
			client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}}
			defer client.CloseIdleConnections()
			b.ReportAllocs()
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					r, _ := http.NewRequestWithContext(context.Background(), http.MethodGet, c.base+target, nil)
					response, err := client.Do(r)
					if err != nil {
						b.Error(err)
						return
					}
					_, _ = io.Copy(io.Discard, response.Body)
					response.Body.Close()
				}
			})
		})
	}
}

// BenchmarkPut measures a put through a cluster of one in memory.
func BenchmarkPut(b *testing.B) {
	a := newAPI(b, func(_ *config.StoreOptions, o *httpapi.Options) { o.Logger = nil })
	body := strings.NewReader(strings.Repeat("v", 256))
	r := httptest.NewRequest(http.MethodPut, "/v1/kv/pay/db/url", body)
	r.Host = "127.0.0.1:8400"
	w := &discard{header: http.Header{}}
	b.ReportAllocs()
	for b.Loop() {
		clear(w.header)
		body.Seek(0, io.SeekStart)
		a.handler.ServeHTTP(w, r)
	}
}

// BenchmarkPutOfBase measures the write of a base, which is merged with each of its 250 overlays.
func BenchmarkPutOfBase(b *testing.B) {
	for _, fields := range []int{20, 200} {
		for _, hasSchema := range []bool{false, true} {
			b.Run(fmt.Sprintf("fields=%d/schema=%t", fields, hasSchema), func(b *testing.B) {
				a := newAPI(b, func(_ *config.StoreOptions, o *httpapi.Options) { o.Logger = nil })
				base := baseFile + "\n"
				for i := range fields {
					base += fmt.Sprintf("service%d: http://service%d.local:8080\n", i, i)
				}
				files := []string{"base/app.yaml " + base}
				for i := range 250 {
					files = append(files, fmt.Sprintf("shop%d/app.yaml db: {host: db%d}", i, i))
				}
				a.all(changeOf(files...))
				if hasSchema {
					a.all(baseSchema(poolSchema))
				}
				b.ReportAllocs()
				for round := 0; b.Loop(); round++ {
					got := a.do(upload("base/app.yaml", "application/yaml", fmt.Sprintf("%sround: %d\n", base, round)))
					if warning := got.header.Get("Conclave-Warning"); got.status != http.StatusOK || warning != "" {
						b.Fatalf("got status %d and the warning %q, want a complete check", got.status, warning)
					}
				}
			})
		}
	}
}
