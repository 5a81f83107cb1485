package replica_test

import (
	"errors"
	"testing"
)

// TestFailedSnapshotIsTriedAgain has the storage fail to write a snapshot, when the
// last one was as large as what had been applied since. Nothing is proposed afterwards.
func TestFailedSnapshotIsTriedAgain(t *testing.T) {
	s := newSingleMember(t)
	s.propose(12)
	s.failure = errors.New("the disk has no room for it")
	s.propose(12)
	if len(s.taken) != 2 {
		t.Fatalf("after twice 12 entries %d snapshots were begun, want two", len(s.taken))
	}
	s.failure = nil
	if s.tick(500); len(s.taken) != 2 {
		t.Errorf("5 s after the second one failed %d were begun, want no other yet", len(s.taken))
	}
	if s.tick(600); len(s.taken) != 3 {
		t.Errorf("11 s after the second one failed %d were begun, want three", len(s.taken))
	}
	if s.tick(2000); len(s.taken) != 3 {
		t.Errorf("20 s after the third one %d were begun, want no other", len(s.taken))
	}
}
