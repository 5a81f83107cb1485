package threeway

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// lineRevert undoes a revision in a text that has no fields, or doesn't parse. It works on three versions:
// Before and After the revision, and Current. No parser checks the result, so it refuses an edit whose lines
// might now belong to another block.
type lineRevert struct {
	// after holds the lines of After. All edits refer to their indexes.
	after []string
	// inCurrent maps each line of After to its index in Current, or to NoMatch.
	inCurrent []int
	// positions maps the text of a line to the indexes at which it occurs, for each version.
	positions Versions[map[string][]int]
	// anchors has, for each index of After, the nearest unique non-blank line above it, or NoMatch. The anchor,
	// such as a section's heading, shows which block a repeated line like "enabled = true" belongs to.
	anchors []int
}

// MergeLines undoes the change from Before to After in Current, line by line. It returns an error if a later
// change conflicts, or makes the merge ambiguous.
func MergeLines(texts Versions[string]) (string, error) {
	before := linesOf(texts.Before)
	after := linesOf(texts.After)
	current := linesOf(texts.Current)
	// Both lists of edits apply to After: undo leads to Before, and later leads to Current. joinSplit and
	// slideDown normalize them, so that the same change gives the same edit in both.
	undo := slideDown(after, joinSplit(after, editsBetween(after, before)))
	later := slideDown(after, joinSplit(after, editsBetween(after, current)))
	l := &lineRevert{
		after:     after,
		inCurrent: indexesAfterEdits(len(after), later),
		positions: Versions[map[string][]int]{
			Before:  PositionsOf(before),
			After:   PositionsOf(after),
			Current: PositionsOf(current),
		},
	}
	l.findAnchors()
	pending, err := l.checkEdits(undo, later)
	if err != nil {
		return "", err
	}
	if item := l.conflictingItem(pending, later); item != NoMatch {
		return "", l.ambiguityError(item)
	}
	text, _ := applyBoth(after, pending, later) // checkEdits has ruled out overlapping edits.
	if line := l.misplacedLine(text); line != NoMatch {
		return "", fmt.Errorf("the revision moved or changed lines that changed again, at or near line %d",
			l.currentLineNumber(line))
	}
	return text, nil
}

// checkEdits returns the edits of undo that no later change has made already. It returns an error if one of them
// touches a later edit or is ambiguous.
func (l *lineRevert) checkEdits(undo, later []edit) (pending []edit, err error) {
	for _, e := range undo {
		// Both lists are sorted, so skip the later edits that end above e.
		for len(later) > 0 && later[0].end < e.start {
			later = later[1:]
		}
		touches := len(later) > 0 && later[0].start <= e.end
		if touches {
			if later[0].equal(e) {
				continue // A later change has made this very edit, so nothing is left to undo here.
			}
			return nil, fmt.Errorf("the text changed again at or near line %d", l.currentLineNumber(e.start))
		}
		if l.isAmbiguous(e) {
			return nil, l.ambiguityError(e.start)
		}
		pending = append(pending, e)
	}
	return pending, nil
}

func (l *lineRevert) ambiguityError(position int) error {
	return fmt.Errorf("it is unclear whether line %d still belongs to what the revision changed",
		l.currentLineNumber(position))
}

func linesOf(text string) []string { return slices.Collect(strings.Lines(text)) }

// indexesAfterEdits returns the index of each of count tokens after the edits, or NoMatch for a token that they
// remove or replace.
func indexesAfterEdits(count int, edits []edit) []int {
	indexes := slices.Repeat([]int{NoMatch}, count)
	at, shift := 0, 0
	// The extra, empty edit covers the tokens after the last real one.
	for _, e := range append(slices.Clone(edits), edit{start: count, end: count}) {
		for ; at < e.start; at++ {
			indexes[at] = at + shift
		}
		at = e.end
		shift += len(e.tokens) - (e.end - e.start)
	}
	return indexes
}

func (l *lineRevert) findAnchors() {
	l.anchors = []int{NoMatch}
	for i, line := range l.after {
		anchor := l.anchors[i]
		if len(l.positions.After[line]) == 1 && strings.TrimSpace(line) != "" {
			anchor = i
		}
		l.anchors = append(l.anchors, anchor)
	}
}

// isAmbiguous reports whether an edit of After might hit a different block in Current.
func (l *lineRevert) isAmbiguous(e edit) bool {
	anchor := l.anchors[e.start]
	if anchor == NoMatch {
		return false // No unique line precedes the edit, so there is nothing to check its position against.
	}
	anchorLeftItsPlace := l.inCurrent[anchor] == NoMatch
	anchorStillExists := len(l.positions.Current[l.after[anchor]]) > 0
	if anchorLeftItsPlace && anchorStillExists {
		return true // The anchor has moved, and left the edit's lines behind.
	}
	if slices.ContainsFunc(l.after[e.start:e.end], l.isUnique) {
		return false // A unique line identifies the position by itself.
	}

	// The edited lines repeat, so only their distance from the anchor identifies them.
	if anchorLeftItsPlace {
		return true
	}
	last := max(e.end-1, 0) // For an insertion, this is the line above.
	distanceInAfter := last - anchor
	distanceInCurrent := l.inCurrent[last] - l.inCurrent[anchor]
	return distanceInCurrent != distanceInAfter
}

func (l *lineRevert) isUnique(line string) bool {
	return len(l.positions.After[line]) == 1 && len(l.positions.Current[line]) == 1
}

// currentLineNumber converts an index of After to a line number of Current, for an error message. That is the
// line after the last surviving line above the index, counted from 1.
func (l *lineRevert) currentLineNumber(position int) int {
	for _, index := range slices.Backward(l.inCurrent[:position]) {
		if index != NoMatch {
			// Add one for the next line, and one to count from 1.
			return index + 2
		}
	}
	return 1
}

// misplacedLine returns the index in After of a line that the merge has wrongly lost, kept or duplicated, or
// NoMatch. That can happen because a diff sees a moved line as a deletion and an unrelated insertion.
//
// It checks only non-blank lines that no version repeats. If Before lacks such a line, the revision added it. If
// Current lacks it, a later change removed it. So it belongs in the result exactly if both have it.
func (l *lineRevert) misplacedLine(result string) int {
	got := PositionsOf(linesOf(result))
	for i, line := range l.after {
		countBefore := len(l.positions.Before[line])
		countAfter := len(l.positions.After[line])
		countCurrent := len(l.positions.Current[line])
		repeats := countBefore > 1 || countAfter > 1 || countCurrent > 1
		if repeats || strings.TrimSpace(line) == "" {
			continue
		}
		want := 0
		if countBefore == 1 && countCurrent == 1 {
			want = 1
		}
		if len(got[line]) != want {
			return i
		}
	}
	return NoMatch
}

// namedItem matches the first line of a YAML list item that starts with its name.
var namedItem = regexp.MustCompile(`^ *- +(?i:name|id|key):`)

// conflictingItem returns the first line of a YAML list item that both undo and later edit, or NoMatch. Even
// edits of different lines conflict there, because one of them may have turned the item into a different item.
// They are safe only if the item starts with its name, and neither edit changes that line.
func (l *lineRevert) conflictingItem(undo, later []edit) int {
	starts := itemStarts(l.after)
	byUndo, byLater := editedItems(starts, undo), editedItems(starts, later)
	inBefore := indexesAfterEdits(len(l.after), undo)
	for i, line := range l.after {
		keepsName := namedItem.MatchString(line) && inBefore[i] != NoMatch && l.inCurrent[i] != NoMatch
		if byUndo[i] && byLater[i] && !keepsName {
			return i
		}
	}
	return NoMatch
}

// editedItems marks the lines that the edits replace, and the first lines of the items around the edits.
// starts is the result of itemStarts.
func editedItems(starts []int, edits []edit) []bool {
	edited := make([]bool, len(starts))
	mark := func(line int) {
		for ; line != NoMatch && !edited[line]; line = starts[line] {
			edited[line] = true
		}
	}
	for _, e := range edits {
		if e.start < len(starts) {
			mark(starts[e.start])
		}
		for line := e.start; line < e.end; line++ {
			mark(line)
		}
	}
	return edited
}

// itemStarts returns, for each line, the first line of the YAML list item that encloses it, or NoMatch. For an
// item's own first line, that is the next outer item.
func itemStarts(lines []string) []int {
	type item struct{ line, indent int }
	var open []item
	starts := slices.Repeat([]int{NoMatch}, len(lines))
	for i, line := range lines {
		content := strings.TrimLeft(line, " ")
		indent := len(line) - len(content)
		// Blank lines, comments and template actions end no item, whatever their indentation.
		isNeutral := strings.TrimSpace(content) == "" || strings.HasPrefix(content, "#") || strings.HasPrefix(content, "{{")
		for !isNeutral && len(open) > 0 && open[len(open)-1].indent >= indent {
			open = open[:len(open)-1]
		}
		if len(open) > 0 {
			starts[i] = open[len(open)-1].line
		}
		if strings.HasPrefix(content, "- ") {
			open = append(open, item{i, indent})
		}
	}
	return starts
}
