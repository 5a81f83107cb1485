package listmatch

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// itemsOf returns an item for each word. The text before a "=" is the item's name.
func itemsOf(words string) (items []Item) {
	for _, word := range strings.Fields(words) {
		item := Item{Content: word}
		if name, _, isNamed := strings.Cut(word, "="); isNamed {
			item.Name = name
		}
		items = append(items, item)
	}
	return items
}

func TestMatch(t *testing.T) {
	for _, c := range []struct {
		old, next string
		want      []Pair
	}{
		{"a b", "x a b", []Pair{{Absent, 0, false}, {0, 1, false}, {1, 2, false}}},
		{"a b c", "a x c", []Pair{{0, 0, false}, {1, 1, false}, {2, 2, false}}},
		{"a b c", "c a b", []Pair{{2, 0, true}, {0, 1, false}, {1, 2, false}}},
		{"a=1 b=1", "b=2", []Pair{{0, Absent, false}, {1, 0, false}}},
		{"a=1", "b=1", []Pair{{0, Absent, false}, {Absent, 0, false}}},
		{"a a a", "a b a", []Pair{{0, 0, false}, {1, 1, false}, {2, 2, false}}},
	} {
		if got := Match(itemsOf(c.old), itemsOf(c.next)); !slices.Equal(got, c.want) {
			t.Errorf("Match(%q, %q) = %v, want %v", c.old, c.next, got, c.want)
		}
	}
}

func TestMatchListsEachItemOnceInOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	randomList := func() (words string) {
		for range random.IntN(9) {
			words += []string{" ", " a=", " b="}[random.IntN(3)] + strconv.Itoa(random.IntN(4))
		}
		return words
	}
	for range 2000 {
		old, next := itemsOf(randomList()), itemsOf(randomList())
		pairs := Match(old, next)
		var allOld, stayed, allNew []int
		for _, pair := range pairs {
			if pair.Old != Absent {
				allOld = append(allOld, pair.Old)
			}
			if pair.Old != Absent && !pair.Moved {
				stayed = append(stayed, pair.Old)
			}
			if pair.New != Absent {
				allNew = append(allNew, pair.New)
			}
		}
		slices.Sort(allOld)
		countsUp := func(indexes []int, n int) bool {
			return slices.Equal(indexes, []int{0, 1, 2, 3, 4, 5, 6, 7}[:n])
		}
		if !countsUp(allOld, len(old)) || !countsUp(allNew, len(next)) || !slices.IsSorted(stayed) {
			t.Fatalf("Match(%v, %v) = %v, want each index once, and in order unless moved", old, next, pairs)
		}
	}
}
