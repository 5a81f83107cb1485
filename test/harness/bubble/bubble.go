package bubble

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

var (
	mu             sync.Mutex
	runningBubbles int // parallel tests can run several bubbles at once
	savedMaxProcs  int // GOMAXPROCS before the first of the running bubbles started
)

// Test calls synctest.Test. With -race, it sets GOMAXPROCS to 1 until the bubble ends, because the race detector
// can crash if two threads fire a bubble's timers at once.
func Test(t *testing.T, test func(*testing.T)) {
	t.Helper()
	if tier.HasRaceDetector() {
		limitCPUs()
		defer restoreCPUs()
	}
	synctest.Test(t, test)
}

func limitCPUs() {
	mu.Lock()
	defer mu.Unlock()
	if runningBubbles == 0 {
		savedMaxProcs = runtime.GOMAXPROCS(1)
	}
	runningBubbles++
}

func restoreCPUs() {
	mu.Lock()
	defer mu.Unlock()
	runningBubbles--
	if runningBubbles == 0 {
		runtime.GOMAXPROCS(savedMaxProcs)
	}
}
