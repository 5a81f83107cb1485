package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"
)

// slowestShown is the number of tests in the list of the slowest.
const slowestShown = 10

// printSummary prints the slowest tests, the result of each phase (make target), each failure and skip, and the
// counts.
func printSummary(out io.Writer, phases []phase) {
	var all tally
	var took time.Duration
	for _, p := range phases {
		all.passed += p.passed
		all.failed = append(all.failed, p.failed...)
		all.skips = append(all.skips, p.skips...)
		all.timings = append(all.timings, p.timings...)
		took += p.took
	}
	printSlowest(out, all.timings)

	fmt.Fprintln(out, "\nPhases:")
	for _, p := range phases {
		fmt.Fprintf(out, "  %-20s %s  %s\n", p.target, minutes(p.took), p.state)
	}
	fmt.Fprintf(out, "  %-20s %s\n\n", "in all", minutes(took))

	for _, id := range all.failed {
		fmt.Fprintln(out, "FAILED:", id)
	}
	for _, skip := range all.skips {
		fmt.Fprintln(out, skipPrefix+skip)
	}
	fmt.Fprintf(out, "%d passed, %d failed, %d skipped\n", all.passed, len(all.failed), len(all.skips))
}

func printSlowest(out io.Writer, timings []timing) {
	if len(timings) == 0 {
		return
	}
	slowestFirst := func(a, b timing) int { return cmp.Compare(b.took, a.took) }
	sorted := slices.SortedStableFunc(slices.Values(timings), slowestFirst)
	fmt.Fprintln(out, "\nSlowest tests:")
	for _, t := range sorted[:min(len(sorted), slowestShown)] {
		fmt.Fprintf(out, "  %6.1f s  %s\n", t.took.Seconds(), t.id)
	}
}

func minutes(d time.Duration) string {
	seconds := int(d.Round(time.Second).Seconds())
	return fmt.Sprintf("%3d min %2d s", seconds/60, seconds%60)
}
