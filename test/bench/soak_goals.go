package main

import (
	"fmt"
	"strings"
)

// verdict is a goal beside what was measured.
type verdict struct {
	// ID is the workload's.
	ID string
	// What was measured, in words.
	What string
	// Goal and Figure are the bound and the figure, with their unit.
	Goal, Figure string
	Met          bool
}

// atMost is the verdict on a figure that should be small.
func atMost(id, what string, figure, bound float64, unit string) verdict {
	return verdict{ID: id, What: what, Goal: fmt.Sprintf("at most %.4g%s", bound, unit), Figure: fmt.Sprintf("%.2f%s", figure, unit), Met: figure <= bound}
}

// atLeast is the verdict on a figure that should be large.
func atLeast(id, what string, figure, bound float64, unit string) verdict {
	return verdict{ID: id, What: what, Goal: fmt.Sprintf("at least %.4g%s", bound, unit), Figure: fmt.Sprintf("%.2f%s", figure, unit), Met: figure >= bound}
}

// verdicts are those on soaks, in which everything should stay as it is. The load follows
// the peak, so that must not fall either, beyond what the machine makes of it.
func (all soaks) verdicts() []verdict {
	drift := func(figure func(window) int64) float64 {
		values := make([]float64, len(all))
		for i, s := range all {
			values[i] = s.drift(figure)
		}
		return median(values)
	}
	served := 1.0
	var elections uint64
	for _, s := range all {
		served = min(served, s.served())
		elections += s.elections()
	}
	return []verdict{
		atLeast("soak", "requests carried out, of those due", served, 0.99, "x"),
		atMost("soak", "memory, last third of the time, of that in the one before", drift(residentOf), 1.1, "x"),
		atMost("soak", "p99, last third of the time, of that in the one before", drift(p99Of), 1.25, "x"),
		atMost("soak", "elections", float64(elections), 0, ""),
		atLeast("soak", "peak, last third of the time, of that in the one before", drift(peakOf), 0.8, "x"),
	}
}

// writeGoals adds the table of goals.
func writeGoals(b *strings.Builder, all []verdict) {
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
		b.WriteString(" docs/understand/performance.md explains what limits speed.")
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
