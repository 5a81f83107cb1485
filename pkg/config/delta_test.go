package config_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/tier"
)

// prose returns lines that compress, but repeat nothing long.
func prose(random *rand.Rand, size int) string {
	var text []byte
	for len(text) < size {
		text = fmt.Appendf(text, "setting-%d: https://service.example.com/api/%d\n", random.Uint32(), random.IntN(100))
	}
	return string(text[:size])
}

// edited replaces up to 100 bytes of a text.
func edited(random *rand.Rand, text string) string {
	at := random.IntN(len(text) + 1)
	return text[:at] + prose(random, random.IntN(100)) + text[min(at+random.IntN(100), len(text)):]
}

// editedFile writes versions of 50 KB to the key "file", and returns them. Version i has revision i+1.
func editedFile(l *log, count int) (versions []string) {
	random := rand.New(rand.NewPCG(1, 1))
	for text := prose(random, 50_000); len(versions) < count; text = edited(random, text) {
		l.apply(put("file", text))
		versions = append(versions, text)
	}
	return versions
}

func heapAfterCollection() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestEditedVersionsShareMemoryButCountInFull(t *testing.T) {
	const count, plain = 400, 400 * 50_000
	before, l := heapAfterCollection(), newLog(t)
	editedFile(l, count)
	check := func(when string) {
		t.Helper()
		if used, counted := heapAfterCollection()-before, l.state.View().HistoryBytes; used > plain/8 ||
			counted < plain*9/10 {
			t.Errorf("%s, %d bytes of versions take %d bytes of memory and count as %d", when, plain, used, counted)
		}
		runtime.KeepAlive(l)
	}
	check("after the edits")
	restored := config.NewState()
	if err := restored.Restore(bytes.NewReader(snapshot(t, l.state))); err != nil {
		t.Fatal(err)
	}
	l.state = restored
	check("after a restore")
}

func TestUnrelatedVersionsStayWhole(t *testing.T) {
	l, random := newLog(t), rand.New(rand.NewPCG(1, 1))
	for range 20 {
		l.apply(put("file", prose(random, 50_000)))
	}
	if deltas := config.Deltas(l.state); deltas != 0 {
		t.Errorf("%d versions are deltas", deltas)
	}
}

func TestReadersOfAnOldVersionShareOneCopy(t *testing.T) {
	l := newLog(t)
	versions := editedFile(l, 10)
	view, held := l.state.View(), make([]*config.Entry, 16)
	var readers sync.WaitGroup
	for i := range held {
		readers.Go(func() {
			held[i], _ = view.GetAt("pay", "file", 2)
			runtime.GC()
			for e := range view.History("pay", "file", view.Revision) {
				if string(e.Value) != versions[e.ModRevision-1] {
					t.Errorf("revision %d differs", e.ModRevision)
				}
			}
		})
	}
	editedFile(l, 10)
	readers.Wait()
	if config.Deltas(l.state) == 0 ||
		slices.ContainsFunc(held, func(e *config.Entry) bool { return &e.Value[0] != &held[0].Value[0] }) {
		t.Error("no version is a delta, or the readers have several copies")
	}
}

func TestReleasesAndRevertsGetWholeOldVersions(t *testing.T) {
	l := newLog(t)
	config.SetLevel(l.state, config.FeatureLevel)
	versions := editedFile(l, 10)
	l.apply(makeRelease("v1", "", 3), put("other", prose(rand.New(rand.NewPCG(2, 2)), 70_000)), put("other", ""))
	l.apply(&config.Revert{Namespace: "pay", Revision: 10})
	pinned, err := l.state.View().AtRelease("pay", "v1")
	if err != nil {
		t.Fatal(err)
	}
	if string(pinned.Get("pay", "file").Value) != versions[2] ||
		string(l.state.View().Get("pay", "file").Value) != versions[8] {
		t.Error("the release or the revert has another value")
	}
}

func TestAPurgeDropsDeltasAndTheirBases(t *testing.T) {
	l := newLog(t)
	config.SetLevel(l.state, config.FeatureLevel)
	editedFile(l, 20)
	l.apply(put("file", "clean"))
	kept := config.WatchDeltas(l.state)
	if kept() == 0 {
		t.Fatal("history has no deltas")
	}
	l.apply(&config.Purge{Namespace: "pay"}, config.Cleanup{})
	if heapAfterCollection(); kept() != 0 {
		t.Errorf("%d edits and bases are still in memory", kept())
	}
	runtime.KeepAlive(l)
}

func TestAnEditDuringAPurgeKeepsNoPurgedBase(t *testing.T) {
	l := newLog(t)
	config.SetLevel(l.state, config.FeatureLevel)
	for range 10_000 { // The purge needs three log entries to reach the file.
		l.apply(put("small", "1"))
	}
	versions := editedFile(l, 20)
	kept := config.WatchDeltas(l.state)
	l.apply(&config.Purge{Namespace: "pay"}, put("file", versions[19]+"x"))
	if !l.state.View().Purged.Pending() {
		t.Fatal("the purge ended before the edit")
	}
	l.apply(config.Cleanup{})
	heapAfterCollection()
	if kept() != 0 {
		t.Errorf("%d edits and bases are still in memory", kept())
	}
	runtime.KeepAlive(l)
}

// allocated returns the bytes that work allocates, including its garbage.
func allocated(work func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestARestoreNeverHoldsAllVersionsWhole(t *testing.T) {
	l := newLog(t)
	editedFile(l, 400)
	data := snapshot(t, l.state)
	used := allocated(func() {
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

func TestActivityMaterializesOnlySummarizedValues(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	text := prose(rand.New(rand.NewPCG(1, 1)), 200_000)
	for i := range 40 {
		fake.apply(put("large", fmt.Sprint(i, text)))
	}
	for i := range 4 {
		fake.apply(put("small", fmt.Sprintf("%d\n%s", i, text[:5000])))
	}
	var got []string
	used := allocated(func() {
		view := store.Current()
		page, _ := view.Activity(config.ActivityOptions{WithoutValues: true})
		summarize := store.ActivitySummarizer(view)
		for _, r := range page.Revisions {
			for _, field := range summarize(r.Number, r.Changes[0]).Fields {
				got = append(got, *field.Before+">"+*field.After)
			}
		}
	})
	if fmt.Sprint(got) != "[2>3 1>2 0>1]" || used > 1<<20 {
		t.Errorf("the page shows %q, and allocates %d bytes", got, used)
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
	text := prose(rand.New(rand.NewPCG(1, 1)), 2*size)
	other := func(seed, size int) string { return prose(rand.New(rand.NewPCG(uint64(seed), 2)), size) }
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
			l.apply(put("file", c.version(i)))
		}
		if percent := 100 * (heapAfterCollection() - before) / (count * size); percent > c.percent {
			t.Errorf("%s: the versions take %d %% of their size, want at most %d", name, percent, c.percent)
		}
		restored := config.NewState()
		if err := restored.Restore(bytes.NewReader(snapshot(t, l.state))); err != nil {
			t.Fatal(err)
		}
		for i := range count {
			want := c.version(i)
			for _, view := range []*config.View{l.state.View(), restored.View()} {
				read, _ := view.GetAt("pay", "file", uint64(i+1))
				made := slices.Collect(view.RevisionAt(uint64(i + 1)).Changes())[0].Entry
				if string(read.Value) != want || string(made.Value) != want {
					t.Fatalf("%s: version %d differs", name, i)
				}
			}
		}
	}
}
