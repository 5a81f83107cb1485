package barrier

import (
	"context"
	"runtime"
	"sync"
	"time"
)

// maxBarrierWait is how long a batch waits for the previous barrier. Between distant
// members a barrier takes much longer, so barriers then overlap.
const maxBarrierWait = 10 * time.Millisecond

const (
	// largeBatchSize is the number of reads in a batch from which the next barrier waits for more reads, because
	// each barrier is work for all members.
	largeBatchSize = 16
	// maxBatchDelay limits that wait.
	maxBatchDelay = time.Millisecond
)

// Batcher lets linear reads share barriers. Reads that arrive during one barrier
// form a batch and share the next, which starts after each of them did.
type Batcher struct {
	// Barrier runs one read barrier: it returns once this member has applied all writes committed before the
	// call.
	Barrier func(context.Context) error

	mu sync.Mutex
	// next is the batch that new reads join, or nil.
	next *Batch
	// running is true while a goroutine will start the next batch.
	running bool
}

// Batch is one barrier and the reads that wait for it.
type Batch struct {
	Pending
	// timeout limits the barrier's duration.
	timeout time.Duration
	// readers counts the reads that joined the batch.
	readers int
	// doneOrSlow is closed when the barrier is over or has taken maxBarrierWait.
	doneOrSlow chan struct{}
}

// Await waits for the barrier or the end of ctx. It first waits on one channel, which
// is cheaper than a select and usually enough.
func (b *Batch) Await(ctx context.Context, hedge Hedge) error {
	<-b.doneOrSlow
	select {
	case <-b.Done:
		return b.Err
	default:
	}
	if hedge != nil {
		if err := hedge.Await(ctx, b.Done); err != nil {
			return err
		}
	}
	select {
	case <-b.Done:
		return b.Err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Join returns a batch whose barrier starts after the call. It returns nil if the open
// batch has another timeout.
func (b *Batcher) Join(timeout time.Duration) *Batch {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.next == nil {
		b.next = &Batch{Pending: Pending{Done: make(chan struct{})}, timeout: timeout, doneOrSlow: make(chan struct{})}
	}
	if b.next.timeout != timeout {
		return nil
	}
	if !b.running {
		b.running = true
		go b.run()
	}
	b.next.readers++
	return b.next
}

// run runs one barrier after another until no read is waiting.
func (b *Batcher) run() {
	for {
		delay, more := b.runNext()
		if !more {
			return
		}
		time.Sleep(delay)
	}
}

// runNext runs the next batch's barrier. It reports whether the caller should continue, and after what delay.
func (b *Batcher) runNext() (delay time.Duration, more bool) {
	runtime.Gosched() // Let runnable reads join first.
	b.mu.Lock()
	batch := b.next
	b.next = nil
	b.running = batch != nil
	b.mu.Unlock()
	if batch == nil {
		return 0, false
	}
	ctx, cancel := context.WithTimeout(context.Background(), batch.timeout)
	defer cancel()
	// If this barrier is slow, let its readers watch their contexts, and start the next batch without waiting.
	slowTimer := time.AfterFunc(maxBarrierWait, func() {
		close(batch.doneOrSlow)
		b.run()
	})
	began := time.Now()
	batch.Err = b.Barrier(ctx)
	close(batch.Done)
	if !slowTimer.Stop() {
		return 0, false // The timer has fired, and its goroutine runs the following batches.
	}
	close(batch.doneOrSlow)
	if batch.readers >= largeBatchSize {
		delay = min(time.Since(began)/2, maxBatchDelay)
	}
	return delay, true
}

// Hedge lets a read do other work while its barrier is slow; see config.Hedge.
type Hedge interface {
	Await(ctx context.Context, barrierDone <-chan struct{}) error
}
