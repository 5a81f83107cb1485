package threeway

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// lineRevert merges a text that has no fields, or doesn't parse. No parser checks the
// result, so it refuses wherever a line might belong to another block by now.
type lineRevert struct {
	made []string
	// places has the position in now of each line of made, or none.
	places []int
	// positions has the positions of each line's text.
	positions Versions[map[string][]int]
	// landmarks has, for each position of made, the nearest line above that occurs once, or none.
	landmarks []int
}

// MergeLines takes the change from Then to Made out of Now, line by line. An error says why it cannot.
func MergeLines(texts Versions[string]) (string, error) {
	then, made, now := linesOf(texts.Then), linesOf(texts.Made), linesOf(texts.Now)
	undo := slideDown(made, joinSplit(made, editsBetween(made, then)))
	later := slideDown(made, joinSplit(made, editsBetween(made, now)))
	l := &lineRevert{
		made:      made,
		places:    placesAfter(len(made), later),
		positions: Versions[map[string][]int]{PositionsOf(then), PositionsOf(made), PositionsOf(now)},
	}
	l.findLandmarks()
	pending, err := l.checkEdits(undo, later)
	if err != nil {
		return "", err
	}
	if item := l.contestedItem(pending, later); item != NoMatch {
		return "", l.unclear(item)
	}
	text, _ := applyBoth(made, pending, later) // No two edits collide.
	if line := l.misplacedLine(text); line != NoMatch {
		return "", fmt.Errorf("the revision moved or changed lines that changed again, at or near line %d", l.lineInNow(line))
	}
	return text, nil
}

// checkEdits returns the edits of undo that no later change has made already.
func (l *lineRevert) checkEdits(undo, later []edit) (pending []edit, err error) {
	for _, e := range undo {
		for len(later) > 0 && later[0].end < e.start {
			later = later[1:]
		}
		touches := len(later) > 0 && later[0].start <= e.end
		switch {
		case touches && later[0].equal(e):
		case touches:
			return nil, fmt.Errorf("the text changed again at or near line %d", l.lineInNow(e.start))
		case l.isDoubtful(e):
			return nil, l.unclear(e.start)
		default:
			pending = append(pending, e)
		}
	}
	return pending, nil
}

func (l *lineRevert) unclear(position int) error {
	return fmt.Errorf("it is unclear whether line %d still belongs to what the revision changed", l.lineInNow(position))
}

func linesOf(text string) []string { return slices.Collect(strings.Lines(text)) }

// placesAfter returns where each of count pieces is after the edits, or none.
func placesAfter(count int, edits []edit) []int {
	places := slices.Repeat([]int{NoMatch}, count)
	at, shift := 0, 0
	for _, e := range append(slices.Clone(edits), edit{start: count, end: count}) {
		for ; at < e.start; at++ {
			places[at] = at + shift
		}
		at = e.end
		shift += len(e.pieces) - (e.end - e.start)
	}
	return places
}

func (l *lineRevert) findLandmarks() {
	l.landmarks = []int{NoMatch}
	for i, line := range l.made {
		landmark := l.landmarks[i]
		if len(l.positions.Made[line]) == 1 && strings.TrimSpace(line) != "" {
			landmark = i
		}
		l.landmarks = append(l.landmarks, landmark)
	}
}

// isDoubtful reports whether an edit of made might hit another block in now.
func (l *lineRevert) isDoubtful(e edit) bool {
	last := max(e.end-1, 0) // For an insertion, this is the line above.
	landmark := l.landmarks[e.start]
	switch {
	case landmark == NoMatch:
		return false
	case l.places[landmark] == NoMatch && len(l.positions.Now[l.made[landmark]]) > 0:
		return true // The landmark has moved, and left the edit's lines behind.
	case slices.ContainsFunc(l.made[e.start:e.end], l.isUnique):
		return false
	}
	// The lines repeat, so only their distance from the landmark identifies them.
	return l.places[landmark] == NoMatch || l.places[last]-l.places[landmark] != last-landmark
}

func (l *lineRevert) isUnique(line string) bool {
	return len(l.positions.Made[line]) == 1 && len(l.positions.Now[line]) == 1
}

// lineInNow returns the number of the line that follows the last surviving line above a position of made.
func (l *lineRevert) lineInNow(position int) int {
	for _, place := range slices.Backward(l.places[:position]) {
		if place != NoMatch {
			return place + 2
		}
	}
	return 1
}

// misplacedLine checks the lines that no version repeats. The result must have one as often as
// now does, unless the revision added or removed it. It returns a position in made, or none.
func (l *lineRevert) misplacedLine(result string) int {
	got := PositionsOf(linesOf(result))
	for i, line := range l.made {
		then, made, now := len(l.positions.Then[line]), len(l.positions.Made[line]), len(l.positions.Now[line])
		repeats := max(then, made, now) > 1 || strings.TrimSpace(line) == ""
		if !repeats && len(got[line]) != min(then, now) {
			return i
		}
	}
	return NoMatch
}

// namedItem matches the first line of a YAML list item that starts with its name.
var namedItem = regexp.MustCompile(`^ *- +(?i:name|id|key):`)

// contestedItem returns the first line of a YAML list item that both sides edit, or none.
// They may share an item that keeps its name.
func (l *lineRevert) contestedItem(undo, later []edit) int {
	starts := itemStarts(l.made)
	byUndo, byLater := editedItems(starts, undo), editedItems(starts, later)
	inThen := placesAfter(len(l.made), undo)
	for i, line := range l.made {
		keepsName := namedItem.MatchString(line) && inThen[i] != NoMatch && l.places[i] != NoMatch
		if byUndo[i] && byLater[i] && !keepsName {
			return i
		}
	}
	return NoMatch
}

// editedItems marks the lines that the edits replace, and the first lines of the items around the edits.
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

// itemStarts returns, for each line, the nearest line above it that is indented less and starts with a dash.
func itemStarts(lines []string) []int {
	type item struct{ line, indent int }
	var open []item
	starts := slices.Repeat([]int{NoMatch}, len(lines))
	for i, line := range lines {
		content := strings.TrimLeft(line, " ")
		indent := len(line) - len(content)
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
