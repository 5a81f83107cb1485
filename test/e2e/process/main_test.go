package process

import (
	"flag"
	"os"
	"testing"

	"go.uber.org/goleak"
)

// TestMain looks for goroutines that a test left behind.
func TestMain(m *testing.M) {
	flag.Parse()
	clean := func() {}
	if prepare != nil {
		clean = prepare()
	}
	goleak.VerifyTestMain(m, goleak.Cleanup(func(status int) {
		clean()
		os.Exit(status)
	}))
}

// runInParallel lets a test that mostly waits run concurrently with similar tests. Tests that put load on a
// cluster, measure memory or fill disks run alone, before all of these.
func runInParallel(t *testing.T) { t.Parallel() }

// prepare, if not nil, runs before all tests. The function that it returns runs after them.
var prepare func() (clean func())
