package machine_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/machine"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

// archiveCommands returns commands that give a store at RetentionLevel shared versions and, once it has aged by
// 2 ms, an archive with a transaction, a chain of versions and authors.
func archiveCommands() []statetest.Command {
	return []statetest.Command{
		&config.FirstLevel{Level: feature.RetentionLevel},
		authored("user:a", put("a", "1")),
		authored("user:b", &config.Txn{Namespace: "pay", Then: []config.Operation{putOp("a", "2"), putOp("b", "1")}}),
		makeRelease("v1", "", 0),
		put("a", "3"),
		makeRelease("v2", "", 0),
		&config.PutSettings{Settings: config.Settings{HistoryAgeMillis: 1, HistoryRevisions: 1, HistoryVersions: 3}},
	}
}

func withArchive(t testing.TB) *log {
	l := newLog(t)
	l.Apply(archiveCommands()...)
	l.Idle(1, config.Stamp{ElapsedMillis: 2})
	return l
}

func TestSnapshotRejectsRearrangedLevel9Frames(t *testing.T) {
	all := statetest.Payloads(snapshot(t, withArchive(t).State))
	kinds := statetest.KindsOf(all)
	if !strings.Contains(kinds, "XLEELEBX") || !strings.Contains(kinds, "XOVPVPVPVPN") {
		t.Fatalf("frames = %s, want a shared version and four archived changes", kinds)
	}
	for at, kind := range kinds {
		if !strings.ContainsRune("BOVP", kind) {
			continue
		}
		swapped := slices.Clone(all)
		swapped[at], swapped[at+1] = swapped[at+1], swapped[at]
		for name, frames := range map[string][][]byte{
			"removed": slices.Delete(slices.Clone(all), at, at+1),
			"doubled": slices.Insert(slices.Clone(all), at, all[at]),
			"swapped": swapped,
		} {
			if err := config.NewState().Restore(bytes.NewReader(frame(frames))); !errors.Is(err, config.ErrBadSnapshot) {
				t.Errorf("Restore with frame %d (%c) %s = %v, want ErrBadSnapshot", at, kind, name, err)
			}
		}
	}
}

// FuzzRestoreLevel9Frame replaces one frame of a snapshot with shared versions and an archive. Most inputs of
// FuzzRestoreFrames fail long before those sections. A state that is accepted must also survive reads and writes.
func FuzzRestoreLevel9Frame(f *testing.F) {
	all := statetest.Payloads(snapshot(f, withArchive(f).State))
	for at, payload := range all {
		if strings.ContainsRune("XLEBFOVP", rune(payload[0])) {
			f.Add(uint8(at), payload)
		}
	}
	f.Fuzz(func(t *testing.T, at uint8, payload []byte) {
		frames := slices.Clone(all)
		frames[int(at)%len(frames)] = payload
		data := frame(frames)
		checkRestore(t, data)
		l := newLog(t)
		if l.State.Restore(bytes.NewReader(data)) != nil || l.State.View().Index > 1<<32 {
			return
		}
		l.Index = l.State.View().Index
		for _, key := range []string{"a", "b"} {
			for e := range l.State.View().History("pay", key, l.State.View().Revision) {
				l.Apply(&config.Revert{Namespace: "pay", Revision: e.ModRevision})
			}
		}
		l.RunScrubSlices(1)
		l.Apply(&config.DeleteRelease{Namespace: "pay", Name: "v1"}, &config.DeleteRelease{Namespace: "pay", Name: "v2"},
			&config.PutSettings{Settings: config.Settings{HistoryVersions: 1}}, &config.Purge{Namespace: "pay"})
		if got := l.State.View().ArchiveBytesOf("pay"); got != 0 {
			t.Errorf("ArchiveBytesOf after a purge = %d, want 0", got)
		}
	})
}

func TestScrubCoversArchiveAndSharedVersions(t *testing.T) {
	seen := map[config.Hash]string{}
	for name, damage := range map[string]func(*statetest.MachineLog){
		"nothing": func(*statetest.MachineLog) {},
		"an archived value": func(l *statetest.MachineLog) {
			for c := range l.View.Archive.Of(2) {
				if c.Before != nil {
					c.Before[len(c.Before)-1] ^= 1
				}
			}
		},
		"an archived key": func(l *statetest.MachineLog) {
			for c := range l.View.Archive.Of(1) {
				c.Key = "x"
			}
		},
		"a value that only a release holds": func(l *statetest.MachineLog) {
			entry := l.Machine.Namespace("pay").Released.Find(mvcc.Position{Revision: 2}).Entry
			entry[len(entry)-1] ^= 1
		},
		"a count of references": func(l *statetest.MachineLog) {
			l.Machine.Namespace("pay").Released.Find(mvcc.Position{Revision: 2, Index: 1}).Releases++
		},
	} {
		l := statetest.NewMachineLog(t)
		l.Restore(snapshot(t, withArchive(t).State))
		damage(l)
		l.RunScrubSlices(1)
		if other, twice := seen[l.View.Hash]; twice {
			t.Errorf("damage to %s and to %s gives the same hash, want different hashes", name, other)
		}
		seen[l.View.Hash] = name
	}
}

// If the scrub hashed each reference's value, a round would take 20 slices here, and reach the live key less often.
func TestScrubHashesSharedVersionOnce(t *testing.T) {
	l := statetest.NewMachineLog(t)
	l.Apply(&config.FirstLevel{Level: feature.RetentionLevel}, put("k", strings.Repeat("v", 1<<20)))
	for i := range 20 {
		l.Apply(makeRelease("v"+strings.Repeat("x", i), "", 0))
	}
	slicesInRound := 1
	l.RunScrubSlices(1)
	for !machine.ScrubIsAtStart(l.Machine) {
		l.RunScrubSlices(1)
		slicesInRound++
	}
	if slicesInRound > 3 {
		t.Errorf("a round takes %d slices, want at most 3: the live key, the shared version and the rest", slicesInRound)
	}
}
