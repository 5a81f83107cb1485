package config_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// floorModel is the model with a small history, floods and purges.
type floorModel struct {
	model
	t      *testing.T
	random *rand.Rand
	l      *log
	// secrets counts the unique values that were written. n0 gets them.
	secrets           int
	purges, evictions int
	// reverts counts their outcomes.
	reverts map[config.Outcome]int
}

const floorModelBytes = 100_000

var modelNamespaces = []string{"n0", "n1", "n2"}

func newFloorModelState() *config.State {
	s := statetest.Limits{
		Quota: modelQuota, AgeMillis: modelAgeMillis, Revisions: modelRevisions, Bytes: floorModelBytes,
	}.NewState()
	config.SetLevel(s, feature.FloorLevel)
	s.Publish()
	return s
}

// next applies one command. It returns the namespace if that is a purge.
func (m *floorModel) next(step int) (one logEntry, purged string) {
	namespace, value := "n0", fmt.Sprintf("secret-%d-", m.secrets)
	switch draw := m.random.IntN(400); {
	case draw == 0:
		purged = modelNamespaces[m.random.IntN(3)]
		one.command = encode(m.t, &config.Purge{Namespace: purged})
		m.revision++
		m.past[m.revision] = modelRevision{keys: m.keys, age: m.age, author: m.author}
	case step/500%2 == 0 && draw < 300: // One namespace after the other floods history.
		namespace, value = modelNamespaces[step/1000%3], strings.Repeat("f", m.random.IntN(2)*m.random.IntN(1500))
		fallthrough
	case draw < 20:
		m.secrets++
		one.command = encode(m.t, &config.Put{
			Namespace: namespace, Key: "k0/0", Value: []byte(value), MediaType: "text/plain",
		})
		m.apply(namespace+"/k0/0", &modelEntry{value: value, mediaType: "text/plain"}, 0, func(uint64) bool { return true })
	case draw >= 380:
		return m.revert(), ""
	default:
		return m.step(m.t, m.random, m.l), ""
	}
	m.l.Index++
	if got := m.l.State.Apply(m.l.Index, one.stamp, config.Origin{}, m.signed(one.command)); got.Revision != m.revision {
		m.t.Fatalf("index %d: %+v, want revision %d", m.l.Index, got, m.revision)
	}
	return one, purged
}

// changedIn returns the keys of a namespace that a revision changed.
func (m *floorModel) changedIn(namespace string, revision uint64) (keys []string) {
	for _, path := range m.past[revision].changed {
		if key, ok := strings.CutPrefix(path, namespace+"/"); ok {
			keys = append(keys, key)
		}
	}
	return keys
}

// compareFloors checks that each floor rose only for a reason.
func (m *floorModel) compareFloors(before, after *config.View, purged string) {
	everyones, added := after.Floor("unused"), int64(0)
	for _, path := range m.past[after.Revision].changed { // An upper bound.
		added += 1000 + int64(len(m.past[before.Revision].keys[path].value))
	}
	added += 1500
	if r := m.past[everyones]; everyones != before.Floor("unused") && r.changed != nil && m.age-r.age <= modelAgeMillis {
		m.t.Fatalf("index %d: every namespace lost revision %d of age %d at %d", after.Index, everyones, r.age, m.age)
	}
	if after.HistoryBytes > floorModelBytes {
		m.t.Fatalf("index %d: history has %d bytes", after.Index, after.HistoryBytes)
	}
	for _, namespace := range modelNamespaces {
		switch old, floor := before.Floor(namespace), after.Floor(namespace); {
		case floor < old:
			m.t.Fatalf("index %d: the floor of %s fell from %d to %d", after.Index, namespace, old, floor)
		case namespace == purged:
			m.purges++
			m.comparePurged(after, namespace)
		case floor > max(old, everyones):
			m.evictions++
			for _, other := range modelNamespaces {
				if before.HistoryBytes+added <= floorModelBytes ||
					before.HistoryBytesOf(namespace)+added < after.HistoryBytesOf(other) {
					m.t.Fatalf("index %d: %s lost history with %d of %d bytes, and %s keeps %d", after.Index,
						namespace, before.HistoryBytesOf(namespace), before.HistoryBytes, other, after.HistoryBytesOf(other))
				}
			}
		}
	}
}

func (m *floorModel) comparePurged(v *config.View, namespace string) {
	for revision := v.Floor(namespace) + 1; revision <= v.Revision; revision++ {
		if keys := m.changedIn(namespace, revision); keys != nil {
			m.t.Fatalf("index %d: %s keeps the changes of %v in revision %d", v.Index, namespace, keys, revision)
		}
	}
	live := 0
	for _, e := range m.keys {
		live += strings.Count(e.value, "secret-")
	}
	if found := bytes.Count(snapshot(m.t, m.l.State), []byte("secret-")); v.Purged.Index != v.Index ||
		(namespace == "n0" && found != live) {
		m.t.Fatalf("index %d: after %+v the snapshot has %d secrets, and %d are live", v.Index, v.Purged, found, live)
	}
}

// compareNamespace compares a namespace's whole history in a view with the model.
func (m *floorModel) compareNamespace(v *config.View, namespace string) {
	t, floor := m.t, v.Floor(namespace)
	var pruned *config.PrunedError
	if _, err := v.Scan(namespace, "", floor-1); floor > 0 && (!errors.As(err, &pruned) || pruned.Oldest != floor) {
		t.Fatalf("index %d: %s below its floor %d: %v", v.Index, namespace, floor, err)
	}
	for _, at := range []uint64{floor, floor + m.random.Uint64N(v.Revision-floor+1)} {
		entries, err := v.Scan(namespace, "", at)
		if err != nil {
			t.Fatal(err)
		}
		found, want := modelMap{}, maps.Clone(m.past[at].keys)
		for e := range entries {
			found[namespace+"/"+e.Key] = plain(e)
		}
		maps.DeleteFunc(want, func(path string, _ modelEntry) bool { return !strings.HasPrefix(path, namespace) })
		if !maps.Equal(found, want) {
			t.Fatalf("index %d: %s at revision %d is %+v, want %+v", v.Index, namespace, at, found, want)
		}
	}
	var revisions, versions, wantRevisions, wantVersions []uint64
	for number := v.Revision; number > floor; number-- {
		keys := m.changedIn(namespace, number)
		if keys == nil {
			continue
		}
		if wantRevisions = append(wantRevisions, number); slices.Contains(keys, "k0/0") {
			wantVersions = append(wantVersions, number)
		}
		for _, c := range statetest.ChangesOf(v.RevisionAt(number)) {
			if e, exists := m.past[number].keys[namespace+"/"+c.Entry.Key]; exists == c.Entry.Deleted() ||
				(exists && e != plain(c.Entry)) {
				t.Fatalf("index %d: revision %d made %+v, want %+v", v.Index, number, c.Entry, e)
			}
		}
	}
	if e, exists := m.past[floor].keys[namespace+"/k0/0"]; exists {
		wantVersions = append(wantVersions, e.modified)
	}
	timeline, _ := wholeTimeline(t, v, namespace, config.TimelineOptions{Limit: 200})
	for _, r := range timeline {
		revisions = append(revisions, r.Number)
	}
	for e := range v.History(namespace, "k0/0", v.Revision) {
		versions = append(versions, e.ModRevision)
	}
	if !slices.Equal(revisions, wantRevisions) || !slices.Equal(versions, wantVersions) {
		t.Fatalf("index %d: %s has revisions %v and versions %v, want %v and %v",
			v.Index, namespace, revisions, versions, wantRevisions, wantVersions)
	}
}

// TestFloorsAndPurgesDoWhatTheModelDoes runs one log on a state that is often restored, and
// so has other blocks, and on one that never is.
func TestFloorsAndPurgesDoWhatTheModelDoes(t *testing.T) {
	tier.Long(t)
	m := &floorModel{t: t, random: rand.New(rand.NewPCG(3, 4)), l: &log{T: t, State: newFloorModelState()}}
	m.model = model{
		keys:     modelMap{},
		quota:    modelQuota,
		past:     map[uint64]modelRevision{0: {}},
		outcomes: map[config.Outcome]int{},
		floors:   true,
	}
	m.reverts = map[config.Outcome]int{}
	again := newFloorModelState()
	held := again.View()
	for step := range steps {
		m.author = strings.Repeat("a", m.random.IntN(3)*m.random.IntN(20))
		m.reason = strings.Repeat("é", m.random.IntN(2)*m.random.IntN(20))
		before := m.l.State.View()
		one, purged := m.next(step)
		again.Apply(m.l.Index, one.stamp, config.Origin{}, slices.Clone(m.signed(one.command)))
		m.l.State.Publish()
		v := m.l.State.View()
		m.compareFloors(before, v, purged)
		if v.Revision-before.Revision > 1 { // A recovery has cleared the model's past.
			held = v
		}
		if m.random.IntN(40) != 0 {
			continue
		}
		m.compare(t, v)
		m.compareActivity(v)
		for _, namespace := range modelNamespaces {
			m.compareNamespace(v, namespace)
			m.compareNamespace(held, namespace) // Removals must not reach an older view.
		}
		held = v
		maps.DeleteFunc(m.past, func(number uint64, _ modelRevision) bool { return number < v.Floor("unused") })
		if m.random.IntN(10) == 0 {
			fresh := config.NewState()
			if err := fresh.Restore(bytes.NewReader(snapshot(t, m.l.State))); err != nil {
				t.Fatal(err)
			}
			m.l.State = fresh
		}
	}
	t.Logf("%d commands, %d purges, %d floors raised by the size limit", steps, m.purges, m.evictions)
	if m.purges < steps/1000 || m.evictions < steps/20 {
		t.Error("the test should see more of both")
	}
	t.Logf("reverts by outcome: %v", m.reverts)
	if min(m.reverts[config.OutcomeApplied], m.reverts[config.OutcomeConflict],
		m.reverts[config.OutcomeNotFound]) < steps/500 {
		t.Error("the test should see more of each")
	}
	if !bytes.Equal(snapshot(t, m.l.State), snapshot(t, again)) || m.l.State.View().Hash != again.View().Hash {
		t.Error("the same log gave another snapshot or hash")
	}
}
