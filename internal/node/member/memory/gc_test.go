package memory

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"testing"
)

func TestGCPercentFor(t *testing.T) {
	for _, c := range []struct {
		liveMiB, budgetMiB int64
		want               int
	}{
		{liveMiB: 32, budgetMiB: 0, want: 100},
		{liveMiB: 33, budgetMiB: 0, want: 50},
		{liveMiB: 24, budgetMiB: 208, want: 100},
		{liveMiB: 26, budgetMiB: 208, want: 50},
		{liveMiB: 33, budgetMiB: 4096, want: 50},
	} {
		if got := gcPercentFor(c.liveMiB*mib, c.budgetMiB*mib); got != c.want {
			t.Errorf("gcPercentFor(%d MiB, %d MiB) = %d, want %d", c.liveMiB, c.budgetMiB, got, c.want)
		}
	}
}

// awaitGCPercent collects garbage until GOGC has the wanted value.
func awaitGCPercent(t *testing.T, what string, want uint64) {
	t.Helper()
	await(t, what, func() bool {
		runtime.GC()
		samples := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(samples)
		return samples[0].Value.Uint64() == want
	})
}

func TestTuneGCFollowsLiveHeap(t *testing.T) {
	before := debug.SetGCPercent(75)
	t.Cleanup(func() { debug.SetGCPercent(before) })
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { TuneGC(t.Context(), 208*mib) })
	awaitGCPercent(t, "GOGC is 100 for a small heap", 100)

	// The heap grows during a pause, as when a node loads its snapshot.
	resume := PauseGC()
	held := make([]byte, 32*mib)
	runtime.GC()
	resume()
	awaitGCPercent(t, "GOGC is 50 for a large heap", 50)
	runtime.KeepAlive(held)
	awaitGCPercent(t, "GOGC is 100 again", 100)
}
