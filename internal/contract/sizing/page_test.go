package sizing

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestTheSizingTablesAreCurrent(t *testing.T) {
	var rows []string
	for _, size := range [][2]int64{{21, 21}, {64, 64}, {128, 128}, {256, 256}, {1024, 256}} {
		needs := Needs(Store{QuotaBytes: size[0] * mib, HistoryBytes: size[1] * mib})
		rows = append(rows, fmt.Sprintf("| %d MiB | %d MiB | %s | %s |",
			size[0], size[1], MiB(needs.MemoryBytes), MiB(needs.VolumeBytes)))
	}
	expectRows(t, "docs/operate/sizing.md", rows)

	rows = nil
	for _, limit := range []int64{256, 512, 1024, 2048} {
		b := BudgetsFor(limit * mib)
		rows = append(rows, fmt.Sprintf("| %d MiB | %s | %s | %s | %s | %d |",
			limit, MiB(b.StateBytes), MiB(b.IdempotencyBytes), MiB(b.BodyBytes), MiB(b.ReplyBytes), b.Connections))
	}
	expectRows(t, "docs/reference/capacity.md", rows)
}

func expectRows(t *testing.T, name string, rows []string) {
	t.Helper()
	page, err := os.ReadFile("../../../" + name)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range rows {
		if !strings.Contains(string(page), row) {
			t.Errorf("%s lacks the row %s", name, row)
		}
	}
}

func TestAStoreThatFitsStaysBelowTheStateLimit(t *testing.T) {
	for size := int64(8 * mib); size <= 64<<30; size += size / 4 {
		b := BudgetsFor(Needs(Store{QuotaBytes: size, HistoryBytes: size}).MemoryBytes)
		if full := 2*size + b.IdempotencyBytes; full > b.StateBytes || b.StateBytes > b.RuntimeBytes*3/4 {
			t.Errorf("a store of %s has a state limit of %s and a heap of %s", MiB(full), MiB(b.StateBytes), MiB(b.RuntimeBytes))
		}
	}
}
