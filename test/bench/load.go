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

// Latencies are kept in microseconds, to three digits.
const (
	latencyMost   = int64(time.Minute / time.Microsecond)
	latencyDigits = 3
)

// opLimit bounds one operation. One that takes longer has failed.
const opLimit = 30 * time.Second

// operation is what a worker does again and again.
type operation func(ctx context.Context, c client, random *rand.Rand) error

// measurement is what one system did in one round.
type measurement struct {
	// Operations is how many were done, Failed how many weren't.
	Operations, Failed int64
	// Took is how long the load went on.
	Took time.Duration
	// P50, P99 and P999 are latencies in microseconds.
	P50, P99, P999 int64
	// CPU is what the servers used.
	CPU time.Duration
	// Resident is their memory at the end, or while a fleet waits, in bytes.
	Resident int64
	// Restarted is their memory after a restart, and RestartPeak the most that it took until then.
	Restarted, RestartPeak int64
	// Idle is their memory before a fleet connects, and Readers how many of it they hold.
	Idle    int64
	Readers int
	// Elections is by how much the Raft term rose.
	Elections float64
	// Last is the time from a write or kill until the last waiting reader has its reply.
	Last time.Duration
	// Renders and Compressions are the highest counts of any node.
	Renders, Compressions float64
	// SentBytes and PlainBytes are a document's size on the wire and uncompressed.
	SentBytes, PlainBytes int
	// failure is one of the failures.
	failure error
}

// throughput is in operations a second.
func (m measurement) throughput() float64 { return float64(m.Operations) / m.Took.Seconds() }

// cpuPerThousand is the servers' CPU time for 1,000 operations, in seconds.
func (m measurement) cpuPerThousand() float64 {
	return m.CPU.Seconds() / max(1, float64(m.Operations)) * 1000
}

// load is a number of workers that do one operation.
type load struct {
	clients []client
	do      operation
	// warm is how long the workers go on before they are measured, long how long
	// they are.
	warm, long time.Duration
	// rate is how many operations a second are begun by all workers together, 0 for
	// as many as they can. With a rate, a latency counts from when an operation
	// should have begun, however late it did.
	rate float64
	// each, if not nil, is told how long each operation took that is measured.
	each func(took time.Duration)
	// begun, if not nil, is called when the workers are warm.
	begun func()
}

// tally is what all workers of a load have done together.
type tally struct {
	mu         sync.Mutex
	latencies  *hdrhistogram.Histogram
	operations int64
	failed     int64
	failure    error
}

// run puts the load on a cluster.
func (l load) run(ctx context.Context, d deployment) (measurement, error) {
	begin := time.Now().Add(l.warm)
	end := begin.Add(l.long)
	// What is begun is finished: whoever breaks off requests has to connect anew.
	ctx, cancel := context.WithDeadline(ctx, end.Add(opLimit))
	defer cancel()
	done := newTally()
	var running sync.WaitGroup
	for i := range l.clients {
		running.Go(func() { l.work(ctx, i, done, begin, end) })
	}
	time.Sleep(time.Until(begin))
	if l.begun != nil {
		l.begun()
	}
	before, err := d.processes().cpu()
	time.Sleep(time.Until(end))
	after, errAfter := d.processes().cpu()
	resident, errResident := d.processes().resident()
	running.Wait()
	m := done.summary()
	m.Took, m.CPU, m.Resident = l.long, after-before, resident
	if m.Operations == 0 {
		return m, errors.Join(fmt.Errorf("no operation finished within %v", l.long), m.failure)
	}
	return m, errors.Join(err, errAfter, errResident)
}

// work is what one worker does until the end. With a rate, all that was due counts, however
// late it is done.
func (l load) work(ctx context.Context, number int, all *tally, begin, end time.Time) {
	random := rand.New(rand.NewPCG(uint64(number), 1)) // the same keys in each round
	var pause time.Duration
	due := begin.Add(-l.warm)
	if l.rate > 0 {
		pause = time.Duration(float64(time.Second) * float64(len(l.clients)) / l.rate)
		due = due.Add(time.Duration(random.Int64N(int64(pause))))
	}
	for {
		start := time.Now()
		if l.rate > 0 {
			start, due = due, due.Add(pause)
		}
		if !start.Before(end) {
			return
		}
		time.Sleep(time.Until(start))
		limited, cancel := context.WithTimeout(ctx, opLimit)
		err := l.do(limited, l.clients[number], random)
		cancel()
		done := time.Now()
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			all.fail(err)
			time.Sleep(time.Millisecond) // a member that is away refuses at once
		case l.rate > 0 && !start.Before(begin), l.rate == 0 && done.After(begin) && !done.After(end):
			all.note(done.Sub(start))
			if l.each != nil {
				l.each(done.Sub(start))
			}
		}
	}
}

func newTally() *tally { return &tally{latencies: newHistogram()} }

// note counts an operation that was done.
func (t *tally) note(took time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.operations++
	record(t.latencies, took)
}

// fail counts one that wasn't.
func (t *tally) fail(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failed, t.failure = t.failed+1, err
}

func (t *tally) summary() measurement {
	return measurement{
		Operations: t.operations, Failed: t.failed, failure: t.failure,
		P50: t.latencies.ValueAtQuantile(50), P99: t.latencies.ValueAtQuantile(99), P999: t.latencies.ValueAtQuantile(99.9),
	}
}

// newHistogram makes one for latencies.
func newHistogram() *hdrhistogram.Histogram { return hdrhistogram.New(1, latencyMost, latencyDigits) }

// record adds a latency. One beyond the histogram's bounds counts as the bound.
func record(h *hdrhistogram.Histogram, took time.Duration) {
	_ = h.RecordValue(min(latencyMost, max(1, took.Microseconds()))) // it is within bounds
}

// keyCount is how many keys the reads and writes of a workload spread over.
const keyCount = 10_000

// keyName is the name of one key. All names are of one length.
func keyName(number int) string { return fmt.Sprintf("k/%08d", number) }

// fill writes keys from a number on, in transactions of 100.
func fill(ctx context.Context, d deployment, first, count int, value []byte) error {
	const batch, writers = 100, 16
	clients, err := connectAll(d, writers, -1)
	if err != nil {
		return err
	}
	defer closeAll(clients)
	var (
		filling sync.WaitGroup
		errs    [writers]error
	)
	for i, c := range clients {
		filling.Go(func() {
			for at := first + i*batch; at < first+count && errs[i] == nil; at += writers * batch {
				keys := make([]pair, 0, batch)
				for number := at; number < min(at+batch, first+count); number++ {
					keys = append(keys, pair{keyName(number), string(value)})
				}
				errs[i] = c.putAll(ctx, keys)
			}
		})
	}
	filling.Wait()
	return errors.Join(errs[:]...)
}

// valueOf is a value of a size, of letters that need no escape in JSON.
func valueOf(size int) []byte {
	value := make([]byte, size)
	for i := range value {
		value[i] = 'a' + byte(i%26)
	}
	return value
}
