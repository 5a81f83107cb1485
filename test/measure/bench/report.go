package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// report holds all results of a run.
type report struct {
	machine  string
	versions []string
	plan     plan
	delay    time.Duration
	rows     []row
	kills    []failoverResult
	large    []largeResult
}

// empty reports whether nothing was measured.
func (r report) empty() bool {
	return len(r.rows)+len(r.kills)+len(r.large) == 0
}

// median returns the middle value, or the higher of the two middle values.
func median[T cmp.Ordered](values []T) T {
	sorted := slices.Sorted(slices.Values(values))
	return sorted[len(sorted)/2]
}

// medianOf returns the median of one metric over the rounds.
func medianOf[T cmp.Ordered](s *series, extract func(measurement) T) T {
	values := make([]T, len(s.Rounds))
	for i, m := range s.Rounds {
		values[i] = extract(m)
	}
	return median(values)
}

func (r report) heading() string {
	rounds := fmt.Sprint(r.plan.rounds)
	if r.plan.maxRounds > r.plan.rounds {
		rounds += fmt.Sprintf(", and up to %d where they disagree", r.plan.maxRounds)
	}
	return fmt.Sprintf("%s on %s.\nRounds: %s. Values are medians, with the lowest and highest round in parentheses.\n"+
		"A ratio with a CPU ratio beside it comes from all turns of all rounds. Distant members are %v apart in each direction.\n",
		strings.Join(r.versions, " and "), r.machine, rounds, r.delay)
}

// String formats the results as Markdown.
func (r report) String() string {
	var b strings.Builder
	b.WriteString(r.heading())
	if r.plan.readers > 0 {
		fmt.Fprintf(&b, "R4, I2 and F1 to F4 had at most %d readers, whatever their rows say.\n", r.plan.readers)
	}
	writeTargets(&b, r.rows)
	writeFailovers(&b, r.kills)
	writeLarge(&b, r.large)
	return b.String()
}

// writeFailovers adds the table of killed leaders.
func writeFailovers(b *strings.Builder, kills []failoverResult) {
	if len(kills) == 0 {
		return
	}
	b.WriteString("\n## Failover: kill -9 of the leader under load\n\nThe longest time without an acknowledged write after each kill.\n\n" +
		"| system | kills | p50 ms | p99 ms | longest ms | writes acknowledged | of them lost |\n|---|---:|---:|---:|---:|---:|---:|\n")
	for _, k := range kills {
		fmt.Fprintf(b, "| %s | %d | %d | %d | %d | %d | %d |\n", k.System, len(k.Longest), k.quantile(0.5).Milliseconds(),
			k.quantile(0.99).Milliseconds(), slices.Max(k.Longest).Milliseconds(), k.Acknowledged, k.Lost)
	}
}

// writeLarge adds the table of stores of many keys.
func writeLarge(b *strings.Builder, stores []largeResult) {
	if len(stores) == 0 {
		return
	}
	fmt.Fprintf(b, "\n## Large store: %d keys of 256 B\n\nStart is from when all three killed servers are started to a fresh read of the last key by the first, and by each, of them. Puts are\n"+
		"%d a second. Snapshots are written by one member after the other, without a pause; etcd writes no such thing, as its keys lie in a file\n"+
		"that it changes in place. Memory is that of the three servers, after filling and at the end.\n\n"+
		"| system | filled in s | start ms | of all ms | put p99 us | during snapshots | failed | MiB filled | MiB in use |\n|---|---:|---:|---:|---:|---:|---:|---:|---:|\n",
		stores[0].Keys, largePuts)
	for _, s := range stores {
		busy := "-"
		if p99 := medianOfLarge(s, func(r largeRound) int64 { return r.Snapshots }); p99 > 0 {
			busy = fmt.Sprint(p99)
		}
		var failed int64
		for _, r := range s.Rounds {
			failed += r.Failed
		}
		fmt.Fprintf(b, "| %s | %.1f | %d | %d | %d | %s | %d | %d | %d |\n", s.System,
			medianOfLarge(s, func(r largeRound) float64 { return r.Filling.Seconds() }),
			medianOfLarge(s, func(r largeRound) int64 { return r.First.Milliseconds() }),
			medianOfLarge(s, func(r largeRound) int64 { return r.All.Milliseconds() }),
			medianOfLarge(s, func(r largeRound) int64 { return r.Quiet }), busy, failed,
			medianOfLarge(s, func(r largeRound) int64 { return r.Filled >> 20 }),
			medianOfLarge(s, func(r largeRound) int64 { return r.Used >> 20 }))
	}
}
