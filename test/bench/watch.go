package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// watchLoad is a workload with many watchers of one prefix, and one writer.
type watchLoad struct {
	watchers int
	// The writer writes rate values a second, each of size bytes.
	rate, size int
}

// stampDigits is the length of the timestamp at the start of each written value, in nanoseconds since
// watchStart.
const stampDigits = 19

// watchStart is the epoch of the timestamps.
var watchStart = time.Now()

// deliveries records the events that all watchers receive. Its tally holds their latencies and failures.
type deliveries struct {
	*tally
	// since is when the measurement starts, in nanoseconds after watchStart. count is the number of events
	// received for writes from then on.
	since, count atomic.Int64
}

// receiver returns one watcher's callback, which computes each event's latency from the timestamp in its value.
// A malformed, repeated or reordered event counts as a failure.
func (d *deliveries) receiver(size int) func([]byte) {
	var last int64
	rest := valueOfSize(size)[stampDigits:]
	return func(value []byte) {
		now := time.Since(watchStart)
		stamp, err := strconv.ParseInt(string(value[:min(len(value), stampDigits)]), 10, 64)
		if err != nil || stamp <= last || len(value) < size || !bytes.Equal(value[stampDigits:size], rest) {
			d.recordFailure(fmt.Errorf("watch: wrong event %.40q", value))
			return
		}
		if last = stamp; stamp >= d.since.Load() {
			d.recordSuccess(now - time.Duration(stamp))
			d.count.Add(1)
		}
	}
}

// awaitCount waits until want events have arrived.
func (d *deliveries) awaitCount(ctx context.Context, want int) error {
	return await(ctx, opTimeout, "deliveries", func(context.Context) error {
		if got := d.count.Load(); got < int64(want) {
			return fmt.Errorf("got %d of %d", got, want)
		}
		return nil
	})
}

// open starts a watch on each client, maxConcurrentDials at a time, and returns once all are established. A
// watch that ends before ctx counts as a failure.
func (l watchLoad) open(ctx context.Context, clients []client, received *deliveries, watching *sync.WaitGroup) error {
	for group := range slices.Chunk(clients, maxConcurrentDials) {
		opened := make(chan error, len(group))
		for _, c := range group {
			watching.Go(func() {
				// Each watch sends one result to opened: nil once it is established, or its error if it ends
				// first.
				var once sync.Once
				report := func(err error) { once.Do(func() { opened <- err }) }
				err := errors.Join(errors.New("a watch ended"),
					c.watch(ctx, "w/", func() { report(nil) }, received.receiver(l.size)))
				if report(err); ctx.Err() == nil {
					received.recordFailure(err)
				}
			})
		}
		for range group {
			if err := <-opened; err != nil {
				return err
			}
		}
	}
	return nil
}

// run measures the latency from the start of each write to its delivery at each watcher. A missing event counts
// as a failure.
func (l watchLoad) run(ctx context.Context, d deployment, p plan) (m measurement, err error) {
	clients, err := connectAll(d, l.watchers, -1 /* all members */)
	if err != nil {
		return m, err
	}
	defer closeAll(clients)
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	received := deliveries{tally: newTally()}
	// Count no event during the warm-up.
	received.since.Store(math.MaxInt64)
	if err := l.open(ctx, clients, &received, &watching); err != nil {
		return m, err
	}
	writer, err := d.connect(0)
	if err != nil {
		return m, err
	}
	defer writer.close()
	if _, err := l.write(ctx, writer, p.warmUp); err != nil {
		return m, err
	}
	before, errBefore := d.processes().cpu()
	began := time.Now()
	received.since.Store(int64(began.Sub(watchStart)))
	if p.onWarm != nil {
		p.onWarm()
	}
	writes, err := l.write(ctx, writer, p.duration)
	if err != nil {
		return m, err
	}
	deliveryErr := received.awaitCount(ctx, writes*l.watchers)
	after, errAfter := d.processes().cpu()
	resident, errResident := d.processes().resident()
	received.mu.Lock()
	defer received.mu.Unlock()
	m = received.summary()
	m.Took, m.CPU, m.Resident = max(p.duration, time.Since(began)), after-before, resident
	// Every watcher must get every write, so any shortfall counts as failed.
	m.Failed, m.failure = max(m.Failed, int64(writes*l.watchers)-m.Operations), errors.Join(m.failure, deliveryErr)
	return m, errors.Join(errBefore, errAfter, errResident)
}

// write writes stamped values at the load's rate.
func (l watchLoad) write(ctx context.Context, c client, duration time.Duration) (writes int, err error) {
	value := valueOfSize(l.size)
	interval := time.Second / time.Duration(l.rate)
	began := time.Now()
	for due := began; due.Before(began.Add(duration)); due = due.Add(interval) {
		time.Sleep(time.Until(due))
		copy(value, fmt.Appendf(nil, "%0*d", stampDigits, time.Since(watchStart).Nanoseconds()))
		if err := c.put(ctx, "w/key", value); err != nil {
			return writes, err
		}
		writes++
	}
	return writes, nil
}

// watch is a variant of the fleet workload, in which each reader opens a watch instead of a long poll. It
// measures the servers' memory after ten events have reached every reader.
func (f fleet) watch(ctx context.Context, d deployment, p plan) (m measurement, err error) {
	r, err := f.open(ctx, d, p, -1 /* all members */)
	if err != nil {
		return m, err
	}
	defer r.close()
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l, received := watchLoad{rate: 10, size: 1 << 10}, deliveries{tally: r.served}
	var clients []client
	for _, c := range r.clients {
		clients = append(clients, c)
	}
	if err := l.open(ctx, clients, &received, &watching); err != nil {
		return m, err
	}
	began := time.Now()
	writes, err := l.write(ctx, r.writer, time.Second)
	if err != nil {
		return m, err
	}
	deliveryErr := received.awaitCount(ctx, writes*r.readers)
	received.mu.Lock()
	defer received.mu.Unlock()
	m = received.summary()
	m.Took, m.Idle, m.Readers = time.Since(began), r.idleMemory, r.readers
	m.Resident, err = d.processes().resident()
	return m, errors.Join(err, deliveryErr)
}
