package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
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
	clients, err := connectAll(d, soakClients, -1 /* all members */)
	if err != nil {
		return nil, err
	}
	defer closeAll(clients)
	l := load{clients: clients, do: mixed(0.5 /* share of reads */)(valueOfSize(256), keyCount), warmUp: p.warmUp}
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
	// Each run of the load starts its workers anew, so each gets a short warm-up.
	l.warmUp = soakCycle / soakPeakDivisor / 2
	for range cycles {
		// A rate of 0 means full speed. The latencies at the peak don't count.
		l.rate, l.duration, l.onLatency = 0, soakCycle/soakPeakDivisor, nil
		peak, err := l.run(ctx, d)
		if err != nil {
			return err
		}
		l.rate, l.duration, l.onLatency = soakShare*peak.throughput(), soakCycle, windowLatencies.note
		m, err := l.run(ctx, d)
		if err != nil {
			return err
		}
		w.Peak, w.Rate = w.Peak+peak.throughput()/float64(cycles), w.Rate+l.rate/float64(cycles)
		w.Took, w.Operations, w.Resident = w.Took+m.Took, w.Operations+m.Operations, m.Resident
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
	w.P50, w.P99, w.SecondP99 = windowLatencies.all.ValueAtQuantile(50),
		windowLatencies.all.ValueAtQuantile(99), windowLatencies.medianSecondP99()
	w.Term, w.Pace, w.Stolen = status.Term, machine.take(), stolenAfter-stolenBefore
	w.Pace.Sort = w.Pace.Sort.Truncate(time.Microsecond) // Compare at the precision that the table shows.
	s.Windows = append(s.Windows, w)
	fmt.Fprintf(p.log, "%-12s %8.0f of %8.0f /s  p50 %6d us  p99 %7d us  of a second %6d us  %d MiB  term %d  sort %v  longest sync %v  stolen %v\n",
		"soak", float64(w.Operations)/w.Took.Seconds(), w.Peak, w.P50, w.P99, w.SecondP99,
		w.Resident>>20, w.Term, w.Pace.Sort, w.Pace.Sync, w.Stolen)
	return nil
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

// drift returns the factor by which a metric changed late in the soak. With 15 windows, it divides the median of
// windows 11 to 15 by the median of windows 6 to 10, so 1 means flat. It ignores the first third, in which
// memory use is still settling.
func (s *soak) drift(extract func(window) int64) float64 {
	third := len(s.Windows) / 3
	if third == 0 {
		return 0
	}
	medianOver := func(windows []window) float64 {
		values := make([]int64, len(windows))
		for i, w := range windows {
			values[i] = extract(w)
		}
		return float64(median(values))
	}
	last := len(s.Windows) - third
	return medianOver(s.Windows[last:]) / medianOver(s.Windows[last-third:last])
}

// Metrics for drift.
func residentOf(w window) int64  { return w.Resident }
func p99Of(w window) int64       { return w.P99 }
func secondP99Of(w window) int64 { return w.SecondP99 }
func peakOf(w window) int64      { return int64(w.Peak) }

// servedShare returns the fraction of the scheduled requests that succeeded.
func (s *soak) servedShare() float64 {
	var due float64
	var done int64
	for _, w := range s.Windows {
		due += w.Rate * w.Took.Seconds()
		done += w.Operations
	}
	if due == 0 {
		return 0
	}
	return float64(done) / due
}

// elections returns by how much the Raft term rose during the soak.
func (s *soak) elections() uint64 {
	if len(s.Windows) == 0 {
		return 0
	}
	return s.Windows[len(s.Windows)-1].Term - s.Term
}

// steadySync is the longest fdatasync at which the machine still counts as steady.
const steadySync = 100 * time.Millisecond

// steadyWindows returns the windows in which the CPU was at most 5 % slower than in the fastest window, and no sync
// exceeded steadySync.
func (s *soak) steadyWindows() []window {
	fastest := slices.MinFunc(s.Windows, func(a, b window) int { return cmp.Compare(a.Pace.Sort, b.Pace.Sort) })
	return slices.DeleteFunc(slices.Clone(s.Windows), func(w window) bool {
		return w.Pace.Sort > fastest.Pace.Sort*21/20 || w.Pace.Sync > steadySync
	})
}

// soaks holds the results of consecutive soak tests.
type soaks []*soak

// document formats all results as a Markdown page.
func (all soaks) document(machine, version string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Soak: %.0f %% of the peak\n\n"+
		"Written by `make soak`. Three nodes of Conclave on loopback and one disk; writes are synced before they are acknowledged; TLS is off;\n"+
		"%d clients on the same machine make half linearizable gets, half puts of 256 B. Requests are due at a steady rate, a latency counts from when one was\n"+
		"due, and each that was due counts, however late it was done.\n\n"+
		"The machine does more in one moment than in another. So before every %v the clients write and read as fast as they can\n"+
		"for %v, which is the peak, and then ask for %.0f %% of that. History is full. Runs, each with a new cluster: %d.\n\n"+
		"Machine: %s. Version: %s.\n", 100*soakShare, soakClients, soakCycle,
		(soakCycle / soakPeakDivisor).Round(time.Millisecond), 100*soakShare, len(all), machine, version)
	writeGoals(&b, all.checkGoals())
	b.WriteString("\nOf a third of the time the median of its minutes counts. Memory, p99 and peak are the medians of the runs, the requests\n" +
		"carried out those of the worst, the elections those of all:\n\n" +
		"| run | memory | p99 | p99 of a second | peak | young peak/s | failed |\n|---:|---:|---:|---:|---:|---:|---:|\n")
	for i, s := range all {
		fmt.Fprintf(&b, "| %d | %.2fx | %.2fx | %.2fx | %.2fx | %.0f | %d |\n", i+1, s.drift(residentOf), s.drift(p99Of),
			s.drift(secondP99Of), s.drift(peakOf), s.Young, s.Failed)
	}
	b.WriteString("\nThe p99 of a second is the median of those of all seconds, which a short stall hardly changes. In the tables of the runs, the\n" +
		"last three columns tell how fast the machine was beside the servers: the median\n" +
		fmt.Sprintf("of the processor time that it took to sort %d numbers, the longest that a write of 256 B and fdatasync took, and the\n",
			speedProbeNumbers) +
		"processor time, of all cores, that the machine's host kept from it.\n")
	for i, s := range all {
		fmt.Fprintf(&b, "\n## Run %d, minute by minute\n\n", i+1)
		s.write(&b)
	}
	return b.String()
}

// write adds the table of one soak.
func (s *soak) write(b *strings.Builder) {
	b.WriteString("| until | peak/s | ops/s | p50 us | p99 us | p99 of a second | MiB | term | sort us | sync us | stolen ms |\n" +
		"|---:|---:|---:|---:|---:|---:|---:|---:|---:|---:|---:|\n")
	var until time.Duration
	for _, w := range s.Windows {
		until += w.Took
		fmt.Fprintf(b, "| %v | %.0f | %.0f | %d | %d | %d | %d | %d | %d | %d | %d |\n", until.Round(time.Second), w.Peak,
			float64(w.Operations)/w.Took.Seconds(), w.P50, w.P99, w.SecondP99, w.Resident>>20, w.Term,
			w.Pace.Sort.Microseconds(), w.Pace.Sync.Microseconds(), w.Stolen.Milliseconds())
	}
	if len(s.Windows) == 0 {
		return
	}
	if steady := s.steadyWindows(); len(steady) > 0 {
		order := func(a, b window) int { return cmp.Compare(a.P99, b.P99) }
		fmt.Fprintf(b, "\nIn %d of these %d lines the machine was steady: the numbers took it at most a twentieth longer than in the fastest, and no sync\n"+
			"took more than %v. In these the 99th percentile was %d to %d us.\n",
			len(steady), len(s.Windows), steadySync, slices.MinFunc(steady, order).P99, slices.MaxFunc(steady, order).P99)
	}
}
