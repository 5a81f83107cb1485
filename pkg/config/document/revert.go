package document

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/aymanbagabas/go-udiff/lcs"
)

const (
	// MaxRevertBytes limits each version of a file that Revert merges.
	MaxRevertBytes = 256 << 10
	// pieceBytes is the memory of one piece of text during a merge. A piece may be one byte.
	pieceBytes = 128
)

// These cut a text into pieces. The end of a string or comment is optional, so matching takes linear time.
var (
	linePieces   = regexp.MustCompile(`.*\n`)
	memberPieces = regexp.MustCompile(`(?:"(?:[^"\\\n]|\\.)*"?|[^,{\[\n])*[,{\[\n]`)
	wordPieces   = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"?|//.*|/\*(?s:.*?)(?:\*/|\z)|[\w.+-]+|(?s:.)`)
)

// Revert merges three ways: it takes the change from then to made out of now, and keeps
// now's other changes, comments and layout. It returns nil if it can't.
//
// It merges the text by lines, by members and by words. It returns the first result that
// parses, and in which exactly the change's fields are restored. A text without fields
// merges only by lines, and only if the changes don't touch.
func (w *Workspace) Revert(then, made, now Part) (merged []byte) {
	var texts [3]string
	var trees [3]*node
	format := formatOf(now)
	for i, p := range []Part{then, made, now} {
		if len(p.Value) > MaxRevertBytes || p.MediaType != now.MediaType || format == "" && slices.Contains(p.Value, 0) {
			return nil
		}
		if trees[i] = w.documentsOf(p); format != "" && trees[i] == nil {
			return nil
		}
		texts[i] = strings.TrimSuffix(string(p.Value), "\n") + "\n"
	}
	for attempt := range 6 {
		result := now
		err := w.Run(pieceBytes*int64(len(texts[0])+len(texts[1])+len(texts[2])), func() error {
			result.Value = mergeTexts(texts, format, []*regexp.Regexp{linePieces, memberPieces, wordPieces}[attempt/2], attempt%2 == 1)
			return nil
		})
		if n := len(result.Value); n > 0 && !slices.Equal(now.Value[max(0, len(now.Value)-1):], []byte("\n")) {
			result.Value = result.Value[:n-1]
		}
		if err != nil || format == "" || result.Value != nil && restores(trees[0], trees[1], trees[2], w.documentsOf(result)) {
			return result.Value
		}
	}
	return nil
}

// documentsOf returns a file's documents as a list, or nil if it has no format or doesn't parse.
func (w *Workspace) documentsOf(p Part) *node {
	file, list := w.newFile(), &node{kind: kindList}
	if formatOf(p) == "" || file.parse(&p) != nil {
		return nil
	}
	for _, s := range file.sections {
		list.children = append(list.children, s.root)
	}
	return list
}

// edit replaces the pieces from start up to end.
type edit struct {
	start, end int
	text       string
}

// mergeTexts applies the edits from made to then, and those from made to now. It returns nil
// if they collide. swap puts now's insertion first where both insert at one place.
func mergeTexts(texts [3]string, format Format, cut *regexp.Regexp, swap bool) []byte {
	var pieces [3][]string
	for i, text := range texts {
		if format == JSON { // With a comma after each member, adding one doesn't change its neighbour.
			text = setTrailingCommas(text, true)
		}
		pieces[i] = cut.FindAllString(text, -1)
	}
	sides, made := [][]string{pieces[0], pieces[2]}, pieces[1]
	if swap {
		slices.Reverse(sides)
	}
	var edits []edit
	for _, side := range sides {
		for _, d := range lcs.DiffLines(made, side) {
			edits = append(edits, edit{d.Start, d.End, strings.Join(side[d.ReplStart:d.ReplEnd], "")})
		}
	}
	slices.SortStableFunc(edits, func(a, b edit) int { return cmp.Or(a.start-b.start, a.end-b.end) })
	var out strings.Builder
	at := 0
	for i, e := range slices.Compact(edits) {
		if e.start < at && e.end > e.start || format == "" && i > 0 && e.start <= at {
			return nil
		}
		out.WriteString(strings.Join(made[at:max(at, e.start)], "") + e.text)
		at = max(at, e.end)
	}
	text := out.String() + strings.Join(made[at:], "")
	if format == JSON && setTrailingCommas(texts[2], false) == texts[2] {
		text = setTrailingCommas(text, false)
	}
	return []byte(text)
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

// restores reports whether got has then's value wherever then and made differ, and now's
// everywhere else. It is false if now has a third value in such a place. Nil is an absent field.
func restores(then, made, now, got *node) bool {
	switch {
	case sameValue(then, made):
		return sameValue(now, got)
	case sameValue(now, made), sameValue(now, then):
		return sameValue(then, got)
	}
	var members [4]map[string]*node
	names := map[string]*node{}
	for i, n := range []*node{then, made, now, got} {
		if n == nil || n.kind < kindList || n.kind != then.kind || n.tag != then.tag {
			return false
		}
		members[i] = n.members()
		maps.Copy(names, members[i])
	}
	for name := range names {
		if !restores(members[0][name], members[1][name], members[2][name], members[3][name]) {
			return false
		}
	}
	return true
}

func sameValue(a, b *node) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.kind == b.kind && a.text == b.text && a.tag == b.tag && (a.kind < kindList || maps.EqualFunc(a.members(), b.members(), sameValue))
}

// members returns the children by name, or those of a list by position. Of two equal names, the later counts.
func (n *node) members() map[string]*node {
	members := make(map[string]*node, len(n.children))
	for i, child := range n.children {
		if n.kind == kindList {
			members[strconv.Itoa(i)] = child
		} else {
			members[child.name] = child
		}
	}
	return members
}
