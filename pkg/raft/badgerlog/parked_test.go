package badgerlog

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// A snapshot of the wrong state may be all that is left of a log, so the member must
// know that it is parked.
func TestParkedFlagSurvivesLostLog(t *testing.T) {
	dir := survivor(t)
	l := reopened(t, dir)
	save(t, l, raft.Write{HardState: raft.HardState{Term: 4, Vote: 2, Commit: 25, Parked: true}, HardStateChanged: true})
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(dir, logDirectory, "00000001", "MANIFEST")); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		l = reopened(t, dir)
		if s := l.State(); !s.HardState.Parked || s.Snapshot.Index == 0 || len(l.SetAside()) != 1 {
			t.Errorf("began with %+v, set aside %q", s, l.SetAside())
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// A flag that a later version has written may mean anything, so the slot isn't read
// without it.
func TestAWatermarkWithAnUnknownFlagIsRefused(t *testing.T) {
	slot := encodeSlot(lostIdentity, 1, watermark{parked: true})
	slot[slotFlags+1] |= 2
	_, _, err := decodeSlot(putChecksum(slot), lostIdentity)
	if err == nil {
		t.Fatal("it is read")
	}
	if want := "it has the flags 0x3 and this program knows 0x1: run a newer version"; err.Error() != want {
		t.Errorf("the error is %q, want %q", err, want)
	}
}

func TestParkedProofSurvivesRestart(t *testing.T) {
	l := reopened(t, survivor(t))
	parked := survivorState
	parked.Parked = true
	parked.Proof = raft.StateHash{Index: 22, Version: 3, Sum: [32]byte{1, 31: 2}}
	for _, want := range []raft.HardState{parked, survivorState} {
		save(t, l, raft.Write{HardState: want, HardStateChanged: true})
		l = restarted(t, l)
		if s := l.State(); s.HardState != want || s.Last != 30 || s.Faulty {
			t.Errorf("State() = %+v, want 30 entries and %+v", s, want)
		}
	}
}
