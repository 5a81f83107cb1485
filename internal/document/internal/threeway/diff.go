package threeway

import (
	"slices"

	"github.com/aymanbagabas/go-udiff/lcs"

	"github.com/conclave-dev/conclave/internal/document/internal/listmatch"
)

// edit replaces the tokens from start up to, but excluding, end. A token is a line or a smaller unit of a text.
type edit struct {
	start, end int
	tokens     []string
}

func (e edit) equal(other edit) bool {
	return e.start == other.start && e.end == other.end && slices.Equal(e.tokens, other.tokens)
}

// Align returns, for each token of a, its index in b, or NoMatch. Like a patience diff, it first aligns the
// tokens that occur once on each side, because they distinguish similar blocks.
func Align(a, b []string) []int {
	inA, inB := PositionsOf(a), PositionsOf(b)
	partners := slices.Repeat([]int{NoMatch}, len(a))
	for i, token := range a {
		if len(inA[token]) == 1 && len(inB[token]) == 1 {
			partners[i] = inB[token][0]
		}
	}
	aligned := slices.Repeat([]int{NoMatch}, len(a))
	startA, startB := 0, 0
	for i, stays := range listmatch.InOrder(partners) {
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
	// The extra, empty diff aligns the tokens after the last real one.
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

// editsBetween returns the edits that turn a into b, in order.
func editsBetween(a, b []string) (edits []edit) {
	startA, startB := 0, 0
	// The extra pair of both ends yields the edit after the last common token.
	for i, j := range append(Align(a, b), len(b)) {
		if j == NoMatch {
			continue
		}
		if i > startA || j > startB {
			edits = append(edits, edit{start: startA, end: i, tokens: b[startB:j]})
		}
		startA, startB = i+1, j+1
	}
	return edits
}

// slideDown moves each insertion or deletion to the last position where it has the same effect. For example,
// deleting either x from [x, x, y] gives the same text, and slideDown picks the second. If both sides of a merge
// made the same change, their edits are then equal. No edit slides far enough to touch the next edit.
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
		joined[last] = edit{start: slid.start, end: e.end, tokens: append(slid.tokens, e.tokens...)}
	}
	return joined
}

// maxJoinedTokens keeps the copying of joined insertions from taking quadratic time.
const maxJoinedTokens = 256

func (e edit) canJoin(a []string, next edit) bool {
	bothInsert := e.start == e.end && next.start == next.end && len(e.tokens) <= maxJoinedTokens
	bothDelete := len(e.tokens) == 0 && len(next.tokens) == 0
	return (bothInsert || bothDelete) && e.slidTo(a, next.start).end == next.start
}

// slidTo returns the edit moved to the last position where it has the same effect, but not past limit.
func (e edit) slidTo(a []string, limit int) edit {
	e.tokens = slices.Clone(e.tokens)
	for e.end < limit && e.firstToken(a) == a[e.end] {
		// An insertion rotates as it slides: inserting [x, y] before an x equals inserting [y, x] after it.
		if len(e.tokens) > 0 {
			e.tokens = append(e.tokens[1:], a[e.end])
		}
		e.start++
		e.end++
	}
	return e
}

// firstToken returns the first token that an edit inserts or deletes. For a replacement it returns "", which
// equals no token, so a replacement never slides.
func (e edit) firstToken(a []string) string {
	switch {
	case e.start == e.end:
		return e.tokens[0]
	case len(e.tokens) == 0:
		return a[e.start]
	}
	return ""
}

// NoMatch is the index that means "no such token, line or item".
const NoMatch = listmatch.Absent
