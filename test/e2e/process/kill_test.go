//go:build linux

package process

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/e2e/history"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// faultRepeats returns how often the tests of pauses, cut links and rolling restarts repeat their faults.
func faultRepeats() int { return tier.Size(1, 5) }

// A round kills one member. Once in killAllPeriod rounds, it kills all members at once.
const killAllPeriod = 5

func TestKilledMembersLoseNothing(t *testing.T) {
	rounds := tier.Size(6, 300)
	// Snapshots are taken often, so that kills hit them and what they leave behind.
	c := startCluster(t, 3, "--snapshot-entries", "200")
	l := startLoad(t, c, requestTimeout)
	var leaderKills, clusterKills []time.Duration // The times at which the leader, or all members, were killed.
	var written func()
	for round := range rounds {
		l.keyGeneration.Store(int64(round))
		l.awaitWrites(20)
		if round == 0 {
			written = l.writeLarge()
		}
		time.Sleep(rand.N(100 * time.Millisecond)) // Any moment will do.
		if round%killAllPeriod == killAllPeriod-1 || round == rounds-1 {
			clusterKills = append(clusterKills, l.recorder.now())
			each(c.nodes, (*node).kill)
			c.start()
			c.awaitReady()
			continue
		}
		victim := c.random()
		leader, _ := c.leaderOf(c.nodes) // There may be no leader yet after the last kill.
		victim.kill()
		moment := l.recorder.now()
		l.awaitWrites(1) // The others go on without it.
		if leader == victim {
			leaderKills = append(leaderKills, moment)
		}
		victim.start()
		victim.awaitReady()
	}
	l.awaitWrites(20)
	written()
	l.finish(t)
	t.Logf("EVIDENCE kill -9 at random moments: %d rounds, each fifth of all members at once; from a leader's death to the next acknowledged write: %s; from everyone's death: %s; %s",
		rounds, l.recorder.gaps(leaderKills), l.recorder.gaps(clusterKills), l.recorder.summary())
}

// writeLarge starts a write for which the members of a new cluster must begin a log segment.
func (l *load) writeLarge() (wait func()) {
	var writing sync.WaitGroup
	o := history.Operation{
		Worker: 2 * clients, Kind: history.Put, Key: "large", Value: noise(int(loadIDs.Add(1)), 200<<10),
	}
	writing.Go(func() { l.recorder.execute(l.cluster, l.randomMember(), o, l.timeout) })
	return writing.Wait
}

// gaps summarizes the times from each moment to the first acknowledgement of a write that began after it.
func (r *recorder) gaps(moments []time.Duration) string {
	var gaps []time.Duration
	for _, moment := range moments {
		if first := r.firstWriteAfter(moment); first != 0 {
			gaps = append(gaps, (first - moment).Round(time.Millisecond))
		}
	}
	if len(gaps) == 0 {
		return "none seen"
	}
	slices.Sort(gaps)
	return fmt.Sprintf("median %v, 99th percentile %v, longest %v of %d",
		gaps[len(gaps)/2], gaps[(len(gaps)-1)*99/100], gaps[len(gaps)-1], len(gaps))
}
