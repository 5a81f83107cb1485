package barrier

import (
	"context"
	"runtime"
	"sync"
	"time"
)

// gatherLongest is how long a batch waits for the previous barrier. Between distant
// members a barrier takes much longer, so barriers then overlap.
const gatherLongest = 10 * time.Millisecond

const (
	// crowd is the batch size from which the next barrier waits for more reads. Each
	// barrier is work for all members.
	crowd = 16
	// crowdLongest limits that wait.
	crowdLongest = time.Millisecond
)

// Batcher lets linear reads share barriers. Reads that arrive during one barrier
// form a batch and share the next, which starts after each of them did.
type Batcher struct {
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
	// timeout is how long it may take, and readers how many wait for it.
	timeout time.Duration
	readers int
	// soon is closed when the barrier is over or has taken gatherLongest.
	soon chan struct{}
}

// Await waits for the barrier or the end of ctx. It first waits on one channel, which
// is cheaper than a select and usually enough.
func (b *Batch) Await(ctx context.Context, hedge Hedge) error {
	<-b.soon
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
func (r *Batcher) Join(timeout time.Duration) *Batch {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next == nil {
		r.next = &Batch{Pending: Pending{Done: make(chan struct{})}, timeout: timeout, soon: make(chan struct{})}
	}
	if r.next.timeout != timeout {
		return nil
	}
	if !r.running {
		r.running = true
		go r.run()
	}
	r.next.readers++
	return r.next
}

// run passes barriers until no read is waiting.
func (r *Batcher) run() {
	for pause, more := time.Duration(0), true; more; {
		time.Sleep(pause)
		pause, more = r.passNext()
	}
}

// passNext passes the next barrier. It reports whether to go on, and after what pause.
func (r *Batcher) passNext() (pause time.Duration, more bool) {
	runtime.Gosched() // Let runnable reads join first.
	r.mu.Lock()
	batch := r.next
	r.next, r.running = nil, batch != nil
	r.mu.Unlock()
	if batch == nil {
		return 0, false
	}
	ctx, cancel := context.WithTimeout(context.Background(), batch.timeout)
	defer cancel()
	late := time.AfterFunc(gatherLongest, func() {
		close(batch.soon)
		r.run()
	})
	began := time.Now()
	batch.Err = r.Barrier(ctx)
	close(batch.Done)
	if !late.Stop() {
		return 0, false // The other goroutine goes on.
	}
	close(batch.soon)
	if batch.readers >= crowd {
		pause = min(time.Since(began)/2, crowdLongest)
	}
	return pause, true
}

// Hedge lets a read do other work while its barrier is slow; see config.Hedge.
type Hedge interface {
	Await(ctx context.Context, barrierDone <-chan struct{}) error
}
