package capacity

import (
	"bufio"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// The test also checks that the huge pages aren't resident before the heap uses them.
func TestLargeSnapshotUsesHugePages(t *testing.T) {
	if _, err := os.Stat("/sys/kernel/mm/transparent_hugepage"); err != nil {
		tier.Missing(t, "this kernel has no transparent huge pages")
	}
	const snapshots = 64 << 20
	if err := PreferHugePages(snapshots); err != nil {
		t.Fatal(err)
	}
	kib, resident := hugeMappings(t)
	if want := snapshots * heapPerSnapshotByte >> 10; kib < want {
		t.Errorf("%d KiB prefer huge pages, want %d", kib, want)
	}
	if resident > snapshots>>10 {
		t.Errorf("%d KiB of huge pages are resident before their first use", resident)
	}
}

// hugeMappings returns how many KiB of this process's mappings prefer huge pages, and how many of those are
// resident.
func hugeMappings(t *testing.T) (kib, resident int) {
	t.Helper()
	f, err := os.Open("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var size, rss int
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		name, value, _ := strings.Cut(lines.Text(), ":")
		switch name {
		case "Size":
			_, err = fmt.Sscan(value, &size)
		case "Rss":
			_, err = fmt.Sscan(value, &rss)
		case "VmFlags":
			if slices.Contains(strings.Fields(value), "hg") {
				kib, resident = kib+size, resident+rss
			}
		}
		if err != nil {
			t.Fatalf("%s: %v", lines.Text(), err)
		}
	}
	if err := lines.Err(); err != nil {
		t.Fatal(err)
	}
	return kib, resident
}
