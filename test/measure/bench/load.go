package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Latencies are recorded in microseconds, with three significant digits.
const (
	maxLatency    = int64(time.Minute / time.Microsecond)
	latencyDigits = 3
)

// opTimeout is the timeout of one operation.
const opTimeout = 30 * time.Second

// operation is the request that a worker repeats.
type operation func(ctx context.Context, c client, random *rand.Rand) error

// measurement holds one system's results in one round.
type measurement struct {
	// Operations counts the successful operations, and Failed the others.
	Operations, Failed int64
	// Took is the duration of the measured load.
	Took time.Duration
	// P50 and P99 are latencies in microseconds.
	P50, P99 int64
	// latencies holds all latencies.
	latencies *hdrhistogram.Histogram
	// CPU is the servers' total CPU time, and ClientCPU this program's during turns.
	CPU, ClientCPU time.Duration
	// Resident is the servers' resident memory in bytes, at the end or while the readers wait.
	Resident int64
	// Restarted is their memory after a restart, and RestartPeak its peak since that restart.
	Restarted, RestartPeak int64
	// Idle is their memory before the readers connect.
	Idle int64
	// Readers is the number of readers that the servers accepted.
	Readers int
	// Elections is by how much the Raft term rose.
	Elections float64
	// DialsPerReader is the mean number of dials with which a reader reconnected.
	DialsPerReader float64
	// Last is the time from a write or kill until the last waiting reader has its reply.
	Last time.Duration
	// Renders and Compressions are the highest counts of any node.
	Renders, Compressions float64
	// SentBytes and PlainBytes are a document's size on the wire and uncompressed.
	SentBytes, PlainBytes int
	// failure is one of the failures.
	failure error
}

// throughput returns the operations per second.
func (m measurement) throughput() float64 { return float64(m.Operations) / m.Took.Seconds() }

// cpuPerThousand is the servers' CPU time for 1,000 operations, in seconds.
func (m measurement) cpuPerThousand() float64 {
	return m.CPU.Seconds() / max(1, float64(m.Operations)) * 1000
}

// load runs one worker for each client, for a fixed time. All workers repeat the same operation.
type load struct {
	clients []client
	do      operation
	// The workers run unmeasured for warmUp, and are then measured for duration.
	warmUp, duration time.Duration
	// rate is the total number of operations started each second, or 0 for no limit. With a rate, latency counts
	// from an operation's scheduled start. If a stalled server makes a worker start 1 s late, that second is
	// part of the latency (this avoids coordinated omission).
	rate float64
	// onLatency, if not nil, is called with the latency of each measured operation.
	onLatency func(took time.Duration)
}

// tally accumulates the results of all workers of a load.
type tally struct {
	mu         sync.Mutex
	latencies  *hdrhistogram.Histogram
	operations int64
	failed     int64
	failure    error
}

// run runs the load against a cluster and measures it.
func (l load) run(ctx context.Context, d deployment) (measurement, error) {
	begin := time.Now().Add(l.warmUp)
	end := begin.Add(l.duration)
	// Let requests in flight finish, because cancelling a request closes its connection.
	ctx, cancel := context.WithDeadline(ctx, end.Add(opTimeout))
	defer cancel()
	done := newTally()
	var running sync.WaitGroup
	for i := range l.clients {
		running.Go(func() { l.work(ctx, i, done, begin, end) })
	}
	time.Sleep(time.Until(begin))
	before, err := d.processes().cpu()
	time.Sleep(time.Until(end))
	after, errAfter := d.processes().cpu()
	resident, errResident := d.processes().resident()
	running.Wait()
	m := done.summary()
	m.Took = l.duration
	m.CPU = after - before
	m.Resident = resident
	if m.Operations == 0 {
		return m, errors.Join(fmt.Errorf("no operation finished within %v", l.duration), m.failure)
	}
	return m, errors.Join(err, errAfter, errResident)
}

// work is one worker's loop. With a rate, it counts every operation scheduled between begin and end, even if it
// completes after end.
func (l load) work(ctx context.Context, number int, results *tally, begin, end time.Time) {
	random := rand.New(rand.NewPCG(uint64(number), 1)) // the same keys in each round
	var interval time.Duration
	due := begin.Add(-l.warmUp)
	if l.rate > 0 {
		interval = time.Duration(float64(time.Second) * float64(len(l.clients)) / l.rate)
		// Start at a random offset, so that the workers don't all send at the same moment.
		due = due.Add(time.Duration(random.Int64N(int64(interval))))
	}
	for {
		started := time.Now()
		if l.rate > 0 {
			started = due
			due = due.Add(interval)
		}
		if !started.Before(end) {
			return
		}
		time.Sleep(time.Until(started))
		limited, cancel := context.WithTimeout(ctx, opTimeout)
		err := l.do(limited, l.clients[number], random)
		cancel()
		finished := time.Now()
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			results.recordFailure(err)
			time.Sleep(time.Millisecond) // Don't spin: a member that is down refuses connections at once.
		case l.isMeasured(started, finished, begin, end):
			results.recordSuccess(finished.Sub(started))
			if l.onLatency != nil {
				l.onLatency(finished.Sub(started))
			}
		}
	}
}

// isMeasured reports whether an operation counts for the measurement that lasts from begin to end. With a rate, it
// must have been due after the warm-up. Without one, it must have finished during the measurement.
func (l load) isMeasured(started, finished, begin, end time.Time) bool {
	if l.rate > 0 {
		return !started.Before(begin)
	}
	return finished.After(begin) && !finished.After(end)
}

func newTally() *tally { return &tally{latencies: newHistogram()} }

func (t *tally) recordSuccess(took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.operations++
	record(t.latencies, took)
}

func (t *tally) recordFailure(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failed++
	t.failure = err
}

func (t *tally) summary() measurement {
	m := measurement{Operations: t.operations, Failed: t.failed, failure: t.failure}
	m.setLatencies(t.latencies)
	return m
}

// setLatencies sets the latencies and their quantiles.
func (m *measurement) setLatencies(h *hdrhistogram.Histogram) {
	m.latencies = h
	m.P50, m.P99 = h.ValueAtQuantile(50), h.ValueAtQuantile(99)
}

// newHistogram returns an empty latency histogram.
func newHistogram() *hdrhistogram.Histogram { return hdrhistogram.New(1, maxLatency, latencyDigits) }

// record adds a latency, clamped to the histogram's range.
func record(h *hdrhistogram.Histogram, took time.Duration) {
	_ = h.RecordValue(min(maxLatency, max(1, took.Microseconds()))) // it is within bounds
}
