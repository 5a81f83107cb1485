package main

import (
	"fmt"
	"strings"
)

// A soak is a long run at a fixed fraction of the cluster's peak throughput. This file compares the results of
// several soaks with their goals.

// goalResult compares a goal with the measured value.
type goalResult struct {
	// ID names the workload.
	ID string
	// What describes the metric.
	What string
	// Goal and Figure are the bound and the measured value, formatted with their unit.
	Goal, Figure string
	Met          bool
}

// atMost compares a value with an upper bound.
func atMost(id, what string, value, bound float64, unit string) goalResult {
	return goalResult{
		ID:     id,
		What:   what,
		Goal:   fmt.Sprintf("at most %.4g%s", bound, unit),
		Figure: fmt.Sprintf("%.2f%s", value, unit),
		Met:    value <= bound,
	}
}

// atLeast compares a value with a lower bound.
func atLeast(id, what string, value, bound float64, unit string) goalResult {
	return goalResult{
		ID:     id,
		What:   what,
		Goal:   fmt.Sprintf("at least %.4g%s", bound, unit),
		Figure: fmt.Sprintf("%.2f%s", value, unit),
		Met:    value >= bound,
	}
}

// checkGoals checks that the soaks served their load, with flat memory and latency and without elections. A
// cluster that slows down also gets less load, because the load is a fraction of its current peak. Its latency
// could then look flat, so the last goal checks the peak itself.
func (all soaks) checkGoals() []goalResult {
	// drift returns the median, over all soaks, of a metric's ratio between the last and the middle third of a
	// soak.
	drift := func(extract func(window) int64) float64 {
		values := make([]float64, len(all))
		for i, s := range all {
			values[i] = s.drift(extract)
		}
		return median(values)
	}
	// served is the lowest fraction of its scheduled requests that any soak completed.
	served := 1.0
	var elections uint64
	for _, s := range all {
		served = min(served, s.servedShare())
		elections += s.elections()
	}
	return []goalResult{
		atLeast("soak", "requests carried out, of those due", served, 0.99, "x"),
		atMost("soak", "memory, last third of the time, of that in the one before", drift(residentOf), 1.1, "x"),
		atMost("soak", "p99, last third of the time, of that in the one before", drift(p99Of), 1.25, "x"),
		atMost("soak", "elections", float64(elections), 0, ""),
		atLeast("soak", "peak, last third of the time, of that in the one before", drift(peakOf), 0.8, "x"),
	}
}

// writeGoals adds the table of goals.
func writeGoals(b *strings.Builder, all []goalResult) {
	if len(all) == 0 {
		return
	}
	met := 0
	for _, v := range all {
		if v.Met {
			met++
		}
	}
	fmt.Fprintf(b, "\n## Goals\n\n%d of %d are met.", met, len(all))
	if met < len(all) {
		b.WriteString(" test/measure/bench/README.md explains what limits speed.")
	}
	b.WriteString("\n\n| workload | what | goal | measured | met |\n|---|---|---:|---:|---|\n")
	for _, v := range all {
		met := "yes"
		if !v.Met {
			met = "**no**"
		}
		fmt.Fprintf(b, "| %s | %s | %s | %s | %s |\n", v.ID, v.What, v.Goal, v.Figure, met)
	}
}
