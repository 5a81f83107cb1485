package document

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

// textMerge is one way to merge the texts of a file with fields. It may be wrong, so the caller parses the result.
type textMerge func(versions[string]) (text string, merges bool)

// textMerges returns the ways to try, starting with those that keep whole lines.
func textMerges(format Format, places linePlaces) []textMerge {
	merges := []textMerge{
		byPieces(linePieces, false), byPieces(linePieces, true),
		places.follow(false), places.follow(true),
		byPieces(memberPieces, false), byPieces(memberPieces, true),
		byPieces(wordPieces, false), byPieces(wordPieces, true),
	}
	if format == JSON {
		for i, merge := range merges {
			merges[i] = withTrailingCommas(merge)
		}
	}
	return merges
}

// byPieces applies the edits from made to then, and those from made to now. laterFirst puts
// now's insertion first where both insert at one place.
func byPieces(cut *regexp.Regexp, laterFirst bool) textMerge {
	return func(texts versions[string]) (string, bool) {
		made := cut.FindAllString(texts.made, -1)
		undo := slideDown(made, editsBetween(made, cut.FindAllString(texts.then, -1)))
		later := slideDown(made, editsBetween(made, cut.FindAllString(texts.now, -1)))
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

// linePlaces maps the lines of made that start a field or an item to those of now. Lines count from 0.
type linePlaces map[int]int

// placesOf takes two lists of documents.
func placesOf(made, now *node) linePlaces {
	if len(made.children) == 1 && len(now.children) == 1 {
		made, now = made.children[0], now.children[0]
	}
	places := linePlaces{}
	places.add(made, now)
	return places
}

func (p linePlaces) add(made, now *node) {
	if made.line > 0 {
		p[int(made.line)-1] = int(now.line) - 1
	}
	switch {
	case made.kind != now.kind:
	case made.kind == kindObject:
		members := now.members()
		for _, member := range made.children {
			if partner := members[member.name]; partner != nil {
				p.add(member, partner)
			}
		}
	case made.kind == kindList:
		for i, j := range pairItems(made.children, now.children).next {
			if j != none {
				p.add(made.children[i], now.children[j])
			}
		}
	}
}

// follow applies the edits from made to then where their lines are now, as after a sort. An
// edit keeps its distance from the field above it. With below, an insertion keeps that from the field below.
func (p linePlaces) follow(below bool) textMerge {
	return func(texts versions[string]) (string, bool) {
		made, now := linesOf(texts.made), linesOf(texts.now)
		known := slices.Sorted(maps.Keys(p))
		edits := editsBetween(made, linesOf(texts.then))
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
func withTrailingCommas(merge textMerge) textMerge {
	return func(texts versions[string]) (string, bool) {
		text, merges := merge(versions[string]{
			setTrailingCommas(texts.then, true), setTrailingCommas(texts.made, true), setTrailingCommas(texts.now, true),
		})
		if setTrailingCommas(texts.now, false) == texts.now {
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
