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

// sideBySide lets a test that mostly waits run beside others of its kind. Tests that put load
// on a cluster, measure memory or fill disks run alone, before all of these.
func sideBySide(t *testing.T) { t.Parallel() }

// prepare, unless nil, is called before all tests, and what it returns after them.
var prepare func() (clean func())
