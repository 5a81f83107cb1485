package httpserver_test

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/system/httpserver"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// pipeListener hands out ends of pipes, and the other ends to a test.
type pipeListener struct{ others chan net.Conn }

func (l *pipeListener) Accept() (net.Conn, error) {
	here, there := net.Pipe()
	l.others <- there
	return here, nil
}

func (l *pipeListener) Close() error { return nil }

func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

func TestListenerCloseEndsWaitForSlot(t *testing.T) {
	pipes, server := &pipeListener{others: make(chan net.Conn, 2)}, &http.Server{}
	bounds := httpserver.NewConnections(1)
	limited := bounds.Listen(server, pipes)
	first, err := limited.Accept()
	if err != nil {
		t.Fatal(err)
	}
	server.ConnState(first, http.StateActive)
	second := make(chan error, 1)
	go func() {
		_, err := limited.Accept()
		second <- err
	}()
	<-pipes.others
	waiting := <-pipes.others
	limited.Close()
	if err := <-second; !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept on a closed listener = %v", err)
	}
	if _, err := waiting.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the connection that waited reads %v", err)
	}
	first.Close()
	first.Close() // This frees one slot, not two.
	if open, _ := bounds.Open(); open != 0 {
		t.Errorf("%d connections are open", open)
	}
}

func TestNewConnectionsDoNotEvictEachOther(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		pipes, server := &pipeListener{others: make(chan net.Conn, 9)}, &http.Server{}
		bounds := httpserver.NewConnections(2)
		limited := bounds.Listen(server, pipes)
		defer limited.Close()
		begun := time.Now()
		accept := func() (lc net.Conn, after time.Duration) {
			lc, err := limited.Accept()
			if err != nil {
				t.Fatal(err)
			}
			return lc, time.Since(begun)
		}
		busy, _ := accept()
		server.ConnState(busy, http.StateActive)
		accept() // This client never sends a request.
		if _, after := accept(); after != time.Second {
			t.Errorf("one that said nothing was displaced after %v, want a second", after)
		}
		time.Sleep(time.Second / 2)
		go func() {
			time.Sleep(time.Second / 4)
			server.ConnState(busy, http.StateIdle)
		}()
		if _, after := accept(); after != 1750*time.Millisecond {
			t.Errorf("one whose request had ended was displaced after %v, want at once", after)
		}
		if open, evicted := bounds.Open(); open != 2 || evicted != 2 {
			t.Errorf("%d connections are open and %d were displaced, want 2 of each", open, evicted)
		}
	})
}

func TestSlowHandshakesAreAwaitedBelowTheLimit(t *testing.T) {
	for name, c := range map[string]struct {
		limit     int
		after     time.Duration
		displaced uint64
	}{"below the limit": {6, 5 * time.Second, 0}, "at the limit": {2, time.Second, 1}} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				pipes, server := &pipeListener{others: make(chan net.Conn, 3)}, &http.Server{
					TLSConfig: &tls.Config{MinVersion: tls.VersionTLS12},
				}
				bounds := httpserver.NewConnectionsWithin(c.limit, 2)
				limited := bounds.Listen(server, pipes)
				defer limited.Close()
				var slow net.Conn
				for range 2 {
					slow, _ = limited.Accept()
					client := <-pipes.others
					go func() { _, _ = client.Write([]byte("hello")); _, _ = client.Read(make([]byte, 9)) }()
					if _, err := slow.Read(make([]byte, 9)); err != nil {
						t.Fatal(err)
					}
					_, _ = slow.Write([]byte("hello"))
				}
				begun := time.Now()
				defer time.AfterFunc(5*time.Second, func() { slow.Close() }).Stop()
				if _, err := limited.Accept(); err != nil {
					t.Fatal(err)
				}
				if _, evicted := bounds.Open(); time.Since(begun) != c.after || evicted != c.displaced {
					t.Errorf("admitted after %v with %d displaced, want %v and %d", time.Since(begun), evicted, c.after, c.displaced)
				}
			})
		})
	}
}
