package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	goclient "github.com/conclave-dev/conclave/pkg/client"
)

// reconnect is a workload that kills the follower on which all readers wait. The readers then reconnect to the
// other two members at once. Each reader has its own pkg/client.
type reconnect struct {
	fleet fleet
	// handshakeOnly makes each reader close its new connection after the TLS handshake. This is the baseline:
	// the cost of the handshakes alone.
	handshakeOnly bool
}

// reconnectDelay is how long a reader waits after a failure.
const reconnectDelay = 100 * time.Millisecond

// reconnectRun is the state that the readers of one round share.
type reconnectRun struct {
	fleet *fleetRun
	// victim is the member that gets killed.
	victim int
	log    io.Writer
	// reconnected counts the readers that a surviving member has served, and servedAt holds each reader's time.
	reconnected atomic.Int64
	servedAt    []time.Time
	// dials counts the readers' dials to the survivors. The dead victim refuses a dial at no cost.
	dials atomic.Int64
	// killedAt is nil until the victim is killed.
	killedAt atomic.Pointer[time.Time]
	// firstReads is a semaphore for the readers' first connections.
	firstReads chan struct{}
	logFailure sync.Once
}

// run measures the time from the kill until the last reader has confirmed its document at a survivor.
func (l reconnect) run(ctx context.Context, d deployment, p plan) (m measurement, err error) {
	leader, err := d.leader(ctx)
	if err != nil {
		return m, err
	}
	ours := d.(*conclaveCluster)
	victim := (leader + 1) % clusterSize
	readers, err := l.fleet.open(ctx, d, p, victim)
	if err != nil {
		return m, err
	}
	defer readers.close()
	var polling sync.WaitGroup
	defer polling.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &reconnectRun{
		fleet:      readers,
		firstReads: make(chan struct{}, maxConcurrentDials),
		victim:     victim,
		log:        p.log,
		servedAt:   make([]time.Time, len(readers.clients)),
	}
	for number, c := range readers.clients {
		if l.handshakeOnly {
			polling.Go(func() { r.repeatHandshake(ctx, number, c) })
			continue
		}
		store, err := r.newStoreClient(number)
		if err != nil {
			return m, err
		}
		polling.Go(func() { r.follow(ctx, number, store) })
	}

	// Wait until every reader polls the victim. A reader that has already reconnected lost its poll before the
	// kill, which would spoil the measurement.
	if _, err := readers.awaitReaders(ctx, &r.reconnected); err != nil || r.reconnected.Load() > 0 {
		return m, errors.Join(errors.New("not all readers wait before the kill"), err)
	}
	before, errBefore := ours.status(ctx, leader)
	began := time.Now()
	r.killedAt.Store(&began)
	ours.servers[victim].kill()
	if err := r.writeUntilReconnected(ctx); err != nil {
		return m, err
	}
	if !l.handshakeOnly {
		var noneEnded atomic.Int64 // Every reader must poll again.
		_, err = readers.awaitReaders(ctx, &noneEnded)
	}
	after, errAfter := ours.status(ctx, leader)

	m = readers.served.summary()
	m.Last = slices.MaxFunc(r.servedAt, time.Time.Compare).Sub(began)
	m.Took = m.Last
	m.DialsPerReader = float64(r.dials.Load()) / float64(len(readers.clients))
	m.Elections = float64(after.Term - before.Term)
	return m, errors.Join(err, errBefore, errAfter)
}

// writeUntilReconnected writes an unrelated key until all readers have reconnected. These writes must succeed.
func (r *reconnectRun) writeUntilReconnected(ctx context.Context) error {
	for r.reconnected.Load() < int64(len(r.fleet.clients)) {
		if ctx.Err() != nil {
			return fmt.Errorf("%d of %d readers have reconnected: %w", r.reconnected.Load(), len(r.fleet.clients), ctx.Err())
		}
		if err := r.fleet.writer.put(ctx, "beside", []byte(time.Now().String())); err != nil {
			r.fleet.served.recordFailure(err)
		}
		time.Sleep(10 * time.Millisecond)
	}
	return nil
}

// newStoreClient returns the client of one reader. It starts at the victim, and half of the readers fail over to each
// surviving member.
func (r *reconnectRun) newStoreClient(number int) (*goclient.Client, error) {
	servers := r.fleet.cluster.processes()
	var endpoints []string
	for _, member := range []int{r.victim, r.survivor(number), r.survivor(number + 1)} {
		endpoints = append(endpoints, "https://"+servers.https[member])
	}
	transport := &http.Transport{DialContext: r.dial}
	files := goclient.TLSFiles{CA: filepath.Join(servers.dir, "tls.crt")}
	if err := files.SecureWith(transport, r.readFile); err != nil {
		return nil, err
	}
	return goclient.New(goclient.Options{
		Endpoints:  endpoints,
		HTTPClient: &http.Client{Transport: transport},
		Token:      servers.credentials.tokens[number],
	})
}

// dial opens and counts a reader's connection.
func (r *reconnectRun) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if address != r.fleet.cluster.processes().https[r.victim] {
		// A reader that moved early wouldn't notice the kill.
		if r.killedAt.Load() == nil {
			return nil, errors.New("only the victim serves readers before the kill")
		}
		r.dials.Add(1)
	}
	conn, err := goclient.NewDialer().DialContext(ctx, network, address)
	r.checkFileLimit(err)
	return conn, err
}

// readFile reads the CA file, as a reader does before each dial.
func (r *reconnectRun) readFile(name string) ([]byte, error) {
	content, err := os.ReadFile(name)
	r.checkFileLimit(err)
	return content, err
}

// checkFileLimit counts a lack of open files as a failure. The limit would otherwise spare the survivors some dials,
// and improve the result.
func (r *reconnectRun) checkFileLimit(err error) {
	if errors.Is(err, syscall.EMFILE) {
		r.fleet.served.recordFailure(fmt.Errorf("%w; raise the limit of open files, or use --readers", err))
	}
}

func (r *reconnectRun) survivor(number int) int { return (r.victim + 1 + number%2) % clusterSize }

// follow polls the document until ctx ends, as Client.Follow and the agent do. The reader has reconnected when a
// read succeeds after the kill. It then keeps polling, so that the survivors keep carrying the load.
func (r *reconnectRun) follow(ctx context.Context, number int, c *goclient.Client) {
	defer c.Close()
	options := goclient.RenderOptions{Prefix: samplePrefix}
	verdict := goclient.Verdict{ETag: r.fleet.doc.etag}
	// The first read waits for its turn, because the victim isn't meant to be overloaded.
	r.firstReads <- struct{}{}
	_, err := c.Report(ctx, namespace, options, verdict)
	<-r.firstReads
	for ctx.Err() == nil {
		read := c.Poll
		if err != nil {
			r.logFailure.Do(func() { fmt.Fprintln(r.log, "F4: the first read that is repeated:", err) })
			time.Sleep(reconnectDelay)
			read = c.Report // Unlike a poll, it succeeds as soon as a member responds.
		}
		var document *goclient.Document
		document, err = read(ctx, namespace, options, verdict)
		if err != nil || r.killedAt.Load() == nil || !r.servedAt[number].IsZero() {
			continue
		}
		if document.ETag != verdict.ETag {
			r.fleet.served.recordFailure(fmt.Errorf("a reader got the ETag %s, want %s", document.ETag, verdict.ETag))
		}
		r.markReconnected(number)
	}
}

// repeatHandshake is the baseline's reader. When its poll fails, it completes one handshake with a survivor.
func (r *reconnectRun) repeatHandshake(ctx context.Context, number int, c *httpClient) {
	_ = c.poll(ctx, r.fleet.doc) // The poll fails when the victim is killed.
	servers := r.fleet.cluster.processes()
	dialer := tls.Dialer{Config: servers.credentials.client}
	for ctx.Err() == nil {
		conn, err := dialer.DialContext(ctx, "tcp", servers.https[r.survivor(number)])
		if err == nil {
			_ = conn.Close() // Nothing was sent.
			r.markReconnected(number)
			return
		}
		time.Sleep(reconnectDelay)
	}
}

func (r *reconnectRun) markReconnected(number int) {
	r.servedAt[number] = time.Now()
	if killedAt := r.killedAt.Load(); killedAt != nil {
		r.fleet.served.recordSuccess(time.Since(*killedAt))
	}
	r.reconnected.Add(1)
}
