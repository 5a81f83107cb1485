//go:build linux

package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

const (
	fleetSize = 3000
	// rampUp is the time over which the fleet connects, before a scene begins.
	rampUp = 10 * time.Second
	// sceneRequestTimeout limits a request, a dial and a TLS handshake.
	sceneRequestTimeout = 10 * time.Second
	// maxLineBytes limits a line of a watch. etcd puts many events into one line for a watcher that lags.
	maxLineBytes = 8 << 20

	// Each watcher follows all watchedKeys keys below watchedPrefix. A long poll follows only one of them, because a
	// change costs a member three to four times as much for a long poll as for a watch.
	watchedPrefix = "app/"
	watchedKeys   = 4
	unwatchedKey  = "other"

	// fleetURL only names the host for TLS. The fleet's dialer chooses the member.
	fleetURL = "https://" + clientIP
)

// watchedKey returns the watched keys in turn.
func watchedKey(number int) string {
	return fmt.Sprint(watchedPrefix, number%watchedKeys)
}

var errNoEndpoint = errors.New("the Service has no endpoint")

// A fleet is many readers that wait for changes, each on its own TLS connection through the Service.
type fleet struct {
	lab   *lab
	store sceneSystem
	roots *x509.CertPool
	// at holds the counts of each member's readers. The map itself never changes.
	at    map[*member]*readerCounts
	dials atomic.Int64
}

// readerCounts counts the watches or long polls at one member.
type readerCounts struct {
	open  atomic.Int64
	ended atomic.Int64
}

func newFleet(l *lab, store sceneSystem, roots *x509.CertPool) *fleet {
	f := &fleet{lab: l, store: store, roots: roots, at: map[*member]*readerCounts{}}
	for _, m := range l.members {
		f.at[m] = &readerCounts{}
	}
	return f
}

// start starts the readers, and returns when all are open.
func (f *fleet) start(ctx context.Context, longPolls bool) error {
	for i := range fleetSize {
		go func() {
			sleep(ctx, rand.N(rampUp))
			if longPolls {
				f.longPoll(ctx, watchedKey(i))
			} else {
				f.watch(ctx)
			}
		}()
	}
	if !await(ctx, setupTimeout, f.isAllOpen) {
		return fmt.Errorf("only %d of %d readers connected; use an idle machine, and allow %d open files",
			f.openAt(f.lab.members), fleetSize, 2*fleetSize)
	}
	return nil
}

func (f *fleet) openAt(members []*member) int64 {
	var sum int64
	for _, m := range members {
		sum += f.at[m].open.Load()
	}
	return sum
}

func (f *fleet) isAllOpen() bool {
	return f.openAt(f.lab.members) == fleetSize
}

func (f *fleet) resetCounts() {
	f.dials.Store(0)
	for _, readers := range f.at {
		readers.ended.Store(0)
	}
}

// newSceneTransport returns a transport that trusts roots. The quotas are sized for the cost of its key exchange.
func newSceneTransport(roots *x509.CertPool) *http.Transport {
	return &http.Transport{
		DialContext:         (&net.Dialer{Timeout: sceneRequestTimeout}).DialContext,
		TLSClientConfig:     &tls.Config{RootCAs: roots, CurvePreferences: []tls.CurveID{tls.X25519}},
		TLSHandshakeTimeout: sceneRequestTimeout,
	}
}

// newServiceTransport returns a transport that sends each new connection to a random endpoint of the Service.
func (f *fleet) newServiceTransport() *http.Transport {
	transport := newSceneTransport(f.roots)
	dial := transport.DialContext
	transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
		m := f.lab.service.pick()
		if m == nil {
			return nil, errNoEndpoint
		}
		f.dials.Add(1)
		return dial(ctx, network, m.address(tlsPort))
	}
	return transport
}

// readersAt returns the counts of the member at the other end of a connection.
func (f *fleet) readersAt(conn net.Conn) *readerCounts {
	for m, readers := range f.at {
		if conn.RemoteAddr().String() == m.address(tlsPort) {
			return readers
		}
	}
	return nil
}

// A presence counts one reader as open at one member, or at none. Only the reader's goroutine uses it.
type presence struct {
	at *readerCounts
}

// enter counts the reader as open, unless it is already.
func (p *presence) enter(readers *readerCounts) {
	if p.at == nil {
		p.at = readers
		readers.open.Add(1)
	}
}

// leave counts the reader as ended, if it was open.
func (p *presence) leave() {
	if p.at != nil {
		p.at.open.Add(-1)
		p.at.ended.Add(1)
		p.at = nil
	}
}

// reconnectDelay returns a reader's pause after a failure, unless the member has asked for another.
func reconnectDelay() time.Duration {
	return time.Second + rand.N(2*time.Second)
}

// watch keeps one watch open until ctx ends. It is open from the response's header to the end of its body.
func (f *fleet) watch(ctx context.Context) {
	transport := f.newServiceTransport()
	transport.DisableKeepAlives = true
	client := &http.Client{Transport: transport}
	stream := f.store.newFleetStream()
	for ctx.Err() == nil {
		sleep(ctx, f.readWatch(ctx, client, stream))
	}
}

// readWatch reads one connection's events, and returns the delay before the next connection.
func (f *fleet) readWatch(ctx context.Context, c *http.Client, stream fleetStream) time.Duration {
	delay := reconnectDelay()
	var readers *readerCounts
	trace := &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) { readers = f.readersAt(info.Conn) }}
	incoming, err := stream.request().open(httptrace.WithClientTrace(ctx, trace), c)
	if err != nil {
		return delay
	}
	defer incoming.Body.Close()
	if incoming.StatusCode != http.StatusOK {
		return delay
	}
	var reader presence
	reader.enter(readers)
	defer reader.leave()
	lines := bufio.NewScanner(incoming.Body)
	lines.Buffer(nil, maxLineBytes)
	for lines.Scan() {
		if asked, ok := stream.consume(lines.Text()); ok {
			delay = asked
		}
	}
	return delay
}

// longPoll repeats a long poll for a key of Conclave until ctx ends. The reader is open while
// it polls on one connection. It ends when a poll fails, or when it loses that connection.
func (f *fleet) longPoll(ctx context.Context, key string) {
	client := &http.Client{Timeout: pollWait + sceneRequestTimeout, Transport: f.newServiceTransport()}
	var reader presence
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		if !info.Reused {
			reader.leave()
		}
		reader.enter(f.readersAt(info.Conn))
	}})
	keyURL := conclaveKeyURL(fleetURL, key)
	poll := request{url: keyURL} // The first request only fetches an ETag.
	for ctx.Err() == nil {
		incoming, err := poll.open(ctx, client)
		if err == nil {
			_, err = io.Copy(io.Discard, incoming.Body)
			_ = incoming.Body.Close() // The copy has reported any error.
		}
		if err != nil || incoming.StatusCode >= http.StatusBadRequest {
			reader.leave()
			sleep(ctx, reconnectDelay())
			continue
		}
		if incoming.Close {
			reader.leave()
		}
		if incoming.StatusCode == http.StatusOK {
			poll.url = keyURL + "?wait=" + pollWait.String()
			poll.header = http.Header{"If-None-Match": {incoming.Header.Get("ETag")}}
		}
	}
}
