//go:build linux

package process

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// watchRepetitions is the least number of retries between two injected faults.
const watchRepetitions = 25

func TestWatchersOfKilledMembersMissNothing(t *testing.T) {
	tier.Long(t)
	rounds := tier.Size(4, 60)
	// Snapshots are taken often, so that members have their journal from them too.
	c := startCluster(t, 3, append(tokenFile(t), "--snapshot-entries", "200")...)
	l := startKeyedLoad(t, c)
	a := startWatchers(l)
	var d faultCycle
	for round := range rounds {
		if round == rounds/2 {
			a.addInitialWatchers()
		}
		d.next(c, func() { l.awaitRepetitions(watchRepetitions) })
	}
	a.finish(t)
	t.Logf("EVIDENCE watches, %v: %s", d, a.summary())
}

// TestWatchersOfCutMembersMissNothing cuts the links of one member after the
// other; its watchers still reach it.
func TestWatchersOfCutMembersMissNothing(t *testing.T) {
	tier.CI(t)
	if !insideOwnNetwork(t) {
		return
	}
	net := newNetwork(t, 3)
	c := startClusterIn(t, net)
	l := startKeyedLoad(t, c)
	a := startWatchers(l)
	cuts := 2 * faultRepeats()
	for round := range cuts {
		l.awaitRepetitions(watchRepetitions)
		if round == cuts/2 {
			a.addInitialWatchers()
		}
		victim := c.awaitLeader(c.nodes)
		if round%2 == 1 {
			victim = c.without(victim.name)[0]
		}
		alone, others := []int{}, []int{}
		for i, n := range c.nodes {
			if n == victim {
				alone = append(alone, i)
			} else {
				others = append(others, i)
			}
		}
		net.cut(alone, others)
		await(t, "the others go on", func() error {
			if _, err := c.leaderOf(c.without(victim.name)); err != nil {
				return err
			}
			if a := c.localRead(victim, "shared/0"); a.leader != "unknown" {
				return errors.New("the member that was cut off still knows a leader")
			}
			return nil
		})
		l.awaitRepetitions(watchRepetitions)
		net.heal(alone, others)
		c.awaitLeader(c.nodes)
	}
	a.finish(t)
	t.Logf("EVIDENCE watches, %d times a member cut off: %s", cuts, a.summary())
}

// A watcherGroup is a set of watchers of a keyedLoad's writes.
type watcherGroup struct {
	load     *keyedLoad
	watchers []*watcher
	all      sync.WaitGroup
}

// prefixes lists the watched prefixes. They overlap, and the clients write no key under the last one.
var prefixes = []string{"", "own/", "own/1", "own/1/", "shared/", "contested/1", "chain/0", "none/"}

// startWatchers starts two watchers for each prefix. One reconnects often, and the other keeps its connection as
// long as it can.
func startWatchers(l *keyedLoad) *watcherGroup {
	a := &watcherGroup{load: l}
	for i, prefix := range prefixes {
		a.start(&watcher{prefix: prefix, from: l.base, lifetime: time.Second, lines: i%2 == 0})
		a.start(&watcher{prefix: prefix, from: l.base, lines: i%2 == 1})
	}
	l.t.Cleanup(func() { // Stop the watchers if the test fails before finish.
		for _, w := range a.watchers {
			w.finishAt(1)
		}
		a.all.Wait()
	})
	return a
}

// addInitialWatchers starts watchers that first ask for the current state.
func (a *watcherGroup) addInitialWatchers() {
	for i, prefix := range prefixes {
		a.start(&watcher{prefix: prefix, initial: true, lifetime: time.Second, lines: i%2 == 0})
	}
}

func (a *watcherGroup) start(w *watcher) {
	w.cluster = a.load.cluster
	a.watchers = append(a.watchers, w)
	a.all.Go(w.run)
}

// finish stops the clients and makes a last write under each prefix. It fails the test unless each watcher has
// received every change under its prefix.
func (a *watcherGroup) finish(t *testing.T) {
	t.Helper()
	l := a.load
	l.end()
	for _, prefix := range prefixes {
		l.sendWithRetries(lastWrite(prefix))
	}
	l.finish(t)
	events := l.events()
	for _, w := range a.watchers {
		mine := filterEvents(events, w.prefix, 0)
		w.finishAt(mine[len(mine)-1].revision)
	}
	a.all.Wait()
	for _, w := range a.watchers {
		w.check(t, l)
	}
}

// summary returns the watchers' counts as one line.
func (a *watcherGroup) summary() string {
	var events, streams, bookmarks int
	for _, w := range a.watchers {
		events, streams, bookmarks = events+len(w.events), streams+w.streams, bookmarks+w.bookmarks
	}
	return fmt.Sprintf("%d watchers were told %d revisions and %d bookmarks over %d streams: each revision once, in order, whole, and none missing; %s",
		len(a.watchers), events, bookmarks, streams, a.load.summary())
}
