package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// metric extracts one number from a measurement, and defines how it is compared with a bound. Unless isCount or
// absolute is set, the bound applies to a ratio: Conclave's median divided by the baseline's.
type metric struct {
	extract func(measurement) float64
	unit    string
	// decimals is the number of decimal places in tables.
	decimals int
	// higherIsBetter is set if more is better.
	higherIsBetter bool
	// isCount is set for a number of events. Its highest value in any round must equal the bound.
	isCount bool
	// absolute is set if the bound applies to Conclave's median itself, as in "at most 30 millicores".
	absolute bool
	// ownBaseline, if set, extracts the baseline from Conclave's own measurement. For example, replySize
	// compares a reply's size with and without gzip.
	ownBaseline func(measurement) float64
	// ownBaselineName is that baseline's label in tables.
	ownBaselineName string
}

// These are the metrics that targets can bound. Resident is the servers' memory. Idle is their memory before the
// readers connect. Restarted is their memory after a restart. Last is the time until the last waiting reader
// has its reply.
var (
	throughput = metric{extract: measurement.throughput, unit: "/s", higherIsBetter: true}
	memory     = metric{
		extract: func(m measurement) float64 { return float64(m.Resident) / (1 << 20) },
		unit:    " MiB",
	}
	memoryAfterRestart = metric{
		extract: func(m measurement) float64 { return float64(m.Restarted) / (1 << 20) },
		unit:    " MiB",
	}
	p99             = metric{extract: func(m measurement) float64 { return float64(m.P99) / 1000 }, unit: " ms"}
	lastReaderTime  = metric{extract: func(m measurement) float64 { return m.Last.Seconds() * 1000 }, unit: " ms"}
	renders         = metric{extract: func(m measurement) float64 { return m.Renders }, isCount: true}
	compressions    = metric{extract: func(m measurement) float64 { return m.Compressions }, isCount: true}
	elections       = metric{extract: func(m measurement) float64 { return m.Elections }, isCount: true}
	cpuPerRead      = metric{extract: func(m measurement) float64 { return m.cpuPerThousand() * 1e6 }, unit: " ns"}
	idleCPU         = metric{extract: measurement.millicoresPerMember, unit: " m"}
	clusterCPU      = metric{extract: measurement.millicores, unit: " m"}
	cpuPerReaders   = metric{extract: measurement.millicoresPerThousandReaders, unit: " m", absolute: true}
	acceptedReaders = metric{
		extract:        func(m measurement) float64 { return float64(m.Readers) },
		absolute:       true,
		higherIsBetter: true,
	}
	dialsPerReader = metric{
		extract:  func(m measurement) float64 { return m.DialsPerReader },
		decimals: 2,
		absolute: true,
	}
	kibPerReader = metric{
		extract: func(m measurement) float64 { return float64(max(0, m.Resident-m.Idle)) / 1024 / float64(m.Readers) },
		unit:    " KiB", absolute: true,
	}
	restartPeak = metric{
		extract: func(m measurement) float64 { return float64(m.RestartPeak) / (1 << 20) }, unit: " MiB",
		ownBaseline: memory.extract, ownBaselineName: "before it",
	}
	replySize = metric{
		extract: func(m measurement) float64 { return float64(m.SentBytes) }, unit: " B",
		ownBaseline: func(m measurement) float64 { return float64(m.PlainBytes) }, ownBaselineName: "without gzip",
	}
)

// target is a bound on a metric. Its id and title default to the benchmark's. A bound of 0 means that the value
// is only reported, except for a count, which must then be 0.
type target struct {
	id, title string
	metric    metric
	bound     float64
}

// row is one line of the results table: a target and its measured value.
type row struct {
	target
	// ours and theirs are the formatted values of Conclave and the baseline, with their spread.
	ours, theirs string
	// value is the ratio, median or count, or NaN if it wasn't measured.
	value float64
	// margin is the ratio's relative margin of error.
	margin float64
	// failures names the systems with failed operations.
	failures []string
	// skipped is set if the baseline's program is missing.
	skipped bool
}

// rows compares a benchmark's result with each of its targets. A result without series gives unmeasured rows.
func (bench benchmark) rows(r result) (rows []row) {
	for _, goal := range bench.targets {
		goal.id = cmp.Or(goal.id, bench.id)
		goal.title = cmp.Or(goal.title, bench.title)
		one := row{target: goal, value: math.NaN()}
		if len(r.Series) > 0 {
			one.fill(r.Series)
		}
		rows = append(rows, one)
	}
	return rows
}

// fill sets the row's values. A series holds one system's measurements, one for each round, and all[0] is
// Conclave's series.
func (r *row) fill(all []series) {
	for _, s := range all {
		if failed := s.failed(); failed > 0 {
			r.failures = append(r.failures, fmt.Sprintf("%d failed in %s", failed, s.System))
		}
	}
	ours := all[0].values(r.metric.extract)
	r.ours = r.metric.withSpread(ours)
	if r.metric.isCount {
		r.value = slices.Max(ours)
		return
	}
	if r.metric.absolute {
		r.value = r.metric.round(median(ours)) // as the table shows it
		return
	}
	baselineName, theirs := r.metric.baseline(all)
	r.theirs = baselineName + ": " + r.metric.withSpread(theirs)
	r.value = median(ours) / median(theirs)
	r.margin = marginOf(ours, theirs)
}

// baseline returns the label and the values to compare Conclave's series, all[0], with. Unless the metric has its own
// baseline, it picks the other system with the best median, such as the faster of two etcd setups.
func (m metric) baseline(all []series) (name string, values []float64) {
	if m.ownBaseline != nil {
		return m.ownBaselineName, all[0].values(m.ownBaseline)
	}
	others := all[1:]
	byMedian := func(a, b series) int { return cmp.Compare(medianOf(&a, m.extract), medianOf(&b, m.extract)) }
	best := slices.MinFunc(others, byMedian)
	if m.higherIsBetter {
		best = slices.MaxFunc(others, byMedian)
	}
	return best.System, best.values(m.extract)
}

// unbounded reports whether the row has no target, and is only reported.
func (r row) unbounded() bool { return r.bound == 0 && !r.metric.isCount }

// met reports whether no operation failed and the value meets the bound. A count must equal the bound, and any
// other value may also be better. NaN meets no bound.
func (r row) met() bool {
	switch {
	case len(r.failures) > 0:
		return false
	case r.metric.isCount:
		return r.value == r.bound
	case r.metric.higherIsBetter:
		return r.value >= r.bound
	default:
		return r.value <= r.bound
	}
}

// texts formats the result and the target.
func (r row) texts() (value, goal string) {
	sign := "≤ "
	if r.metric.higherIsBetter {
		sign = "≥ "
	}
	switch {
	case r.metric.isCount:
		value = withThousands(r.value)
		goal = withThousands(r.bound)
	case r.metric.absolute:
		value = r.metric.format(r.value) + r.metric.unit
		goal = sign + r.metric.format(r.bound) + r.metric.unit
	default:
		value = fmt.Sprintf("%.2f×", r.value)
		goal = fmt.Sprintf("%s%g×", sign, r.bound)
	}
	// Show the margin of error only if it is wider than the rounds aim for.
	if r.margin > maxMargin {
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

// writeTargets writes a Markdown table of the results, the targets, and whether each target was met.
func writeTargets(b *strings.Builder, rows []row) {
	if len(rows) == 0 {
		return
	}
	b.WriteString("\n| # | Workload | Conclave | Baseline | Result | Target | Met |\n|---|---|---:|---:|---:|---:|---|\n")
	for _, r := range rows {
		value, goal := r.texts()
		fmt.Fprintf(b, "| %s | %s | %s | %s | %s | %s | %s |\n", r.id, r.title, r.ours, r.theirs, value, goal, r.verdict())
	}
}

// verdict returns the row's cell in the column "Met".
func (r row) verdict() string {
	onlyReported := r.unbounded() && len(r.failures) == 0
	switch {
	case r.skipped, onlyReported:
		return "-"
	case r.met():
		return "yes"
	default:
		return r.withFailures("**no**")
	}
}

// withFailures returns a cell's text, followed by the row's failures.
func (r row) withFailures(cell string) string {
	return strings.Join(append([]string{cell}, r.failures...), ", ")
}

// writeResults writes the table for the manual, which omits the targets.
func writeResults(b *strings.Builder, rows []row) {
	b.WriteString("\n| # | Workload | Conclave | Baseline | Ratio |\n|---|---|---:|---:|---:|\n")
	for _, r := range rows {
		ratio, _ := r.texts()
		// A measured row without a baseline is a count or an absolute value, and has no ratio.
		if r.ours != "" && r.theirs == "" {
			ratio = ""
		}
		fmt.Fprintf(b, "| %s | %s | %s | %s | %s |\n",
			r.id, r.title, r.ours, r.theirs, r.withFailures(ratio))
	}
}

// withSpread formats the median, and the range if the values differ.
func (m metric) withSpread(values []float64) string {
	text := m.format(median(values)) + m.unit
	lowest := m.format(slices.Min(values))
	highest := m.format(slices.Max(values))
	if lowest != highest {
		text += " (" + lowest + "–" + highest + ")"
	}
	return text
}

// round rounds a value to the metric's decimal places.
func (m metric) round(value float64) float64 {
	scale := math.Pow10(m.decimals)
	return math.Round(value*scale) / scale
}

// format formats a value without its unit.
func (m metric) format(value float64) string {
	if m.decimals > 0 {
		return fmt.Sprintf("%.*f", m.decimals, value)
	}
	return withThousands(value)
}

// withThousands rounds a positive number and separates its thousands.
func withThousands(value float64) string {
	text := fmt.Sprintf("%.0f", value)
	for at := len(text) - 3; at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}
