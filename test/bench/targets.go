package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// figure is one number of a measurement.
type figure struct {
	of   func(measurement) float64
	unit string
	// higher is set if more is better.
	higher bool
	// count is set if every round must equal the bound.
	count bool
	// absolute is set if the bound applies to the median. Other figures are ratios to a baseline.
	absolute bool
	// plain, if set, takes the baseline from the same measurement. plainName names it.
	plain     func(measurement) float64
	plainName string
}

var (
	rate         = figure{of: measurement.throughput, unit: "/s", higher: true}
	memory       = figure{of: func(m measurement) float64 { return float64(m.Resident) / (1 << 20) }, unit: " MiB"}
	restarted    = figure{of: func(m measurement) float64 { return float64(m.Restarted) / (1 << 20) }, unit: " MiB"}
	p99          = figure{of: func(m measurement) float64 { return float64(m.P99) / 1000 }, unit: " ms"}
	lastReader   = figure{of: func(m measurement) float64 { return m.Last.Seconds() * 1000 }, unit: " ms"}
	renders      = figure{of: func(m measurement) float64 { return m.Renders }, count: true}
	compressions = figure{of: func(m measurement) float64 { return m.Compressions }, count: true}
	elections    = figure{of: func(m measurement) float64 { return m.Elections }, count: true}
	cpuPerRead   = figure{of: func(m measurement) float64 { return m.cpuPerThousand() * 1e6 }, unit: " ns"}
	idleCPU      = figure{of: measurement.millicoresPerMember, unit: " m"}
	heldReaders  = figure{of: func(m measurement) float64 { return float64(m.Readers) }, absolute: true, higher: true}
	readerMemory = figure{
		of: func(m measurement) float64 { return float64(max(0, m.Resident-m.Idle)) / 1024 / float64(m.Readers) }, unit: " KiB", absolute: true,
	}
	restartPeak = figure{
		of: func(m measurement) float64 { return float64(m.RestartPeak) / (1 << 20) }, unit: " MiB",
		plain: memory.of, plainName: "before it",
	}
	replySize = figure{
		of: func(m measurement) float64 { return float64(m.SentBytes) }, unit: " B",
		plain: func(m measurement) float64 { return float64(m.PlainBytes) }, plainName: "without gzip",
	}
)

// target bounds a figure. Its id and title default to the trial's. A ratio with a bound of 0 is only reported.
type target struct {
	id, title string
	figure
	bound float64
}

// row is a target beside its result.
type row struct {
	target
	// ours and theirs are absolute values with their spread.
	ours, theirs string
	// value is the ratio, median or count, or NaN if it wasn't measured.
	value float64
	// margin is how far a ratio may be off, as a share of it.
	margin float64
	// failures names the systems with failed operations.
	failures []string
	// skipped is set if the baseline's program is missing.
	skipped bool
}

// rows judges a trial's result. A result without series gives unmeasured rows.
func (t trial) rows(r result) (rows []row) {
	for _, goal := range t.targets {
		goal.id, goal.title = cmp.Or(goal.id, t.id), cmp.Or(goal.title, t.title)
		one := row{target: goal, value: math.NaN()}
		if len(r.Series) > 0 {
			one.fill(r.Series)
		}
		rows = append(rows, one)
	}
	return rows
}

// fill compares the first series with the best of the others.
func (r *row) fill(all []series) {
	for _, s := range all {
		if failed := s.failed(); failed > 0 {
			r.failures = append(r.failures, fmt.Sprintf("%d failed in %s", failed, s.System))
		}
	}
	ours := all[0].values(r.of)
	r.ours = withSpread(ours, r.unit)
	if r.count {
		r.value = slices.Max(ours)
		return
	}
	if r.absolute {
		r.value = math.Round(median(ours)) // as the table shows it
		return
	}
	best, of := series{r.plainName, all[0].Rounds}, r.plain
	if of == nil {
		order := func(a, b series) int { return cmp.Compare(middle(&a, r.of), middle(&b, r.of)) }
		if best, of = slices.MinFunc(all[1:], order), r.of; r.higher {
			best = slices.MaxFunc(all[1:], order)
		}
	}
	r.theirs = best.System + ": " + withSpread(best.values(of), r.unit)
	r.value = median(ours) / middle(&best, of)
	r.margin = marginOf(ours, best.values(of))
}

func (r row) unbounded() bool { return r.bound == 0 && !r.count }

func (r row) met() bool {
	return len(r.failures) == 0 && (r.value == r.bound || !r.count && (r.higher && r.value > r.bound || !r.higher && r.value < r.bound))
}

// texts formats the result and the target.
func (r row) texts() (value, goal string) {
	sign := "≤ "
	if r.higher {
		sign = "≥ "
	}
	switch {
	case r.count:
		value, goal = grouped(r.value), grouped(r.bound)
	case r.absolute:
		value, goal = grouped(r.value)+r.unit, sign+grouped(r.bound)+r.unit
	default:
		value, goal = fmt.Sprintf("%.2f×", r.value), fmt.Sprintf("%s%g×", sign, r.bound)
	}
	if r.margin > tolerance {
		value += fmt.Sprintf(" ± %.0f %%", 100*r.margin)
	}
	if r.unbounded() {
		goal = "none"
	}
	if math.IsNaN(r.value) {
		value = "not measured"
	}
	if r.skipped {
		value = "skipped"
	}
	return value, goal
}

func writeTargets(b *strings.Builder, rows []row) {
	if len(rows) == 0 {
		return
	}
	b.WriteString("\n| # | Workload | Conclave | Baseline | Result | Target | Met |\n|---|---|---:|---:|---:|---:|---|\n")
	for _, r := range rows {
		met := "yes"
		if r.skipped || r.unbounded() && len(r.failures) == 0 {
			met = "-"
		} else if !r.met() {
			met = strings.Join(append([]string{"**no**"}, r.failures...), ", ")
		}
		value, goal := r.texts()
		fmt.Fprintf(b, "| %s | %s | %s | %s | %s | %s | %s |\n", r.id, r.title, r.ours, r.theirs, value, goal, met)
	}
}

// writeResults is writeTargets for users, who need no targets.
func writeResults(b *strings.Builder, rows []row) {
	b.WriteString("\n| # | Workload | Conclave | Baseline | Ratio |\n|---|---|---:|---:|---:|\n")
	for _, r := range rows {
		ratio, _ := r.texts()
		if r.ours != "" && r.theirs == "" {
			ratio = ""
		}
		fmt.Fprintf(b, "| %s | %s | %s | %s | %s |\n", r.id, r.title, r.ours, r.theirs, strings.Join(append([]string{ratio}, r.failures...), ", "))
	}
}

// withSpread formats the median, and the range if the values differ.
func withSpread(values []float64, unit string) string {
	text := grouped(median(values)) + unit
	if least, most := grouped(slices.Min(values)), grouped(slices.Max(values)); least != most {
		text += " (" + least + "–" + most + ")"
	}
	return text
}

// grouped rounds a positive number and separates its thousands.
func grouped(value float64) string {
	text := fmt.Sprintf("%.0f", value)
	for at := len(text) - 3; at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}
