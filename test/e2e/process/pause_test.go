//go:build linux

package process

import (
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/e2e/history"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// pauseTimeout is the clients' timeout. It is longer than a member's pause.
const pauseTimeout = 20 * time.Second

// pauseMin is the shortest pause. It exceeds the election timeout, so that timeout has expired when the member
// resumes.
const pauseMin = 500 * time.Millisecond

func TestPausedLeaderServesNothingStale(t *testing.T) {
	tier.Long(t)
	testPauses(t, func(c *cluster) *node { return c.awaitLeader(c.nodes) })
}

func TestPausedFollowerServesNothingStale(t *testing.T) {
	tier.Long(t)
	testPauses(t, func(c *cluster) *node { return c.without(c.awaitLeader(c.nodes).name)[0] })
}

func testPauses(t *testing.T, choose func(*cluster) *node) {
	c := startCluster(t, 3)
	l := startLoad(t, c, pauseTimeout)
	for round := range faultRepeats() {
		l.keyGeneration.Store(int64(round))
		l.awaitWrites(20)
		pause(t, c, l, choose(c), round)
	}
	l.awaitWrites(20)
	l.finish(t)
}

// pause stops a member for at least pauseMin, and until the others have committed a write. Then it reads from
// the member as it resumes. At that time, an old leader still believes that it leads, and a follower doesn't
// know what it missed.
func pause(t *testing.T, c *cluster, l *load, paused *node, round int) {
	key := fmt.Sprintf("paused%d", round)
	before := history.Operation{Worker: clients, Kind: history.Put, Key: key, Value: key + " before"}
	if _, ok := l.recorder.execute(c, paused, before, pauseTimeout); !ok {
		t.Fatal("a write before the pause was refused")
	}
	paused.signal(syscall.SIGSTOP)
	stopped := time.Now()
	next := c.awaitLeader(c.without(paused.name))
	after := before
	after.Value = key + " after"
	await(t, "a write goes through the next leader", func() error {
		if o, ok := l.recorder.execute(c, next, after, pauseTimeout); !ok || o.Outcome != history.Done {
			after.Value += "+" // No value is written twice.
			return fmt.Errorf("%v", o)
		}
		return nil
	})
	time.Sleep(pauseMin - time.Since(stopped))
	// The first reads wait in the member's sockets until it resumes. The later reads arrive while it catches up.
	var readers sync.WaitGroup
	read := func() {
		o, ok := l.recorder.execute(c, paused, history.Operation{Worker: clients, Kind: history.Get, Key: key}, pauseTimeout)
		if ok && o.Value != after.Value {
			t.Errorf("round %d: the paused member served %v after the write of %q", round, o, after.Value)
		}
	}
	for range clients {
		readers.Go(read)
	}
	time.Sleep(20 * time.Millisecond) // Let the requests reach its sockets; nothing depends on it.
	paused.signal(syscall.SIGCONT)
	for range clients {
		readers.Go(func() {
			for range 10 {
				read()
			}
		})
	}
	readers.Wait()
}
