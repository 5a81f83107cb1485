package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// reconnect is a workload that kills the follower on which all readers wait. The readers then reconnect to the
// other two members at once.
type reconnect struct {
	fleet
	// handshakeOnly makes each reader close its new connection after the TLS handshake. This is the baseline:
	// the cost of the handshakes alone.
	handshakeOnly bool
}

// run measures the time from the kill until the last reader has the document again.
func (l reconnect) run(ctx context.Context, d deployment, p plan) (m measurement, err error) {
	leader, err := d.leader(ctx)
	if err != nil {
		return m, err
	}
	ours, victim := d.(*conclaveCluster), (leader+1)%clusterSize
	r, err := l.open(ctx, d, p, victim)
	if err != nil {
		return m, err
	}
	defer r.close()
	var polling sync.WaitGroup
	defer polling.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// reconnected counts the readers that a surviving member has served, and failedPolls their later failures.
	// awaitReaders takes a count of readers not to wait for. noneEnded stays 0, to make it wait for all.
	var reconnected, failedPolls, noneEnded atomic.Int64
	arrived := make([]time.Time, r.readers)
	for i, c := range r.clients {
		polling.Go(func() {
			_ = c.poll(ctx, r.doc) // The poll fails when the member is killed.
			// Half of the readers go to each surviving member.
			next := l.connectUntilServed(ctx, r, i, (victim+1+i%2)%clusterSize)
			defer func() { next.close() }()
			arrived[i] = time.Now()
			// Count the reader once. Unless only handshakes are measured, it then polls again, as a real reader
			// would, so that the survivors keep carrying the load.
			for reconnected.Add(1); !l.handshakeOnly; time.Sleep(100 * time.Millisecond) {
				err := next.poll(ctx, r.doc)
				if err == nil || ctx.Err() != nil {
					return
				}
				if failedPolls.Add(1) == 1 {
					fmt.Fprintln(p.log, "F4: the first poll that is repeated:", err)
				}
				// A reader dials only once, so it needs a new client after a lost connection.
				next.close()
				next = l.connectUntilServed(ctx, r, i, (victim+1+i%2)%clusterSize)
			}
		})
	}
	// Wait until every reader polls the victim. A reader that has already reconnected lost its poll before the
	// kill, which would spoil the measurement.
	if _, err := r.awaitReaders(ctx, &reconnected); err != nil || reconnected.Load() > 0 {
		return m, errors.Join(errors.New("not all readers wait before the kill"), err)
	}
	before, errBefore := ours.status(ctx, leader)
	began := time.Now()
	ours.servers[victim].kill()
	// Writes to an unrelated key must keep succeeding while the readers reconnect.
	for ; reconnected.Load() < int64(r.readers); time.Sleep(10 * time.Millisecond) {
		if err := r.writer.put(ctx, "beside", []byte(time.Now().String())); err != nil {
			r.served.recordFailure(err)
		}
	}
	if !l.handshakeOnly {
		_, err = r.awaitReaders(ctx, &noneEnded)
	}
	after, errAfter := ours.status(ctx, leader)
	m = r.served.summary()
	m.Last, m.Elections = slices.MaxFunc(arrived, time.Time.Compare).Sub(began), float64(after.Term-before.Term)
	m.Took = m.Last
	return m, errors.Join(err, errBefore, errAfter)
}

// connectUntilServed connects a reader to a member and fetches the document, or with handshakeOnly just
// completes the handshake. It retries until it succeeds or ctx ends, and returns the last client.
func (l reconnect) connectUntilServed(ctx context.Context, r *fleetRun, number, member int) *httpClient {
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		c := r.reader(number, member, nil /* no limit on concurrent handshakes */)
		if l.handshakeOnly {
			if conn, err := c.transport.DialTLSContext(ctx, "tcp", r.cluster.processes().https[member]); err == nil {
				r.served.recordSuccess(time.Since(began))
				_ = conn.Close() // nothing was sent
				return c
			}
		} else if _, err := c.do(ctx, http.MethodGet, c.base+r.doc.path, "", nil, ""); err == nil {
			r.verify(c, time.Since(began), nil)
			return c
		}
		if c.close(); ctx.Err() != nil {
			return c
		}
	}
}
