package gate

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/staleness"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/config"
)

// MinWait is the least time before staleness ends a wait. A stale member can't keep up with the cluster, and so ends
// its waits early. Without a minimum, its clients would poll in a tight loop.
const MinWait = time.Second

// waitTicks are the intervals at which long waits time out, measured on the wall clock. A wait uses the longest one
// that fits its jitter. An even longer tick would save more barriers, but other requests would queue behind its polls.
var waitTicks = []time.Duration{500 * time.Millisecond, 250 * time.Millisecond}

// minJitterTicks is the least number of ticks that a wait's jitter must span for the wait to end on a tick. With
// fewer, clients that started together would keep ending together.
const minJitterTicks = 4

// WaitOptions say what a read waits for.
type WaitOptions struct {
	// Scopes lists the keys whose changes may change the result. There must be at least one.
	Scopes []config.Scope
	// Timeout limits the wait. Jitter shortens it by up to a tenth, so that clients that started together don't
	// end together. The wait never lasts longer.
	Timeout     time.Duration
	ReadOptions config.ReadOptions
}

// Wait is a read that waits for a change. Call Poll, and Sleep after each Poll that isn't done. Call Close last.
// One goroutine at a time uses it, and it may outlive its request.
//
// The first read has the requested consistency. After a change, Poll reads the local state, even for a
// linearizable request. That is correct: the first read passed a read barrier, so every later local state was
// current at some moment of the request. There are two exceptions:
//   - A bounded read promises a maximum staleness, which each read must check again.
//   - The read after a timeout has the requested consistency again. A partitioned member sees no changes, and
//     would otherwise respond "unchanged".
type Wait struct {
	call *Call
	// slot is the wait's share of the member's limit on watches.
	slot    *config.Place
	options WaitOptions
	// watch is nil before the first Poll.
	watch   *config.Watch
	timeout *time.Timer
	// draining is closed when the node starts to stop. Sleep then shortens the wait and sets draining to nil, so
	// that its select case fires only once.
	draining <-chan struct{}
	// expired is set when the wait must end, even without a change. The next Poll is the last.
	expired   bool
	startedAt time.Time
	// departure ends the wait when the member sends its clients away.
	departure staleness.Departure
	// hadTurn is set if departure has ended the wait.
	hadTurn bool
}

// Wait takes a watch slot and starts a wait. The wait ends early if another namespace needs the slot.
func (c *Call) Wait(o WaitOptions) (*Wait, error) {
	slot, err := c.gate.store.TakePlace(c.request.Namespace, len(o.Scopes))
	if err != nil {
		return nil, err
	}
	// Free the connection's cached token, so that a long wait holds less memory.
	c.request.Credentials.Trim()
	now := time.Now()
	timeout := time.NewTimer(waitDuration(now, o.Timeout))
	return &Wait{call: c, slot: slot, options: o, timeout: timeout, draining: c.gate.draining, startedAt: now}, nil
}

// waitDuration returns how long a wait that starts now lasts: a random time between nine tenths of timeout and all of
// it. A long wait ends on a multiple of one of waitTicks.
//
// A long poll needs a read barrier when it times out, and another when its client polls again. A barrier is work for
// every member, and costs far more than the read. Polls that end on the same tick share their barriers. With jitter
// alone, a fleet would be spread so evenly that nearly every poll ran two barriers of its own.
func waitDuration(now time.Time, timeout time.Duration) time.Duration {
	maxJitter := timeout / 10
	for _, tick := range waitTicks {
		if maxJitter >= minJitterTicks*tick {
			// Truncate takes up to one more tick off the wait, so the jitter leaves room for it.
			jitter := rand.N(maxJitter - tick)
			end := now.Add(timeout - jitter).Truncate(tick)
			return end.Sub(now)
		}
	}
	return timeout - rand.N(maxJitter+1)
}

// Poll calls read, which must read through the Call with the given options. The wait is done if read fails or
// reports a change, if the wait has expired, or if the caller has lost its permissions.
func (w *Wait) Poll(read func(config.ReadOptions) (changed bool, err error)) (done bool, err error) {
	w.call.restorePolicy()
	readOpts := w.options.ReadOptions
	if w.watch != nil {
		w.closeWatch()
		if !w.expired && readOpts.Level != config.Bounded {
			readOpts = config.ReadOptions{Level: config.Local}
		}
	}
	if !w.expired { // The watch opens before the read, so that it misses no change.
		w.watch = w.slot.Watch(w.options.Scopes[0], w.options.Scopes[1:]...)
	}
	if changed, err := read(readOpts); changed || err != nil || w.expired {
		return true, err
	}
	err = w.call.Recheck()
	return err != nil, err
}

// Sleep blocks until the result or the caller's access may have changed, or the wait expires. Meanwhile the call
// doesn't count against MaxRequests. The call must not be used before the next Poll.
func (w *Wait) Sleep(ctx context.Context) {
	w.call.releasePolicy()
	w.call.gate.Leave()
	defer w.call.gate.Rejoin()
	for {
		if w.needsFreshness() {
			w.departure.Update(w.call.gate.options.Staleness, w.untilMinimum())
		}
		select {
		case <-w.departure.PhaseChanged():
			continue
		case <-w.departure.Due():
			w.hadTurn = true
			w.expired = true
		case <-w.watch.Changed(): // A change of the namespace's or the store's access rules fires it too.
		case <-w.call.TrustChanged():
		case <-w.call.Expiry():
		case <-w.draining:
			w.draining = nil
			remaining := w.options.Timeout - time.Since(w.startedAt)
			w.timeout.Reset(min(remaining, rand.N(DrainSpread)))
			continue
		case <-w.slot.Lost():
			w.expired = true
		case <-w.timeout.C:
			w.expired = true
		case <-ctx.Done():
			w.expired = true
		}
		return
	}
}

// IsSentAway reports whether the wait has ended because it was its turn to leave, and the member still sends its
// clients away. The response must then close its connection.
func (w *Wait) IsSentAway() bool {
	return w.hadTurn && w.call.gate.options.Staleness.Phase().MayBeCutOff()
}

// needsFreshness reports whether the member's staleness ends the wait. A local or session wait promises no
// freshness.
func (w *Wait) needsFreshness() bool {
	level := w.options.ReadOptions.Level
	return level != config.Local && level != config.Session
}

// untilMinimum returns the time left until the wait has lasted MinWait, or its timeout if the timeout is less.
func (w *Wait) untilMinimum() time.Duration {
	return max(min(MinWait, w.options.Timeout)-time.Since(w.startedAt), 0)
}

// SleepMinimum returns when the wait has lasted MinWait, or its timeout if the timeout is less. A peer responds to a
// forwarded read at once. So call SleepMinimum before relaying its "unchanged", or the client would poll in a
// tight loop.
func (w *Wait) SleepMinimum(ctx context.Context) {
	w.call.gate.Leave()
	defer w.call.gate.Rejoin()
	bounded.Sleep(ctx, w.untilMinimum())
}

// Close releases the watch slot. Call it exactly once.
func (w *Wait) Close() {
	w.closeWatch()
	w.timeout.Stop()
	w.slot.Release()
}

func (w *Wait) closeWatch() {
	if w.watch != nil {
		w.watch.Close()
		w.watch = nil
	}
}
