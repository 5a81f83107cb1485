package memory

import (
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/conclave-dev/conclave/test/harness"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newTestGuard(t *testing.T, budget int64) *Guard {
	before := debug.SetMemoryLimit(-1)
	t.Cleanup(func() { debug.SetMemoryLimit(before) })
	return NewGuard(budget)
}

// ballast is a Load that frees its memory when it is willing.
type ballast struct {
	held    atomic.Pointer[[]byte]
	willing atomic.Bool
	kernel  atomic.Int64
	// calls counts the calls of Shed, and critical the critical ones.
	calls, critical atomic.Int64
}

func (b *ballast) KernelBytes() int64 { return b.kernel.Load() }

func (b *ballast) Shed(_ time.Duration, critical bool) {
	if critical {
		b.critical.Add(1)
	}
	b.calls.Add(1)
	if b.willing.Load() {
		b.held.Store(nil)
	}
}

var await = harness.Until

func TestPressureLastsUntilTheLoadIsShed(t *testing.T) {
	g, load := newTestGuard(t, 128*mib), &ballast{}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { g.Run(t.Context(), load) })
	load.held.Store(new(make([]byte, 80*mib)))
	debug.FreeOSMemory()
	if g.Pressure() {
		t.Fatal("80 of 128 MiB count as pressure")
	}
	load.kernel.Store(40 * mib)
	await(t, "socket buffers cause pressure", g.Pressure)
	if limit := debug.SetMemoryLimit(-1); limit != 88*mib {
		t.Errorf("the runtime's limit is %d MiB, want 88", limit/mib)
	}
	g.Throttle(mib / 8) // It returns although the pressure lasts.
	load.willing.Store(true)
	await(t, "the pressure ends in an idle process", func() bool { return !g.Pressure() })
}

func TestSheddingIsCriticalOnlyNearTheLimit(t *testing.T) {
	g, load := newTestGuard(t, 128*mib), &ballast{}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	load.held.Store(new(make([]byte, 106*mib)))
	debug.FreeOSMemory()
	running.Go(func() { g.Run(t.Context(), load) })
	await(t, "shedding", func() bool { return load.calls.Load() > 0 })
	if load.critical.Load() > 0 {
		t.Fatal("106 of 128 MiB count as critical")
	}
	load.kernel.Store(16 * mib)
	await(t, "critical shedding at 106 of 112 MiB", func() bool { return load.critical.Load() > 0 })
}

func TestWorkPausesNearTheLimitUntilTheHolderIsDone(t *testing.T) {
	g, load := newTestGuard(t, 128*mib), &ballast{}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { g.Run(t.Context(), load) })
	var holder sync.Mutex
	holder.Lock()
	load.held.Store(new(make([]byte, 106*mib)))
	debug.FreeOSMemory()
	await(t, "pressure", g.Pressure)
	g.Pause(&holder) // Pressure alone only throttles.

	load.kernel.Store(16 * mib)
	await(t, "a lower limit", func() bool { return g.limit.Load() == 112*mib })
	var done atomic.Bool
	time.AfterFunc(10*sampleInterval, func() { done.Store(true); holder.Unlock() })
	if g.Pause(&holder); !done.Load() {
		t.Error("the work went on while the holder kept 106 of 112 MiB")
	}
}

func TestReservationsShareTheLimit(t *testing.T) {
	g := newTestGuard(t, 128*mib)
	if !g.Reserve(80*mib, time.Minute) || g.Reserve(80*mib, 0) {
		t.Fatal("128 MiB must hold exactly one reservation of 80 MiB")
	}
	g.Release(80 * mib)
	if !g.Reserve(80*mib, time.Minute) {
		t.Error("a released reservation still counts")
	}
}

func TestALowerGOMEMLIMITStays(t *testing.T) {
	newTestGuard(t, 128*mib)
	NewGuard(256 * mib)
	if limit := debug.SetMemoryLimit(-1); limit != 128*mib {
		t.Errorf("the runtime's limit is %d MiB, want 128", limit/mib)
	}
}

func TestNotifyCollectionsRepeats(t *testing.T) {
	collected := make(chan struct{}, 1)
	notifyCollections(t.Context(), collected)
	for i := range 3 {
		runtime.GC()
		select {
		case <-collected:
		case <-time.After(time.Minute):
			t.Fatalf("collection %d: got no token, want one", i)
		}
	}
}
