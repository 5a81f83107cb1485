//go:build linux

package process

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// reconnectingWatchers wait for one change at one member. After bye, each reconnects when the event says.
type reconnectingWatchers struct {
	cluster *cluster
	member  *node
	from    uint64
	// These count how the watches ended.
	byes, changes, failures atomic.Int64
	firstFailure            atomic.Pointer[error]
	// slowestProbe is the longest time that a liveness probe took.
	slowestProbe time.Duration
}

// watch runs one connection and the delay after it. It reports whether to reconnect.
func (w *reconnectingWatchers) watch(ctx context.Context) bool {
	event, err := w.nextEvent(ctx)
	switch {
	case err == nil && event.Event == "change":
		w.changes.Add(1)
		return false
	case err == nil && event.Event == "bye":
		w.byes.Add(1)
		return bounded.Sleep(ctx, time.Duration(event.ReconnectAfterMs)*time.Millisecond)
	case err == nil:
		err = fmt.Errorf("unexpected event %+v", event)
	}
	w.firstFailure.CompareAndSwap(nil, &err)
	w.failures.Add(1)
	return bounded.Sleep(ctx, time.Second)
}

func (w *reconnectingWatchers) nextEvent(ctx context.Context) (sentEvent, error) {
	response, err := w.cluster.watchFrom(ctx, w.member, w.from)
	if err != nil {
		return sentEvent{}, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return sentEvent{}, errors.New(response.Status)
	}
	return skipBookmarks(bufio.NewReader(response.Body))
}

// readWithoutQuorum requires that the member stays ready and serves old values for a period.
// It returns how often the watchers had to reconnect meanwhile.
func (w *reconnectingWatchers) readWithoutQuorum(period time.Duration) int64 {
	t := w.cluster.t
	t.Helper()
	reads := []apiCall{
		{line: "GET " + keyPath + "app/mode?consistency=local"},
		{line: "GET " + keyPath + "app/mode", header: map[string]string{"Cache-Control": "stale-if-error=600"}},
	}
	before := w.byes.Load() + w.failures.Load()
	for end := time.Now().Add(period); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		w.member.expectProbePasses("/readyz")
		began := time.Now()
		w.member.expectProbePasses("/livez")
		w.slowestProbe = max(w.slowestProbe, time.Since(began))
		for _, read := range reads {
			got := caller{}.call(w.member, read)
			level := got.header.Get("Conclave-Consistency")
			if got.value != "old" || level != "local" || got.age < 0 {
				t.Errorf("%v: got %v, consistency %q and age %v, want the local value and its age",
					read, got, level, got.age)
			}
		}
	}
	return w.byes.Load() + w.failures.Load() - before
}

func TestLostQuorumUnderManyWatchers(t *testing.T) {
	tier.Long(t)
	const (
		watchers = 5000
		// The member may only be cut off, so it gives a fleet of this size 100 s to leave. After firstPeriod, it
		// assumes a lost quorum, and keeps each new watch for 30 to 60 s.
		firstPeriod  = 110 * time.Second
		secondPeriod = 55 * time.Second
	)
	needFiles(t, watchers)
	c := newConfinedCluster(t, 3, 512<<20)
	if c == nil {
		return
	}
	for _, n := range c.nodes {
		n.args = slices.Concat(n.args, slowElections)
	}
	// On a busy machine, this process needs longer than the usual dial timeout to open so many connections.
	c.http = &http.Client{Transport: &http.Transport{}}
	c.start()
	c.awaitReady()
	survivor, lost := c.nodes[0], c.nodes[1:]
	w := &reconnectingWatchers{cluster: c, member: survivor, from: c.awaitPut(survivor, "app/mode", "old")}
	c.awaitOwnRead(survivor, "app/mode", "old")
	var running loopGroup
	defer running.stop()
	c.expectSurvival(func() string {
		for started := 1; started <= watchers; started++ {
			running.repeat(w.watch)
			if started%250 == 0 {
				c.awaitWatches(survivor, started)
			}
		}
		return fmt.Sprintf("%d watchers at one member", watchers)
	})
	c.expectSurvival(func() string {
		each(lost, (*node).kill)
		first := w.readWithoutQuorum(firstPeriod)
		second := w.readWithoutQuorum(secondPeriod)
		if got := w.byes.Load(); got < watchers {
			t.Errorf("got %d bye events, want at least %d", got, watchers)
		}
		// A watcher of such a fleet waits about 15 s for its turn to leave.
		if most := watchers * int64(firstPeriod/(10*time.Second)); first > most {
			t.Errorf("got %d reconnects in the first %v, want at most %d", first, firstPeriod, most)
		}
		if second > 2*watchers {
			t.Errorf("got %d reconnects in %v, want at most %d", second, secondPeriod, 2*watchers)
		}
		each(lost, (*node).start)
		c.awaitPut(survivor, "app/mode", "new")
		c.awaitCount("the watchers get the change", w.changes.Load, watchers)
		// A standard EventSource never reconnects after an error status.
		if got := w.failures.Load(); got > 0 {
			t.Errorf("got %d failed watches, want none; the first: %v", got, *w.firstFailure.Load())
		}
		return fmt.Sprintf("without a quorum, they reconnect %.0f times a second for %v, and then %.0f times",
			float64(first)/firstPeriod.Seconds(), firstPeriod, float64(second)/secondPeriod.Seconds())
	})
	t.Logf("EVIDENCE lost quorum: the slowest liveness probe took %v", w.slowestProbe.Round(time.Millisecond))
}
