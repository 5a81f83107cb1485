package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/spf13/cobra"
)

// A soak checks that memory and latency stay flat under a long, steady load. The machine's own speed varies,
// so a fixed rate could overload the cluster at times. Instead, the load runs in short cycles: each measures
// the peak throughput, and then sends requests at 70 % of it. Results are reported for windows of cycles.

const (
	// soakShare is the soak's request rate, as a fraction of the peak throughput.
	soakShare = 0.7
	// soakClients is the number of concurrent clients.
	soakClients = 256
	// soakWindow is the usual length of a window.
	soakWindow = time.Minute
	// minSoakWindows is the minimum number of windows. A short soak shortens its windows to reach it.
	minSoakWindows = 15
	// Before the soak, clients run at full speed for 1/soakFillDivisor of its duration, to fill the store's
	// history of old revisions.
	soakFillDivisor = 5
	// soakCycle is how long the load runs at one rate before the peak is measured again.
	soakCycle = 2 * time.Second
	// Each measurement of the peak takes soakCycle/soakPeakDivisor.
	soakPeakDivisor = 6
	// soakCycleWarmUp precedes both parts of a cycle, because each part starts its workers again.
	soakCycleWarmUp = soakCycle / soakPeakDivisor / 2
)

// soak holds the results of one soak test.
type soak struct {
	// Young is the peak throughput of the new cluster before its history is full, in operations a second. It is
	// only reported, for comparison with the windows' peaks.
	Young  float64
	Failed int64
	// Term is the Raft term at the start.
	Term    uint64
	Windows []window
}

// window holds the results of one interval of a soak.
type window struct {
	// Peak is the peak throughput and Rate the requested rate, in operations a second. Both are means over the
	// window's cycles.
	Peak, Rate float64
	Took       time.Duration
	Operations int64
	// P50 and P99 are latencies in microseconds. SecondP99 is the median of the per-second p99 latencies.
	P50, P99, SecondP99 int64
	// Resident is the servers' memory at the end of the window, in bytes.
	Resident int64
	// Term is the Raft term at the end of the window.
	Term uint64
	// Pace is the machine's own speed during the window: the CPU time to sort a fixed list (Sort), and the
	// longest fdatasync (Sync).
	Pace machineSpeed
	// Stolen is the machine's CPU steal time during the window.
	Stolen time.Duration
}

// soakOptions holds the flags of the soak subcommand.
type soakOptions struct {
	node, dir, pagePath string
	duration            time.Duration
	runs                int
}

// soakCommand returns the subcommand that runs a long, steady load against Conclave.
func soakCommand() *cobra.Command {
	var s soakOptions
	c := &cobra.Command{
		Use: "soak", Short: "Run a long, steady load on Conclave, and check that memory and latency stay flat",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return s.run(c.Context()) },
	}
	flags := c.Flags()
	flags.StringVar(&s.node, "node", "", "the node program (required)")
	flags.StringVar(&s.dir, "dir", "", "directory for all data, on the disk to be measured (required)")
	flags.DurationVar(&s.duration, "long", 15*time.Minute,
		"duration of a run, excluding the measurements of peak throughput")
	flags.IntVar(&s.runs, "runs", 3, "how many times, each with a new cluster")
	flags.StringVar(&s.pagePath, "write", "", "file to write the tables to, instead of printing them")
	for _, name := range []string{"node", "dir"} {
		if err := c.MarkFlagRequired(name); err != nil {
			panic(err) // the flag is defined above
		}
	}
	return c
}

func (s soakOptions) run(ctx context.Context) error {
	if s.duration < minSoakWindows*soakCycle {
		return fmt.Errorf("--long must be at least %v", minSoakWindows*soakCycle)
	}
	if s.runs < 1 {
		return errors.New("--runs must be at least 1")
	}
	var err error
	if s.dir, err = filepath.Abs(s.dir); err != nil { // fileSystem needs an absolute path.
		return err
	}
	if err := raiseFileLimit(); err != nil {
		return err
	}
	p := plan{warmUp: time.Second, duration: 5 * time.Second, dataDir: s.dir, log: os.Stderr}
	ours := conclave{program: s.node, dataDir: s.dir, label: "Conclave"}
	var all soaks
	for range s.runs {
		one, err := onCluster(ctx, ours, func(ctx context.Context, d deployment) (*soak, error) {
			return p.soak(ctx, d.(*conclaveCluster), s.duration)
		})
		if err != nil {
			return err
		}
		all = append(all, one)
		if s.pagePath == "" {
			continue
		}
		// Save the results so far, in case a later run fails.
		if err := os.WriteFile(s.pagePath, []byte(all.document(describeMachine(s.dir), ours.version())), 0o644); err != nil {
			return err
		}
	}
	if s.pagePath == "" {
		fmt.Print(all.document(describeMachine(s.dir), ours.version()))
	}
	return nil
}

// soak fills a cluster and runs one soak test on it.
func (p plan) soak(ctx context.Context, d *conclaveCluster, duration time.Duration) (*soak, error) {
	if err := fill(ctx, d, 0, keyCount, valueOfSize(256)); err != nil {
		return nil, err
	}
	clients, err := connectAll(d, soakClients, allMembers)
	if err != nil {
		return nil, err
	}
	defer closeAll(clients)
	halfReads := mixed(0.5)
	l := load{clients: clients, do: halfReads(valueOfSize(256), keyCount), warmUp: p.warmUp}
	s := new(soak)
	if s.Young, err = l.throughput(ctx, d, p.duration); err != nil {
		return nil, err
	}
	// This run only fills the history.
	if _, err := l.throughput(ctx, d, duration/soakFillDivisor); err != nil {
		return nil, err
	}
	status, err := d.status(ctx, 0)
	if err != nil {
		return nil, err
	}
	s.Term = status.Term
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var machine speedProbe
	probeErr := make(chan error, 1)
	go func() { probeErr <- machine.watch(ctx, p.dataDir) }()
	windowLength := min(soakWindow, duration/minSoakWindows)
	for range duration / windowLength {
		if err = s.runWindow(ctx, p, d, l, &machine, windowLength); err != nil {
			break
		}
	}
	cancel()
	return s, errors.Join(err, <-probeErr)
}

// throughput runs the load for duration, and returns the operations per second.
func (l load) throughput(ctx context.Context, d deployment, duration time.Duration) (float64, error) {
	l.duration = duration
	m, err := l.run(ctx, d)
	return m.throughput(), err
}

// runWindow runs the cycles of one window, and appends the window's results.
func (s *soak) runWindow(
	ctx context.Context, p plan, d *conclaveCluster, l load, machine *speedProbe, windowLength time.Duration,
) error {
	stolenBefore, err := stolenTime()
	if err != nil {
		return err
	}
	// Discard the samples from before this window.
	machine.take()
	var w window
	windowLatencies := newLatencies()
	cycles := windowLength / soakCycle
	for range cycles {
		peak, err := l.atFullSpeed().run(ctx, d)
		if err != nil {
			return err
		}
		rate := soakShare * peak.throughput()
		m, err := l.atRate(rate, windowLatencies.note).run(ctx, d)
		if err != nil {
			return err
		}
		w.Peak += peak.throughput() / float64(cycles)
		w.Rate += rate / float64(cycles)
		w.Took += m.Took
		w.Operations += m.Operations
		w.Resident = m.Resident
		s.Failed += peak.Failed + m.Failed
	}
	status, err := d.status(ctx, 0)
	if err != nil {
		return err
	}
	stolenAfter, err := stolenTime()
	if err != nil {
		return err
	}
	w.P50 = windowLatencies.all.ValueAtQuantile(50)
	w.P99 = windowLatencies.all.ValueAtQuantile(99)
	w.SecondP99 = windowLatencies.medianSecondP99()
	w.Term = status.Term
	w.Pace = machine.take()
	w.Stolen = stolenAfter - stolenBefore
	w.Pace.Sort = w.Pace.Sort.Truncate(time.Microsecond) // Compare at the precision that the table shows.
	s.Windows = append(s.Windows, w)
	fmt.Fprintf(p.log, "%-12s %8.0f of %8.0f /s  p50 %6d us  p99 %7d us  of a second %6d us  %d MiB  term %d  sort %v  longest sync %v  stolen %v\n",
		"soak", float64(w.Operations)/w.Took.Seconds(), w.Peak, w.P50, w.P99, w.SecondP99,
		w.Resident>>20, w.Term, w.Pace.Sort, w.Pace.Sync, w.Stolen)
	return nil
}

// atFullSpeed returns the load for the first part of a cycle, which finds the peak. Its latencies don't count.
func (l load) atFullSpeed() load {
	l.warmUp = soakCycleWarmUp
	l.duration = soakCycle / soakPeakDivisor
	l.rate = 0
	l.onLatency = nil
	return l
}

// atRate returns the load for the second part of a cycle, whose latencies count.
func (l load) atRate(rate float64, onLatency func(time.Duration)) load {
	l.warmUp = soakCycleWarmUp
	l.duration = soakCycle
	l.rate = rate
	l.onLatency = onLatency
	return l
}

// latencies collects the latencies of one window.
type latencies struct {
	mu sync.Mutex
	// all covers the whole window, and second only the current second.
	all, second *hdrhistogram.Histogram
	// ends is when the current second ends.
	ends time.Time
	// p99 holds the 99th percentile of each completed second.
	p99 []int64
}

func newLatencies() *latencies { return &latencies{all: newHistogram(), second: newHistogram()} }

func (l *latencies) note(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); now.After(l.ends) {
		l.endSecond()
		l.ends = now.Add(time.Second)
	}
	record(l.all, took)
	record(l.second, took)
}

// endSecond saves the current second's p99, if it had any operations, and resets its histogram.
func (l *latencies) endSecond() {
	if l.second.TotalCount() > 0 {
		l.p99 = append(l.p99, l.second.ValueAtQuantile(99))
		l.second.Reset()
	}
}

// medianSecondP99 returns the median of the per-second p99 latencies in microseconds, or 0 if there are none.
func (l *latencies) medianSecondP99() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endSecond()
	if len(l.p99) == 0 {
		return 0
	}
	return median(l.p99)
}
