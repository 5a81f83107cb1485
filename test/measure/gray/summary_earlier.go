//go:build linux

package main

import (
	"regexp"
	"slices"
	"strings"
)

// An earlierSummary is the summary of the faults that the page already has. A system without any stored result
// keeps its results from there, so that Conclave can be measured alone. The zero value has no results.
type earlierSummary struct {
	text string
	// systems lists the names of the systems in the order of the columns.
	systems []string
	// rows holds the cells of the table of failed requests, without the rows' titles.
	rows map[failureRow][]string
}

// A failureRow identifies a row in the table of failed requests.
type failureRow struct {
	label  string
	reader string
}

func parseEarlierSummary(text string) earlierSummary {
	e := earlierSummary{text: text, rows: map[failureRow][]string{}}
	label := ""
	for line := range strings.Lines(text) {
		cells := strings.Split(strings.TrimSpace(line), "|")
		if len(cells) < 3 {
			continue
		}
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		title := cells[1]
		cells = cells[2 : len(cells)-1]
		switch {
		case title == failureTableTitle:
			e.systems = slices.DeleteFunc(slices.Clone(systemNames), func(name string) bool {
				return !slices.Contains(cells, systemTitles[name])
			})
		case strings.HasPrefix(title, "`"):
			label, _, _ = strings.Cut(title[1:], "`")
			e.rows[failureRow{label, plainReader}] = cells
		case strings.HasPrefix(title, sameFaultPrefix):
			e.rows[failureRow{label, strings.TrimPrefix(title, sameFaultPrefix)}] = cells
		}
	}
	return e
}

// failureCell returns a system's share of failed requests.
func (e earlierSummary) failureCell(system string, s scenario, reader string) string {
	return cellAt(e.rows[failureRow{s.label(), reader}], slices.Index(e.systems, system))
}

// sideEffects returns a system's parts of the two cells that follow the systems' columns.
func (e earlierSummary) sideEffects(system string, s scenario) (writes, outside string) {
	row := e.rows[failureRow{s.label(), plainReader}]
	part := func(column int) string {
		return cellAt(strings.Split(cellAt(row, column), " / "), slices.Index(e.systems, system))
	}
	return part(len(e.systems)), part(len(e.systems) + 1)
}

func cellAt(cells []string, index int) string {
	if index < 0 || index >= len(cells) {
		return notMeasured
	}
	return cells[index]
}

// linesWith returns the lines that start with a prefix.
func (e earlierSummary) linesWith(prefix string) string {
	var lines strings.Builder
	for line := range strings.Lines(e.text) {
		if strings.HasPrefix(line, prefix) {
			lines.WriteString(line)
		}
	}
	return lines.String()
}

// version returns a system's title and version, as the heading has them.
func (e earlierSummary) version(system string) string {
	return regexp.MustCompile(systemTitles[system] + ` \S*[^\s,.]`).FindString(e.text)
}
