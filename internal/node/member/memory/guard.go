package memory

import (
	"context"
	"io"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

const (
	mib = 1 << 20
	// sampleInterval is how often a Guard measures the heap.
	sampleInterval = 20 * time.Millisecond
	// Below idlePercent of the runtime's limit, a Guard measures only after each collection and
	// every idleInterval. It misses nothing, because the live heap changes only at a collection.
	idlePercent  = 25
	idleInterval = time.Second
	// Live memory above pressurePercent of the runtime's limit counts as pressure. Reservations may go up to
	// reservePercent. The garbage collector needs the rest.
	pressurePercent = 80
	reservePercent  = 90
	// minCollectInterval is the least time between two forced collections.
	minCollectInterval = 100 * time.Millisecond
	// kernelStep is the unit to which the size of the socket buffers is rounded down. That size determines the
	// runtime's limit, and each change of the limit stops the world, so small changes are ignored.
	kernelStep = 8 * mib
	// delayPerMiB limits throttled work to 5 MiB/s.
	delayPerMiB = 200 * time.Millisecond
)

// Guard keeps a process within its memory budget. When live memory nears the limit (pressure), it slows work
// down and asks its Load to free memory. The exported methods are safe for concurrent use, and a nil Guard sets
// no limit.
type Guard struct {
	// budget is the memory that the Go runtime and the kernel's socket buffers share.
	budget int64
	// limit is the runtime's current part of the budget.
	limit atomic.Int64
	// ceiling is GOMEMLIMIT. The runtime never gets a higher limit.
	ceiling int64

	pressure atomic.Bool
	// reserved is the total of the current reservations, in bytes.
	reserved atomic.Int64

	mu sync.Mutex
	// nextCollection is the earliest time of the next forced collection.
	nextCollection time.Time
}

// NewGuard sets the Go runtime's memory limit to budget bytes, unless it is
// lower already. It returns nil for a budget of 0.
func NewGuard(budget int64) *Guard {
	if budget == 0 {
		return nil
	}
	// SetMemoryLimit(-1) only reads the current limit.
	g := &Guard{budget: budget, ceiling: debug.SetMemoryLimit(-1)}
	g.setLimit(budget)
	return g
}

func (g *Guard) setLimit(bytes int64) {
	if g.limit.Swap(bytes) != bytes {
		debug.SetMemoryLimit(min(bytes, g.ceiling))
	}
}

// Load is the work that a Guard protects the process from.
type Load interface {
	// KernelBytes estimates the socket buffers that the kernel charges to the process.
	KernelBytes() int64
	// Shed releases memory. The Guard calls it after each collection under
	// pressure, with the time that the pressure has lasted. critical means that live
	// memory is nearly at the limit.
	Shed(lasted time.Duration, critical bool)
}

// Run measures memory until ctx ends. It keeps the runtime's limit and Pressure up to date, and makes load shed
// memory under pressure.
func (g *Guard) Run(ctx context.Context, load Load) {
	if g == nil {
		return
	}
	defer g.pressure.Store(false)
	collected := make(chan struct{}, 1)
	notifyCollections(ctx, collected)
	lastWithoutPressure := time.Now()
	lastShedCollection := uint64(0)
	for g.awaitSample(ctx, collected) {
		// The runtime gets the budget minus the socket buffers, but at least half of it.
		kernelBytes := load.KernelBytes() / kernelStep * kernelStep
		g.setLimit(g.budget - min(kernelBytes, g.budget/2))
		sample := measure()
		pressure := sample.live > g.percentOfLimit(pressurePercent)
		g.pressure.Store(pressure)
		if !pressure {
			lastWithoutPressure = time.Now()
			continue
		}
		// Shed once for each collection, because only a collection shows what the last call has freed.
		if sample.collections != lastShedCollection {
			lastShedCollection = sample.collections
			critical := sample.live > g.percentOfLimit(reservePercent)
			load.Shed(time.Since(lastWithoutPressure), critical)
		}
		// Live memory is measured only by a collection. An idle process starts none, so the pressure would never
		// end.
		g.collect()
	}
}

// awaitSample waits until the next measurement is due. It returns false if ctx ends first.
func (g *Guard) awaitSample(ctx context.Context, collected <-chan struct{}) bool {
	isFarFromLimit := !g.Pressure() && measure().allocated < g.percentOfLimit(idlePercent)
	interval := sampleInterval
	if isFarFromLimit {
		// End at a multiple of the interval, when the node's other periodic work wakes the process anyway.
		now := time.Now()
		interval = idleInterval - now.Sub(now.Truncate(idleInterval))
	} else {
		// Under pressure, Run forces collections. If each woke it up, it would shed load again at once. So wait
		// for the timer only: a nil channel never fires.
		collected = nil
	}
	select {
	case <-collected:
	case <-time.After(interval):
	case <-ctx.Done():
		return false
	}
	return true
}

// notifyCollections puts a token into collected after each garbage collection, until ctx ends.
func notifyCollections(ctx context.Context, collected chan<- struct{}) {
	// The next collection frees the sentinel. It holds a pointer, because the runtime packs small
	// objects without pointers together, and frees them together.
	sentinel := new(*byte)
	runtime.AddCleanup(sentinel, func(struct{}) {
		if ctx.Err() != nil {
			return
		}
		notifyCollections(ctx, collected)
		select {
		case collected <- struct{}{}:
		default:
		}
	}, struct{}{})
}

func (g *Guard) percentOfLimit(percent int64) int64 { return g.limit.Load() / 100 * percent }

// collect forces a garbage collection, unless the last forced one was too recent. The delay after each is at
// least three times its duration, so they take at most a quarter of the time.
func (g *Guard) collect() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if began := time.Now(); began.After(g.nextCollection) {
		runtime.GC()
		g.nextCollection = time.Now().Add(max(minCollectInterval, 3*time.Since(began)))
	}
}

// Pressure reports whether live memory is close to the limit.
func (g *Guard) Pressure() bool { return g != nil && g.pressure.Load() }

// PressureThreshold returns the live memory above which a Guard with this budget always reports pressure.
func PressureThreshold(budget int64) int64 { return budget / 100 * pressurePercent }

// Throttle delays work that allocates bytes while there is pressure. The delay
// is bounded, so the work always makes progress.
func (g *Guard) Throttle(bytes int64) {
	left := time.Duration(bytes) * delayPerMiB / mib
	for left > 0 && g.Pressure() {
		time.Sleep(min(left, sampleInterval))
		left -= sampleInterval
	}
}

// Pause blocks while live memory is nearly at the limit and taskLock is locked. Use it if the task that holds
// taskLock frees memory when it ends, but may take longer than Throttle's bounded delay.
func (g *Guard) Pause(taskLock *sync.Mutex) {
	for g.Pressure() && measure().live > g.percentOfLimit(reservePercent) {
		if taskLock.TryLock() {
			taskLock.Unlock()
			return
		}
		time.Sleep(sampleInterval)
	}
}

// ThrottleReader applies Throttle to everything that is read from r.
func (g *Guard) ThrottleReader(r io.Reader) io.Reader { return throttledReader{g, r} }

type throttledReader struct {
	guard *Guard
	from  io.Reader
}

func (r throttledReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	r.guard.Throttle(int64(n))
	return n, err
}

// Reservable returns the most that reservations and live memory may take together.
func (g *Guard) Reservable() int64 {
	if g == nil {
		return unlimited
	}
	return g.budget / 100 * reservePercent
}

// Reserve reserves memory for short work, and waits up to timeout for it to become free. If it returns true, the
// caller must call Release.
//
// Callers reserve an estimate before they parse or encode a large value. Reacting to Pressure alone would be too late:
// a parsed document takes up to 100 times the size of its text, so a few concurrent requests could exceed the limit
// before the Guard's next measurement.
func (g *Guard) Reserve(bytes int64, timeout time.Duration) bool {
	if g == nil || g.tryReserve(bytes) {
		return true
	}
	deadline := time.Now().Add(timeout)
	for time.Now().Before(deadline) {
		g.collect()
		if g.tryReserve(bytes) {
			return true
		}
		time.Sleep(sampleInterval)
	}
	return false
}

func (g *Guard) tryReserve(bytes int64) bool {
	reserved := g.reserved.Add(bytes)
	if reserved+measure().allocated <= g.percentOfLimit(reservePercent) {
		return true
	}
	g.Release(bytes)
	return false
}

// Release ends a reservation.
func (g *Guard) Release(bytes int64) {
	if g != nil {
		g.reserved.Add(-bytes)
	}
}

// Used returns the live heap at the last collection, plus goroutine stacks.
func Used() int64 { return measure().live }

// usage is one measurement. Both sizes include stacks. allocated includes garbage.
type usage struct {
	live, allocated int64
	collections     uint64
}

func measure() usage {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/stacks:bytes"}, {Name: "/gc/cycles/total:gc-cycles"},
	}
	metrics.Read(samples)
	stacks := samples[2].Value.Uint64()
	return usage{
		live:        int64(samples[0].Value.Uint64() + stacks),
		allocated:   int64(samples[1].Value.Uint64() + stacks),
		collections: samples[3].Value.Uint64(),
	}
}
