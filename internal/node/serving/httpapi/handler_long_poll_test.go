package httpapi_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/internal/system/httpserver"
)

func aPoll(method, version string, revision uint64, more string) string {
	return fmt.Sprintf("%s /v1/kv/pay/a?wait=10m %s\r\nHost: localhost\r\nIf-None-Match: \"%d\"\r\n%s\r\n",
		method, version, revision, more)
}

// overBoth runs a test over plain TCP and over TLS. Each request must show the handler which one it uses.
func overBoth(t *testing.T, test func(t *testing.T, a *api, bounds *httpserver.Connections, connect func() client)) {
	t.Helper()
	for _, secure := range []bool{false, true} {
		t.Run(fmt.Sprint("TLS=", secure), func(t *testing.T) {
			a, bounds := newAPI(t, nil), httpserver.NewConnectionsWithin(360, 120)
			server := httptest.NewUnstartedServer(nil)
			handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if (r.TLS != nil) != secure {
					t.Errorf("the request's TLS state = %v, want TLS: %v", r.TLS, secure)
				}
				a.handler.ServeHTTP(w, r)
			})
			server.Config = httpserver.New(handler, nil)
			start := server.Start
			if secure {
				server.Config.TLSConfig, start = &tls.Config{MinVersion: tls.VersionTLS12}, server.StartTLS
			}
			server.Listener = bounds.Listen(server.Config, server.Listener)
			start()
			closeAtEnd(t, server)
			test(t, a, bounds, func() client {
				c := dial(t, server.Listener.Addr().String())
				if secure {
					c.Conn = tls.Client(c.Conn, &tls.Config{
						RootCAs:    server.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs,
						ServerName: "example.com",
					})
					c.Reader = bufio.NewReader(c.Conn)
				}
				return c
			})
		})
	}
}

func (a *api) awaitWaiting(t *testing.T, n int) {
	t.Helper()
	waitFor(t, fmt.Sprint(n, " waiting readers"), func() bool {
		l := a.handler.Load()
		return l.Waiting == int64(n) && l.Requests == 0
	})
}

func TestConnectionServesFurtherRequestsAfterAPoll(t *testing.T) {
	overBoth(t, func(t *testing.T, a *api, bounds *httpserver.Connections, connect func() client) {
		c, revision := connect(), a.put("a", "0")
		for i := range 20 {
			value := strings.Repeat("x", i*1000)
			c.sendText(t, aPoll("GET", "HTTP/1.1", revision, ""))
			a.awaitWaiting(t, 1)
			revision = a.put("a", value)
			c.readReply(t).want(t, 200, value)
			if i%2 == 0 {
				c.sendText(t, aGet)
				c.readReply(t).want(t, 200, value)
			}
		}
		c.sendText(t, strings.Replace(aPoll("GET", "HTTP/1.1", revision, ""), "10m", "20ms", 1))
		c.readReply(t).want(t, 304, "")
		c.sendText(t, aPoll("HEAD", "HTTP/1.1", revision, ""))
		a.awaitWaiting(t, 1)
		a.put("a", "head")
		if got := c.readReplyTo(t, http.MethodHead); got.status != 200 || got.header.Get("Content-Length") != "4" {
			t.Errorf("HEAD: status %d, headers %v; want 200 with Content-Length 4", got.status, got.header)
		}
		c.sendText(t, aGet)
		c.readReply(t).want(t, 200, "head")
		if open, displaced := bounds.Open(); open != 1 || displaced != 0 {
			t.Errorf("Open() = %d open, %d displaced; want 1, 0", open, displaced)
		}
	})
}

func TestRequestsPipelinedBehindAPollAreServedInOrder(t *testing.T) {
	overBoth(t, func(t *testing.T, a *api, _ *httpserver.Connections, connect func() client) {
		const gets = 150 // They exceed net/http's read buffer.
		for _, together := range []bool{true, false} {
			c, revision := connect(), a.put("a", "0")
			first, rest := aPoll("GET", "HTTP/1.1", revision, ""),
				aPoll("GET", "HTTP/1.1", revision+1, "")+strings.Repeat(aGet, gets)
			if together {
				first, rest = first+rest, ""
			}
			c.sendText(t, first)
			a.awaitWaiting(t, 1)
			c.sendText(t, rest)
			a.put("a", "1")
			c.readReply(t).want(t, 200, "1")
			a.awaitWaiting(t, 1)
			a.put("a", "2")
			for range 1 + gets {
				c.readReply(t).want(t, 200, "2")
			}
		}
	})
}

func TestPollClosesItsConnectionWhenAskedTo(t *testing.T) {
	overBoth(t, func(t *testing.T, a *api, _ *httpserver.Connections, connect func() client) {
		for version, more := range map[string]string{"HTTP/1.0": "", "HTTP/1.1": "Connection: close\r\n"} {
			c := connect()
			c.sendText(t, aPoll("GET", version, a.put("a", "0"), more))
			a.awaitWaiting(t, 1)
			a.put("a", "1")
			c.readReply(t).want(t, 200, "1")
			c.isClosed(t)
		}
	})
}

func TestDisconnectReleasesSlots(t *testing.T) {
	overBoth(t, func(t *testing.T, a *api, bounds *httpserver.Connections, connect func() client) {
		polling, watching, served := connect(), connect(), connect()
		served.sendText(t, aPoll("GET", "HTTP/1.1", a.put("a", "0"), ""))
		a.awaitWaiting(t, 1)
		polling.sendText(t, aPoll("GET", "HTTP/1.1", a.put("a", "1"), ""))
		served.readReply(t).want(t, 200, "1")
		watching.sendText(t, "GET /v1/watch/pay HTTP/1.1\r\nHost: localhost\r\n\r\n")
		a.awaitWaiting(t, 2)
		for _, c := range []net.Conn{polling, watching, served} {
			c.Close()
		}
		a.awaitWaiting(t, 0)
		waitFor(t, "no connection", func() bool { open, _ := bounds.Open(); return open == 0 })
	})
}

func TestReadersThatFallBehindKeepTheirConnections(t *testing.T) {
	overBoth(t, func(t *testing.T, a *api, bounds *httpserver.Connections, connect func() client) {
		readers := make([]client, 200) // The server may hold 120.
		a.put("a", "0")
		for i := range readers {
			readers[i] = connect()
			readers[i].sendText(t, aPoll("GET", "HTTP/1.1", 99, ""))
			readers[i].readReply(t).want(t, 200, "0")
		}
		a.put("a", "1")
		for _, c := range readers {
			c.sendText(t, aPoll("GET", "HTTP/1.1", 99, ""))
			c.readReply(t).want(t, 200, "1")
		}
		if open, displaced := bounds.Open(); open != len(readers) || displaced != 0 {
			t.Errorf("Open() = %d open, %d displaced; want %d, 0", open, displaced, len(readers))
		}
	})
}

func TestWaitingReadersExceedTheLimitOfServedConnections(t *testing.T) {
	overBoth(t, func(t *testing.T, a *api, bounds *httpserver.Connections, connect func() client) {
		const readers, changes = 130, 3 // The server may hold 120.
		var answered atomic.Int64
		revision := a.put("a", "0")
		for i := range readers {
			c := connect()
			c.sendText(t, aPoll("GET", "HTTP/1.1", revision, ""))
			go func() {
				for next := revision + 1; ; next++ {
					response, err := http.ReadResponse(c.Reader, nil)
					if err != nil || response.Body.Close() != nil || response.StatusCode != 200 {
						return
					}
					answered.Add(1)
					_, _ = c.Write([]byte(aPoll("GET", "HTTP/1.1", next, "")))
				}
			}()
			a.awaitWaiting(t, i+1)
		}
		for i := range int64(changes) {
			a.awaitWaiting(t, readers)
			a.put("a", fmt.Sprint(i+1))
			waitFor(t, "every answer", func() bool { return answered.Load() == readers*(i+1) })
		}
		if open, _ := bounds.Open(); open != readers {
			t.Errorf("%d connections are open, want %d", open, readers)
		}
	})
}
