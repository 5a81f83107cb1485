package forward

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/staleness"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

type fakeMonitor struct{ current bool }

func (m fakeMonitor) IsCurrent() bool              { return m.current }
func (fakeMonitor) CurrentPeers() []staleness.Peer { return []staleness.Peer{{ID: 2}} }
func (fakeMonitor) RequestProbe()                  {}

// connect returns a client, and its server whose handler takes a fixed time.
func connect(delay time.Duration, handled *atomic.Int64) (*Client, *Server) {
	server := &Server{CheckSender: func(uint64) error { return nil }}
	server.Handle = func(ctx context.Context, _ http.ResponseWriter, _ *Request) error {
		handled.Add(1)
		select {
		case <-time.After(delay):
		case <-ctx.Done():
		}
		return ctx.Err()
	}
	send := func(ctx context.Context, _ uint64, request []byte) ([]byte, error) {
		return server.Serve(ctx, 1, request), nil
	}
	return &Client{Monitor: fakeMonitor{}, Send: send}, server
}

func TestSecureCredentialsNeedPeerTLS(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for _, credentials := range []identity.ForwardedCredentials{{Secure: true}, {Certificates: [][]byte{{1}}}} {
			for _, tls := range []struct{ client, server bool }{{false, true}, {true, false}, {true, true}} {
				client, server := connect(0, new(atomic.Int64))
				client.PeerTLS, server.PeerTLS = tls.client, tls.server
				_, err := client.Forward(t.Context(), &Request{Credentials: credentials})
				if want := tls.client && tls.server; (err == nil) != want {
					t.Errorf("Forward(%+v) with TLS %+v: %v, want success %t", credentials, tls, err, want)
				}
			}
		}
	})
}

func TestClientBacksOffWhenAllAreSlow(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var handled atomic.Int64
		client, _ := connect(time.Second, &handled)
		client.Monitor = fakeMonitor{current: true}
		for range 200 { // The local barrier wins each race after 50 ms.
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			client.Forward(ctx, new(Request))
			cancel()
		}
		if got := handled.Load(); got != 10 {
			t.Errorf("the peer got %d of 200 reads in 10s, want 10", got)
		}
	})
}

func TestConcurrentReadsAreLimited(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var handled atomic.Int64
		client, _ := connect(time.Second, &handled)
		for range maxPending {
			go client.Forward(t.Context(), new(Request))
			synctest.Wait()
		}
		if _, err := client.Forward(t.Context(), new(Request)); !errors.Is(err, errQueueFull) {
			t.Errorf("Forward = %v, want %v", err, errQueueFull)
		}
		time.Sleep(time.Minute)
		want := Counts{Served: maxServing, Failed: (maxPending - maxServing) * maxAttempts, Limited: 1}
		if got := client.Counts(); got != want {
			t.Errorf("Counts = %+v, want %+v", got, want)
		}
	})
}

func FuzzDecodeReply(f *testing.F) {
	f.Add([]byte("\x00200\r\nEtag: \"1\"\r\n\r\nbody"))
	f.Add([]byte("\x0042\r\n\r\n"))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, reply []byte) {
		response, err := decodeReply(reply)
		if err == nil && (response.Status < 200 || response.Status > 599) {
			t.Errorf("decodeReply(%q) has status %d, want a final HTTP status", reply, response.Status)
		}
	})
}
