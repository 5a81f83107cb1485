package config_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// heapOf returns the state that fill makes, and the heap that it takes.
func heapOf(t *testing.T, fill func(*log)) (*config.State, int64) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // The second one empties the pools.
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	l := withAccess(t)
	before := heap()
	fill(l)
	return l.state, heap() - before
}

func TestAuthorsTakeNoMoreMemoryThanTheyCount(t *testing.T) {
	const revisions = 20_000
	var anonymous int64
	for _, authors := range []int{0, 10, revisions} {
		state, heap := heapOf(t, func(l *log) {
			for i := range revisions {
				write := authored{"", put(fmt.Sprint("k", i%1000), "value")}
				if authors > 0 {
					write.author = fmt.Sprintf("serviceaccount:shop/app-%05d", i%authors)
				}
				l.apply(write)
			}
		})
		v := state.View()
		t.Logf("%d authors, bytes per revision: heap %d, counted %d, snapshot %d",
			authors, heap/revisions, v.StateBytes()/revisions, len(snapshot(t, state))/revisions)
		if authors == 0 {
			anonymous = heap
		}
		if heap > v.StateBytes() || heap-anonymous > v.AuthorBytes+16*revisions {
			t.Errorf("%d authors take %d bytes and count %d", authors, heap-anonymous, v.AuthorBytes)
		}
	}
}

func TestDocumentsTakeNoMoreMemoryThanTheyCount(t *testing.T) {
	groups, tokens := &access.Document{Groups: map[string][]string{}}, &access.Document{}
	for i := range 15_000 {
		name := fmt.Sprint("g", i%access.MaxGroups)
		groups.Groups[name] = append(groups.Groups[name], fmt.Sprint("user:", i))
	}
	tokens.Tokens = slices.Repeat(fullDocument().Tokens, access.MaxTokens)
	for i := range tokens.Tokens {
		tokens.Tokens[i].SHA256 = access.HashToken(fmt.Sprint(i))
	}
	for name, fill := range map[string]func(*log){
		"groups": func(l *log) { l.apply(&config.SetAccess{Document: groups}) },
		"tokens": func(l *log) { l.apply(&config.SetAccess{Document: tokens}) },
		"keys":   func(l *log) { l.apply(&config.SetAccess{Document: densestDocument()}) },
		"namespaces": func(l *log) {
			for i := range 500 {
				l.apply(grant(fmt.Sprint("n", i), "user:a"))
			}
		},
	} {
		state, heap := heapOf(t, fill)
		counted := state.View().StateBytes()
		if t.Logf("%s: heap %d, counted %d", name, heap, counted); heap > counted {
			t.Errorf("%s take more than they count", name)
		}
	}
	runtime.KeepAlive([]any{groups, tokens})
}
