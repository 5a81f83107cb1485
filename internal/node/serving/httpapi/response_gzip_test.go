package httpapi_test

import (
	"compress/gzip"
	"crypto/rand"
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
)

const withGzip = "Accept-Encoding: gzip"

// decoded reads the body with the standard library, as one gzip member.
func (r reply) decoded(t testing.TB) string {
	t.Helper()
	if r.header.Get("Content-Encoding") == "" {
		return r.body
	}
	in := strings.NewReader(r.body)
	z, err := gzip.NewReader(in)
	if err != nil {
		t.Fatal(err)
	}
	z.Multistream(false)
	plain, err := io.ReadAll(z)
	if err != nil || in.Len() > 0 {
		t.Fatalf("decompressing the body: %v, with %d bytes left; want one whole gzip stream", err, in.Len())
	}
	return string(plain)
}

func TestGzipFollowsTheWeights(t *testing.T) {
	a := newAPI(t, nil)
	a.put("a", strings.Repeat("v", 2000))
	for accept, want := range map[string]string{
		"gzip": "gzip", "br, GZIP ; q=0.1": "gzip", "x-gzip": "gzip", "*": "gzip",
		"gzip, identity": "gzip", "gzip;q=0.5, *;q=0": "gzip",
		"": "", "br": "", "gzip;q=0": "", "*, gzip;q=0.000": "", "gzip;q=0.5, identity": "", "gzip;q=0.5, *": "", "*;q=0": "",
	} {
		if got := a.do(getOf("/v1/render/pay", "Accept-Encoding: "+accept)).header.Get("Content-Encoding"); got != want {
			t.Errorf("%q: encoding %q, want %q", accept, got, want)
		}
	}
}

func TestCompressedRepliesEqualPlainOnes(t *testing.T) {
	a := newAPI(t, nil)
	base := a.serve()
	ask := func(method, target string, header ...string) reply {
		got, err := trySend(t.Context(), base, request{method: method, target: target, header: header})
		if err != nil || got.status != 200 {
			t.Fatalf("%s %s: status %d, error %v; want 200", method, target, got.status, err)
		}
		return got
	}
	for _, keys := range []int{1, 30, 300, 5000} {
		for i := range keys {
			a.put(fmt.Sprint("k", i), rand.Text()+strings.Repeat("v", 80))
		}
		for _, c := range []struct {
			target, accept, vary string
			compressed           bool
		}{
			{"/v1/render/pay", "*/*", "Accept-Encoding, Conclave-Optional", keys >= 30},
			{"/v1/keys/pay?values=1&limit=1000", "*/*", "Accept, Accept-Encoding", keys >= 300},
			{"/v1/keys/pay?values=1", "application/x-ndjson", "Accept, Accept-Encoding", keys >= 30},
			{"/v1/keys/pay?values=1&limit=1000", compactPageType, "Accept, Accept-Encoding", keys >= 300},
		} {
			accept := "Accept: " + c.accept
			plain, got := ask("GET", c.target, accept), ask("GET", c.target, accept, withGzip)
			if got.decoded(t) != plain.body || (len(got.body) < len(plain.body)/2) != c.compressed {
				t.Errorf("%s, %d keys: %d compressed bytes for %d, same content: %v; want the same content, halved: %v",
					c.target, keys, len(got.body), len(plain.body), got.decoded(t) == plain.body, c.compressed)
			}
			if c.compressed {
				plain.wantHeader(t, map[string]string{"Vary": c.vary, "Content-Encoding": ""})
				got.wantHeader(t, map[string]string{"Vary": c.vary, "Content-Encoding": "gzip"})
			}
			head := send(t, base, request{method: "HEAD", target: c.target, header: []string{accept, withGzip}})
			for _, name := range []string{"Vary", "Etag", "Content-Encoding"} {
				head.wantHeader(t, map[string]string{name: got.header.Get(name)})
			}
			if c.accept == "*/*" {
				head.wantHeader(t, map[string]string{"Content-Length": got.header.Get("Content-Length")})
			}
		}
	}
}

func TestConditionsWorkAcrossEncodings(t *testing.T) {
	a := newAPI(t, nil)
	a.put("a", strings.Repeat("v", 2000))
	ask := func(header ...string) reply { return a.do(getOf("/v1/render/pay", header...)) }
	plain, zipped := ask().header.Get("ETag"), ask(withGzip).header.Get("ETag")
	if plain == zipped {
		t.Fatalf("the plain and the compressed render both have the ETag %s, want different ones", plain)
	}
	for _, c := range []struct{ accept, known, want string }{
		{"gzip", plain, plain}, {"gzip", zipped, zipped}, {"gzip", "W/" + zipped, zipped},
		{"gzip", plain + "," + zipped, zipped},
		{"gzip", "*", zipped}, {"identity", zipped, plain}, {"identity", zipped + "," + plain, plain},
	} {
		got := ask("Accept-Encoding: "+c.accept, "If-None-Match: "+c.known)
		got.want(t, 304, "")
		got.wantHeader(t, map[string]string{
			"Etag": c.want, "Vary": "Accept-Encoding, Conclave-Optional", "Content-Encoding": "", "Conclave-Keys": "1",
		})
	}
	ask("If-Match: "+zipped).want(t, 200, "-")
	ask("If-Match: "+plain, withGzip).want(t, 200, "-")
	a.put("b", "1")
	ask("If-None-Match: "+zipped, withGzip).want(t, 200, "-")
	refused := send(t, a.serve(), getOf("/v1/render/pay", "If-Match: "+zipped, withGzip))
	refused.want(t, 412, "-")
	refused.wantHeader(t, map[string]string{"Content-Encoding": ""})
}

func liveHeapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // The second run empties the pools.
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestStalledStreamsHoldNoCompressor(t *testing.T) {
	a := newAPI(t, nil)
	noise := make([]byte, 2<<20)
	_, _ = rand.Read(noise)
	for i := range 12 {
		a.put(fmt.Sprint("noise/", i), string(noise))
	}
	a.put("text/a", strings.Repeat("v", 2000))
	base, before := a.serve(), liveHeapBytes()
	const streams = 6
	for range streams {
		dial(t, base).sendText(t,
			"GET /v1/keys/pay?values=1 HTTP/1.1\r\nHost: localhost\r\nAccept: application/x-ndjson\r\n"+withGzip+"\r\n\r\n")
	}
	waitFor(t, "the streams", func() bool { return a.handler.Load().Streams == streams })
	a.do(getOf("/v1/render/pay?prefix=text/", withGzip)).wantHeader(t, map[string]string{"Content-Encoding": "gzip"})
	waitFor(t, "3 MiB for compressors and 256 KiB a stream", func() bool {
		return liveHeapBytes()-before < 3<<20+streams*256<<10
	})
	if open := a.handler.Load().Streams; open != streams {
		t.Errorf("%d streams are open, want %d", open, streams)
	}
}
