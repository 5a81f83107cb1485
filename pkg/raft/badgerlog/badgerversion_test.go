package badgerlog

import (
	"os"
	"strings"
	"testing"
)

// reviewedBadger is the version whose private files this package was checked against.
const reviewedBadger = "github.com/dgraph-io/badger/v4 v4.9.6"

func TestBadgerVersionIsReviewed(t *testing.T) {
	goMod, err := os.ReadFile("../../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(goMod), reviewedBadger+"\n") {
		t.Errorf(`go.mod doesn't require %s. Durability depends on Badger's private files, so recheck:
- wal.go: the write-ahead files are NNNNN.mem, numbered in sequence and memory-mapped.
  A transaction lies in one file, and no value reaches the value log.
- tables.go: the layout of a table's index and checksums, and the replay of the manifest.
- level0.go: Badger runs without compactors, and Flatten then empties level 0.
- space.go: the disk space that flushes and compactions need.
Then run make test-long AREA="raft process", and update reviewedBadger.`, reviewedBadger)
	}
}
