//go:build linux || darwin

package httpserver_test

import (
	"bytes"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/system/httpserver"
)

const completeRequest = "GET / HTTP/1.1\r\nHost: node\r\n\r\n"

// newTLSServer returns a limited server that accepts nothing until StartTLS, and counts the ClientHellos that it
// processes.
func newTLSServer(t *testing.T) (*httptest.Server, *atomic.Int32) {
	hellos := new(atomic.Int32)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "served")
	}))
	server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		hellos.Add(1)
		return nil, nil
	}}
	server.Config.TLSConfig = server.TLS
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.Listener = httpserver.NewConnections(10).Listen(server.Config, server.Listener)
	t.Cleanup(server.Close)
	return server, hellos
}

// helloRecorder keeps what a TLS client writes, and fails its first read.
type helloRecorder struct {
	net.Conn
	hello bytes.Buffer
}

func (r *helloRecorder) Write(p []byte) (int, error) { return r.hello.Write(p) }

func (r *helloRecorder) Read([]byte) (int, error) { return 0, io.EOF }

// sendAndHalfClose connects, sends a message, and closes the sending side.
func sendAndHalfClose(t *testing.T, server *httptest.Server, message []byte) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if _, err := conn.Write(message); err != nil {
		t.Fatal(err)
	}
	if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	return conn
}

func TestHandshakeSkipsDisconnectedClient(t *testing.T) {
	server, hellos := newTLSServer(t)
	var recorder helloRecorder
	_ = tls.Client(&recorder, &tls.Config{ServerName: "node"}).Handshake() // It fails after the ClientHello.
	conn := sendAndHalfClose(t, server, recorder.hello.Bytes())
	server.StartTLS()
	reply, _ := io.ReadAll(conn) // The server resets the connection if input is unread.
	if len(reply) != 0 || hellos.Load() != 0 {
		t.Errorf("the server sent %d bytes and processed %d ClientHellos, want none", len(reply), hellos.Load())
	}
}

func TestHalfClosedTLSClientIsServed(t *testing.T) {
	server, _ := newTLSServer(t)
	server.StartTLS()
	config := server.Client().Transport.(*http.Transport).TLSClientConfig
	conn, err := tls.Dial("tcp", server.Listener.Addr().String(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, completeRequest); err != nil {
		t.Fatal(err)
	}
	if err := conn.NetConn().(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if reply, err := io.ReadAll(conn); !strings.HasSuffix(string(reply), "served") {
		t.Errorf("reply = %q, %v, want the handler's response", reply, err)
	}
}

func TestHalfClosedPlainClientLearnsOfTLS(t *testing.T) {
	server, _ := newTLSServer(t)
	conn := sendAndHalfClose(t, server, []byte(completeRequest))
	server.StartTLS()
	if reply, err := io.ReadAll(conn); !strings.Contains(string(reply), "HTTP request to an HTTPS server") {
		t.Errorf("reply = %q, %v, want net/http's explanation", reply, err)
	}
}

func TestBegunHandshakeOutlastsHeaderTimeout(t *testing.T) {
	const headerTimeout = 500 * time.Millisecond
	server, _ := newTLSServer(t)
	server.Config.ReadHeaderTimeout = headerTimeout
	server.TLS.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		time.Sleep(2 * headerTimeout) // The server lacks CPU.
		return nil, nil
	}
	server.StartTLS()
	silent, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	response, err := server.Client().Get(server.URL)
	if err != nil {
		t.Fatalf("Get = %v, want a response after the slow handshake", err)
	}
	response.Body.Close()
	silent.SetReadDeadline(time.Now().Add(10 * time.Second))
	if _, err := silent.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("a client that sent nothing reads %v, want EOF after the header's timeout", err)
	}
}
