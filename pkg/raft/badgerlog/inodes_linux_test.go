package badgerlog

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// useAllInodes creates files in dir until its volume can take no more.
func useAllInodes(t *testing.T, dir string) {
	t.Helper()
	for {
		file, err := os.CreateTemp(dir, "")
		if errors.Is(err, unix.ENOSPC) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := file.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// Another program takes every inode that becomes free. The log must still serve reads, save votes and restart.
func TestLogSurvivesVolumeWithoutInodes(t *testing.T) {
	tier.CI(t)
	disk := smallDisk(t, "512m,nr_inodes=300")
	dir := filepath.Join(disk, "data")
	others := filepath.Join(disk, "others")
	if err := os.Mkdir(others, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := Format(dir, owner1); err != nil {
		t.Fatal(err)
	}
	l, err := Open(dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	save(t, l, raft.Write{HardState: raft.HardState{Term: 1}, Entries: commands(1, 1, 10, 100)})

	for term := raft.Term(2); term <= 4; term++ {
		useAllInodes(t, others)
		if got := l.Space(); got != raft.SpaceFull {
			t.Fatalf("Space() = %s without inodes, want full", got)
		}
		save(t, l, raft.Write{HardState: raft.HardState{Term: term}, HardStateChanged: true})
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		useAllInodes(t, others)
		reopened, err := Open(dir, Options{})
		if err != nil {
			t.Fatal(err)
		}
		l = reopened
		entries, err := l.Entries(1, 11, 1<<20)
		if state := l.State(); err != nil || len(entries) != 10 || state.Faulty || state.HardState.Term != term {
			t.Fatalf("after a restart: %d entries, %v, state %+v; want 10 entries in term %d", len(entries), err, state, term)
		}
	}

	if err := os.RemoveAll(others); err != nil {
		t.Fatal(err)
	}
	if got := l.Space(); got != raft.SpacePlenty {
		t.Errorf("Space() = %s with inodes again, want plenty", got)
	}
}
