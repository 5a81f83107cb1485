package cluster_test

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
	"github.com/conclave-dev/conclave/test/sim/cluster"
)

// pastBugs holds regression seeds, which once failed because of a bug that is now fixed. They run first.
var pastBugs = []uint64{
	605937,    // The oracle missed a configuration that a leader appended and truncated between two steps.
	3898,      // The oracle took an acknowledgement that a slow disk had delayed for new contact with a leader.
	7001757,   // The simulator took a cluster for idle while a client still retried a write.
	4845,      // With slow disks, two candidates split the vote in every term.
	13000953,  // The oracle forgot a PreVote when the next one overtook its RequestVote.
	92401934,  // A rejection from before a snapshot made the leader send an entry twice.
	158000849, // The oracle wanted a term on disk for a snapshot of entry 1.
	158021832, // A follower that had just parked still sent the PreVote of an earlier campaign.
	158028554, // The oracle forbade repeating a proposal that an overloaded leader had discarded.
	158036161, // The oracle forbade replacing an entry and putting it back in one write.
}

// corpusSeeds is how many further seeds run, starting at 1.
const corpusSeeds = 150

// TestFirstSeedsKeepEveryPromise is the short form of TestCorpusKeepsEveryPromise.
func TestFirstSeedsKeepEveryPromise(t *testing.T) {
	const firstSeeds = 12
	reportFailures(t, runSeeds(func(i int) (uint64, bool) { return uint64(i) + 1, i < firstSeeds }, false))
}

// TestCorpusKeepsEveryPromise runs a fixed list of seeds. It also requires every counted event to occur in some
// run, because an event that never occurs isn't tested.
func TestCorpusKeepsEveryPromise(t *testing.T) {
	tier.CI(t)
	sum := runSeeds(func(i int) (uint64, bool) {
		if i < len(pastBugs) {
			return pastBugs[i], true
		}
		seed := uint64(i-len(pastBugs)) + 1
		return seed, seed <= corpusSeeds
	}, false)
	t.Logf("%d seeds, %.1f simulated hours: %v", sum.runs, sum.virtual.Hours(), &sum.counts)
	reportFailures(t, sum)
	for i, n := range sum.counts {
		if n == 0 {
			t.Errorf("counter %q is 0 over the whole corpus, want at least 1", cluster.Counter(i))
		}
	}
}

// TestRunIsDeterministic runs each seed twice, and compares the reports and the full traces.
func TestRunIsDeterministic(t *testing.T) {
	tier.CI(t)
	seedByTrace := map[string]uint64{}
	for seed := uint64(1); seed <= 10; seed++ {
		var traces [2]string
		var reports [2]cluster.Report
		for i := range traces {
			hash := sha256.New()
			reports[i] = cluster.Run(seed, hash)
			traces[i] = fmt.Sprintf("%x", hash.Sum(nil))
		}
		if traces[0] != traces[1] || reports[0] != reports[1] {
			t.Errorf("seed %d gave two runs: %s %016x and %s %016x",
				seed, traces[0], reports[0].Hash, traces[1], reports[1].Hash)
		}
		if other, same := seedByTrace[traces[0]]; same {
			t.Errorf("seeds %d and %d gave the same run", seed, other)
		}
		seedByTrace[traces[0]] = seed
	}
}
