package configsync

import (
	"cmp"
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
	// A resource stays idle for between idlePeriods and twice that. It then gets a full reconcile, in case
	// something has changed that no check covers.
	idlePeriods = 180
)

// IdleCheck replaces the polling of a resource that has nothing to do. The resource is reconciled again after an
// event or an Enqueue, when an object changes that it has read with Live.Get, or when Unchanged returns false.
type IdleCheck struct {
	// Unchanged reports whether the reconcile's other inputs are still the same. It never runs concurrently with
	// a reconcile of the resource. It must hold no configuration values, and must not use Live.
	Unchanged func(context.Context) bool
	// Every is the time between calls of Unchanged. The default suits keys whose prefixes were given to Open.
	Every time.Duration
}

// Idle makes the resource idle once this reconcile has succeeded.
func (d *Driver) Idle(check IdleCheck) { d.idleCheck = &check }

// WroteStatus reports whether this reconcile has changed a status.
func (d *Driver) WroteStatus() bool { return d.wroteStatus }

// idleRunner runs the checks of idle resources, without using the reconcile workers.
type idleRunner struct {
	// semaphore bounds the checks that run at once.
	semaphore chan struct{}
	// stopFuncs maps a resource's key to the func() that stops its checks.
	stopFuncs sync.Map
	// rechecks maps a resource's key to the chan struct{} that makes its next check due.
	rechecks sync.Map
}

// collectRechecks returns the channel that receives a resource's rechecks from now on. Call it before a reconcile
// reads anything. A recheck that came during the reconcile would otherwise be lost, although the change may be newer
// than the reads.
func (r *idleRunner) collectRechecks(key client.ObjectKey) <-chan struct{} {
	due := make(chan struct{}, 1)
	r.rechecks.Store(key, due)
	return due
}

// recheck makes a resource's next check due at once.
func (r *idleRunner) recheck(key client.ObjectKey) {
	stored, _ := r.rechecks.Load(key)
	due, _ := stored.(chan struct{})
	select {
	case due <- struct{}{}:
	default: // The check is due already, or the resource awaits its first reconcile.
	}
}

// begin calls run in the background, until end cancels it.
func (r *idleRunner) begin(ctx context.Context, key client.ObjectKey, run func(context.Context)) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	r.stopFuncs.Store(key, func() {
		cancel()
		running.Wait()
	})
}

// end cancels a resource's checks, and waits until they have stopped.
func (r *idleRunner) end(key any) {
	stored, _ := r.stopFuncs.LoadAndDelete(key)
	if end, isIdle := stored.(func()); isIdle {
		end()
	}
}

// idleUntilChange checks an idle resource periodically, and after each recheck. It enqueues the resource when a check
// finds a change or fails, or when the idle time is over.
func (d *Driver) idleUntilChange(ctx context.Context, key client.ObjectKey, rechecks <-chan struct{}) {
	storeInterval := cmp.Or(d.idleCheck.Every, d.StoreCheckInterval(key))
	end := time.Now().Add(wait.Jitter(idlePeriods*d.Period, 1))
	storeChecked := time.Now()
	// Each turn checks the Kubernetes objects, at least once a Period. Unchanged, which asks the store, runs
	// only when its own interval has passed.
	for time.Now().Before(end) {
		withStore := true
		select {
		case <-ctx.Done():
			return
		case <-rechecks:
		case <-time.After(min(storeInterval, d.Period)):
			withStore = time.Since(storeChecked) >= storeInterval
		}
		if withStore {
			storeChecked = time.Now()
		}
		unchanged := d.stillIdle(ctx, key, withStore)
		if !unchanged {
			break
		}
	}
	if ctx.Err() == nil {
		d.Enqueue(key, 0)
	}
}

// StoreCheckInterval returns the default of a resource's IdleCheck.Every.
func (d *Driver) StoreCheckInterval(key client.ObjectKey) time.Duration {
	if d.watches.covers(key) {
		return watchedStorePeriods * d.Period
	}
	return d.Period
}

// stillIdle reports whether the Kubernetes objects that a resource has read are unchanged and, with withStore,
// whether IdleCheck.Unchanged holds. It checks Kubernetes first: a ConfigExport's Unchanged reports to the store that
// its pods still work, which is unknown while the API server doesn't respond.
func (d *Driver) stillIdle(ctx context.Context, key client.ObjectKey, withStore bool) bool {
	select {
	case d.idle.semaphore <- struct{}{}:
		defer func() { <-d.idle.semaphore }()
	case <-ctx.Done():
		return false
	}
	same, err := d.tracker.confirm(ctx)
	if err != nil && ctx.Err() == nil {
		d.kind.measure(key, "", err) // Report the failure now, because the next reconcile may hang.
	}
	if !same {
		return false
	}
	if !withStore {
		return true
	}
	// Don't let a new reconcile cancel the check: an aborted report could reach the store after the reconcile's
	// newer report.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	return d.idleCheck.Unchanged(ctx)
}
