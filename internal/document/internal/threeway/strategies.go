package threeway

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// This file offers ways to undo one revision of a text and keep later changes. Before and After are the text
// around that revision, and Current is the latest text.

// These patterns split a text into tokens: lines, members of objects and lists, or words. The end of a string or
// comment is optional, so matching takes linear time.
var (
	// A member runs up to the next comma, opening bracket or newline outside a string. A word is a string, a
	// comment, a name or number, or any other single character.
	lineTokens   = regexp.MustCompile(`.*\n`)
	memberTokens = regexp.MustCompile(`(?:"(?:[^"\\\n]|\\.)*"?|[^,{\[\n])*[,{\[\n]`)
	wordTokens   = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"?|//.*|/\*(?s:.*?)(?:\*/|\z)|[\w.+-]+|(?s:.)`)
)

// Strategy is one way to merge the texts of a file with fields. It may be wrong, so the caller parses the result.
type Strategy func(Versions[string]) (text string, merges bool)

// Strategies returns the strategies in the order to try them. The first ones keep whole lines. The position of a
// restored insertion can be ambiguous, so each strategy appears twice, once for each choice.
func Strategies(isJSON bool, lineMap LineMap) []Strategy {
	const undoFirst, laterFirst = false, true
	const fieldAbove, fieldBelow = false, true
	strategies := []Strategy{
		byTokens(lineTokens, undoFirst), byTokens(lineTokens, laterFirst),
		lineMap.followMoves(fieldAbove), lineMap.followMoves(fieldBelow),
		byTokens(memberTokens, undoFirst), byTokens(memberTokens, laterFirst),
		byTokens(wordTokens, undoFirst), byTokens(wordTokens, laterFirst),
	}
	if isJSON {
		for i, merge := range strategies {
			strategies[i] = withTrailingCommas(merge)
		}
	}
	return strategies
}

// byTokens returns a strategy that splits the texts with tokenizer. It applies two sets of edits to After: the
// edits that undo the revision, and the later edits that lead to Current. Where both insert at one position,
// laterFirst puts the later insertion first.
func byTokens(tokenizer *regexp.Regexp, laterFirst bool) Strategy {
	return func(texts Versions[string]) (string, bool) {
		after := tokenizer.FindAllString(texts.After, -1)
		undo := slideDown(after, editsBetween(after, tokenizer.FindAllString(texts.Before, -1)))
		later := slideDown(after, editsBetween(after, tokenizer.FindAllString(texts.Current, -1)))
		if laterFirst {
			return applyBoth(after, later, undo)
		}
		return applyBoth(after, undo, later)
	}
}

// applyBoth applies two lists of edits. An edit that is in both lists is applied once. It reports false if two
// edits replace the same token.
func applyBoth(tokens []string, first, second []edit) (string, bool) {
	edits := slices.Concat(first, second)
	slices.SortStableFunc(edits, func(a, b edit) int { return cmp.Or(a.start-b.start, a.end-b.end) })
	var out []string
	at := 0
	for _, e := range slices.CompactFunc(edits, edit.equal) {
		// The edit starts within tokens that an earlier edit replaced. Only a pure insertion may do that.
		if e.start < at && e.end > e.start {
			return "", false
		}
		out = append(out, tokens[at:max(at, e.start)]...)
		out = append(out, e.tokens...)
		at = max(at, e.end)
	}
	return strings.Join(append(out, tokens[at:]...), ""), true
}

// LineMap maps each line of After that starts a field or an item to its line in Current. Lines count from 0.
type LineMap map[int]int

// followMoves returns a strategy for files whose fields have moved, for example by sorting. It applies each edit
// that undoes the revision at the current position of its lines. An edit keeps its distance from the field above
// it. If below is set, an insertion keeps its distance from the field below instead.
func (m LineMap) followMoves(below bool) Strategy {
	return func(texts Versions[string]) (string, bool) {
		after, current := linesOf(texts.After), linesOf(texts.Current)
		fieldLines := slices.Sorted(maps.Keys(m))
		edits := editsBetween(after, linesOf(texts.Before))
		var moved []edit
		for _, e := range slideDown(after, edits) {
			field, found := fieldToFollow(fieldLines, e, below)
			if !found {
				return "", false
			}
			shift := m[field] - field
			start, end := e.start+shift, e.end+shift
			if start < 0 || end > len(current) || !slices.Equal(after[e.start:e.end], current[start:end]) {
				return "", false
			}
			moved = append(moved, edit{start: start, end: end, tokens: e.tokens})
		}
		return applyBoth(current, moved, nil)
	}
}

// fieldToFollow returns the line of the field with which an edit moves; see followMoves. fieldLines is sorted.
func fieldToFollow(fieldLines []int, e edit, below bool) (line int, found bool) {
	// next is the first field at or below the edit.
	next, startsField := slices.BinarySearch(fieldLines, e.start)
	// A change that starts in the middle of a field belongs to the field above. An insertion may belong to either.
	followsNext := startsField
	if e.start == e.end {
		followsNext = below
	}
	if followsNext && next < len(fieldLines) {
		return fieldLines[next], true
	}
	if next == 0 {
		return 0, false
	}
	return fieldLines[next-1], true
}

// withTrailingCommas wraps a strategy for JSON. It merges with a comma after every member, so that adding a
// member doesn't change its neighbour. It removes those commas again, unless Current has trailing commas.
func withTrailingCommas(merge Strategy) Strategy {
	return func(texts Versions[string]) (string, bool) {
		text, merges := merge(Versions[string]{
			Before:  setTrailingCommas(texts.Before, true),
			After:   setTrailingCommas(texts.After, true),
			Current: setTrailingCommas(texts.Current, true),
		})
		hadTrailingCommas := setTrailingCommas(texts.Current, false) != texts.Current
		if !hadTrailingCommas {
			text = setTrailingCommas(text, false)
		}
		return text, merges
	}
}

// setTrailingCommas adds or removes the comma after the last member of each JSON object and list.
func setTrailingCommas(text string, wanted bool) string {
	words := wordTokens.FindAllString(text, -1)
	last := 0 // the index of the previous word that is neither white space nor a comment
	for i, word := range words {
		if strings.TrimSpace(word) == "" || word[0] == '/' {
			continue
		}
		if word == "}" || word == "]" {
			// Add no comma to an empty object or list, or after another comma.
			followsValue := !strings.Contains("{[,", words[last])
			if wanted && followsValue {
				words[last] += ","
			} else if !wanted && words[last] == "," {
				words[last] = ""
			}
		}
		last = i
	}
	return strings.Join(words, "")
}
