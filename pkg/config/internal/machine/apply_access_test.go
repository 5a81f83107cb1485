package machine_test

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestAuthorsTakeNoMoreMemoryThanTheyCount(t *testing.T) {
	revisions := tier.ShortSize[int64](5000, 20_000)
	var anonymous int64
	for _, authors := range []int64{0, 10, revisions} {
		state, heap := statetest.HeapOf(t, func(l *log) {
			for i := range revisions {
				author := ""
				if authors > 0 {
					author = fmt.Sprintf("serviceaccount:shop/app-%05d", i%authors)
				}
				l.Apply(authored(author, put(fmt.Sprint("k", i%1000), "value")))
			}
		})
		v := state.View()
		t.Logf("%d authors, bytes per revision: heap %d, counted %d, snapshot %d",
			authors, heap/revisions, v.StateBytes()/revisions, int64(len(snapshot(t, state)))/revisions)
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
	tokens.Tokens = slices.Repeat(statetest.FullDocument().Tokens, access.MaxTokens)
	for i := range tokens.Tokens {
		tokens.Tokens[i].SHA256 = access.HashToken(fmt.Sprint(i))
	}
	for name, fill := range map[string]func(*log){
		"groups": func(l *log) { l.Apply(&config.SetAccess{Document: groups}) },
		"tokens": func(l *log) { l.Apply(&config.SetAccess{Document: tokens}) },
		"keys":   func(l *log) { l.Apply(&config.SetAccess{Document: statetest.DensestDocument()}) },
		"namespaces": func(l *log) {
			for i := range 500 {
				l.Apply(grant(fmt.Sprint("n", i), "user:a"))
			}
		},
	} {
		state, heap := statetest.HeapOf(t, fill)
		counted := state.View().StateBytes()
		if t.Logf("%s: heap %d, counted %d", name, heap, counted); heap > counted {
			t.Errorf("%s take more than they count", name)
		}
	}
	runtime.KeepAlive([]any{groups, tokens})
}

func TestApplyDoesNotValidateAccessDocument(t *testing.T) {
	l := statetest.AccessLog(t)
	command := bytes.Replace(encode(t, grant("pay", "user:a")), []byte("user:a"), []byte("oidc:a"), 1)
	l.State.Apply(2, config.Stamp{}, config.Origin{}, command)
	restored := config.NewState()
	statetest.RestoreInto(t, restored, l.State)
	if d, _ := restored.View().AccessDocument("pay"); d == nil || d.Check("pay") == nil {
		t.Errorf("got %+v, want the document that today's Check refuses", d)
	}
}
