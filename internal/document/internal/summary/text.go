package summary

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/document/internal/tree"
)

// A Summary shows each side of a change as one short line, such as 8 and 16 for db.pool. This file shortens and
// quotes the two sides so that a reader can still see how they differ.

// excerptLead is the number of bytes of context that are shown before the first difference of two long texts.
const excerptLead = 20

// distinguish returns two different texts as short lines that look different too.
func distinguish(old, next string) (string, string) {
	common := 0
	for common < min(len(old), len(next)) && old[common] == next[common] {
		common++
	}
	start := 0
	// If a long text differs only far from its start, begin both excerpts shortly before the difference.
	if max(len(old), len(next)) > shortTextBytes && common > shortTextBytes/2 {
		start = common - excerptLead
		for start > 0 && !utf8.RuneStart(old[start]) {
			start--
		}
	}
	quote := func(text string) string { return text }
	switch {
	case lookAlike(old, next):
		quote = strconv.QuoteToASCII
	case strings.ContainsFunc(old+next, unicode.IsControl), !utf8.ValidString(old),
		!utf8.ValidString(next), onlyBlanksDiffer(old, next):
		quote = strconv.Quote
	}
	return quote(excerpt(old, start)), quote(excerpt(next, start))
}

// excerpt returns up to shortTextBytes of a text, from an offset on. Dots mark what it leaves out.
func excerpt(text string, start int) string {
	end := min(len(text), start+shortTextBytes)
	for end < len(text) && end > start && !utf8.RuneStart(text[end]) {
		end--
	}
	part := text[start:end]
	if start > 0 {
		part = "..." + part
	}
	if end < len(text) {
		part += "..."
	}
	return part
}

// shortLine returns the start of a text, in quotes if it has control characters or isn't UTF-8.
func shortLine(text string) string {
	text = excerpt(text, 0)
	if strings.ContainsFunc(text, unicode.IsControl) || !utf8.ValidString(text) {
		return strconv.Quote(text)
	}
	return text
}

func onlyBlanksDiffer(old, next string) bool {
	return strings.Join(strings.Fields(old), " ") == strings.Join(strings.Fields(next), " ")
}

// lookAlike reports whether two texts differ only in a separate accent, or in letters of
// different alphabets, such as the Latin and the Cyrillic a.
func lookAlike(old, next string) bool {
	a, b := trimCommonEnds([]rune(old), []rune(next))
	isAccent := func(r rune) bool { return unicode.Is(unicode.Mn, r) }
	// An accented letter against a letter plus its accent makes three runes.
	if len(a)+len(b) <= 3 && strings.ContainsFunc(string(a)+string(b), isAccent) {
		return true
	}
	if len(a) != len(b) || len(a) == 0 {
		return false
	}
	for i := range a {
		otherAlphabet := unicode.IsLetter(a[i]) && unicode.IsLetter(b[i]) &&
			unicode.Is(unicode.Latin, a[i]) != unicode.Is(unicode.Latin, b[i])
		if a[i] != b[i] && !otherAlphabet {
			return false
		}
	}
	return true
}

// trimCommonEnds returns a and b without their common prefix and suffix.
func trimCommonEnds(a, b []rune) (middleOfA, middleOfB []rune) {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for len(a) > 0 && len(b) > 0 && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return a, b
}

// brief returns a node's value as one short line, or nil for no node.
func brief(n *tree.Node) *string {
	if n == nil {
		return nil
	}
	var line strings.Builder
	writeBrief(n, &line)
	return new(shortLine(line.String()))
}

// briefAgainst is like brief, for a comparison with a node of another kind. It adds quotes to distinguish the
// string "1" from the number 1.
func briefAgainst(n *tree.Node, other *tree.Node) *string {
	text := brief(n)
	otherIsScalar := other.Kind != tree.KindObject && other.Kind != tree.KindList
	if n.Kind == tree.KindString && (otherIsScalar || *text == *brief(other)) {
		return new(strconv.Quote(*text))
	}
	return text
}

// writeBrief writes a node in YAML's flow style, without quotes, until the line is too long.
func writeBrief(n *tree.Node, line *strings.Builder) {
	if n.Kind == tree.KindNull {
		line.WriteString("null")
		return
	}
	if n.Kind != tree.KindList && n.Kind != tree.KindObject {
		line.WriteString(excerpt(n.Text, 0))
		return
	}
	start, end := "[", "]"
	if n.Kind == tree.KindObject {
		start, end = "{", "}"
	}
	line.WriteString(start)
	for i, child := range n.Children {
		if line.Len() > shortTextBytes {
			break
		}
		if i > 0 {
			line.WriteString(", ")
		}
		if n.Kind == tree.KindObject {
			line.WriteString(excerpt(child.Name, 0) + ": ")
		}
		writeBrief(child, line)
	}
	line.WriteString(end)
}
