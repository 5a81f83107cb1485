package config_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
)

// takePlace takes a place that is written as "a" for one slot of namespace a, or "aaa" for three.
func takePlace(store *config.Store, place string) (*config.Place, error) {
	return store.TakePlace(place[:1], 9*len(place))
}

func takePlaces(t *testing.T, store *config.Store, places string) (taken []*config.Place) {
	t.Helper()
	for place := range strings.FieldsSeq(places) {
		p, err := takePlace(store, place)
		if err != nil {
			t.Fatalf("place %d of %q: %v", len(taken), places, err)
		}
		taken = append(taken, p)
	}
	return taken
}

func lostPlaces(places []*config.Place) (lost []int) {
	for i, p := range places {
		select {
		case <-p.Lost():
			lost = append(lost, i)
		default:
		}
	}
	return lost
}

func TestTakePlaceEvictsOldestOfLargestNamespace(t *testing.T) {
	for name, c := range map[string]struct {
		held, newcomer string
		lost           []int // nil if the newcomer is refused
	}{
		"a lone namespace":             {"a a a a", "a", nil},
		"a second namespace":           {"a a a a", "b", []int{0}},
		"the largest, not the oldest":  {"b b a a a", "c", []int{2}},
		"two more":                     {"b a a a", "b", []int{1}},
		"one more":                     {"b b a a a", "b", nil},
		"one each":                     {"a b c", "d", nil},
		"slots count, not places":      {"a a bbb", "c", []int{2}},
		"a large newcomer":             {"a a a a a a", "bbb", []int{0, 1, 2}},
		"room for only a part of it":   {"a a a a", "bbb", nil},
		"room from several namespaces": {"a a a b b b", "cc", []int{0, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			store, _ := newStore(t, config.StoreOptions{MaxWatches: len(strings.ReplaceAll(c.held, " ", ""))})
			for range 2 { // Every slot is given back.
				places := takePlaces(t, store, c.held)
				p, err := takePlace(store, c.newcomer)
				if lost := lostPlaces(places); !slices.Equal(lost, c.lost) ||
					errors.Is(err, config.ErrTooManyWatches) != (c.lost == nil) {
					t.Fatalf("places %v were lost, want %v; error: %v", lost, c.lost, err)
				}
				if err == nil {
					p.Release()
				}
				for _, p := range places {
					p.Release()
				}
			}
		})
	}
}

func TestFailedTakePlaceKeepsEvictionOrder(t *testing.T) {
	store, _ := newStore(t, config.StoreOptions{MaxWatches: 5})
	places := takePlaces(t, store, "a a a a a")
	if _, err := takePlace(store, "bbb"); err == nil {
		t.Fatal("b got more slots than a kept")
	}
	if takePlaces(t, store, "b"); !slices.Equal(lostPlaces(places), []int{0}) {
		t.Errorf("places %v were lost, want the oldest", lostPlaces(places))
	}
}

func TestDisplacedWaitersThatStayAreLimited(t *testing.T) {
	store, _ := newStore(t, config.StoreOptions{MaxWatches: 20})
	places := takePlaces(t, store, strings.Repeat("a ", 20)+"b b b")
	if _, err := takePlace(store, "b"); !errors.Is(err, config.ErrTooManyWatches) {
		t.Fatalf("while three displaced waiters stay: %v", err)
	}
	places[0].Release()
	takePlaces(t, store, "b")
}
