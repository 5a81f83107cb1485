package gate

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/internal/node/staleness"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// MinWait is the least time that a wait lasts if staleness ends it. It keeps clients from polling
	// in a tight loop.
	MinWait = time.Second
	// staleWakeSpread is the time over which a stale member ends its waits.
	staleWakeSpread = time.Second
)

// WaitOptions say what a read waits for.
type WaitOptions struct {
	// Scopes are the keys whose changes may change the answer. There must be at least one.
	Scopes []config.Scope
	// Longest is the longest wait. It is shortened by up to a tenth, so that clients
	// that started together don't end together.
	Longest time.Duration
	Fresh   config.ReadOptions
}

// Wait is a read that waits for a change. Call Look, and Sleep after each Look that isn't
// done. Call Close last. One goroutine at a time uses it, and it may outlive its request.
//
// After a change, Look reads the local state, even for a linear read. That is correct: the
// first read passed a barrier, so every later local state was current at some moment of the
// request. A bounded read promises an age, so it keeps its options. The read after a timeout
// uses Fresh again, so a member that was cut off doesn't answer "unchanged". A stale member
// brings that timeout forward.
type Wait struct {
	call    *Call
	place   *config.Place
	options WaitOptions
	// watch is nil before the first Look.
	watch   *config.Watch
	timeout *time.Timer
	// draining is nil once it has shortened the wait.
	draining  <-chan struct{}
	over      bool
	startedAt time.Time
}

// Wait starts a wait. Its time is also up when another namespace needs its config.Place.
func (c *Call) Wait(o WaitOptions) (*Wait, error) {
	place, err := c.gate.store.TakePlace(c.request.Namespace, len(o.Scopes))
	if err != nil {
		return nil, err
	}
	c.request.Credentials.Trim()
	timeout := time.NewTimer(o.Longest - rand.N(o.Longest/10+1))
	return &Wait{call: c, place: place, options: o, timeout: timeout, draining: c.gate.draining, startedAt: time.Now()}, nil
}

// Look calls read, which must use the call with the options that it gets. The wait is done
// if read reports a change, if the time is up, or if the caller has lost its rights.
func (w *Wait) Look(read func(config.ReadOptions) (changed bool, err error)) (done bool, err error) {
	fresh := w.options.Fresh
	if w.watch != nil {
		w.closeWatch()
		if !w.over && fresh.Level != config.Bounded {
			fresh = config.ReadOptions{Level: config.Local}
		}
	}
	if !w.over { // The watch opens before the read, so that it misses no change.
		w.watch = w.place.Watch(w.options.Scopes[0], w.options.Scopes[1:]...)
	}
	if changed, err := read(fresh); changed || err != nil || w.over {
		return true, err
	}
	err = w.call.Recheck()
	return err != nil, err
}

// Sleep returns when there is reason to look again. Meanwhile the call doesn't count against MaxRequests.
func (w *Wait) Sleep(ctx context.Context) {
	w.call.gate.Leave()
	defer w.call.gate.Rejoin()
	for {
		phase, phaseChanged := w.call.gate.options.Staleness.Watch()
		select {
		case <-phaseChanged:
			continue
		case <-w.staleTimeout(phase):
			w.over = true
		case <-w.watch.Changed(): // A change of the rules fires it too.
		case <-w.call.TrustChanged():
		case <-w.call.Expiry():
		case <-w.draining:
			w.draining = nil
			w.timeout.Reset(min(w.options.Longest, rand.N(DrainSpread)))
			continue
		case <-w.place.Lost():
			w.over = true
		case <-w.timeout.C:
			w.over = true
		case <-ctx.Done():
			w.over = true
		}
		return
	}
}

// staleTimeout returns a channel that fires when the member's staleness ends the wait, or nil.
// A local or session wait promises no freshness, so staleness never ends it.
func (w *Wait) staleTimeout(phase staleness.Phase) <-chan time.Time {
	level := w.options.Fresh.Level
	if phase != staleness.Stale || level == config.Local || level == config.Session {
		return nil
	}
	return time.After(w.untilMinimum() + rand.N(staleWakeSpread))
}

// untilMinimum returns the time left until the wait has lasted MinWait, or Longest if that is less.
func (w *Wait) untilMinimum() time.Duration {
	return max(min(MinWait, w.options.Longest)-time.Since(w.startedAt), 0)
}

// SleepMinimum returns when the wait has lasted a second. Call it before relaying a peer's "unchanged",
// because the peer doesn't wait.
func (w *Wait) SleepMinimum(ctx context.Context) {
	w.call.gate.Leave()
	defer w.call.gate.Rejoin()
	bounded.Sleep(ctx, w.untilMinimum())
}

// Close releases the wait's place. Call it exactly once.
func (w *Wait) Close() {
	w.closeWatch()
	w.timeout.Stop()
	w.place.Release()
}

func (w *Wait) closeWatch() {
	if w.watch != nil {
		w.watch.Close()
		w.watch = nil
	}
}
