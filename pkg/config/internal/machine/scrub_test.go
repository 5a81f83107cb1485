package machine_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/machine"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestTheScrubCoversDocumentsAndAuthors(t *testing.T) {
	seen := map[config.Hash]string{}
	for name, damage := range map[string]func(*machine.Machine){
		"nothing":            func(*machine.Machine) {},
		"an access document": (*machine.Machine).DamageAccess,
		"an author":          (*machine.Machine).DamageAuthor,
	} {
		l := machineWithAccess(t)
		damage(l.Machine)
		l.RunScrubSlices(1)
		if other, twice := seen[l.View.Hash]; twice {
			t.Errorf("damage to %s and to %s gives the same hash, want different hashes", name, other)
		}
		seen[l.View.Hash] = name
	}
}

// machineWithAccess is statetest.WithAccess for a bare machine.
func machineWithAccess(t *testing.T) *statetest.MachineLog {
	l := statetest.NewMachineLog(t)
	l.Apply(&config.FirstLevel{Level: feature.AccessLevel})
	l.Apply(statetest.AccessCommands()...)
	return l
}

func TestScrubCoversChannels(t *testing.T) {
	hashAfter := func(damage func(*config.Channel)) config.Hash {
		l := statetest.NewMachineLog(t)
		l.Apply(&config.FirstLevel{Level: feature.ChannelLevel}, put("a/k", "1"),
			makeRelease("v1", "a/", 0), put("a/k", "2"), makeRelease("v2", "a/", 0))
		releases := l.Machine.Namespace("pay").AllReleases()
		l.Apply(&config.SetChannel{Namespace: "pay", Name: "live", Channel: &config.Channel{
			Policy: config.DefaultChannelPolicy("a/"), Stable: releases[0].Ref(),
			Rollout: config.Rollout{State: config.RolloutRunning, Release: releases[1].Ref()},
		}})
		damage(l.Machine.Namespace("pay").Channels[0])
		l.RunScrubSlices(2)
		return l.View.Hash
	}
	sound := hashAfter(func(*config.Channel) {})
	if got := hashAfter(func(c *config.Channel) { c.Rollout.Cut ^= 1 }); got == sound {
		t.Errorf("hash after damage to a channel = %x, want another than without damage", got)
	}
}

func TestAPurgeClearsTheKeyInTheScrubsCursor(t *testing.T) {
	for level, wantKept := range map[uint64]bool{5: true, 6: false} {
		l := newLog(t)
		l.Apply(&config.FirstLevel{Level: level}, &config.Put{
			Namespace: "pay", Key: "leaked-name", Value: make([]byte, 1<<20),
		})
		for l.Index < config.ScrubInterval { // The scrub's slice ends at the large value.
			l.Apply(put(fmt.Sprint("z", l.Index), ""))
		}
		l.Apply(del("leaked-name"), &config.Purge{Namespace: "pay"})
		if kept := bytes.Contains(snapshot(t, l.State), []byte("leaked-name")); kept != wantKept {
			t.Errorf("level %d: the snapshot has the purged key: %t", level, kept)
		}
		restored := l.Restored()
		for range config.ScrubInterval {
			l.Apply(config.Cleanup{})
			restored.Apply(config.Cleanup{})
		}
		if l.State.View().Hash != restored.State.View().Hash {
			t.Errorf("level %d: a restored state scrubs differently", level)
		}
	}
}

func TestScrubDetectsCorruptRelease(t *testing.T) {
	l := withRelease(t)
	l.PutMany("a/", 3000)
	l.Apply(makeRelease("v2", "", 0), makeRelease("v3", "", 0), &config.Recover{TimeMicros: 1})
	l.RunScrubSlices(1) // The cursor is now within v2.
	hashAfter := func(damage func(*config.View)) config.Hash {
		other := &log{T: t, State: config.NewState(), Index: l.Index}
		statetest.RestoreInto(t, other.State, l.State)
		damage(other.State.View())
		other.RunScrubSlices(4)
		return other.State.View().Hash
	}
	whole := hashAfter(func(*config.View) {})
	for i, name := range []string{"v1", "v2", "v3"} {
		value := hashAfter(func(v *config.View) {
			pinned, _ := v.AtRelease("pay", name)
			pinned.Get("pay", "a/k").Value[0] ^= 1
		})
		if value == whole || hashAfter(func(v *config.View) { v.Releases("pay")[i].TimeMillis++ }) == whole {
			t.Errorf("damage in %s leaves the hash as it was", name)
		}
	}
	if l.RunScrubSlices(4); l.State.View().Hash != whole {
		t.Error("a restored member has another hash")
	}
}

// withManyEntries returns a state with several slices' worth of entries.
func withManyEntries(t *testing.T) *statetest.MachineLog {
	var puts []statetest.Command
	for i := range 12_000 {
		p := &config.Put{Namespace: fmt.Sprintf("n%d", i%5), Key: fmt.Sprintf("k%05d", i), Value: []byte("value")}
		if i%4000 == 0 {
			p.Value = bytes.Repeat([]byte("v"), config.MaxValueBytes)
		}
		puts = append(puts, p)
	}
	l := statetest.NewMachineLog(t)
	l.Apply(puts...)
	return l
}

// The scrub must detect the flipped bit within one round.
func TestABitThatFlipsInMemoryChangesTheHash(t *testing.T) {
	stock := withManyEntries(t).Snapshot()
	for _, i := range []int{0, 7777, 11_999} {
		sound, faulty := statetest.NewMachineLog(t), statetest.NewMachineLog(t)
		sound.Restore(stock)
		faulty.Restore(stock)
		namespace := faulty.Machine.Namespace(fmt.Sprintf("n%d", i%5))
		e := namespace.GetWithAuthor(fmt.Sprintf("k%05d", i), faulty.View.Journal.Authors)
		e.Value[len(e.Value)-1] ^= 0x10
		if got, want := faulty.View.Hash, sound.View.Hash; got != want {
			t.Fatalf("hash before the scrub = %x, want %x as without damage", got, want)
		}
		sound.RunScrubSlices(8)
		faulty.RunScrubSlices(8)
		if got := faulty.View.Hash; got == sound.View.Hash {
			t.Errorf("hash one round after a flipped bit in entry %d = %x, want another than without damage", i, got)
		}
	}
}

// withEveryPart returns a state that has something of everything, and several slices'
// worth of history.
func withEveryPart(t *testing.T) *statetest.MachineLog {
	l := statetest.NewMachineLog(t)
	l.Apply(quota("pay", 1<<30), quota("other", 1<<30), attach("b", statetest.ObjectSchema),
		attach("", "true"), attach("b/", "true"), &config.PutSettings{})
	var puts []statetest.Command
	for i := range 9000 {
		puts = append(puts, &config.Put{Namespace: "other", Key: fmt.Sprintf("k%04d", i%3000), Value: []byte("value")})
	}
	l.Apply(puts...)
	l.Apply(&config.Delete{Namespace: "other", Key: "k0007"}, &config.Put{
		Namespace: "other", Key: "a", Idempotency: "first",
	})
	return l
}

// One scrub round must detect corruption in history, schemas, settings and idempotency records.
func TestScrubDetectsCorruptionInEveryPart(t *testing.T) {
	txn := &config.Txn{Namespace: "other", Idempotency: "txn", Then: []config.Operation{getOp("a")}}
	hashAfter := func(damage func(m *machine.Machine, kept config.Result)) config.Hash {
		l := withEveryPart(t)
		kept := l.Apply(txn)
		damage(l.Machine, kept)
		l.RunScrubSlices(8)
		return l.View.Hash
	}
	none := func(*machine.Machine, config.Result) {}
	sound := hashAfter(none)
	if got := hashAfter(none); got != sound {
		t.Fatalf("hash of the same log = %x, want %x again", got, sound)
	}
	for name, damage := range map[string]func(m *machine.Machine, kept config.Result){
		"an older entry": func(m *machine.Machine, _ config.Result) {
			older, _ := m.Revision(6006).Replaced(0).Head.Unpack() // the first value of k2999
			older.Value[0] ^= 1
		},
		"a tombstone": func(m *machine.Machine, _ config.Result) {
			tombstone, _ := m.Namespace("other").Tombstones.Get("k0007")
			tombstone[len(tombstone)-3] ^= 1 // the time
		},
		"a schema": func(m *machine.Machine, _ config.Result) {
			_, attached := m.Namespace("pay").Schema("b/")
			attached.Document[0] ^= 1
		},
		"a revision": func(m *machine.Machine, _ config.Result) { m.Revision(5000).TimeMillis ^= 1 },
		"a change": func(m *machine.Machine, _ config.Result) {
			mvcc.CorruptNamespaceForTest(m.Revision(8999), "pay")
		},
		"the key of a change": func(m *machine.Machine, _ config.Result) { mvcc.CorruptKeyForTest(m.Revision(8999)) },
		"a kept result":       func(_ *machine.Machine, kept config.Result) { kept.Txn.Operations[0].Revision ^= 1 },
		"the settings":        func(m *machine.Machine, _ config.Result) { m.DamageSettings() },
		"a namespace's settings": func(m *machine.Machine, _ config.Result) {
			m.Namespace("pay").Settings.QuotaBytes ^= 1 << 20
		},
	} {
		if got := hashAfter(damage); got == sound {
			t.Errorf("hash one round after damage to %s = %x, want another than without damage", name, got)
		}
	}
}

// This test restores a snapshot after each slice.
func TestScrubResumesAtCursor(t *testing.T) {
	for name, l := range map[string]*statetest.MachineLog{"entries": withManyEntries(t), "everything": withEveryPart(t)} {
		restored := statetest.NewMachineLog(t)
		for range tier.ShortSize(8, 20) {
			restored.Restore(l.Snapshot())
			l.RunScrubSlices(1)
			restored.RunScrubSlices(1)
			if got, want := restored.View.Hash, l.View.Hash; got != want {
				t.Fatalf("%s: hash of the restored state at index %d = %x, want %x", name, l.Index, got, want)
			}
		}
	}
}

// This test removes the items at the scrub's cursor.
func TestTheScrubComesThroughChanges(t *testing.T) {
	l := newLog(t)
	l.RunScrubSlices(1)
	for round := range 3 {
		for n := range 3 {
			namespace := strings.Repeat("n", n+1)
			l.Apply(&config.Put{Namespace: namespace, Key: "a"}, &config.Put{Namespace: namespace, Key: "b"})
			l.RunScrubSlices(1)
			l.Apply(&config.Delete{Namespace: namespace, Key: "a"}, &config.Delete{Namespace: namespace, Key: "b"})
			l.RunScrubSlices(1)
		}
		other := &log{T: t, State: config.NewState(), Index: l.Index}
		statetest.RestoreInto(t, other.State, l.State)
		l.RunScrubSlices(2)
		other.RunScrubSlices(2)
		if l.State.View().Hash != other.State.View().Hash {
			t.Errorf("round %d: a restored state has another hash", round)
		}
	}
}

// This test applies a fixed log. If it fails, old and new members would report each other as diverged: raise
// HashVersion, and write the new hash here.
func TestTheHashOfAKnownLogBelongsToItsVersion(t *testing.T) {
	l := newLog(t)
	for i, c := range []statetest.Command{
		put("a/b", "1"), put("a/b", "2"), put("a/c", "3"), del("a/b"), &config.Put{
			Namespace: "pay", Key: "a/c", If: config.IfAbsent(),
		},
	} {
		l.Index++
		l.State.Apply(l.Index, config.Stamp{TimeMillis: uint64(i), ElapsedMillis: 10}, config.Origin{}, encode(t, c))
	}
	l.State.Publish()
	l.RunScrubSlices(2)
	const version, hash = 2, "cf45564908d7bbfe806ad040c8c96d948efed3f94ac01ba9c6716968c35a4064"
	if got := fmt.Sprintf("%x", l.State.View().Hash); config.HashVersion != version || got != hash {
		t.Errorf("hash = %s of version %d, want %s of version %d", got, config.HashVersion, hash, version)
	}
}

// TestMembersThatWereUpgradedAtDifferentIndexesDoNotTakeEachOtherForWrong lets programs of
// another version write the snapshots from which two members go on.
func TestMembersThatWereUpgradedAtDifferentIndexesDoNotTakeEachOtherForWrong(t *testing.T) {
	before := statetest.NewMachineLog(t)
	before.Machine.RunAnotherVersion()
	before.Apply(put("a", "1"))
	first := before.Snapshot()
	before.Apply(put("a", "2"))
	second := before.Snapshot()

	late, early := newLog(t), newLog(t)
	for l, from := range map[*log][]byte{early: first, late: second} {
		if err := l.State.Restore(bytes.NewReader(from)); err != nil {
			t.Fatal(err)
		}
		l.Index = l.State.View().Index
	}
	early.Apply(put("a", "2"))
	for range 2 {
		early.Apply(put("b", "1"))
		late.Apply(put("b", "1"))
		a, b := early.State.View(), late.State.View()
		if a.Index != b.Index || (a.HashVersion == b.HashVersion && a.HashVersion != 0 && a.Hash != b.Hash) {
			t.Errorf("at %d and %d the hashes are %x and %x, both of version %d",
				a.Index, b.Index, a.Hash, b.Hash, a.HashVersion)
		}
		// Nor does it help to begin from a snapshot of their own.
		statetest.RestoreInto(t, early.State, early.State)
	}
	if v := newLog(t).State.View(); v.HashVersion != config.HashVersion {
		t.Errorf("a new state has a hash of version %d", v.HashVersion)
	}
}
