package bubble

import (
	"runtime"
	"sync"
	"testing"
	"time"
)

// With synctest.Test instead of Test, this test often crashes under -race.
func TestConcurrentExpiredTimers(t *testing.T) {
	want := runtime.GOMAXPROCS(0)
	Test(t, func(*testing.T) {
		var group sync.WaitGroup
		for range 4 {
			group.Go(func() {
				for range 20000 {
					<-time.After(0)
				}
			})
		}
		group.Wait()
	})
	if got := runtime.GOMAXPROCS(0); got != want {
		t.Errorf("GOMAXPROCS after Test = %d, want %d", got, want)
	}
}
