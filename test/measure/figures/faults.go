package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// These are columns of the recorded table of faults. Each system has a column of its own for reads.
const (
	readsColumn   = 1
	writesColumn  = 4
	outsideColumn = 5
	groupColumn   = 6
)

// bySystem holds one result for each of the systems. A result that wasn't measured is NaN.
type bySystem [len(systems)]float64

func parseBySystem(cells []string) bySystem {
	padded := slices.Concat(cells, make([]string, len(systems)))
	var results bySystem
	for i := range results {
		results[i] = firstNumber(padded[i])
	}
	return results
}

func (b bySystem) format(decimals int) string {
	text := fmt.Sprintf("%.*f / %.*f / %.*f", decimals, b[0], decimals, b[1], decimals, b[2])
	return strings.ReplaceAll(text, "NaN", "–")
}

// isLoss reports whether another system has a lower result than Conclave.
func (b bySystem) isLoss() bool {
	return b[1] < b[0] || b[2] < b[0]
}

// A fault holds the results of one scenario, or the worst results of a group.
type fault struct {
	name           string
	group          string
	failedReads    bySystem
	failedWrites   bySystem
	secondsOutside bySystem
}

func parseFaults(recorded table) []fault {
	var faults []fault
	descriptions := map[string]string{} // Only the first row of each kind of fault describes it.
	for _, row := range recorded.rows {
		name := row[groupColumn]
		if id, description, _ := strings.Cut(row[0], " "); strings.HasPrefix(id, "`") {
			kind, role, _ := strings.Cut(strings.Trim(id, "`"), ":")
			descriptions[kind] = cmp.Or(description, descriptions[kind])
			name = descriptions[kind] + " (" + role + ")"
		}
		faults = append(faults, fault{
			name:           name,
			group:          row[groupColumn],
			failedReads:    parseBySystem(row[readsColumn:writesColumn]),
			failedWrites:   parseBySystem(strings.Split(row[writesColumn], "/")),
			secondsOutside: parseBySystem(strings.Split(row[outsideColumn], "/")),
		})
	}
	return faults
}

// worstOfGroups returns each system's worst results in each group.
func worstOfGroups(faults []fault) []fault {
	var groups []fault
	for _, f := range faults {
		index := slices.IndexFunc(groups, func(g fault) bool { return g.group == f.group })
		if index < 0 {
			f.name = f.group
			groups = append(groups, f)
			continue
		}
		worst := &groups[index]
		for i := range systems {
			worst.failedReads[i] = max(worst.failedReads[i], f.failedReads[i])
			worst.failedWrites[i] = max(worst.failedWrites[i], f.failedWrites[i])
			worst.secondsOutside[i] = max(worst.secondsOutside[i], f.secondsOutside[i])
		}
	}
	return groups
}

// losses returns the scenarios in which Conclave fails more requests than another system. The worst results of a
// group can hide them.
func losses(faults []fault) []fault {
	return slices.DeleteFunc(slices.Clone(faults), func(f fault) bool {
		return !f.failedReads.isLoss() && !f.failedWrites.isLoss()
	})
}

func faultTable(title string, faults []fault) table {
	t := table{
		header:    []string{title, "failed GETs on new connections, %", "failed writes, %", "outside the Service, s"},
		alignment: "|---|---:|---:|---:|",
	}
	for _, f := range faults {
		row := []string{f.name, f.failedReads.format(1), f.failedWrites.format(0), f.secondsOutside.format(0)}
		t.rows = append(t.rows, row)
	}
	return t
}

// faultChart shows the failed reads of the groups in which exactly one member is broken.
func faultChart(groups []fault) chart {
	c := chart{title: "Failed reads with one broken member (less is better; worst fault of each group)"}
	for _, g := range groups {
		if g.name == "none" || strings.HasPrefix(g.name, "no-quorum") {
			continue
		}
		var bars []bar
		for _, percent := range g.failedReads {
			bars = append(bars, bar{percent / 100, fmt.Sprintf("%.1f %%", percent)})
		}
		c.groups = append(c.groups, barGroup{g.name, bars})
	}
	return c
}
