package client_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// Two special values of pipeCluster.queueTime.
const (
	frozen  = time.Hour
	refused = -1
)

// A pipeCluster is a TLS server behind net/http's real transport. It uses pipes, so a test controls the clock.
type pipeCluster struct {
	// queueTime returns how long a dial waits until the server accepts it. number counts all dials from 0.
	queueTime func(number int, host string) time.Duration
	// plaintext turns the server's TLS off.
	plaintext bool
	// responseTime delays each response, except to a ping.
	responseTime time.Duration
	began        time.Time
	accepted     chan net.Conn
	closed       chan struct{}

	mu sync.Mutex
	// dials has the time of each dial, and open counts the connections that the client hasn't closed.
	dials []time.Duration
	open  int
	// links has the connection of each dial that wasn't refused.
	links []*link
}

func (p *pipeCluster) Accept() (net.Conn, error) {
	select {
	case conn := <-p.accepted:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipeCluster) Close() error {
	close(p.closed)
	return nil
}

func (p *pipeCluster) Addr() net.Addr { return &net.TCPAddr{} }

// A link is the client's end of a connection.
type link struct {
	net.Conn
	onClose func()
	// failure, if set, replaces the error of a read.
	failure atomic.Pointer[error]
}

func (l *link) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	if failure := l.failure.Load(); err != nil && failure != nil {
		return n, *failure
	}
	return n, err
}

func (l *link) Close() error {
	l.onClose()
	return l.Conn.Close()
}

// breakLinks ends all connections, as the client's kernel does with the given error.
func (p *pipeCluster) breakLinks(cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.links {
		l.failure.Store(&cause)
		l.Conn.Close()
	}
}

func (p *pipeCluster) dial(_ context.Context, _, address string) (net.Conn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	host, _, _ := strings.Cut(address, ":")
	wait := p.queueTime(len(p.dials), host)
	p.dials = append(p.dials, time.Since(p.began))
	if wait == refused {
		return nil, errDown
	}
	p.open++
	here, there := net.Pipe()
	queued := time.AfterFunc(wait, func() { p.accepted <- there })
	l := &link{Conn: here, onClose: sync.OnceFunc(func() {
		queued.Stop()
		p.mu.Lock()
		defer p.mu.Unlock()
		p.open--
	})}
	p.links = append(p.links, l)
	return l, nil
}

// counts returns the dials' times and the number of open connections, once all goroutines are idle.
func (p *pipeCluster) counts() (dials []time.Duration, open int) {
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.dials), p.open
}

// wrappedTransport hides its *http.Transport, as the agent and the Consul adapter do. The client sends no pings then.
type wrappedTransport struct{ *http.Transport }

// serveOverPipe is the handler of a pipeCluster. A watch gets one event, and a long poll never ends.
func serveOverPipe(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Accept") == "text/event-stream" {
		last, _ := strconv.Atoi(r.Header.Get("Last-Event-ID"))
		w.Header().Set("Conclave-Revision", "5")
		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = io.WriteString(w, event(strconv.Itoa(last+1)+" put k"))
		w.(http.Flusher).Flush()
		hangs(w, r)
		return
	}
	// The delay stands for the network's latency, during which a cancelled attempt leaves net/http's queue.
	time.Sleep(time.Millisecond)
	switch {
	case r.URL.Query().Has("wait"):
		hangs(w, r)
	case r.Method == http.MethodPut:
		respondWritten(w, r)
	case r.Method == http.MethodGet:
		w.Header().Set("ETag", `"5"`)
		currentAt(5)(w, r)
	}
}

// start serves the hosts a, b and c, and returns a client of the endpoints in o, or of the host a.
func (p *pipeCluster) start(t *testing.T, o client.Options, pings bool) *client.Client {
	p.began, p.accepted, p.closed = time.Now(), make(chan net.Conn), make(chan struct{})
	shown := issue(t, nil, time.Now().Add(time.Hour), "a", "b", "c")
	server := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodOptions {
				time.Sleep(p.responseTime)
			}
			serveOverPipe(w, r)
		}),
		DisableGeneralOptionsHandler: true,
		ErrorLog:                     log.New(io.Discard, "", 0),
		TLSConfig: &tls.Config{
			Certificates:           []tls.Certificate{{Certificate: [][]byte{shown.certificate.Raw}, PrivateKey: shown.key}},
			SessionTicketsDisabled: true,
		},
	}
	if p.plaintext {
		go server.Serve(p)
	} else {
		go server.ServeTLS(p, "", "")
	}
	t.Cleanup(func() {
		server.Close()
		time.Sleep(time.Minute) // The last dials and handlers end.
	})

	transport := &http.Transport{DialContext: p.dial}
	ca, _ := shown.write(t, t.TempDir(), "node")
	if err := (client.TLSFiles{CA: ca}).Secure(transport); err != nil {
		t.Fatal(err)
	}
	o.HTTPClient = &http.Client{Transport: wrappedTransport{transport}}
	if pings {
		o.HTTPClient.Transport = transport
	}
	if o.Endpoints == nil {
		o.Endpoints = []string{"https://a"}
	}
	return newClient(t, o)
}

func always(wait time.Duration) func(int, string) time.Duration {
	return func(int, string) time.Duration { return wait }
}

func seconds(values ...time.Duration) []time.Duration {
	for i := range values {
		values[i] *= time.Second
	}
	return values
}

// timeGet reads a key, and returns the whole seconds since the cluster's start.
func (p *pipeCluster) timeGet(t *testing.T, c *client.Client) (time.Duration, error) {
	_, err := c.Get(t.Context(), "pay", "k", client.ReadOptions{})
	return time.Since(p.began).Truncate(time.Second), err
}

func TestHedgesBackOff(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := &pipeCluster{queueTime: always(12 * time.Second)}
		if _, err := cluster.timeGet(t, cluster.start(t, client.Options{}, true)); err != nil {
			t.Fatal(err)
		}
		if dials, _ := cluster.counts(); !slices.Equal(dials, seconds(0, 1, 2, 4, 8)) {
			t.Errorf("dials at %v, want them at 0, 1, 2, 4 and 8 s", dials)
		}
	})
}

func TestReadAtBusyNodeKeepsOneConnection(t *testing.T) {
	for _, pings := range []bool{true, false} {
		bubble.Test(t, func(t *testing.T) {
			cluster := &pipeCluster{queueTime: always(10500 * time.Millisecond)}
			c := cluster.start(t, client.Options{}, pings)
			// The second read must find the first one's connection.
			for range 2 {
				took, err := cluster.timeGet(t, c)
				if _, open := cluster.counts(); err != nil || took != 10*time.Second || open != 1 {
					t.Errorf("pings %t: Get = %v after %v with %d connections, want success after 10s with 1",
						pings, err, took, open)
				}
			}
		})
	}
}

// Each read starts further attempts while it waits for its response. One of them dials the winner's endpoint.
func TestSlowResponseKeepsItsConnection(t *testing.T) {
	for _, endpoints := range [][]string{{"https://a"}, {"https://a", "https://b", "https://c"}} {
		for _, pings := range []bool{true, false} {
			bubble.Test(t, func(t *testing.T) {
				const responseTime = 1100 * time.Millisecond
				cluster := &pipeCluster{responseTime: responseTime, queueTime: func(number int, _ string) time.Duration {
					return time.Duration(min(number, 1)) * time.Second
				}}
				c := cluster.start(t, client.Options{Endpoints: endpoints}, pings)
				for i := range 5 {
					ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
					began := time.Now()
					_, err := c.Get(ctx, "pay", "k", client.ReadOptions{})
					cancel()
					took := time.Since(began).Truncate(100 * time.Millisecond)
					if err != nil || took != responseTime {
						t.Fatalf("%v, pings %t: Get %d = %v after %v, want success after %v",
							endpoints, pings, i, err, took, responseTime)
					}
					synctest.Wait()
				}
			})
		}
	}
}

func TestWatchAtBusyNodeKeepsItsHandshake(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := &pipeCluster{queueTime: always(10 * time.Second)}
		c := cluster.start(t, client.Options{}, true)
		err := firstError(c.Watch(t.Context(), "pay", client.WatchOptions{From: 5}))
		if took := time.Since(cluster.began); err != nil || took != 10*time.Second {
			t.Errorf("Watch = %v after %v, want an event after 10s", err, took)
		}
	})
}

func TestDeadEndpointLeavesAttemptsForBusyOnes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := &pipeCluster{queueTime: func(_ int, host string) time.Duration {
			if host == "a" {
				return refused
			}
			return 10 * time.Second
		}}
		c := cluster.start(t, client.Options{Endpoints: []string{"https://a", "https://b", "https://c"}}, true)
		took, err := cluster.timeGet(t, c)
		if _, open := cluster.counts(); err != nil || took != 10*time.Second || open != 1 {
			t.Errorf("Get = %v after %v with %d connections, want success after 10s with 1", err, took, open)
		}
	})
}

func TestReadPassesFrozenMembers(t *testing.T) {
	service := []string{"https://a"}
	five := []string{"https://a:1", "https://a:2", "https://a:3", "https://a:4", "https://a:5"}
	for _, c := range []struct {
		endpoints   []string
		frozenDials int
		want        time.Duration
	}{{service, 1, time.Second}, {service, 2, 2 * time.Second}, {five, 2, 2 * time.Second}, {five, 4, 8 * time.Second}} {
		bubble.Test(t, func(t *testing.T) {
			cluster := &pipeCluster{queueTime: frozenFor(c.frozenDials)}
			took, err := cluster.timeGet(t, cluster.start(t, client.Options{Endpoints: c.endpoints}, true))
			if _, open := cluster.counts(); err != nil || took != c.want || open != 1 {
				t.Errorf("%+v: Get = %v after %v with %d connections, want success with 1", c, err, took, open)
			}
		})
	}
}

func TestHandshakeTimesOutIfCallCannotHedge(t *testing.T) {
	for name, call := range map[string]func(context.Context, *client.Client) error{
		"last attempt": func(ctx context.Context, c *client.Client) error {
			return errorOf(c.Get(ctx, "pay", "k", client.ReadOptions{}))
		},
		"write": func(ctx context.Context, c *client.Client) error {
			return errorOf(c.Put(ctx, "pay", "k", nil, client.PutOptions{}))
		},
		"long poll": func(ctx context.Context, c *client.Client) error {
			return c.WaitKey(ctx, "pay", "k", 1, client.ReadOptions{})
		},
	} {
		bubble.Test(t, func(t *testing.T) {
			cluster := &pipeCluster{queueTime: always(frozen)}
			err := call(t.Context(), cluster.start(t, client.Options{Attempts: 1}, true))
			if took := time.Since(cluster.began); !errors.Is(err, context.DeadlineExceeded) || took != 5*time.Second {
				t.Errorf("%s = %v after %v, want a timeout after 5s", name, err, took)
			}
		})
	}
}

// A caller whose deadline is shorter than a handshake would otherwise never connect.
func TestDialOfExpiredReadServesNextRead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := &pipeCluster{queueTime: always(time.Second)}
		c := cluster.start(t, client.Options{}, true)
		for _, want := range []error{context.DeadlineExceeded, nil} {
			ctx, cancel := context.WithTimeout(t.Context(), 40*time.Millisecond)
			if _, err := c.Get(ctx, "pay", "k", client.ReadOptions{}); !errors.Is(err, want) {
				t.Errorf("Get = %v, want %v", err, want)
			}
			cancel()
			time.Sleep(2 * time.Second)
		}
	})
}
