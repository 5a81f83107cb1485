package config_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

type entriesByKey = map[string]*config.Entry

// releaseModel copies the live keys after every revision, and never prunes.
type releaseModel struct {
	t        *testing.T
	store    *config.Store
	past     map[uint64]entriesByKey
	releases map[string]*config.MakeRelease
}

func (m *releaseModel) at(revision uint64, prefix string) entriesByKey {
	entries := maps.Clone(m.past[revision])
	maps.DeleteFunc(entries, func(key string, _ *config.Entry) bool { return !strings.HasPrefix(key, prefix) })
	return entries
}

func (m *releaseModel) list(prefix, release string) entriesByKey {
	entries := entriesByKey{}
	for list := (config.ListOptions{Prefix: prefix, Limit: 2}); ; {
		page, _, err := m.store.List(m.t.Context(), "pay", list, config.ReadOptions{Release: release})
		if err != nil {
			m.t.Fatal(err)
		}
		for _, e := range page.Entries {
			entries[e.Key] = e
		}
		if list.Cursor = page.Next; page.Next == "" {
			return entries
		}
	}
}

func (m *releaseModel) make(r *config.MakeRelease) {
	var want error
	switch {
	case m.releases[r.Name] != nil:
		want = config.ErrReleaseExists
	case r.Revision < m.store.Current().Oldest():
		want = config.ErrPruned
	case len(m.at(r.Revision, r.Prefix)) == 0:
		want = config.ErrNotFound
	default:
		m.releases[r.Name] = r
	}
	fails(m.t, want)(m.store.MakeRelease(m.t.Context(), *r))
}

func sameValues(a, b entriesByKey) bool {
	return maps.EqualFunc(a, b, func(x, y *config.Entry) bool { return bytes.Equal(x.Value, y.Value) })
}

// check compares each release, and its difference to the oldest and the newest revision.
func (m *releaseModel) check() {
	view := m.store.Current()
	m.past[view.Revision] = m.list("", "")
	for name, r := range m.releases {
		if got, want := m.list(r.Prefix, name), m.at(r.Revision, r.Prefix); !reflect.DeepEqual(got, want) {
			m.t.Fatalf("release %+v has %v, want %v", r, got, want)
		}
		for _, to := range []uint64{view.Oldest(), view.Revision} {
			page, err := view.Diff("pay", config.DiffOptions{Prefix: r.Prefix, FromRelease: name, To: to})
			patched := m.at(r.Revision, r.Prefix)
			for _, d := range page.Differences {
				if patched[d.Key] = d.After; d.After == nil {
					delete(patched, d.Key)
				}
			}
			if err != nil || !sameValues(patched, m.at(to, r.Prefix)) {
				m.t.Fatalf("the difference of %+v to %d is %+v, %v", r, to, page, err)
			}
		}
	}
}

func TestReleasesAgreeWithAModel(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	fake.Apply(&config.PutSettings{Settings: config.Settings{FeatureLevel: 4, HistoryRevisions: 80, HistoryAgeMillis: 1}})
	m, random := &releaseModel{t, store, map[uint64]entriesByKey{}, map[string]*config.MakeRelease{}},
		rand.New(rand.NewPCG(4, 4))
	for step := range tier.ShortSize(1200, 5000) {
		key, name := fmt.Sprint(random.IntN(3), "/", random.IntN(4)), fmt.Sprint("v", random.IntN(6))
		switch r, draw := m.releases[name], random.IntN(100); {
		case step%1000 == 999:
			fake.Apply(&config.Recover{TimeMicros: 1})
		case draw < 45:
			fake.Apply(authored(fmt.Sprint("user:", step/7), put(key, fmt.Sprint(draw%3))))
		case draw < 70:
			fake.Apply(del(key))
		case draw < 85:
			m.make(makeRelease(name, key[:random.IntN(4)], store.Revision()-random.Uint64N(min(100, store.Revision()))))
		case draw < 90:
			fake.Apply(deleteRelease(name))
			delete(m.releases, name)
		case draw < 96 && r != nil:
			fails(t, nil)(store.Rollback(t.Context(), config.Rollback{Namespace: "pay", Prefix: r.Prefix, ToRelease: name}))
			if !sameValues(m.list(r.Prefix, ""), m.at(r.Revision, r.Prefix)) {
				t.Fatalf("step %d: the rollback to %+v left other values", step, r)
			}
		default:
			statetest.RestoreInto(t, fake.State, fake.State)
		}
		fake.Idle(1, config.Stamp{ElapsedMillis: 10})
		m.check()
	}
	for name := range m.releases {
		fake.Apply(deleteRelease(name))
	}
	for key := range m.list("", "") {
		fake.Apply(del(key))
	}
	if fake.Apply(&config.Recover{TimeMicros: 1}); store.Current().StateBytes() != 0 {
		t.Errorf("the emptied store counts %+v", store.Current())
	}
}
