package threeway

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// These cut a text into pieces. The end of a string or comment is optional, so matching takes linear time.
var (
	linePieces   = regexp.MustCompile(`.*\n`)
	memberPieces = regexp.MustCompile(`(?:"(?:[^"\\\n]|\\.)*"?|[^,{\[\n])*[,{\[\n]`)
	wordPieces   = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"?|//.*|/\*(?s:.*?)(?:\*/|\z)|[\w.+-]+|(?s:.)`)
)

// Strategy is one way to merge the texts of a file with fields. It may be wrong, so the caller parses the result.
type Strategy func(Versions[string]) (text string, merges bool)

// Strategies returns the ways to try, starting with those that keep whole lines.
func Strategies(isJSON bool, places LineMap) []Strategy {
	merges := []Strategy{
		byPieces(linePieces, false), byPieces(linePieces, true),
		places.follow(false), places.follow(true),
		byPieces(memberPieces, false), byPieces(memberPieces, true),
		byPieces(wordPieces, false), byPieces(wordPieces, true),
	}
	if isJSON {
		for i, merge := range merges {
			merges[i] = withTrailingCommas(merge)
		}
	}
	return merges
}

// byPieces applies the edits from made to then, and those from made to now. laterFirst puts
// now's insertion first where both insert at one place.
func byPieces(cut *regexp.Regexp, laterFirst bool) Strategy {
	return func(texts Versions[string]) (string, bool) {
		made := cut.FindAllString(texts.Made, -1)
		undo := slideDown(made, editsBetween(made, cut.FindAllString(texts.Then, -1)))
		later := slideDown(made, editsBetween(made, cut.FindAllString(texts.Now, -1)))
		if laterFirst {
			return applyBoth(made, later, undo)
		}
		return applyBoth(made, undo, later)
	}
}

// applyBoth applies two lists of edits, and an edit of both once. It fails if two replace the same piece.
func applyBoth(pieces []string, first, second []edit) (string, bool) {
	edits := slices.Concat(first, second)
	slices.SortStableFunc(edits, func(a, b edit) int { return cmp.Or(a.start-b.start, a.end-b.end) })
	var out []string
	at := 0
	for _, e := range slices.CompactFunc(edits, edit.equal) {
		if e.start < at && e.end > e.start {
			return "", false
		}
		out = append(out, pieces[at:max(at, e.start)]...)
		out = append(out, e.pieces...)
		at = max(at, e.end)
	}
	return strings.Join(append(out, pieces[at:]...), ""), true
}

// LineMap maps the lines of made that start a field or an item to those of now. Lines count from 0.
type LineMap map[int]int

// follow applies the edits from made to then where their lines are now, as after a sort. An
// edit keeps its distance from the field above it. With below, an insertion keeps that from the field below.
func (p LineMap) follow(below bool) Strategy {
	return func(texts Versions[string]) (string, bool) {
		made, now := linesOf(texts.Made), linesOf(texts.Now)
		known := slices.Sorted(maps.Keys(p))
		edits := editsBetween(made, linesOf(texts.Then))
		var moved []edit
		for _, e := range slideDown(made, edits) {
			at, startsField := slices.BinarySearch(known, e.start)
			inserts := e.start == e.end
			if inserts && !below || !inserts && !startsField || at == len(known) {
				at--
			}
			if at < 0 {
				return "", false
			}
			shift := p[known[at]] - known[at]
			start, end := e.start+shift, e.end+shift
			if start < 0 || end > len(now) || !slices.Equal(made[e.start:e.end], now[start:end]) {
				return "", false
			}
			moved = append(moved, edit{start, end, e.pieces})
		}
		return applyBoth(now, moved, nil)
	}
}

// withTrailingCommas merges JSON with a comma after each member, so that adding one doesn't change its neighbour.
func withTrailingCommas(merge Strategy) Strategy {
	return func(texts Versions[string]) (string, bool) {
		text, merges := merge(Versions[string]{
			setTrailingCommas(texts.Then, true), setTrailingCommas(texts.Made, true),
			setTrailingCommas(texts.Now, true),
		})
		if setTrailingCommas(texts.Now, false) == texts.Now {
			text = setTrailingCommas(text, false)
		}
		return text, merges
	}
}

// setTrailingCommas adds or removes the comma after the last member of each JSON object and list.
func setTrailingCommas(text string, wanted bool) string {
	words, last := wordPieces.FindAllString(text, -1), 0
	for i, word := range words {
		switch {
		case strings.TrimSpace(word) == "" || word[0] == '/':
			continue
		case word != "}" && word != "]":
		case !wanted && words[last] == ",":
			words[last] = ""
		case wanted && !strings.Contains("{[,", words[last]):
			words[last] += ","
		}
		last = i
	}
	return strings.Join(words, "")
}
