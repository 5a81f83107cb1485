package badgerlog

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
)

func TestWALSyncFollowsNewFiles(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	if err := Format(dir, Identity{Member: 1, ClusterID: "cluster", Name: "node-0"}); err != nil {
		t.Fatal(err)
	}
	// All in one segment, the files of which are looked at.
	l, err := Open(dir, Options{Logger: slog.New(slog.DiscardHandler), segmentBytes: 1 << 40})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	files := map[string]bool{}
	written := make([]byte, 2*memTableBytes)
	for i := raft.Index(1); i <= 20; i++ {
		mark := fmt.Appendf(nil, "entry %d of many", i)
		entry := raft.Entry{Index: i, Term: 1, Kind: raft.EntryCommand, Data: append(make([]byte, 4<<20), mark...)}
		if err := l.Save(&raft.Write{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{entry}}); err != nil {
			t.Fatal(err)
		}
		n, err := l.active.wal.file.ReadAt(written, 0)
		if err != nil && err != io.EOF {
			t.Fatal(err)
		}
		if !bytes.Contains(written[:n], mark) {
			t.Fatalf("%s was synced, which does not hold %q", l.active.wal.file.Name(), mark)
		}
		files[l.active.wal.file.Name()] = true
	}
	if len(files) < 3 {
		t.Errorf("all went into %d files, where at least 3 were to be tried", len(files))
	}
}
