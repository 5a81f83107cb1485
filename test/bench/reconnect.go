package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// reconnect is a workload that kills the follower on which all readers wait. The readers then reconnect to the
// other two members at once.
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
	fleet         *fleetRun
	handshakeOnly bool
	// victim is the member that gets killed.
	victim int
	log    io.Writer
	// reconnected counts the readers that a surviving member has served, and servedAt holds each reader's time.
	reconnected atomic.Int64
	servedAt    []time.Time
	// failedPolls counts the polls that failed at a surviving member.
	failedPolls atomic.Int64
}

// run measures the time from the kill until the last reader has the document again.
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
		fleet:         readers,
		handshakeOnly: l.handshakeOnly,
		victim:        victim,
		log:           p.log,
		servedAt:      make([]time.Time, len(readers.clients)),
	}
	for number, c := range readers.clients {
		polling.Go(func() {
			_ = c.poll(ctx, readers.doc) // The poll fails when the victim is killed.
			r.moveToSurvivor(ctx, number)
		})
	}

	// Wait until every reader polls the victim. A reader that has already reconnected lost its poll before the
	// kill, which would spoil the measurement.
	if _, err := readers.awaitReaders(ctx, &r.reconnected); err != nil || r.reconnected.Load() > 0 {
		return m, errors.Join(errors.New("not all readers wait before the kill"), err)
	}
	before, errBefore := ours.status(ctx, leader)
	began := time.Now()
	ours.servers[victim].kill()
	r.writeUntilReconnected(ctx)
	if !l.handshakeOnly {
		var noneEnded atomic.Int64 // Every reader must poll again.
		_, err = readers.awaitReaders(ctx, &noneEnded)
	}
	after, errAfter := ours.status(ctx, leader)

	m = readers.served.summary()
	m.Last = slices.MaxFunc(r.servedAt, time.Time.Compare).Sub(began)
	m.Took = m.Last
	m.Elections = float64(after.Term - before.Term)
	return m, errors.Join(err, errBefore, errAfter)
}

// writeUntilReconnected writes an unrelated key until all readers have reconnected. These writes must succeed.
func (r *reconnectRun) writeUntilReconnected(ctx context.Context) {
	for r.reconnected.Load() < int64(len(r.fleet.clients)) {
		if err := r.fleet.writer.put(ctx, "beside", []byte(time.Now().String())); err != nil {
			r.fleet.served.recordFailure(err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// moveToSurvivor reconnects a reader that has lost its poll. Half of the readers go to each surviving member.
func (r *reconnectRun) moveToSurvivor(ctx context.Context, number int) {
	survivor := (r.victim + 1 + number%2) % clusterSize
	c := r.connectUntilServed(ctx, number, survivor)
	defer func() { c.close() }()
	r.servedAt[number] = time.Now()
	r.reconnected.Add(1)
	if r.handshakeOnly {
		return
	}
	// Poll again, as a real reader would, so that the survivors keep carrying the load.
	for {
		err := c.poll(ctx, r.fleet.doc)
		if err == nil || ctx.Err() != nil {
			return
		}
		failures := r.failedPolls.Add(1)
		if failures == 1 {
			fmt.Fprintln(r.log, "F4: the first poll that is repeated:", err)
		}
		// A reader dials only once, so it needs a new client after a lost connection.
		c.close()
		c = r.connectUntilServed(ctx, number, survivor)
		time.Sleep(reconnectDelay)
	}
}

// connectUntilServed repeats connect with new clients until it succeeds or ctx ends. It returns the last client.
func (r *reconnectRun) connectUntilServed(ctx context.Context, number, member int) *httpClient {
	began := time.Now()
	for {
		c := r.fleet.reader(number, member, nil /* no limit on concurrent handshakes */)
		if err := r.connect(ctx, c, member, began); err == nil {
			return c
		}
		c.close()
		if ctx.Err() != nil {
			return c
		}
		time.Sleep(reconnectDelay)
	}
}

// connect fetches the document, or with handshakeOnly just completes the handshake. If that succeeds, it records the
// time since began.
func (r *reconnectRun) connect(ctx context.Context, c *httpClient, member int, began time.Time) error {
	if r.handshakeOnly {
		conn, err := c.transport.DialTLSContext(ctx, "tcp", r.fleet.cluster.processes().https[member])
		if err != nil {
			return err
		}
		r.fleet.served.recordSuccess(time.Since(began))
		_ = conn.Close() // nothing was sent
		return nil
	}
	if _, err := c.do(ctx, http.MethodGet, c.base+r.fleet.doc.path, "", nil, ""); err != nil {
		return err
	}
	r.fleet.verify(c, time.Since(began), nil)
	return nil
}
