package httpserver_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// withAndWithoutTLS runs a test with and without TLS, on a simulated clock.
func withAndWithoutTLS(t *testing.T, test func(t *testing.T, secure bool)) {
	for _, secure := range []bool{false, true} {
		t.Run(fmt.Sprint("TLS=", secure), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { test(t, secure) })
		})
	}
}

// startServer starts a server for connectIdle, with a limit on its connections.
func startServer(t *testing.T, secure bool, limit int, handler http.HandlerFunc) *memoryServer {
	exceptFirst := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/first" {
			handler(w, r)
		}
	}
	return startMemoryServer(t, serverOptions{secure: secure, limit: limit}, http.HandlerFunc(exceptFirst))
}

// connectIdle returns an idle connection that has served a request.
func (s *memoryServer) connectIdle(t *testing.T) *testClient {
	c := s.connect(t)
	c.send(get("/first"))
	c.receive()
	synctest.Wait()
	return c
}

// sleepThenEcho sleeps for the duration in the query, and replies with the path.
func sleepThenEcho(w http.ResponseWriter, r *http.Request) {
	duration, _ := time.ParseDuration(r.URL.RawQuery)
	time.Sleep(duration)
	_, _ = io.WriteString(w, r.URL.Path)
}

func wantOpen(t *testing.T, s *memoryServer, want int) {
	t.Helper()
	synctest.Wait()
	if open, _ := s.connections.Open(); open != want {
		t.Errorf("%d connections are open, want %d", open, want)
	}
}

func TestIdleAndHeaderTimeouts(t *testing.T) {
	withAndWithoutTLS(t, func(t *testing.T, secure bool) {
		s := startServer(t, secure, 10, sleepThenEcho)
		s.connectIdle(t).wantClosedAfter(2 * time.Minute)

		slow := s.connectIdle(t)
		time.Sleep(100 * time.Second)
		slow.send(get("/slow?50s")) // Neither the idle timeout nor the read timeout limits a handler.
		slow.wantBody("/slow")
		slow.send("GET / HTTP/1.1\r\nHost: node\r\n")
		slow.wantClosedAfter(10 * time.Second)
		wantOpen(t, s, 0)
	})
}

func TestWriteTimeout(t *testing.T) {
	withAndWithoutTLS(t, func(t *testing.T, secure bool) {
		failed := make(chan error)
		s := startServer(t, secure, 10, func(w http.ResponseWriter, r *http.Request) {
			if timeout, err := time.ParseDuration(r.URL.RawQuery); err == nil {
				_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(timeout))
			}
			_, err := w.Write(make([]byte, 1<<20))
			failed <- err
		})
		for target, want := range map[string]time.Duration{"/": time.Minute, "/?5m": 5 * time.Minute} {
			s.connectIdle(t).send(get(target))
			began := time.Now()
			const closeNotifyTimeout = 5 * time.Second // TLS tries this long to announce the close.
			err := <-failed
			if took := time.Since(began); err == nil || took < want || took > want+closeNotifyTimeout {
				t.Errorf("%s: an unread reply ended with %v after %v, want an error after %v", target, err, took, want)
			}
			time.Sleep(closeNotifyTimeout)
			wantOpen(t, s, 0)
		}
	})
}

func TestHangUpCancelsRequest(t *testing.T) {
	withAndWithoutTLS(t, func(t *testing.T, secure bool) {
		s := startServer(t, secure, 10, func(w http.ResponseWriter, r *http.Request) {
			select {
			case <-r.Context().Done():
				_, _ = io.WriteString(w, "canceled")
			case <-time.After(40 * time.Second):
				_, _ = io.WriteString(w, "waited")
			}
		})
		c := s.connectIdle(t)
		c.send(get("/"))
		c.wantBody("waited")
		c.send(get("/"))
		time.Sleep(time.Second)
		c.closeWrite()
		c.wantBody("canceled")
		c.wantClosedAfter(0)
	})
}

func TestPanicClosesOnlyItsConnection(t *testing.T) {
	withAndWithoutTLS(t, func(t *testing.T, secure bool) {
		s := startServer(t, secure, 10, func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(time.Second) // The watch for a hang-up is running.
			switch r.URL.Path {
			case "/abort":
				panic(http.ErrAbortHandler)
			case "/status":
				w.WriteHeader(42)
			}
		})
		other := s.connectIdle(t)
		for _, target := range []string{"/abort", "/status"} {
			c := s.connectIdle(t)
			c.send(get(target))
			c.wantClosedAfter(time.Second)
		}
		wantOpen(t, s, 1)
		if log := s.log.String(); strings.Count(log, "panic serving") != 1 || !strings.Contains(log, "code 42") {
			t.Errorf("log = %q, want only the panic about the status", log)
		}
		if log := s.log.String(); !strings.Contains(log, `level=ERROR msg="a request panicked"`) {
			t.Errorf("log = %q, want the panic as an error", log)
		}
		other.send(get("/"))
		other.wantBody("")
	})
}

func TestOnlyIdleConnectionsAreEvicted(t *testing.T) {
	withAndWithoutTLS(t, func(t *testing.T, secure bool) {
		s := startServer(t, secure, 2, sleepThenEcho)
		busy, idle := s.connectIdle(t), s.connectIdle(t)
		busy.send(get("/busy?30s"))
		synctest.Wait()
		if got := s.connections.Idle(); got != 1 {
			t.Errorf("Idle() = %d, want 1", got)
		}
		s.connectIdle(t)
		idle.wantClosedAfter(0)
		busy.wantBody("/busy")
		if open, evicted := s.connections.Open(); open != 2 || evicted != 1 {
			t.Errorf("Open() = %d open, %d evicted; want 2, 1", open, evicted)
		}
	})
}

func TestSlowReaderIsShed(t *testing.T) {
	withAndWithoutTLS(t, func(t *testing.T, secure bool) {
		s := startServer(t, secure, 10, func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write(make([]byte, 1<<20))
		})
		fast, slow := s.connectIdle(t), s.connectIdle(t)
		fast.send(get("/"))
		fast.receive()
		slow.send(get("/"))
		if _, err := io.CopyN(io.Discard, slow.replies, 64<<10); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if s.connections.KernelBytes() == 0 {
			t.Error("KernelBytes() = 0 during a blocked write")
		}
		if shed := s.connections.ShedSlow(); shed != 1 {
			t.Errorf("ShedSlow() = %d, want 1", shed)
		}
		if n, _ := io.Copy(io.Discard, slow.replies); n > 64<<10 {
			t.Errorf("the slow reader got %d more bytes, want its reply cut off", n)
		}
		wantOpen(t, s, 1)
	})
}

// stop stops a server as a node does, and returns how long that took.
func (s *memoryServer) stop(grace time.Duration) time.Duration {
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	if s.Shutdown(ctx) != nil {
		_ = s.Close()
	}
	return time.Since(began)
}

func TestShutdownFinishesRequests(t *testing.T) {
	withAndWithoutTLS(t, func(t *testing.T, secure bool) {
		s := startServer(t, secure, 10, sleepThenEcho)
		idle, busy := s.connectIdle(t), s.connectIdle(t)
		busy.send(get("/busy?2s") + get("/pipelined"))
		synctest.Wait()
		took := make(chan time.Duration)
		go func() { took <- s.stop(time.Minute) }()
		idle.wantClosedAfter(0)
		if response, body := busy.receive(); body != "/busy" || !response.Close {
			t.Errorf("reply = %q, closes the connection: %t; want /busy, true", body, response.Close)
		}
		busy.wantClosedAfter(0)
		if got := <-took; got < 2*time.Second || got > 3*time.Second {
			t.Errorf("the stop took %v, want it to end soon after the request of 2s", got)
		}
	})
}

func TestShutdownEndsAfterItsGrace(t *testing.T) {
	withAndWithoutTLS(t, func(t *testing.T, secure bool) {
		s := startServer(t, secure, 10, func(_ http.ResponseWriter, r *http.Request) {
			<-r.Context().Done()
			panic(http.ErrAbortHandler)
		})
		stuck := s.connectIdle(t)
		stuck.send(get("/"))
		synctest.Wait()
		go s.stop(5 * time.Second)
		stuck.wantClosedAfter(5 * time.Second)
		wantOpen(t, s, 0)
	})
}
