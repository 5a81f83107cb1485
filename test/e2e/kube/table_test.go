package kube

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

// failuresFile is where the table of failures goes.
var failuresFile = flag.String("failures", "",
	"on Kubernetes: write what came of each row of the failure matrix into this file, test/e2e/kube/results.md")

// These markers enclose the table in test/e2e/kube/results.md.
const (
	tableBegins = "<!-- rows: written by the test -->"
	tableEnds   = "<!-- end of rows -->"
	tableHead   = "| scenario | expected behaviour | writes pause | Ready again |\n|---|---|---|---|\n"
)

// failedCell replaces the time to Ready in the line of a row that has failed.
const failedCell = "FAILS"

// outcome holds a row's measurements for the table.
type outcome struct {
	// pause is the longest time in which no write was acknowledged, from the fault on.
	pause time.Duration
	// ready is the time from the fault to the cluster's being Ready again.
	ready time.Duration
}

// addTableLine formats a row's line of the table, unless the row has none or was skipped.
func (s *suite) addTableLine(r row, ok, skipped bool) {
	if r.expected == "" || skipped {
		return
	}
	ready := seconds(s.current.ready)
	if !ok {
		ready = failedCell
	}
	s.lines[r.name] = fmt.Sprintf("| %s | %s | %s | %s |\n", r.name, r.expected, seconds(s.current.pause), ready)
}

// seconds prints a time for the table, and a dash for none.
func seconds(d time.Duration) string {
	if d == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}

// writeTable updates the lines in failuresFile of the rows that have run. It keeps the lines of the other rows.
func (s *suite) writeTable(t *testing.T) {
	if *failuresFile == "" {
		return
	}
	page, err := os.ReadFile(*failuresFile)
	if err != nil {
		t.Fatal(err)
	}
	before, table, after, err := splitTable(string(page))
	if err != nil {
		t.Fatalf("%s: %v", *failuresFile, err)
	}
	old := tableLines(table)
	var lines strings.Builder
	for _, r := range rows {
		line := s.lines[r.name]
		if line == "" && r.expected != "" {
			line = old[r.name]
		}
		lines.WriteString(line)
	}
	page = []byte(before + tableBegins + "\n" + tableHead + lines.String() + tableEnds + after)
	if err := os.WriteFile(*failuresFile, page, 0o644); err != nil {
		t.Fatal(err)
	}
}

// splitTable splits the page at the table's markers.
func splitTable(page string) (before, table, after string, err error) {
	before, rest, begins := strings.Cut(page, tableBegins)
	table, after, ends := strings.Cut(rest, tableEnds)
	if !begins || !ends {
		return "", "", "", fmt.Errorf("want a line %q and after it one %q", tableBegins, tableEnds)
	}
	return before, table, after, nil
}

// tableLine is a line of the table; it begins with the row's name.
var tableLine = regexp.MustCompile(`(?m)^\| ([^|]+) \|.*\n`)

// tableLines returns the lines of a table by row name.
func tableLines(table string) map[string]string {
	lines := make(map[string]string)
	for _, match := range tableLine.FindAllStringSubmatch(strings.TrimPrefix(strings.TrimSpace(table)+"\n",
		tableHead), -1) {
		lines[match[1]] = match[0]
	}
	return lines
}

// TestEveryFailureOnKubernetesIsInItsTable compares the rows with the table in test/e2e/kube/results.md. Each
// row with an expected behaviour must have a passing line with the same text, and each line must have a row.
func TestEveryFailureOnKubernetesIsInItsTable(t *testing.T) {
	page, err := os.ReadFile("results.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _, err := splitTable(string(page))
	if err != nil {
		t.Fatal(err)
	}
	lines := tableLines(table)
	names := make(map[string]bool)
	for _, r := range rows {
		if names[r.name] {
			t.Errorf("two rows are named %q", r.name)
		}
		names[r.name] = true
		if r.tier == nil {
			t.Errorf("the row %q names no tier", r.name)
		}
		isListed := strings.HasPrefix(lines[r.name], fmt.Sprintf("| %s | %s |", r.name, r.expected))
		hasPassed := isListed && !strings.Contains(lines[r.name], failedCell)
		if r.expected != "" && !hasPassed {
			t.Errorf("want a line that %q passes and must: %s\nhave %q\n"+
				"run it with CONCLAVE_TIER=release FAILURES=test/e2e/kube/results.md test/e2e/kube.sh %q",
				r.name, r.expected, lines[r.name], r.name)
		}
	}
	for name := range lines {
		if !names[name] {
			t.Errorf("the line %q matches no row", name)
		}
	}
}
