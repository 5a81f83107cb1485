package faulttable

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

var (
	cellPattern = flag.String("cells", "", "run only the cells whose names match this regular expression")
	update      = flag.Bool("update", false, "rewrite "+recordFile)
)

const (
	recordFile = "testdata/passing.txt"
	// A row of the record has one mark for each column.
	passMark = '+'
	failMark = '.'
	// updateRuns is how often a cell must pass to be recorded. The order of simultaneous events is random, and
	// decides a few close finishes.
	updateRuns = 5
	// narrowCopiesMax bounds the bytes that a narrow link carries for a successful call, relative to one copy.
	narrowCopiesMax = 1.3
)

var timeouts = []time.Duration{10 * time.Second, 30 * time.Second, noDeadline}

func allRows() []row {
	var rows []row
	for _, c := range calls {
		faults := memberFaults
		if c.size == largeBytes {
			faults = slices.Concat(memberFaults, linkFaults)
		}
		for _, f := range faults {
			if c.isWrite || !f.uploadsOnly {
				rows = append(rows, row{c, f})
			}
		}
	}
	return rows
}

func allColumns() []column {
	var columns []column
	for _, timeout := range timeouts {
		for _, endpoints := range []string{threeEndpoints, service} {
			for _, protocol := range []string{http1, http1TLS, http2} {
				columns = append(columns, column{timeout, endpoints, protocol})
			}
		}
		columns = append(columns, column{timeout, unluckyService, http1})
	}
	return columns
}

// The sample has about two cells of each row, and reaches every column.
func TestSample(t *testing.T) {
	checkCells(t, 11)
}

func TestTable(t *testing.T) {
	tier.Long(t)
	if *update {
		writeRecord(t)
		return
	}
	checkCells(t, 1)
}

// checkCells runs one in stride cells, and compares them with the record.
func checkCells(t *testing.T, stride int) {
	selected, err := regexp.Compile(*cellPattern)
	if err != nil {
		t.Fatal(err)
	}
	record := readRecord(t)
	columns := allColumns()
	cellsRun := 0
	for rowIndex, r := range allRows() {
		marks := record[r.String()]
		if len(marks) != len(columns) {
			t.Fatalf("%s has %d marks for %v, want %d; run with -update", recordFile, len(marks), r, len(columns))
		}
		for i, column := range columns {
			c := cell{r, column}
			isSampled := (rowIndex*len(columns)+i)%stride == 0
			if isSampled && selected.MatchString(c.String()) {
				c.check(t, marks[i] == passMark)
				cellsRun++
			}
		}
	}
	if cellsRun == 0 {
		t.Errorf("no cell matches -cells %q", *cellPattern)
	}
}

func (c cell) check(t *testing.T, mustPass bool) {
	t.Helper()
	r := c.run(t)
	if mustPass && r.err != nil {
		t.Errorf("%v: the call = %v after %v, want success", c, r.err, r.took)
	}
	if r.appliedLate > 0 {
		t.Errorf("%v: the write waited in a member that was frozen before the call, want it unsent", c)
	}
	// HTTP/2 takes an upload at once, and so hides its progress as a proxy does.
	showsProgress := c.protocol != http2
	copies := float64(r.bytes) / float64(c.call.size)
	if mustPass && c.fault.isOnlyNarrow && showsProgress && copies > narrowCopiesMax {
		t.Errorf("%v: the link carried %.2f copies, want at most %v", c, copies, narrowCopiesMax)
	}
}

// readRecord returns the marks of each row, by the row's name.
func readRecord(t *testing.T) map[string]string {
	text, err := os.ReadFile(recordFile)
	if err != nil {
		t.Fatal(err)
	}
	record := map[string]string{}
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) > 0 && fields[0] != "#" {
			record[fields[0]] = strings.Join(fields[1:], "")
		}
	}
	return record
}

const recordHeader = `# The cells that pass (+) and fail (.). go test -run Table -update writes this file.
# The groups are the timeouts 10 s, 30 s and none. In a group, the columns are: three endpoints with HTTP/1.1, TLS and
# HTTP/2; a Service with the same three protocols; an unlucky Service with HTTP/1.1.
`

func writeRecord(t *testing.T) {
	columns := allColumns()
	groupSize := len(columns) / len(timeouts)
	text := []byte(recordHeader)
	for _, r := range allRows() {
		text = fmt.Appendf(text, "%-30v", r)
		for i, column := range columns {
			if i%groupSize == 0 {
				text = append(text, ' ')
			}
			text = append(text, cell{r, column}.mark(t))
		}
		text = append(text, '\n')
	}
	if err := os.WriteFile(recordFile, text, 0o644); err != nil {
		t.Fatal(err)
	}
}

func (c cell) mark(t *testing.T) byte {
	for range updateRuns {
		if c.run(t).err != nil {
			return failMark
		}
	}
	return passMark
}
