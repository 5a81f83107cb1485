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
var failuresFile = flag.String("failures", "", "on Kubernetes: write what came of each row of the failure matrix into this file, docs/contribute/testing.md")

// The lines of docs/contribute/testing.md between which the table stands.
const (
	tableBegins = "<!-- rows: written by the test -->"
	tableEnds   = "<!-- end of rows -->"
	tableHead   = "| scenario | expected behaviour | result | writes pause | Ready again | writes checked |\n|---|---|---|---|---|---|\n"
)

// outcome is what a row found, beyond that it failed or didn't.
type outcome struct {
	// pause is the longest time in which no write was acknowledged, from the fault on.
	pause time.Duration
	// ready is the time from the fault to the cluster's being Ready again.
	ready time.Duration
	// writes is how many acknowledged writes the history held that was judged.
	writes int
}

// note keeps the line of a row for the table.
func (s *story) note(r row, ok, skipped bool) {
	if r.must == "" || skipped {
		return
	}
	result := "passes"
	if !ok {
		result = "FAILS"
	}
	s.lines[r.name] = fmt.Sprintf("| %s | %s | %s | %s | %s | %s |\n",
		r.name, r.must, result, seconds(s.now.pause), seconds(s.now.ready), count(s.now.writes))
}

// seconds prints a time for the table, and a dash for none.
func seconds(d time.Duration) string {
	if d == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}

// count prints a number for the table, and a dash for none.
func count(n int) string {
	if n == 0 {
		return "-"
	}
	return fmt.Sprint(n)
}

// writeTable puts the lines of the rows that were told into failuresFile. Those of
// the others stay as they are.
func (s *story) writeTable(t *testing.T) {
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
		if line == "" && r.must != "" {
			line = old[r.name]
		}
		lines.WriteString(line)
	}
	page = []byte(before + tableBegins + "\n" + tableHead + lines.String() + tableEnds + after)
	if err := os.WriteFile(*failuresFile, page, 0o644); err != nil {
		t.Fatal(err)
	}
}

// splitTable parts the page at its table.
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

// tableLines are the lines of a table by the names of their rows.
func tableLines(table string) map[string]string {
	lines := make(map[string]string)
	for _, match := range tableLine.FindAllStringSubmatch(strings.TrimPrefix(strings.TrimSpace(table)+"\n", tableHead), -1) {
		lines[match[1]] = match[0]
	}
	return lines
}

// TestEveryFailureOnKubernetesIsInItsTable keeps docs/contribute/testing.md at what the rows
// are: each has its line, which asks for the same, and no line is of a row that
// is gone.
func TestEveryFailureOnKubernetesIsInItsTable(t *testing.T) {
	page, err := os.ReadFile("../../../docs/contribute/testing.md")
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
		if r.must != "" && !strings.HasPrefix(lines[r.name], fmt.Sprintf("| %s | %s | passes |", r.name, r.must)) {
			t.Errorf("want a line that %q passes and must: %s\nhave %q\ntell it with CONCLAVE_TIER=release FAILURES=docs/contribute/testing.md test/e2e/kube.sh %q", r.name, r.must, lines[r.name], r.name)
		}
	}
	for name := range lines {
		if !names[name] {
			t.Errorf("the line %q is of no row", name)
		}
	}
}
