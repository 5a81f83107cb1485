package httpapi_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// While no parser is free, the test requests more large renders than there is memory for their lists of keys.
func TestRendersThatWaitHoldABoundedAmountOfMemory(t *testing.T) {
	tier.Long(t)
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, func(_ *config.StoreOptions, o *httpapi.Options) { o.MaxDocuments = 1 })
		long := strings.Repeat("a", 400)
		for i := range 5000 {
			a.put(fmt.Sprintf("%s/%d", long, i), "")
		}
		if !a.handler.OccupyDocuments(1) {
			t.Fatal("OccupyDocuments = false, want a free parser")
		}
		began, atOnce, late := time.Now(), 0, 0
		var mu sync.Mutex
		var all sync.WaitGroup
		for n := range len(long) {
			for _, format := range []string{"json", "yaml", "env"} {
				all.Go(func() {
					got := a.do(request{method: "GET", target: "/v1/render/pay?format=" + format + "&prefix=" + long[:n]})
					got.wantProblem(t, 503, "overloaded")
					mu.Lock()
					defer mu.Unlock()
					if time.Since(began) == 0 {
						atOnce++
					} else {
						late++
					}
				})
			}
		}
		synctest.Wait()
		if held := a.handler.RenderedBytes(); held > 64<<20 || held < 60<<20 {
			t.Errorf("RenderedBytes() = %d, want 60 to 64 MiB", held)
		}
		all.Wait()
		if atOnce < 300 || late < 300 {
			t.Errorf("%d renders were refused at once and %d after their timeout, want at least 300 of each", atOnce, late)
		}
		if held := a.handler.RenderedBytes(); held != 0 {
			t.Errorf("RenderedBytes() at the end = %d, want 0", held)
		}
	})
}

// The test opens the maximum number of streamed listings, and doesn't read them.
func TestStreamsDoNotCountAsRequests(t *testing.T) {
	a := newAPI(t, func(_ *config.StoreOptions, o *httpapi.Options) { o.MaxRequests, o.MaxStreams = 1, 3 })
	a.fill(8)
	base := a.serve()
	const stream = "GET /v1/keys/pay?values=1 HTTP/1.1\r\nHost: localhost\r\nAccept: application/x-ndjson\r\n\r\n"
	for i := range 3 {
		dial(t, base).sendText(t, stream)
		waitFor(t, "a stream", func() bool { l := a.handler.Load(); return l.Streams == int64(i+1) && l.Requests == 0 })
	}
	next := func(q request) reply {
		got := send(t, base, q)
		// The client may get a long response before the request has released its slot.
		waitFor(t, "the place", func() bool { return a.handler.Load().Requests == 0 })
		return got
	}
	next(request{method: "GET", target: "/v1/kv/pay/k000"}).want(t, 200, "-")
	next(request{method: "GET", target: "/v1/keys/pay?limit=1"}).want(t, 200, "-")
	refused := next(ndjson("GET", "/v1/keys/pay"))
	refused.wantProblem(t, 503, "overloaded")
	if after := refused.header.Get("Retry-After"); after == "" {
		t.Error("the response lacks Retry-After")
	}
	next(request{method: "GET", target: "/v1/kv/pay/k000"}).want(t, 200, "-")
}
