package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// metric extracts one number from a measurement, and defines how it is compared with a bound. Unless isCount or
// absolute is set, the bound applies to a ratio: Conclave's value divided by the baseline's.
type metric struct {
	extract func(measurement) float64
	unit    string
	// decimals is the number of decimal places in tables.
	decimals int
	// higherIsBetter is set if more is better.
	higherIsBetter bool
	// perOperation is set for a rate or a cost of operations, which can be compared turn by turn.
	perOperation bool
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

// These are the metrics that targets can bound. Resident is the servers' memory, Idle their memory before the
// readers connect, and Restarted their memory after a restart. Last is the time until the last waiting reader
// has its reply.
var (
	throughput = metric{extract: measurement.throughput, unit: "/s", higherIsBetter: true, perOperation: true}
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
	idleCPU         = metric{extract: measurement.millicoresPerMember, unit: " m"}
	clusterCPU      = metric{extract: measurement.millicores, unit: " m"}
	cpuPerReaders   = metric{extract: measurement.millicoresPerThousandReaders, unit: " m", absolute: true}
	acceptedReaders = metric{
		extract:        func(m measurement) float64 { return float64(m.Readers) },
		absolute:       true,
		higherIsBetter: true,
	}
	cpuPerOperation = metric{
		extract:      func(m measurement) float64 { return m.cpuPerThousand() * 1e6 },
		unit:         " ns",
		perOperation: true,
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
	// ratio's value is the ratio, median or count, or NaN if it wasn't measured.
	ratio
	// cpu is the ratio of the servers' CPU time for an operation, if the row's own ratio is paired.
	cpu ratio
	// failures names the systems with failed operations.
	failures []string
	// skipped is set if the baseline's program is missing.
	skipped bool
}

// rows compares a benchmark's result with each of its targets. Each further build adds a row without a bound. A result
// without series gives unmeasured rows.
func (bench benchmark) rows(r result) (rows []row) {
	for _, goal := range bench.targets {
		goal.id = cmp.Or(goal.id, bench.id)
		goal.title = cmp.Or(goal.title, bench.title)
		if len(r.Series) == 0 {
			rows = append(rows, row{target: goal, ratio: ratio{value: math.NaN()}})
			continue
		}
		ours, others := r.Series[0], r.Series[1:]
		baselines := slices.DeleteFunc(slices.Clone(others), func(s series) bool { return s.IsBuild })
		rows = append(rows, newRow(goal, ours, baselines))
		for _, build := range others {
			if build.IsBuild && !goal.metric.isCount {
				against := goal
				against.bound = 0
				against.metric.absolute = false
				against.metric.ownBaseline = nil
				rows = append(rows, newRow(against, ours, []series{build}))
			}
		}
	}
	return rows
}

// newRow compares Conclave's series with the best of the baselines, such as the faster of two etcd setups.
func newRow(goal target, ours series, baselines []series) row {
	r := row{target: goal}
	for _, s := range append([]series{ours}, baselines...) {
		if failed := s.failed(); failed > 0 {
			r.failures = append(r.failures, fmt.Sprintf("%d failed in %s", failed, s.System))
		}
	}
	m := goal.metric
	values := ours.values(m.extract)
	r.ours = m.withSpread(values)
	switch {
	case m.isCount:
		r.value = slices.Max(values)
	case m.absolute:
		r.value = m.round(median(values)) // as the table shows it
	case m.ownBaseline != nil:
		theirs := ours.values(m.ownBaseline)
		r.theirs = m.ownBaselineName + ": " + m.withSpread(theirs)
		r.ratio = ratioOfMedians(values, theirs)
	case len(baselines) == 0:
		// The bound is one of a ratio, so the value is only reported.
		r.metric.absolute, r.bound = true, 0
		r.value = median(values)
	default:
		best := m.best(baselines)
		r.theirs = best.System + ": " + m.withSpread(best.values(m.extract))
		r.ratio = m.ratioOf(&ours, &best)
		if r.isPaired {
			r.cpu = cpuPerOperation.ratioOf(&ours, &best)
		}
	}
	return r
}

// best returns the series with the best median.
func (m metric) best(all []series) series {
	byMedian := func(a, b series) int { return cmp.Compare(medianOf(&a, m.extract), medianOf(&b, m.extract)) }
	if m.higherIsBetter {
		return slices.MaxFunc(all, byMedian)
	}
	return slices.MinFunc(all, byMedian)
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
		value = r.format()
		goal = fmt.Sprintf("%s%g×", sign, r.bound)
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

// cpuText formats the ratio of CPU time, if the row has one.
func (r row) cpuText() string {
	if !r.isPaired {
		return ""
	}
	return r.cpu.format()
}

// writeTargets writes a Markdown table of the results, the targets, and whether each target was met.
func writeTargets(b *strings.Builder, rows []row) {
	if len(rows) == 0 {
		return
	}
	b.WriteString("\n| # | Workload | Conclave | Baseline | Result | CPU | Target | Met |\n|---|---|---:|---:|---:|---:|---:|---|\n")
	for _, r := range rows {
		value, goal := r.texts()
		fmt.Fprintf(b, "| %s | %s | %s | %s | %s | %s | %s | %s |\n",
			r.id, r.title, r.ours, r.theirs, value, r.cpuText(), goal, r.verdict())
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
	b.WriteString("\n| # | Workload | Conclave | Baseline | Ratio | CPU |\n|---|---|---:|---:|---:|---:|\n")
	for _, r := range rows {
		value, _ := r.texts()
		// A measured row without a baseline is a count or an absolute value, and has no ratio.
		if r.ours != "" && r.theirs == "" {
			value = ""
		}
		fmt.Fprintf(b, "| %s | %s | %s | %s | %s | %s |\n",
			r.id, r.title, r.ours, r.theirs, r.withFailures(value), r.cpuText())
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
