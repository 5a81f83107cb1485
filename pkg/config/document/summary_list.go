package document

import (
	"fmt"
	"hash/maphash"
	"slices"
)

// compareItems names a removed item by its old place, and any other by its new one.
func (s *Summary) compareItems(path string, old, next []*node) {
	seed := maphash.MakeSeed()
	oldHashes := hashItems(seed, old)
	nextHashes := hashItems(seed, next)
	comparePair := func(i, j int) {
		switch {
		case j == absent:
			s.compare(fmt.Sprintf("%s[%d]", path, i), old[i], nil)
		case i == absent:
			s.compare(fmt.Sprintf("%s[%d]", path, j), nil, next[j])
		default:
			s.compare(fmt.Sprintf("%s[%d]", path, j), old[i], next[j])
		}
	}
	origins := originsOfItems(oldHashes, nextHashes)
	kept := slices.DeleteFunc(slices.Clone(origins), func(i int) bool { return i == absent })
	if slices.IsSorted(kept) || repeatsAnItem(oldHashes) || repeatsAnItem(nextHashes) {
		align(oldHashes, nextHashes, comparePair)
		return
	}
	// Items moved, so pairs by position would show edits that nobody made.
	s.addFirstSwap(path, old, kept)
	for i, j := range originsOfItems(nextHashes, oldHashes) {
		if j == absent {
			comparePair(i, absent)
		}
	}
	for j, i := range origins {
		comparePair(i, j)
	}
}

func hashItems(seed maphash.Seed, items []*node) []uint64 {
	hashes := make([]uint64, len(items))
	for i, item := range items {
		hashes[i] = item.hash(seed)
	}
	return hashes
}

func repeatsAnItem(hashes []uint64) bool {
	distinct := slices.Compact(slices.Sorted(slices.Values(hashes)))
	return len(distinct) < len(hashes)
}

// originsOfItems returns, for each item of next, the place of an equal item in old, or absent.
func originsOfItems(old, next []uint64) []int {
	places := make(map[uint64]int, len(old))
	for i, hash := range old {
		places[hash] = i
	}
	origins := make([]int, len(next))
	for j, hash := range next {
		i, found := places[hash]
		if !found {
			i = absent
		}
		origins[j] = i
	}
	return origins
}

// addFirstSwap shows the first two items that changed their order. kept has the old places
// of the remaining items, in their new order.
func (s *Summary) addFirstSwap(path string, old []*node, kept []int) {
	for n := 1; n < len(kept); n++ {
		first, second := kept[n], kept[n-1]
		if first > second {
			continue
		}
		a, b := *old[first].brief(), *old[second].brief()
		if a == b {
			a, b = fmt.Sprintf("item %d", first), fmt.Sprintf("item %d", second)
		}
		s.addTexts(path+"[order]", a+" before "+b, b+" before "+a)
		return
	}
}
