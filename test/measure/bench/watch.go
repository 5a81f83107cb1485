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
	var previousStamp int64
	wantPadding := valueOfSize(size)[stampDigits:]
	return func(value []byte) {
		now := time.Since(watchStart)
		stamp, ok := parseStamp(value, wantPadding)
		if !ok || stamp <= previousStamp {
			d.recordFailure(fmt.Errorf("watch: wrong event %.40q", value))
			return
		}
		previousStamp = stamp
		if stamp >= d.since.Load() {
			d.recordSuccess(now - time.Duration(stamp))
			d.count.Add(1)
		}
	}
}

// parseStamp returns the timestamp at the start of a value. ok is false unless wantPadding follows a valid timestamp.
func parseStamp(value, wantPadding []byte) (stamp int64, ok bool) {
	if len(value) < stampDigits {
		return 0, false
	}
	stamp, err := strconv.ParseInt(string(value[:stampDigits]), 10, 64)
	return stamp, err == nil && bytes.HasPrefix(value[stampDigits:], wantPadding)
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

// open starts a watch on each client, maxConcurrentDials at a time, and returns once all are established.
func (l watchLoad) open(ctx context.Context, clients []client, received *deliveries, watching *sync.WaitGroup) error {
	for group := range slices.Chunk(clients, maxConcurrentDials) {
		opened := make(chan error, len(group))
		for _, c := range group {
			watching.Go(func() { l.runWatcher(ctx, c, received, opened) })
		}
		for range group {
			if err := <-opened; err != nil {
				return err
			}
		}
	}
	return nil
}

// runWatcher runs one watch. It sends one result to opened: nil once the watch is established, or its error if it
// ends first. A watch that ends before ctx counts as a failure.
func (l watchLoad) runWatcher(ctx context.Context, c client, received *deliveries, opened chan<- error) {
	var once sync.Once
	onEstablished := func() { once.Do(func() { opened <- nil }) }
	cause := c.watch(ctx, "w/", onEstablished, received.receiver(l.size))
	err := errors.Join(errors.New("a watch ended"), cause)
	once.Do(func() { opened <- err })
	if ctx.Err() == nil {
		received.recordFailure(err)
	}
}

// run measures the latency from the start of each write to its delivery at each watcher. A missing event counts
// as a failure.
func (l watchLoad) run(ctx context.Context, d deployment, p plan) (m measurement, err error) {
	clients, err := connectAll(d, l.watchers, allMembers)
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
	m.Took = max(p.duration, time.Since(began))
	m.CPU = after - before
	m.Resident = resident
	// Every watcher must get every write, so any shortfall counts as failed.
	m.Failed = max(m.Failed, int64(writes*l.watchers)-m.Operations)
	m.failure = errors.Join(m.failure, deliveryErr)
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
	r, err := f.open(ctx, d, p, allMembers)
	if err != nil {
		return m, err
	}
	defer r.close()
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l := watchLoad{rate: 10, size: 1 << 10}
	received := deliveries{tally: r.served}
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
	deliveryErr := received.awaitCount(ctx, writes*r.options.readers)
	received.mu.Lock()
	defer received.mu.Unlock()
	m = received.summary()
	m.Took = time.Since(began)
	m.Idle = r.idleMemory
	m.Readers = r.options.readers
	m.Resident, err = d.processes().resident()
	return m, errors.Join(err, deliveryErr)
}
