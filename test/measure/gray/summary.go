//go:build linux

package main

import (
	"cmp"
	"fmt"
	"runtime"
	"slices"
	"strings"
)

// This file formats the results of all trials as Markdown. A trial applies one fault to one member, the victim,
// while several kinds of reader follow a counter. A value's age is the time since a newer value was
// acknowledged. The age is "unwarned" while the reader has had neither an error nor a staleness warning.

const (
	// notMeasured fills a cell that has no result.
	notMeasured       = "–"
	failureTableTitle = "failed GETs on new connections"
	// sameFaultPrefix starts the title of a row that shows another reader in the fault of the row above.
	sameFaultPrefix = "The same, "
)

// A faultSummary formats the stored results, and keeps the earlier results of each system that has no stored result.
type faultSummary struct {
	resultSet
	earlier earlierSummary
}

// isKept reports whether a system's results come from the earlier summary.
func (rs faultSummary) isKept(system string) bool {
	return len(rs.ofSystem(system)) == 0 && slices.Contains(rs.earlier.systems, system)
}

// shownSystems returns the names of the systems that have a stored or an earlier result.
func (rs faultSummary) shownSystems() []string {
	return slices.DeleteFunc(slices.Clone(systemNames), func(name string) bool {
		return len(rs.ofSystem(name)) == 0 && !rs.isKept(name)
	})
}

// A metric picks one number from a reader's statistics.
type metric func(readerStats) float64

func failureCount(s readerStats) float64       { return float64(s.Failed) }
func ageSeconds(s readerStats) float64         { return s.MaxAge.Seconds() }
func unwarnedAgeSeconds(s readerStats) float64 { return s.MaxUnwarnedAge.Seconds() }

// markdown returns the whole summary.
func (rs faultSummary) markdown() string {
	parts := []string{rs.heading(), rs.failureTable(), rs.readerTable(), rs.totals()}
	parts = slices.DeleteFunc(parts, func(part string) bool { return part == "" })
	return strings.Join(parts, "\n")
}

// systems returns the names of the systems that have a result.
func (rs resultSet) systems() []string {
	return slices.DeleteFunc(slices.Clone(systemNames), func(name string) bool { return len(rs.ofSystem(name)) == 0 })
}

// heading names every version and duration among the results, so that a mix of runs shows.
func (rs faultSummary) heading() string {
	var versions, durations []string
	var loads, jitters []float64
	for _, r := range rs.resultSet {
		versions = append(versions, systemTitles[r.System]+" "+r.Version)
		durations = append(durations, fmt.Sprintf("%.0f s", r.Duration.Seconds()))
		loads = append(loads, r.LoadAverage)
		jitters = append(jitters, r.Jitter.Seconds())
	}
	heading := fmt.Sprintf("%s on %d cores, at a mean load of %.1f. Each fault lasts %s. The jitter is at most %.1f s.",
		joinDistinct(versions, ", "), runtime.NumCPU(), mean(loads), joinDistinct(durations, " or "),
		slices.Max(jitters))
	var kept []string
	for _, system := range rs.shownSystems() {
		if rs.isKept(system) {
			kept = append(kept, rs.earlier.version(system))
		}
	}
	if len(kept) > 0 {
		heading += " The figures of " + strings.Join(kept, " and ") + " were measured separately."
	}
	return heading + "\n"
}

// failureTable returns the table of failed requests, with a row for each scenario and a column for each system.
func (rs faultSummary) failureTable() string {
	columns := []string{failureTableTitle}
	for _, system := range rs.shownSystems() {
		columns = append(columns, systemTitles[system])
	}
	columns = append(columns, "failed writes, %", "outside the Service, s", "group")
	table := tableHeader(columns)
	for _, s := range allScenarios() {
		if !slices.ContainsFunc(rs.resultSet, func(r *result) bool { return r.scenario == s }) {
			continue
		}
		title := "`" + s.label() + "`"
		// Only a fault's first row has its description.
		if s.Role == followerRole {
			title += " " + s.fault().description
		}
		// The manual shows the worst result of each group.
		group := cmp.Or(s.fault().group, s.Fault)
		table += tableRow(title, slices.Concat(rs.failureCells(s, plainReader), rs.sideEffectCells(s), []string{group}))
		if s.Fault != noQuorum {
			continue
		}
		// Without a quorum, also show the readers that accept stale values.
		for _, reader := range []string{localReader, staleIfErrorReader} {
			table += tableRow(sameFaultPrefix+reader, append(rs.failureCells(s, reader), "", "", group+", "+reader))
		}
	}
	return table
}

// failureCells returns each system's share of failed requests. Several runs give their mean and range.
func (rs faultSummary) failureCells(s scenario, reader string) []string {
	var cells []string
	for _, system := range rs.shownSystems() {
		if rs.isKept(system) {
			cells = append(cells, rs.earlier.failureCell(system, s, reader))
			continue
		}
		shares := rs.of(system, s).values(reader, readerStats.failedPercent)
		cell := formatMean("%.1f %%", shares)
		if len(shares) > 1 {
			cell += fmt.Sprintf(" (%d runs: %.1f–%.1f)", len(shares), slices.Min(shares), slices.Max(shares))
		}
		cells = append(cells, cell)
	}
	return cells
}

// sideEffectCells returns one cell with the systems' failed writes, and one with their times outside the Service.
func (rs faultSummary) sideEffectCells(s scenario) []string {
	var writes, outside []string
	for _, system := range rs.shownSystems() {
		if rs.isKept(system) {
			keptWrites, keptOutside := rs.earlier.sideEffects(system, s)
			writes = append(writes, keptWrites)
			outside = append(outside, keptOutside)
			continue
		}
		runs := rs.of(system, s)
		writes = append(writes, formatMean("%.0f", runs.values(writerName, readerStats.failedPercent)))
		var seconds []float64
		for _, r := range runs {
			seconds = append(seconds, r.secondsOutside())
		}
		outside = append(outside, formatMean("%.0f", seconds))
	}
	return []string{strings.Join(writes, " / "), strings.Join(outside, " / ")}
}

// readerTable returns the table of staleness, with a row for each reader that starts on the victim and a column
// for each group of faults.
func (rs faultSummary) readerTable() string {
	readers := []string{
		watchReader, leaderWatchReader, goCacheReader, longPollReader, agentReader, adapterReader,
		keepAliveReader, goGetReader,
	}
	var rows string
	for _, system := range rs.shownSystems() {
		if rs.isKept(system) {
			rows += rs.earlier.linesWith("| " + systemTitles[system] + ": ")
			continue
		}
		for _, reader := range readers {
			var cells []string
			for _, group := range faultGroups {
				cells = append(cells, rs.readerCell(system, reader, group))
			}
			if slices.ContainsFunc(cells, func(cell string) bool { return cell != notMeasured }) {
				rows += tableRow(systemTitles[system]+": "+reader, cells)
			}
		}
	}
	if rows == "" {
		return ""
	}
	const title = "reader on the broken member: oldest value (without a warning)"
	return tableHeader(append([]string{title}, faultGroups...)) + rows
}

// readerCell returns a reader's worst results in a group of faults.
func (rs resultSet) readerCell(system, reader, group string) string {
	ages := rs.scenarioMeans(system, reader, group, ageSeconds)
	if len(ages) == 0 {
		return notMeasured
	}
	// These two readers make a request each second, so their cell shows failures. The others wait for changes.
	if reader == keepAliveReader || reader == goGetReader {
		failures := rs.scenarioMeans(system, reader, group, failureCount)
		return fmt.Sprintf("%.0f s, %.0f failed", slices.Max(ages), slices.Max(failures))
	}
	unwarnedAges := rs.scenarioMeans(system, reader, group, unwarnedAgeSeconds)
	return fmt.Sprintf("%.0f s (%.0f)", slices.Max(ages), slices.Max(unwarnedAges))
}

// scenarioMeans returns a reader's metric for each measured scenario in a group of faults, as the mean of its runs.
func (rs resultSet) scenarioMeans(system, reader, group string, pick metric) []float64 {
	var means []float64
	for _, s := range allScenarios() {
		values := rs.of(system, s).values(reader, pick)
		if s.fault().group == group && len(values) > 0 {
			means = append(means, mean(values))
		}
	}
	return means
}

// totals returns a list item for each system: how often all members returned to the Service, and the results of
// the history checks.
func (rs faultSummary) totals() string {
	var text strings.Builder
	for _, system := range rs.shownSystems() {
		if rs.isKept(system) {
			text.WriteString(rs.earlier.linesWith("- " + systemTitles[system] + ": "))
			continue
		}
		runs := rs.ofSystem(system)
		returned := 0
		for _, r := range runs {
			if len(r.NeverReturned) == 0 {
				returned++
			}
		}
		fmt.Fprintf(&text, "- %s: all members are back in the Service after %d of %d runs.%s\n",
			systemTitles[system], returned, len(runs), runs.historyTotals())
	}
	return text.String()
}

// historyTotals returns a sentence on the histories of one system's runs, or "" if the system records none.
func (rs resultSet) historyTotals() string {
	var sum historyStats
	linearizable := 0
	for _, r := range rs {
		if r.History == nil {
			return ""
		}
		sum.Writes += r.History.Writes
		sum.Reads += r.History.Reads
		sum.Forwarded += r.History.Forwarded
		if r.History.Violation == "" {
			linearizable++
		}
	}
	return fmt.Sprintf(" %d of %d histories are linearizable, with %d writes and %d reads, of which %d were forwarded.",
		linearizable, len(rs), sum.Writes, sum.Reads, sum.Forwarded)
}

// values returns one metric of a reader from each result that has the reader.
func (rs resultSet) values(reader string, pick metric) []float64 {
	var values []float64
	for _, r := range rs {
		if stats, found := r.reader(reader); found {
			values = append(values, pick(stats))
		}
	}
	return values
}

func mean(values []float64) float64 {
	sum := 0.0
	for _, value := range values {
		sum += value
	}
	return sum / float64(len(values))
}

func formatMean(format string, values []float64) string {
	if len(values) == 0 {
		return notMeasured
	}
	return fmt.Sprintf(format, mean(values))
}

func joinDistinct(items []string, separator string) string {
	sorted := slices.Sorted(slices.Values(items))
	return strings.Join(slices.Compact(sorted), separator)
}

func tableHeader(columns []string) string {
	return tableRow(columns[0], columns[1:]) + "|---|" + strings.Repeat("---:|", len(columns)-1) + "\n"
}

func tableRow(title string, cells []string) string {
	return "| " + title + " | " + strings.Join(cells, " | ") + " |\n"
}
