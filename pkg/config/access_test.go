package config_test

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

func TestSetAccessAndItsDryRunAgree(t *testing.T) {
	store, _ := newStore(t, config.StoreOptions{})
	late := statetest.FullDocument()
	late.Tokens[0].Expires = time.Date(9999, 12, 31, 23, 0, 0, 0, time.FixedZone("", -7200))
	for i, c := range []struct {
		change config.SetAccess
		want   error
	}{
		{config.SetAccess{Namespace: "pay"}, config.ErrNotFound},
		{config.SetAccess{}, config.ErrInvalid},
		{config.SetAccess{Document: late}, config.ErrInvalid},
		{*grant("pay", "nobody"), config.ErrInvalid},
		{*grant("a/b", "user:a"), config.ErrInvalid},
		{config.SetAccess{Namespace: "pay", Document: &access.Document{}, If: config.IfAbsent()}, nil},
		{config.SetAccess{Namespace: "pay", If: config.IfRevision(2)}, config.ErrConflict},
		{config.SetAccess{Namespace: "pay", If: config.IfRevision(1)}, nil},
	} {
		before := store.Current()
		if _, err := store.TrySetAccess(t.Context(), c.change); !errors.Is(err, c.want) || store.Current() != before {
			t.Errorf("dry run %d: %v, want %v and no change", i, err, c.want)
		}
		if _, err := store.SetAccess(t.Context(), c.change); !errors.Is(err, c.want) {
			t.Errorf("change %d: %v, want %v", i, err, c.want)
		}
	}
	if v := store.Current(); v.Revision != 2 || v.AccessRevision != 2 ||
		v.AccessBytes != 0 || v.Access().Document("pay") != nil {
		t.Errorf("after the removal: %+v", v)
	}
}

func TestDocumentsAndAuthorsOutliveHistory(t *testing.T) {
	l := statetest.WithAccess(t)
	l.Apply(&config.Recover{TimeMicros: 1})
	store, fake := newStore(t, config.StoreOptions{})
	statetest.RestoreInto(t, fake.State, l.State)
	v := store.Current()
	if v.HistoryBytes != 0 || v.Get("pay", "k").Author != "user:c" || v.AuthorBytes != 192+6 {
		t.Errorf("after the restore: %+v, %+v", v, v.Get("pay", "k"))
	}
	fake.State.Discard()
	for _, v := range []*config.View{v, store.Current()} {
		if p := v.Access(); !reflect.DeepEqual(p.Document(""), statetest.FullDocument()) ||
			p.Document("planned") == nil || v.AccessRevision != 3 {
			t.Errorf("the policy is %+v at revision %d", p, v.AccessRevision)
		}
	}
}

func TestAccessChangesWorkWhenEverythingIsFull(t *testing.T) {
	smallest := &access.Document{Mode: access.Report} // An empty document would give way.
	for fits, d := range map[int]*access.Document{config.MaxAccessDocuments: smallest, 5: statetest.DensestDocument()} {
		store, fake := newStore(t, config.StoreOptions{Memory: config.MemoryOptions{MaxStateBytes: 1}})
		fake.Apply(put("a", strings.Repeat("v", 1<<20)), &config.PutSettings{Settings: config.Settings{QuotaBytes: 1 << 20}})
		fake.full = true
		for i := range fits {
			fake.Index++
			fake.State.Apply(fake.Index, config.Stamp{}, config.Origin{},
				encode(t, &config.SetAccess{Namespace: fmt.Sprint("n", i), Document: d}))
		}
		if _, err := store.SetAccess(t.Context(), config.SetAccess{Namespace: "more", Document: d}); !errors.Is(err,
			config.ErrAccessFull) {
			t.Errorf("document %d: %v", fits+1, err)
		}
		stricter := *d
		stricter.Mode = access.Enforced
		for _, change := range []config.SetAccess{
			{Document: statetest.DensestDocument()}, {Namespace: "n0", Document: &stricter},
			{Namespace: fmt.Sprint("n", fits-1)}, {Namespace: "more", Document: d},
		} {
			if _, err := store.SetAccess(t.Context(), change); err != nil {
				t.Errorf("with %d documents: %v", fits, err)
			}
		}
		other := &log{T: t, State: config.NewState(), Index: fake.Index + config.ScrubInterval}
		fake.RunScrubSlices(1) // The scrub may now be within the documents.
		statetest.RestoreInto(t, other.State, fake.State)
		fake.RunScrubSlices(4)
		if other.RunScrubSlices(4); other.State.View().Hash != fake.State.View().Hash {
			t.Errorf("with %d documents, a restored member has another hash", fits)
		}
	}
}
