package httpserver_test

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"math/big"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/system/httpserver"
)

func get(target string) string { return "GET " + target + " HTTP/1.1\r\nHost: node\r\n\r\n" }

// duplex is one end of an in-memory connection that can be half-closed. A read never joins two writes, so a test
// decides how its input is split.
type duplex struct {
	net.Conn // It receives.
	out      net.Conn
}

func newDuplex() (client, server *duplex) {
	clientIn, serverOut := net.Pipe()
	serverIn, clientOut := net.Pipe()
	return &duplex{Conn: clientIn, out: clientOut}, &duplex{Conn: serverIn, out: serverOut}
}

func (d *duplex) Write(p []byte) (int, error) { return d.out.Write(p) }
func (d *duplex) CloseWrite() error           { return d.out.Close() }
func (d *duplex) Close() error                { return errors.Join(d.Conn.Close(), d.out.Close()) }

func (d *duplex) SetReadDeadline(t time.Time) error {
	_ = d.Conn.SetReadDeadline(t) // Unlike a socket, a pipe refuses this once its other end is closed.
	return nil
}

func (d *duplex) SetWriteDeadline(t time.Time) error { return d.out.SetWriteDeadline(t) }

func (d *duplex) SetDeadline(t time.Time) error {
	return errors.Join(d.SetReadDeadline(t), d.SetWriteDeadline(t))
}

// memoryListener accepts the connections that a test sends to it.
type memoryListener struct {
	conns  chan net.Conn
	closed context.Context
	close  context.CancelFunc
}

func (l *memoryListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed.Done():
		return nil, net.ErrClosed
	}
}

func (l *memoryListener) Close() error {
	l.close()
	return nil
}

func (l *memoryListener) Addr() net.Addr { return &net.TCPAddr{} }

// selfSigned is the certificate of all test servers.
var selfSigned = sync.OnceValue(func() tls.Certificate {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		panic(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
})

// serverOptions describe a memoryServer.
type serverOptions struct {
	// bare selects net/http alone, without Connections.
	bare   bool
	secure bool
	// limit is the number of connections; default 10.
	limit int
}

// memoryServer is a server without sockets, for a test with a simulated clock.
type memoryServer struct {
	*http.Server
	connections *httpserver.Connections
	listener    *memoryListener
	secure      bool
	log         lockedText
}

type lockedText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lockedText) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lockedText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// connectionValue is the key of a value that the server's ConnContext sets.
type connectionValue struct{}

func startMemoryServer(t *testing.T, o serverOptions, handler http.Handler) *memoryServer {
	s := &memoryServer{listener: &memoryListener{conns: make(chan net.Conn)}, secure: o.secure}
	s.listener.closed, s.listener.close = context.WithCancel(context.Background())
	logger := slog.New(slog.NewTextHandler(&s.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	s.Server = httpserver.New(handler, logger)
	s.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, connectionValue{}, "set")
	}
	if o.secure {
		s.TLSConfig = &tls.Config{Certificates: []tls.Certificate{selfSigned()}, SessionTicketsDisabled: true}
	}
	var l net.Listener = s.listener
	if !o.bare {
		if o.limit == 0 {
			o.limit = 10
		}
		s.connections = httpserver.NewConnections(o.limit)
		l = s.connections.Listen(s.Server, l)
	}
	if o.secure {
		l = tls.NewListener(l, s.TLSConfig.Clone())
	}
	go func() { _ = s.Serve(l) }()
	t.Cleanup(func() {
		_ = s.Close()
		time.Sleep(time.Minute) // net/http lets some connections linger.
	})
	return s
}

// testClient is a client's end of a connection.
type testClient struct {
	net.Conn
	t       *testing.T
	replies *bufio.Reader
}

func (s *memoryServer) connect(t *testing.T) *testClient {
	t.Helper()
	client, server := newDuplex()
	t.Cleanup(func() { client.Close() })
	s.listener.conns <- server
	var conn net.Conn = client
	if s.secure {
		secure := tls.Client(client, &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}})
		if err := secure.Handshake(); err != nil {
			t.Fatal(err)
		}
		conn = secure
	}
	return &testClient{Conn: conn, t: t, replies: bufio.NewReader(conn)}
}

func (c *testClient) send(text string) {
	c.t.Helper()
	if _, err := io.WriteString(c, text); err != nil {
		c.t.Fatalf("sending %q: %v", text, err)
	}
}

func (c *testClient) closeWrite() { _ = c.Conn.(interface{ CloseWrite() error }).CloseWrite() }

// receive reads a whole reply.
func (c *testClient) receive() (*http.Response, string) {
	c.t.Helper()
	response, err := http.ReadResponse(c.replies, nil)
	if err != nil {
		c.t.Fatalf("reading a reply: %v", err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		c.t.Fatalf("reading a reply's body: %v", err)
	}
	return response, string(body)
}

func (c *testClient) wantBody(want string) {
	c.t.Helper()
	if response, body := c.receive(); response.StatusCode != http.StatusOK || body != want {
		c.t.Errorf("reply = %d %q, want 200 %q", response.StatusCode, body, want)
	}
}

// wantClosedAfter waits until the server closes the connection without another byte. A lazy deadline may end an
// eighth early.
func (c *testClient) wantClosedAfter(want time.Duration) {
	c.t.Helper()
	began := time.Now()
	n, _ := io.Copy(io.Discard, c.replies)
	if took := time.Since(began); n > 0 || took < want*7/8 || took > want {
		c.t.Errorf("the connection closed after %v and %d bytes, want %v and none", took, n, want)
	}
}
