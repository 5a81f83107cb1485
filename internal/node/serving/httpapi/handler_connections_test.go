package httpapi_test

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/system/httpserver"
	"github.com/conclave-dev/conclave/test/harness"
)

// boundedServer serves a handler to at most limit connections at a time.
func boundedServer(t *testing.T, handler http.Handler, limit int) (address string, bounds *httpserver.Connections) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := httpserver.New(handler, nil)
	bounds = httpserver.NewConnections(limit)
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(bounds.Listen(server, l)) }()
	t.Cleanup(func() {
		server.Close()
		if err := <-ended; !errors.Is(err, http.ErrServerClosed) {
			t.Error(err)
		}
	})
	return l.Addr().String(), bounds
}

// client is a connection that a test reads from.
type client struct {
	net.Conn
	*bufio.Reader
}

func (c client) Read(b []byte) (int, error) { return c.Reader.Read(b) }

func dial(t *testing.T, address string) client {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(address, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	// The deadline only keeps a failing test from hanging.
	if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	return client{conn, bufio.NewReader(conn)}
}

// sendText sends text.
func (c client) sendText(t *testing.T, text string) {
	t.Helper()
	if _, err := io.WriteString(c.Conn, text); err != nil {
		t.Fatal(err)
	}
}

// readReply reads the response to a GET. readReplyTo does so for any method.
func (c client) readReply(t *testing.T) reply { return c.readReplyTo(t, http.MethodGet) }

func (c client) readReplyTo(t *testing.T, method string) reply {
	t.Helper()
	response, err := http.ReadResponse(c.Reader, &http.Request{Method: method})
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return reply{status: response.StatusCode, header: response.Header, body: string(body)}
}

const aGet = "GET /v1/kv/pay/a HTTP/1.1\r\nHost: localhost\r\n\r\n"

// isClosed waits until the other side has closed the connection.
func (c client) isClosed(t *testing.T) {
	t.Helper()
	if n, err := io.Copy(io.Discard, c.Reader); n != 0 || isTimeout(err) {
		t.Fatalf("the connection gave %d bytes, %v; want it closed without any", n, err)
	}
}

func isTimeout(err error) bool {
	timeout := net.Error(nil)
	return errors.As(err, &timeout) && timeout.Timeout()
}

func TestIdleConnectionsAreDisplaced(t *testing.T) {
	a := newAPI(t, nil)
	a.put("a", "1")
	address, bounds := boundedServer(t, a.handler, 3)
	// get makes a request and waits until the server is done with it, which is a
	// moment after the reply.
	get := func(c client) {
		t.Helper()
		before := bounds.Idle()
		c.sendText(t, aGet)
		c.readReply(t).want(t, 200, "1")
		waitFor(t, "the end of a request", func() bool { return bounds.Idle() == before })
	}
	used, slow, silent := dial(t, address), dial(t, address), dial(t, address)
	waitFor(t, "three connections", func() bool { return bounds.Idle() == 3 })
	for _, c := range []client{slow, silent, used} { // They become idle in this order.
		get(c)
	}
	slow.sendText(t, aGet[:20]) // Incomplete headers don't count as a request.
	for i := range 5 {
		get(used)
		next := dial(t, address)
		waitFor(t, "the next connection", func() bool { _, displaced := bounds.Open(); return displaced == uint64(i+1) })
		get(next)
	}
	slow.isClosed(t)
	silent.isClosed(t)
	get(used)
	if open, displaced := bounds.Open(); open != 3 || displaced != 5 {
		t.Errorf("%d connections are open and %d were displaced, want 3 and 5", open, displaced)
	}
}

func TestConnectionsWithARequestAreNeverDisplaced(t *testing.T) {
	a := newAPI(t, nil)
	a.put("a", "1")
	address, bounds := boundedServer(t, a.handler, 2)
	watching, waiting := dial(t, address), dial(t, address)
	watching.sendText(t, "GET /v1/watch/pay HTTP/1.1\r\nHost: localhost\r\n\r\n")
	waiting.sendText(t, "GET /v1/kv/pay/a?wait=10m HTTP/1.1\r\nHost: localhost\r\nIf-None-Match: \"1\"\r\n\r\n")
	waitFor(t, "both to wait", func() bool { return a.store.Watching() == 2 })
	next := dial(t, address)
	next.sendText(t, aGet)
	a.put("a", "2")
	waiting.readReply(t).want(t, 200, "2")
	// The connection is idle now, so a new one takes its slot.
	next.readReply(t).want(t, 200, "2")
	waiting.isClosed(t)
	a.put("a", "3")
	response, err := http.ReadResponse(watching.Reader, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { watching.Close(); response.Body.Close() }() // in this order, or it would be read to its end
	for lines := bufio.NewScanner(response.Body); ; {
		if !lines.Scan() {
			t.Fatalf("the watch ended with %v, want another line", lines.Err())
		}
		if strings.Contains(lines.Text(), `"text":"3"`) {
			break
		}
	}
	if open, displaced := bounds.Open(); open != 2 || displaced != 1 {
		t.Errorf("%d connections are open and %d were displaced, want 2 and 1", open, displaced)
	}
}

// TestOversizedHeadersGetCompleteError has the server answer before it has read all
// that the client sent.
func TestOversizedHeadersGetCompleteError(t *testing.T) {
	address, _ := boundedServer(t, newAPI(t, nil).handler, 1)
	c := dial(t, address)
	c.sendText(t, "GET /v1/kv/pay/a HTTP/1.1\r\nHost: localhost\r\n"+strings.Repeat("X: y\r\n", 8000)+"\r\n")
	if got := c.readReply(t); got.status != http.StatusRequestHeaderFieldsTooLarge {
		t.Errorf("status %d, want 431", got.status)
	}
}

// waitFor waits for something that must come, a minute at most.
var waitFor = harness.Until
