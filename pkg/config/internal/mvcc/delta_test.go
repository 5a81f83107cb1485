package mvcc_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"weak"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/machine"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func heapAfterCollection() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// deltas returns the versions that the history of a view keeps as deltas.
func deltas(v *machine.Frozen) (all []*mvcc.Delta) {
	for r := range v.Journal.From(0) {
		for place := range r.Changes {
			if d := r.Replaced(place).Delta; d != nil {
				all = append(all, d)
			}
		}
	}
	return all
}

// watchDeltas returns a function that counts how many of a view's edits and bases are still in memory.
func watchDeltas(v *machine.Frozen) func() int {
	var parts []weak.Pointer[byte]
	for _, d := range deltas(v) {
		base, edits := d.Buffers()
		parts = append(parts, weak.Make(&base[0]), weak.Make(&edits[0]))
	}
	return func() (kept int) {
		for _, part := range parts {
			if part.Value() != nil {
				kept++
			}
		}
		return kept
	}
}

func TestEditedVersionsShareMemoryButCountInFull(t *testing.T) {
	const count, plain = 400, 400 * 50_000
	before, l := heapAfterCollection(), newLog(t)
	statetest.EditedFile(l, count)
	check := func(when string) {
		t.Helper()
		if used, counted := heapAfterCollection()-before, l.State.View().HistoryBytes; used > plain/8 ||
			counted < plain*9/10 {
			t.Errorf("%s, %d bytes of versions take %d bytes of memory and count as %d", when, plain, used, counted)
		}
		runtime.KeepAlive(l)
	}
	check("after the edits")
	restored := config.NewState()
	if err := restored.Restore(bytes.NewReader(snapshot(t, l.State))); err != nil {
		t.Fatal(err)
	}
	l.State = restored
	check("after a restore")
}

func TestUnrelatedVersionsStayWhole(t *testing.T) {
	l, random := statetest.NewMachineLog(t), rand.New(rand.NewPCG(1, 1))
	for range 20 {
		l.Apply(put("file", statetest.Prose(random, 50_000)))
	}
	if got := len(deltas(l.View)); got != 0 {
		t.Errorf("%d versions are deltas, want none", got)
	}
}

func TestReleasesAndRevertsGetWholeOldVersions(t *testing.T) {
	l := &log{T: t, State: statetest.NewStateAtLevel(config.FeatureLevel)}
	versions := statetest.EditedFile(l, 10)
	l.Apply(makeRelease("v1", "", 3), put("other", statetest.Prose(rand.New(rand.NewPCG(2, 2)), 70_000)), put("other", ""))
	l.Apply(&config.Revert{Namespace: "pay", Revision: 10})
	pinned, err := l.State.View().AtRelease("pay", "v1")
	if err != nil {
		t.Fatal(err)
	}
	if string(pinned.Get("pay", "file").Value) != versions[2] ||
		string(l.State.View().Get("pay", "file").Value) != versions[8] {
		t.Error("the release or the revert has another value")
	}
}

func TestAPurgeDropsDeltasAndTheirBases(t *testing.T) {
	l := statetest.NewMachineLog(t)
	l.Apply(&config.FirstLevel{Level: config.FeatureLevel})
	statetest.EditedFile(l, 20)
	l.Apply(put("file", "clean"))
	kept := watchDeltas(l.View)
	if kept() == 0 {
		t.Fatal("history has no deltas")
	}
	l.Apply(&config.Purge{Namespace: "pay"}, config.Cleanup{})
	if heapAfterCollection(); kept() != 0 {
		t.Errorf("%d edits and bases are still in memory, want none", kept())
	}
	runtime.KeepAlive(l)
}

func TestAnEditDuringAPurgeKeepsNoPurgedBase(t *testing.T) {
	l := statetest.NewMachineLog(t)
	l.Apply(&config.FirstLevel{Level: config.FeatureLevel})
	for range 10_000 { // The purge needs three log entries to reach the file.
		l.Apply(put("small", "1"))
	}
	versions := statetest.EditedFile(l, 20)
	kept := watchDeltas(l.View)
	l.Apply(&config.Purge{Namespace: "pay"}, put("file", versions[19]+"x"))
	if !l.View.Purged.Pending() {
		t.Fatal("the purge ended before the edit")
	}
	l.Apply(config.Cleanup{})
	heapAfterCollection()
	if kept() != 0 {
		t.Errorf("%d edits and bases are still in memory, want none", kept())
	}
	runtime.KeepAlive(l)
}

func TestARestoreNeverHoldsAllVersionsWhole(t *testing.T) {
	l := newLog(t)
	statetest.EditedFile(l, 400)
	data := snapshot(t, l.State)
	used := statetest.Allocated(func() {
		if err := config.NewState().Restore(bytes.NewReader(data)); err != nil {
			t.Error(err)
		}
	})
	limit := uint64(len(data) / 4)
	if tier.HasRaceDetector() {
		limit *= 2 // A sync.Pool then drops a quarter of its buffers on purpose.
	}
	if used > limit {
		t.Errorf("a restore of %d bytes allocates %d", len(data), used)
	}
}

// stamped overwrites eight bytes of a text at every distance.
func stamped(text string, distance, number int) string {
	value := []byte(text)
	for at := 0; at < len(value); at += distance {
		copy(value[at:], fmt.Sprintf("%08d", number))
	}
	return string(value)
}

func TestEveryKindOfChangeReadsBackAndTakesNoExtraMemory(t *testing.T) {
	const count, size = 40, 1<<16 - 100
	text := statetest.Prose(rand.New(rand.NewPCG(1, 1)), 2*size)
	other := func(seed, size int) string { return statetest.Prose(rand.New(rand.NewPCG(uint64(seed), 2)), size) }
	for name, c := range map[string]struct {
		version func(i int) string
		percent int64
	}{
		"equal":            {func(int) string { return text[:size] }, 15},
		"every 700 bytes":  {func(i int) string { return stamped(text[:size], 700, i) }, 15},
		"every 20 bytes":   {func(i int) string { return stamped(text[:size], 20, i) }, 105},
		"half is new":      {func(i int) string { return text[:size/2] + other(i, size/2) }, 105},
		"similar in pairs": {func(i int) string { return fmt.Sprint(i, other(i/2, size)) }, 60},
		"grows":            {func(i int) string { return text[:size+100*i] }, 15},
		"shrinks":          {func(i int) string { return text[1500*i : size] }, 25},
		"rotates":          {func(i int) string { return text[40*i:size] + text[:40*i] }, 15},
		"one letter":       {func(i int) string { return string(make([]byte, size+i)) }, 15},
		"several a block":  {func(i int) string { return fmt.Sprint(i, text[:5000]) }, 5},
	} {
		before := heapAfterCollection()
		l := newLog(t)
		for i := range count {
			l.Apply(put("file", c.version(i)))
		}
		if percent := 100 * (heapAfterCollection() - before) / (count * size); percent > c.percent {
			t.Errorf("%s: the versions take %d %% of their size, want at most %d", name, percent, c.percent)
		}
		restored := config.NewState()
		if err := restored.Restore(bytes.NewReader(snapshot(t, l.State))); err != nil {
			t.Fatal(err)
		}
		for i := range count {
			want := c.version(i)
			for _, view := range []*config.View{l.State.View(), restored.View()} {
				read, _ := view.GetAt("pay", "file", uint64(i+1))
				made := slices.Collect(view.RevisionAt(uint64(i + 1)).Changes())[0].Entry
				if string(read.Value) != want || string(made.Value) != want {
					t.Fatalf("%s: version %d differs", name, i)
				}
			}
		}
	}
}
