package threeway

import (
	"slices"

	"github.com/aymanbagabas/go-udiff/lcs"
)

// edit replaces the pieces from start up to end.
type edit struct {
	start, end int
	pieces     []string
}

func (e edit) equal(other edit) bool {
	return e.start == other.start && e.end == other.end && slices.Equal(e.pieces, other.pieces)
}

// Align returns the position in b of each piece of a that stays, or none. It first aligns
// the pieces that occur once on each side, because those tell similar blocks apart.
func Align(a, b []string) []int {
	inA, inB := PositionsOf(a), PositionsOf(b)
	partners := slices.Repeat([]int{NoMatch}, len(a))
	for i, piece := range a {
		if len(inA[piece]) == 1 && len(inB[piece]) == 1 {
			partners[i] = inB[piece][0]
		}
	}
	aligned := slices.Repeat([]int{NoMatch}, len(a))
	startA, startB := 0, 0
	for i, stays := range InOrder(partners) {
		if stays {
			alignGap(aligned[startA:i], a[startA:i], b[startB:partners[i]], startB)
			aligned[i] = partners[i]
			startA, startB = i+1, partners[i]+1
		}
	}
	alignGap(aligned[startA:], a[startA:], b[startB:], startB)
	return aligned
}

// alignGap fills aligned with a longest common subsequence. b starts at the position offset.
func alignGap(aligned []int, a, b []string, offset int) {
	var diffs []lcs.Diff
	if !slices.Equal(a, b) {
		diffs = lcs.DiffLines(a, b)
	}
	i, j := 0, 0
	for _, d := range append(diffs, lcs.Diff{Start: len(a)}) {
		for ; i < d.Start; i++ {
			aligned[i] = offset + j
			j++
		}
		i, j = d.End, d.ReplEnd
	}
}

// PositionsOf returns the indexes at which each text occurs.
func PositionsOf(texts []string) map[string][]int {
	positions := map[string][]int{}
	for i, text := range texts {
		positions[text] = append(positions[text], i)
	}
	return positions
}

// InOrder marks a longest ascending subsequence of the partners. It never marks none.
func InOrder(partners []int) []bool {
	var ends []int // ends[n] is where the lowest subsequence of n+1 partners ends.
	before := make([]int, len(partners))
	for i, partner := range partners {
		if partner == NoMatch {
			continue
		}
		length, _ := slices.BinarySearchFunc(ends, partner, func(end, partner int) int { return partners[end] - partner })
		before[i] = NoMatch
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
		for i := ends[len(ends)-1]; i != NoMatch; i = before[i] {
			marked[i] = true
		}
	}
	return marked
}

// editsBetween returns the edits that turn a into b, in order.
func editsBetween(a, b []string) (edits []edit) {
	startA, startB := 0, 0
	for i, j := range append(Align(a, b), len(b)) {
		if j == NoMatch {
			continue
		}
		if i > startA || j > startB {
			edits = append(edits, edit{startA, i, b[startB:j]})
		}
		startA, startB = i+1, j+1
	}
	return edits
}

// slideDown moves each insertion or deletion to the last place where it has the same effect.
// Then one edit of two sides has one place. An edit keeps its distance from the next one.
func slideDown(a []string, edits []edit) []edit {
	slid := slices.Clone(edits)
	limit := len(a)
	for i, e := range slices.Backward(slid) {
		slid[i] = e.slidTo(a, limit)
		limit = slid[i].start - 1
	}
	return slid
}

// joinSplit joins two insertions, or two deletions, if the first can slide down to the second.
// An alignment splits a block in that way if the block repeats a line above it.
func joinSplit(a []string, edits []edit) (joined []edit) {
	for _, e := range edits {
		last := len(joined) - 1
		if last < 0 || !joined[last].canJoin(a, e) {
			joined = append(joined, e)
			continue
		}
		slid := joined[last].slidTo(a, e.start)
		joined[last] = edit{slid.start, e.end, append(slid.pieces, e.pieces...)}
	}
	return joined
}

// maxJoinedPieces keeps the copying of joined insertions from taking quadratic time.
const maxJoinedPieces = 256

func (e edit) canJoin(a []string, next edit) bool {
	bothInsert := e.start == e.end && next.start == next.end && len(e.pieces) <= maxJoinedPieces
	bothDelete := len(e.pieces) == 0 && len(next.pieces) == 0
	return (bothInsert || bothDelete) && e.slidTo(a, next.start).end == next.start
}

// slidTo returns the edit at the last place where it has the same effect, and ends at limit or before.
func (e edit) slidTo(a []string, limit int) edit {
	e.pieces = slices.Clone(e.pieces)
	for e.end < limit && e.firstPiece(a) == a[e.end] {
		if len(e.pieces) > 0 {
			e.pieces = append(e.pieces[1:], a[e.end])
		}
		e.start++
		e.end++
	}
	return e
}

// firstPiece returns the first piece that an edit inserts or deletes. It is "" for a replacement.
func (e edit) firstPiece(a []string) string {
	switch {
	case e.start == e.end:
		return e.pieces[0]
	case len(e.pieces) == 0:
		return a[e.start]
	}
	return ""
}

// NoMatch is the partner of an item that has no partner.
const NoMatch = -1
