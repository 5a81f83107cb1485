package httpapi_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/system/httpserver"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestWatchesSayGoodbyeBeforeTheEnd(t *testing.T) {
	a := newAPI(t, nil)
	l := listen(t, a.serve(), request{target: "/v1/watch/pay"})
	if !l.response.Close {
		t.Error("the response lacks Connection: close")
	}
	a.handler.End(t.Context())
	if n := a.store.Watching(); n != 0 {
		t.Errorf("Watching() = %d, want 0", n)
	}
	var last string
	for e, ok := l.next(); ok; e, ok = l.next() {
		last = e.String()
	}
	if last != "bye draining" {
		t.Errorf(`last event = %q, want "bye draining"`, last)
	}
	if _, err := l.reader.ReadByte(); err != io.EOF {
		t.Errorf("the stream ends with %v, want io.EOF", err)
	}
}

func TestWatchesThatAreLeftAtTheEndAreCutOff(t *testing.T) {
	a := newAPI(t, nil)
	base := a.serve()
	for range 20 { // one may just say goodbye
		listen(t, base, request{target: "/v1/watch/pay"})
	}
	late, cancel := context.WithCancel(t.Context())
	cancel()
	a.handler.End(late)
	if n := a.store.Watching(); n != 0 {
		t.Errorf("Watching() = %d, want 0", n)
	}
}

func TestAWatchOfAnOldClientHasNoChunks(t *testing.T) {
	a := newAPI(t, nil)
	conn, err := net.Dial("tcp", strings.TrimPrefix(a.serve(), "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := fmt.Fprint(conn, "GET /v1/watch/pay HTTP/1.0\r\nHost: localhost\r\nAccept: application/x-ndjson\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if e, ok := readEvent(t, bufio.NewReader(response.Body), true); !ok ||
		e.Event != "bookmark" || len(response.TransferEncoding) > 0 {
		t.Errorf("first event = %v (read: %v) with Transfer-Encoding %q, want a bookmark and no encoding",
			e, ok, response.TransferEncoding)
	}
}

// One large write wakes all watches. Each that starts to send to a stalled client holds buffers until it is shed.
func TestFewStalledWatchesSendAtOnce(t *testing.T) {
	tier.Long(t)
	overBoth(t, func(t *testing.T, a *api, bounds *httpserver.Connections, connect func() client) {
		const stalled = 240
		watch := func(prefix string) *bufio.Reader {
			c := connect()
			c.sendText(t, "GET /v1/watch/pay?prefix="+prefix+" HTTP/1.1\r\nHost: localhost\r\n\r\n")
			if _, err := c.Peek(1); err != nil {
				t.Fatal(err)
			}
			return c.Reader
		}
		for range stalled {
			watch("large")
		}
		healthy := watch("small")
		a.put("large", strings.Repeat("x", 1<<20))
		a.put("small", "the-change")

		var peakBytes int64
		waitFor(t, "most stalled watches to be shed", func() bool {
			peakBytes = max(peakBytes, bounds.KernelBytes())
			return a.store.Watching() < stalled/2
		})
		// Shedding starts above 60 writes, and 15 more may begin before the newest counts as slow.
		if writes := peakBytes / (64 << 10); writes > 2*75 {
			t.Errorf("%d writes were in progress at once, want about 75", writes)
		}
		for line := ""; !strings.Contains(line, "the-change"); {
			var err error
			if line, err = healthy.ReadString('\n'); err != nil {
				t.Fatalf("the watch that reads ended with %v, want the change", err)
			}
		}
	})
}
