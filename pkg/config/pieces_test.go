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
		if used, counted := heapAfterCollection()-before, l.state.View().HistoryBytes; used > plain/8 || counted < plain*9/10 {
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
	if cut := config.CutEntries(l.state); cut != 0 {
		t.Errorf("%d versions were cut", cut)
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
	if config.CutEntries(l.state) == 0 || slices.ContainsFunc(held, func(e *config.Entry) bool { return &e.Value[0] != &held[0].Value[0] }) {
		t.Error("no version was cut, or the readers have several copies")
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
	if string(pinned.Get("pay", "file").Value) != versions[2] || string(l.state.View().Get("pay", "file").Value) != versions[8] {
		t.Error("the release or the revert has another value")
	}
}

func TestAPurgeDropsThePieces(t *testing.T) {
	l := newLog(t)
	config.SetLevel(l.state, config.FeatureLevel)
	editedFile(l, 20)
	l.apply(put("file", "clean"))
	kept := config.WatchPieces(l.state)
	if kept() == 0 {
		t.Fatal("history has no pieces")
	}
	l.apply(&config.Purge{Namespace: "pay"}, config.Cleanup{})
	if heapAfterCollection(); kept() != 0 {
		t.Errorf("%d pieces are still in memory", kept())
	}
	runtime.KeepAlive(l)
}
