package config_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
)

// withManyEntries returns a state with several slices' worth of entries.
func withManyEntries(t *testing.T) *log {
	l := newLog(t)
	for i := range 12_000 {
		l.index++
		p := &config.Put{Namespace: fmt.Sprintf("n%d", i%5), Key: fmt.Sprintf("k%05d", i), Value: []byte("value")}
		if i%4000 == 0 {
			p.Value = bytes.Repeat([]byte("v"), config.MaxValueBytes)
		}
		l.state.Apply(l.index, config.Stamp{}, config.Origin{}, encode(t, p))
	}
	l.state.Publish()
	return l
}

// runScrubSlices applies enough log entries to trigger n scrub slices.
func (l *log) runScrubSlices(n int) {
	l.idle(n*config.ScrubInterval, config.Stamp{})
}

// The scrub must detect the flipped bit within one round.
func TestABitThatFlipsInMemoryChangesTheHash(t *testing.T) {
	stock := withManyEntries(t)
	for _, i := range []int{0, 7777, 11_999} {
		sound, faulty := &log{t: t, state: config.NewState(), index: stock.index}, &log{
			t: t, state: config.NewState(), index: stock.index,
		}
		restoreInto(t, sound.state, stock.state)
		restoreInto(t, faulty.state, stock.state)
		e := faulty.state.View().Get(fmt.Sprintf("n%d", i%5), fmt.Sprintf("k%05d", i))
		e.Value[len(e.Value)-1] ^= 0x10
		if sound.state.View().Hash != faulty.state.View().Hash {
			t.Fatal("the states differ too early")
		}
		sound.runScrubSlices(8)
		faulty.runScrubSlices(8)
		if sound.state.View().Hash == faulty.state.View().Hash {
			t.Errorf("a flipped bit of entry %d isn't found in a round", i)
		}
	}
}

// withEveryPart returns a state that has something of everything, and several slices'
// worth of history.
func withEveryPart(t *testing.T) *log {
	l := newLog(t)
	l.apply(quota("pay", 1<<30), quota("other", 1<<30), attach("b", anObject),
		attach("", "true"), attach("b/", "true"), &config.PutSettings{})
	for i := range 9000 {
		l.index++
		l.state.Apply(l.index, config.Stamp{}, config.Origin{},
			encode(t, &config.Put{Namespace: "other", Key: fmt.Sprintf("k%04d", i%3000), Value: []byte("value")}))
	}
	l.apply(&config.Delete{Namespace: "other", Key: "k0007"}, &config.Put{
		Namespace: "other", Key: "a", Idempotency: "first",
	})
	return l
}

// One scrub round must detect corruption in history, schemas, settings and idempotency records.
func TestScrubDetectsCorruptionInEveryPart(t *testing.T) {
	txn := &config.Txn{Namespace: "other", Idempotency: "txn", Then: []config.Operation{getOp("a")}}
	damages := map[string]func(s *config.State, kept config.Result){
		"none": func(*config.State, config.Result) {},
		"an older entry": func(s *config.State, _ config.Result) {
			e, err := s.View().GetAt("other", "k2999", 3100)
			if err != nil {
				t.Fatal(err)
			}
			e.Value[0] ^= 1
		},
		"a tombstone":            func(s *config.State, _ config.Result) { config.DamageTombstone(s, "other", "k0007") },
		"a schema":               func(s *config.State, _ config.Result) { s.View().Schema("pay", "b/").Document[0] ^= 1 },
		"a revision":             func(s *config.State, _ config.Result) { config.DamageRevision(s, 5000) },
		"a change":               func(s *config.State, _ config.Result) { config.DamageChange(s, 8999, "pay") },
		"the key of a change":    func(s *config.State, _ config.Result) { config.DamageKey(s, 8999) },
		"a kept result":          func(_ *config.State, kept config.Result) { kept.Txn.Operations[0].Revision ^= 1 },
		"the settings":           func(s *config.State, _ config.Result) { config.DamageSettings(s) },
		"a namespace's settings": func(s *config.State, _ config.Result) { config.DamageNamespace(s, "pay") },
	}
	sound := config.Hash{}
	for _, name := range slices.Insert(slices.Sorted(maps.Keys(damages)), 0, "none") {
		l := withEveryPart(t)
		kept := l.apply(txn)
		damages[name](l.state, kept)
		l.runScrubSlices(8)
		hash := l.state.View().Hash
		if name == "none" {
			if sound != (config.Hash{}) && hash != sound {
				t.Fatal("the same contents have two hashes")
			}
			sound = hash
		} else if hash == sound {
			t.Errorf("damage to %s isn't found in a round", name)
		}
	}
}

// This test restores a snapshot after each slice.
func TestScrubResumesAtCursor(t *testing.T) {
	for name, l := range map[string]*log{"entries": withManyEntries(t), "everything": withEveryPart(t)} {
		restored := &log{t: t, state: config.NewState()}
		for range 20 {
			restoreInto(t, restored.state, l.state)
			restored.index = l.index
			l.runScrubSlices(1)
			restored.runScrubSlices(1)
			if l.state.View().Hash != restored.state.View().Hash {
				t.Fatalf("%s: a restored state has another hash at index %d", name, l.index)
			}
		}
	}
}

// This test removes the items at the scrub's cursor.
func TestTheScrubComesThroughChanges(t *testing.T) {
	l := newLog(t)
	l.runScrubSlices(1)
	for round := range 3 {
		for n := range 3 {
			namespace := strings.Repeat("n", n+1)
			l.apply(&config.Put{Namespace: namespace, Key: "a"}, &config.Put{Namespace: namespace, Key: "b"})
			l.runScrubSlices(1)
			l.apply(&config.Delete{Namespace: namespace, Key: "a"}, &config.Delete{Namespace: namespace, Key: "b"})
			l.runScrubSlices(1)
		}
		other := &log{t: t, state: config.NewState(), index: l.index}
		restoreInto(t, other.state, l.state)
		l.runScrubSlices(2)
		other.runScrubSlices(2)
		if l.state.View().Hash != other.state.View().Hash {
			t.Errorf("round %d: a restored state has another hash", round)
		}
	}
}

// This test applies a fixed log. If it fails, old and new members would report each other as diverged: raise
// HashVersion, and write the new hash here.
func TestTheHashOfAKnownLogBelongsToItsVersion(t *testing.T) {
	l := newLog(t)
	for i, c := range []interface{ Encode() ([]byte, error) }{
		put("a/b", "1"), put("a/b", "2"), put("a/c", "3"), del("a/b"), &config.Put{
			Namespace: "pay", Key: "a/c", If: config.IfAbsent(),
		},
	} {
		l.index++
		l.state.Apply(l.index, config.Stamp{TimeMillis: uint64(i), ElapsedMillis: 10}, config.Origin{}, encode(t, c))
	}
	l.state.Publish()
	l.runScrubSlices(2)
	const version, hash = 2, "cf45564908d7bbfe806ad040c8c96d948efed3f94ac01ba9c6716968c35a4064"
	if got := fmt.Sprintf("%x", l.state.View().Hash); config.HashVersion != version || got != hash {
		t.Errorf("version %d makes %s", config.HashVersion, got)
	}
}

// TestMembersThatWereUpgradedAtDifferentIndexesDoNotTakeEachOtherForWrong lets programs of
// another version write the snapshots from which two members go on.
func TestMembersThatWereUpgradedAtDifferentIndexesDoNotTakeEachOtherForWrong(t *testing.T) {
	before := newLog(t)
	before.state.RunAnotherVersion()
	before.apply(put("a", "1"))
	first := snapshot(t, before.state)
	before.apply(put("a", "2"))
	second := snapshot(t, before.state)

	late, early := newLog(t), newLog(t)
	for l, from := range map[*log][]byte{early: first, late: second} {
		if err := l.state.Restore(bytes.NewReader(from)); err != nil {
			t.Fatal(err)
		}
		l.index = l.state.View().Index
	}
	early.apply(put("a", "2"))
	for range 2 {
		early.apply(put("b", "1"))
		late.apply(put("b", "1"))
		a, b := early.state.View(), late.state.View()
		if a.Index != b.Index || (a.HashVersion == b.HashVersion && a.HashVersion != 0 && a.Hash != b.Hash) {
			t.Errorf("at %d and %d the hashes are %x and %x, both of version %d",
				a.Index, b.Index, a.Hash, b.Hash, a.HashVersion)
		}
		// Nor does it help to begin from a snapshot of their own.
		restoreInto(t, early.state, early.state)
	}
	if v := newLog(t).state.View(); v.HashVersion != config.HashVersion {
		t.Errorf("a new state has a hash of version %d", v.HashVersion)
	}
}
