package cluster_test

import (
	"flag"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclave-dev/conclave/test/harness/tier"
	"github.com/conclave-dev/conclave/test/sim/cluster"
)

var (
	seeds      = flag.Uint64("seeds", 5000, "how many seeds TestSeeds plays")
	first      = flag.Uint64("first", 1, "the first of them")
	one        = flag.Uint64("seed", 0, "play only this seed")
	tracing    = flag.Bool("trace", false, "with -seed: tell every event")
	stop       = flag.Bool("stop-at-first-failure", false, "begin no seed after one has failed")
	compressed = flag.Bool("compressed", false, "play only seeds whose clients write values that the log compresses")
	workers    = flag.Int("workers", runtime.GOMAXPROCS(0), "how many seeds are played at a time")
)

// tally sums up runs.
type tally struct {
	counts  cluster.Counts
	virtual time.Duration
	// slowest is the longest recovery in election timeouts.
	slowest float64
	runs    int
	failed  []cluster.Report
}

// runSeeds runs seeds in parallel and returns their totals.
func runSeeds(seeds func(i int) (uint64, bool), stop bool) tally {
	// A run allocates much and retains little, so less frequent garbage collection is faster.
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	var sum tally
	var next atomic.Int64
	var failed atomic.Bool
	reports := make(chan cluster.Report)
	var players errgroup.Group
	for range *workers {
		players.Go(func() error {
			for !stop || !failed.Load() {
				seed, ok := seeds(int(next.Add(1)) - 1)
				if !ok {
					break
				}
				report := cluster.Run(seed, nil)
				if report.Failure != "" {
					failed.Store(true)
				}
				reports <- report
			}
			return nil
		})
	}
	go func() {
		_ = players.Wait()
		close(reports)
	}()
	for report := range reports {
		sum.runs++
		sum.virtual += report.Virtual
		sum.slowest = max(sum.slowest, report.Recovery)
		sum.counts.Add(&report.Counts)
		if report.Failure != "" {
			sum.failed = append(sum.failed, report)
		}
	}
	return sum
}

// TestSeeds runs the seeds that the flags name. make sim runs it.
func TestSeeds(t *testing.T) {
	if *one != 0 {
		var writer io.Writer
		if *tracing {
			writer = os.Stdout
		}
		report := cluster.Run(*one, writer)
		if report.Failure != "" {
			t.Fatalf("FAILED seed=%d: %s", *one, report.Failure)
		}
		t.Logf("seed %d: %v by its own clock, hash %016x; %v", *one, report.Virtual, report.Hash, &report.Counts)
		return
	}
	seedsAsked := false
	flag.Visit(func(f *flag.Flag) { seedsAsked = seedsAsked || f.Name == "seeds" })
	if !seedsAsked {
		tier.Release(t)
	}
	began := time.Now()
	next := func(i int) (uint64, bool) { return *first + uint64(i), uint64(i) < *seeds }
	if *compressed {
		var chosen []uint64
		for seed := *first; uint64(len(chosen)) < *seeds; seed++ {
			if cluster.Draw(seed).LargeValues > 0 {
				chosen = append(chosen, seed)
			}
		}
		next = func(i int) (uint64, bool) { return chosen[i%len(chosen)], i < len(chosen) }
	}
	sum := runSeeds(next, *stop)
	took := time.Since(began)
	t.Logf("%d seeds in %v: %.1f a second; %.1f simulated hours; at rest after %.1f election timeouts at most",
		sum.runs, took.Round(time.Millisecond),
		float64(sum.runs)/took.Seconds(), sum.virtual.Hours(), sum.slowest)
	t.Log(sum.counts.String())
	reportFailures(t, sum)
}

// maxShown bounds the failures that are printed in full.
const maxShown = 3

// reportFailures reports the failures.
func reportFailures(t *testing.T, sum tally) {
	t.Helper()
	for i, report := range sum.failed {
		if i < maxShown {
			t.Errorf("FAILED seed=%d: %s\nreplay: go test ./test/sim/cluster -run TestSeeds -seed %d -args -trace",
				report.Seed, report.Failure, report.Seed)
		} else {
			t.Errorf("FAILED seed=%d", report.Seed)
		}
	}
	if len(sum.failed) > 0 {
		t.Logf("%d of %d seeds failed", len(sum.failed), sum.runs)
	}
}
