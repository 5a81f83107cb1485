package configsync

import (
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// In units of Options.Period:
const (
	// watchedStorePeriods is the time between checks of a store that also has a watch.
	watchedStorePeriods = 5
	// A rest lasts from restPeriods to twice that, in case something has changed that no check covers.
	restPeriods = 180
)

// Rest replaces the polling of a resource. The resource gets its next pass after an event or an
// Enqueue, when an object changes that this pass has read with Live.Get, or when Unchanged fails.
type Rest struct {
	// Unchanged checks whatever else the pass depends on. It never runs beside a pass of the
	// resource. It must hold no configuration values, and must not use Live.
	Unchanged func(context.Context) bool
	// Every is the time between its calls. The default suits keys whose prefixes were given to Open.
	Every time.Duration
}

// Rest lets the pass's resource rest, if the pass succeeds.
func (d *Driver) Rest(r Rest) { d.rest = &r }

// WroteStatus reports whether this pass has changed a status.
func (d *Driver) WroteStatus() bool { return d.wroteStatus }

// rests runs the checks of resting resources, apart from the workers that run passes.
type rests struct {
	// turns bounds the checks that run at once.
	turns chan struct{}
	// enders maps a resource's key to the func() that ends its rest.
	enders sync.Map
}

// begin calls run in the background, until end cancels it.
func (r *rests) begin(ctx context.Context, key client.ObjectKey, run func(context.Context)) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	r.enders.Store(key, func() {
		cancel()
		running.Wait()
	})
}

// end returns once no check of a resource runs.
func (r *rests) end(key any) {
	stored, _ := r.enders.LoadAndDelete(key)
	if end, resting := stored.(func()); resting {
		end()
	}
}

// restUntilChange checks a resource after its pass, and enqueues it in case of any doubt.
func (d *Driver) restUntilChange(ctx context.Context, key client.ObjectKey) {
	every := d.rest.Every
	switch {
	case every > 0:
	case d.watches.covers(key):
		every = watchedStorePeriods * d.Period
	default:
		every = d.Period
	}
	end := time.Now().Add(wait.Jitter(restPeriods*d.Period, 1))
	storeChecked := time.Now()
	for unchanged := true; unchanged && time.Now().Before(end); {
		select {
		case <-ctx.Done():
			return
		case <-time.After(min(every, d.Period)):
		}
		withStore := time.Since(storeChecked) >= every
		if withStore {
			storeChecked = time.Now()
		}
		unchanged = d.check(ctx, key, withStore)
	}
	if ctx.Err() == nil {
		d.Enqueue(key, 0)
	}
}

// check reports whether a rest may go on. Kubernetes comes first, so that an export repeats
// no report while the API server doesn't answer.
func (d *Driver) check(ctx context.Context, key client.ObjectKey, withStore bool) bool {
	select {
	case d.rests.turns <- struct{}{}:
		defer func() { <-d.rests.turns }()
	case <-ctx.Done():
		return false
	}
	same, err := d.trace.confirm(ctx)
	if err != nil && ctx.Err() == nil {
		d.kind.measure(key, "", err) // The next pass may hang.
	}
	if !same || !withStore {
		return same
	}
	// A pass waits for the end, because an aborted report could reach the store after its own.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	return d.rest.Unchanged(ctx)
}
