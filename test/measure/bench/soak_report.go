package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A soak is a long run at a fixed fraction of the cluster's peak throughput, measured in windows of up to a minute.
// This file summarizes the windows of finished soaks, and formats them for `make soak`.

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
