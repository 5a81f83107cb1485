package listmatch

import "slices"

// Absent is the index of an item that one of the lists lacks.
const Absent = -1

// NameFields are the fields that commonly identify an item, in order of preference.
var NameFields = []string{"name", "id", "key"}

// Item describes an item of a list.
type Item struct {
	// Content is the same for equal items.
	Content string
	// Name identifies an item whose content may change, or is empty.
	Name string
}

// Pair holds the indexes of an item in both lists. One of them may be Absent.
type Pair struct {
	Old, New int
	// Moved is set if the item changed its order relative to the pairs that aren't moved.
	Moved bool
}

// Match returns a pair for each item of both lists, in the order of the new list. It pairs items with equal content,
// then items with equal names, and then the remaining items that lie between the same neighbours.
func Match(old, next []Item) []Pair {
	m := &matcher{
		old:     old,
		next:    next,
		origins: slices.Repeat([]int{Absent}, len(next)),
		isTaken: make([]bool, len(old)),
	}
	m.matchEnds()
	m.matchBy(func(item Item) string { return item.Content })
	m.matchBy(func(item Item) string { return item.Name })

	var pairs []Pair
	oldStart, nextStart := 0, 0
	for j, stays := range InOrder(m.origins) {
		if !stays {
			continue
		}
		i := m.origins[j]
		pairs = m.appendGap(pairs, oldStart, i, nextStart, j)
		pairs = append(pairs, Pair{Old: i, New: j})
		oldStart, nextStart = i+1, j+1
	}
	return m.appendGap(pairs, oldStart, len(old), nextStart, len(next))
}

type matcher struct {
	old, next []Item
	// origins has the old index of each new item, or Absent.
	origins []int
	// isTaken marks the old items that origins refers to.
	isTaken []bool
}

func (m *matcher) pair(i, j int) {
	m.origins[j] = i
	m.isTaken[i] = true
}

// matchEnds pairs the common start and end of the lists, so that repeated items there don't look moved.
func (m *matcher) matchEnds() {
	shorter := min(len(m.old), len(m.next))
	start := 0
	for start < shorter && m.old[start] == m.next[start] {
		m.pair(start, start)
		start++
	}
	for back := 1; back <= shorter-start; back++ {
		i, j := len(m.old)-back, len(m.next)-back
		if m.old[i] != m.next[j] {
			return
		}
		m.pair(i, j)
	}
}

// matchBy pairs the free items with equal keys, in order. It skips a key that the lists have unequally often,
// because it can't determine which of those items remained.
func (m *matcher) matchBy(key func(Item) string) {
	inOld, inNext := map[string][]int{}, map[string][]int{}
	for i, item := range m.old {
		if !m.isTaken[i] {
			inOld[key(item)] = append(inOld[key(item)], i)
		}
	}
	for j, item := range m.next {
		if m.origins[j] == Absent {
			inNext[key(item)] = append(inNext[key(item)], j)
		}
	}
	for text, indexes := range inNext {
		if text == "" || len(inOld[text]) != len(indexes) {
			continue
		}
		for n, j := range indexes {
			m.pair(inOld[text][n], j)
		}
	}
}

// appendGap appends the pairs for old[i:oldEnd] and next[j:nextEnd], which lie between two items that stayed.
func (m *matcher) appendGap(pairs []Pair, i, oldEnd, j, nextEnd int) []Pair {
	for i < oldEnd || j < nextEnd {
		hasOld, hasNext := i < oldEnd, j < nextEnd
		switch {
		case hasOld && m.isTaken[i]: // It is listed at its new index.
			i++
		case hasNext && m.origins[j] != Absent:
			pairs = append(pairs, Pair{Old: m.origins[j], New: j, Moved: true})
			j++
		case hasOld && hasNext && m.old[i].Name == m.next[j].Name:
			pairs = append(pairs, Pair{Old: i, New: j})
			i++
			j++
		case hasOld:
			pairs = append(pairs, Pair{Old: i, New: Absent})
			i++
		default:
			pairs = append(pairs, Pair{Old: Absent, New: j})
			j++
		}
	}
	return pairs
}

// InOrder marks a longest increasing subsequence of partners. It skips Absent. Reverts depend on which of several
// such subsequences it marks.
func InOrder(partners []int) []bool {
	var ends []int // ends[n] is the index of the smallest partner that ends a subsequence of length n+1.
	// before[i] is the previous index in the subsequence that ends at i.
	before := make([]int, len(partners))
	for i, partner := range partners {
		if partner == Absent {
			continue
		}
		length, _ := slices.BinarySearchFunc(ends, partner, func(end, partner int) int { return partners[end] - partner })
		before[i] = Absent
		if length > 0 {
			before[i] = ends[length-1]
		}
		if length == len(ends) {
			ends = append(ends, i)
		}
		ends[length] = i
	}
	marked := make([]bool, len(partners))
	if len(ends) > 0 {
		for i := ends[len(ends)-1]; i != Absent; i = before[i] {
			marked[i] = true
		}
	}
	return marked
}
