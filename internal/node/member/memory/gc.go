package memory

import (
	"context"
	"runtime/debug"
	"sync"
)

const (
	// LargeHeapGCPercent is GOGC for a large heap, half of Go's default. A large heap is collected rarely, so this
	// costs little CPU, and saves a quarter of the memory.
	LargeHeapGCPercent = 50
	// smallHeapGCPercent is Go's default. Under writes, a small heap is collected so often that a lower value costs
	// a tenth more CPU, and saves only a few MiB.
	smallHeapGCPercent = 100
	// A heap is small up to maxSmallHeapBytes of live memory, and up to smallHeapPercent of the runtime's budget. With
	// its garbage, it then stays below the Guard's idlePercent, and far from any limit.
	maxSmallHeapBytes = 32 * mib
	smallHeapPercent  = 12
)

// gcPercentMu is held while GOGC is changed, and while garbage collection is paused. The setting is global, and
// several nodes may share a process.
var gcPercentMu sync.Mutex

// TuneGC sets GOGC by the size of the live heap after each collection, until ctx ends. budget is as for NewGuard.
// Run it at most once in a process.
func TuneGC(ctx context.Context, budget int64) {
	collected := make(chan struct{}, 1)
	notifyCollections(ctx, collected)
	current := 0
	for {
		// SetGCPercent stops the world, so it is called only for a change.
		wanted := gcPercentFor(measure().live, budget)
		if wanted != current {
			setGCPercent(wanted)
			current = wanted
		}
		select {
		case <-collected:
		case <-ctx.Done():
			return
		}
	}
}

// gcPercentFor returns GOGC for an amount of live memory. A budget of 0 means that there is no limit.
func gcPercentFor(liveBytes, budget int64) int {
	smallHeapBytes := int64(maxSmallHeapBytes)
	if budget != 0 {
		smallHeapBytes = min(smallHeapBytes, budget/100*smallHeapPercent)
	}
	if liveBytes <= smallHeapBytes {
		return smallHeapGCPercent
	}
	return LargeHeapGCPercent
}

func setGCPercent(percent int) {
	gcPercentMu.Lock()
	defer gcPercentMu.Unlock()
	debug.SetGCPercent(percent)
}

// PauseGC turns garbage collection off until the caller calls resume. The runtime still collects at its memory limit.
// TuneGC and other calls of PauseGC wait meanwhile.
func PauseGC() (resume func()) {
	gcPercentMu.Lock()
	previousPercent := debug.SetGCPercent(-1)
	return func() {
		debug.SetGCPercent(previousPercent)
		gcPercentMu.Unlock()
	}
}
