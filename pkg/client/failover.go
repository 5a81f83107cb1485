package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// runningMax bounds the concurrent attempts of one call, including those that
	// still wait for the answer to a ping.
	runningMax = 8
	// copiesMax bounds the concurrent requests of a repeatable call.
	copiesMax = 3
	// A call starts another attempt after this much silence; see hedgeDelay.
	hedgeDelayMin = 50 * time.Millisecond
	hedgeDelayMax = time.Second
	// uploadBytesPerSecond is the upload speed that hedgeDelay allows for.
	uploadBytesPerSecond = 128 << 10
)

// A failover runs the attempts of one call. It starts with the preferred endpoint and
// moves on when an attempt fails or stays silent. A silent attempt keeps running, so a
// slow endpoint has the caller's whole deadline. The first success ends all others.
type failover[T any] struct {
	client *Client
	call   call
	// send makes one request. Its context ends when run returns.
	send func(ctx context.Context, endpoint string) (T, error)
	// discard, if not nil, releases a success that came second.
	discard func(T)
	// receiving is set by send whenever a part of a reply arrives.
	receiving atomic.Bool

	// permits holds a token for each request whose result hasn't been judged. A write
	// without an idempotency key has one permit, which only a rejection returns.
	permits chan struct{}
	results chan attempt[T]
	// running are the endpoints of the attempts under way, oldest first.
	running       []int
	next, started int
	// delay is the silence after which another attempt starts.
	delay time.Duration
	// failure is what the call returns unless an attempt succeeds.
	failure *Error
	// lastResponse is the last error that a node sent, or nil.
	lastResponse *Error
	// unknown is set if an attempt may have been applied. final is set once no further attempt may
	// start.
	unknown, final bool
}

// attempt is the result of asking one endpoint.
type attempt[T any] struct {
	endpoint int
	// sent is set if the attempt took a permit.
	sent    bool
	value   T
	failure *Error
}

// run returns the first success or an *Error. No attempt outlives it. If one endpoint may have
// applied a write, its outcome stays unknown even if the others reject their copies.
func (f *failover[T]) run(ctx context.Context) (value T, err error) {
	copies := 1
	if f.call.repeatable() {
		copies = copiesMax
	}
	f.permits, f.results = make(chan struct{}, copies), make(chan attempt[T], 1)
	f.next, f.delay = int(f.client.preferred.Load()), hedgeDelay(ctx, len(f.call.body))
	if f.call.staleIfError > 0 {
		f.delay = min(f.delay, fallbackHedgeDelay)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	// The first attempt runs on the caller's goroutine, because a handoff slows every
	// call measurably. If it stays silent, the timer's goroutine directs the others.
	at, ping := f.choose()
	var directing sync.WaitGroup
	directing.Add(1)
	silence := time.AfterFunc(f.delay, func() {
		defer directing.Done()
		value, err = f.finish(ctx, cancel, 0)
	})
	first := f.try(ctx, at, ping)
	if !silence.Stop() {
		f.results <- first
		directing.Wait()
		return value, err
	}
	if first.failure == nil {
		f.record(first)
		return first.value, nil
	}
	f.results <- first
	return f.finish(ctx, cancel, f.delay)
}

// finish runs the race, then cancels the remaining attempts and collects their results.
func (f *failover[T]) finish(ctx context.Context, cancel func(), firstCheck time.Duration) (T, error) {
	value, won := f.race(ctx, firstCheck)
	ended := ctx.Err()
	cancel()
	for range f.running {
		switch late := <-f.results; {
		case late.failure != nil:
			f.unknown = f.unknown || late.failure.Outcome == Unknown
		case !won:
			value, won = late.value, true
		case f.discard != nil:
			f.discard(late.value)
		}
	}
	if won {
		return value, nil
	}
	// A node's rejection says nothing about the one copy of a write that may have been applied.
	if f.failure.mayRetry(f.call) || (ended != nil && !f.unknown) {
		f.failure = preferResponse(f.lastResponse, f.failure, ended)
	}
	if f.unknown {
		f.failure.markUnknown()
	}
	return value, f.failure
}

// race starts attempts until one succeeds or the call has failed.
func (f *failover[T]) race(ctx context.Context, firstCheck time.Duration) (value T, won bool) {
	timer := time.NewTimer(firstCheck)
	defer timer.Stop()
	for pausing := false; ; {
		select {
		case <-ctx.Done():
			if f.failure != nil && pausing {
				return value, false // the last failure says more than the context's error
			}
			result := <-f.results
			return result.value, f.record(result)
		case <-timer.C:
			if pausing || f.stalled() {
				f.start(ctx)
			}
			pausing = false
			timer.Reset(f.delay)
		case result := <-f.results:
			if f.record(result) {
				return result.value, true
			}
			var pause time.Duration
			pause, pausing = f.judge(ctx, result)
			if pausing {
				timer.Reset(pause)
			}
		}
		if !pausing && f.lost() {
			return value, false
		}
	}
}

// hedgeDelay is an eighth of the time left, within bounds, plus time for the upload.
func hedgeDelay(ctx context.Context, bodyBytes int) time.Duration {
	left := writeTimeout
	if deadline, ok := ctx.Deadline(); ok {
		left = time.Until(deadline)
	}
	upload := time.Duration(bodyBytes) * time.Second / uploadBytesPerSecond
	return max(min(left/runningMax, hedgeDelayMax)+min(upload, left/4), hedgeDelayMin)
}

// stalled reports whether the running attempts have been silent since the last check
// and another may be sent. It steers later calls away from the silent endpoint.
func (f *failover[T]) stalled() bool {
	if f.receiving.Swap(false) {
		return false
	}
	f.client.avoid(f.client.options.Endpoints[f.running[len(f.running)-1]])
	return len(f.permits) < cap(f.permits)
}

// start begins another attempt if the limits allow it.
func (f *failover[T]) start(ctx context.Context) {
	if f.final || f.started >= f.client.options.Attempts || len(f.running) >= runningMax || ctx.Err() != nil {
		return
	}
	at, ping := f.choose()
	go func() { f.results <- f.try(ctx, at, ping) }()
}

// choose picks the endpoint of the next attempt and counts it as running. It skips
// endpoints that have an attempt running, unless all have.
func (f *failover[T]) choose() (at int, ping bool) {
	c := f.client
	endpoints := len(c.options.Endpoints)
	at = f.next
	for skipped := 0; skipped < endpoints && slices.Contains(f.running, at); skipped++ {
		at = (at + 1) % endpoints
	}
	if slices.Contains(f.running, at) {
		// Behind a Service, idle connections may lead to the same silent member.
		c.http.CloseIdleConnections()
	}
	ping = c.pings.wanted(at, len(f.running) > 0, f.call.writes())
	f.next, f.started, f.running = (at+1)%endpoints, f.started+1, append(f.running, at)
	return at, ping
}

// try makes one attempt.
func (f *failover[T]) try(ctx context.Context, at int, ping bool) attempt[T] {
	result, endpoint := attempt[T]{endpoint: at}, f.client.options.Endpoints[at]
	err := ctx.Err()
	live := err == nil
	if live && ping {
		err = f.client.ping(ctx, at)
	}
	if err == nil {
		select {
		case f.permits <- struct{}{}:
			result.sent = true
			result.value, err = f.send(ctx, endpoint)
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	switch {
	case !result.sent:
		result.failure = &Error{Op: f.call.describe(), Endpoint: endpoint, Outcome: Rejected, Retryable: live, Err: err}
	case err != nil && !errors.As(err, &result.failure):
		result.failure = &Error{Op: f.call.describe(), Endpoint: endpoint, Outcome: outcomeUnread(f.call), Err: err}
	}
	return result
}

// record notes the end of an attempt, and reports whether it succeeded.
func (f *failover[T]) record(result attempt[T]) bool {
	i := slices.Index(f.running, result.endpoint)
	f.running = slices.Delete(f.running, i, i+1)
	failure := result.failure
	if failure == nil || failure.Code != "" && failure.Outcome == Rejected && !failure.Retryable {
		f.client.preferred.Store(int64(result.endpoint))
	} else if !errors.Is(failure, context.Canceled) {
		f.client.leaveAfter(failure)
	}
	if failure == nil {
		return true
	}
	f.unknown = f.unknown || failure.Outcome == Unknown
	if failure.Code != "" && failure.Code != CodeStopping { // A stopped member's last response is outdated.
		f.lastResponse = failure
	}
	if !f.final || failure.Code != "" && !failure.Retryable {
		f.failure = failure
	}
	return false
}

// judge decides whether a failed attempt is followed by another, and after what pause.
// Only the last endpoint of a round causes a pause.
func (f *failover[T]) judge(ctx context.Context, result attempt[T]) (pause time.Duration, again bool) {
	o, failure := &f.client.options, result.failure
	f.final = f.final || !failure.mayRetry(f.call) || failure.refusedByProxy() && f.started >= len(o.Endpoints)
	if result.sent && (f.call.repeatable() || !f.final) {
		<-f.permits
	}
	if f.final || f.started >= o.Attempts || ctx.Err() != nil || len(f.permits) == cap(f.permits) {
		return 0, false
	}
	if f.started%len(o.Endpoints) == 0 {
		pause = f.client.pause(f.started/len(o.Endpoints)-1, failure.RetryAfter)
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= pause {
		return 0, false
	}
	if o.OnRetry != nil {
		if f.unknown {
			failure.markUnknown()
		}
		o.OnRetry(failure, pause)
	}
	return pause, true
}

// lost reports whether no running attempt can change the call's failure any more.
func (f *failover[T]) lost() bool {
	switch {
	case len(f.running) == 0:
		return true
	case !f.final:
		return false
	case !f.call.repeatable(), len(f.permits) == 0:
		return true
	case f.call.writes():
		return f.failure.coversEarlierAttempts()
	}
	return f.failure.Code != ""
}
