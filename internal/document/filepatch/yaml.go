package filepatch

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/conclave-dev/conclave/internal/document/yamlscalar"
)

// This file edits indented YAML, and writes YAML values.

// yamlPlainString matches words, paths and quantities such as 30s, whose syntax needs no quotes in blocks or between
// braces.
var yamlPlainString = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:[\pL/](?: ?[\pL\pN_./@+=-])*|[1-9][0-9]*[A-Za-z]+)$`)
})

// respellNumbers gives the numbers of a patch the spelling that YAML needs.
func respellNumbers(n *node) {
	for _, e := range n.entries {
		respellNumbers(e.value)
	}
	if n.kind == kindLiteral {
		n.text = yamlscalar.Number(n.text)
	}
}

// indentOf returns spaces up to the column of an entry in an indented collection.
func (e *editor) indentOf(at *entry) string {
	return strings.Repeat(" ", at.start-e.lineStart(at.start))
}

// nestedIndent returns how far the file indents its first collection of a kind below a name, or else fallback.
func (e *editor) nestedIndent(roots []*node, of kind, fallback string) string {
	for queue := slices.Clone(roots); len(queue) > 0; queue = queue[1:] {
		parent := queue[0]
		if parent.layout != layoutBlock {
			continue
		}
		for _, at := range parent.written {
			if parent.kind == kindObject && at.value.layout == layoutBlock && at.value.kind == of {
				return strings.TrimPrefix(e.indentOf(at.value.written[0]), e.indentOf(at))
			}
			queue = append(queue, at.value)
		}
	}
	return fallback
}

// replaceYAMLRoot fills an empty document, or empties a document.
func (e *editor) replaceYAMLRoot(root, want *node) {
	text := "{}\n"
	if !want.isEmpty() {
		text = e.formatBlock(want, "")
	}
	switch {
	case root.isMissing():
		e.insert(len(e.text), text)
	case root.layout == layoutBlock:
		e.insert(e.lineStart(root.written[0].start), text)
		e.removeBlockEntries(root)
	case want.isEmpty() || e.lineStart(root.start) < root.start: // A block can't follow --- in its line.
		e.replace(root.start, root.end, formatYAMLFlow(want, ""))
	default:
		e.replace(root.start, root.end, strings.TrimSuffix(text, "\n"))
	}
}

// removeBlockEntries removes the lines of each entry. The comments between them stay.
func (e *editor) removeBlockEntries(n *node) {
	for _, at := range n.written {
		e.removeLines(at.start, at.value.end)
	}
}

// rearrangeBlock removes and inserts the entries of an indented collection.
func (e *editor) rearrangeBlock(n *node, steps []step) {
	indent := e.indentOf(n.written[0])
	offset := e.lineStart(n.written[0].start)
	for _, s := range steps {
		if s.old == nil {
			e.insert(offset, e.formatBlockEntry(n, s.want, indent))
			continue
		}
		if s.want == nil {
			e.removeLines(s.old.start, s.old.value.end)
		}
		offset = e.nextLine(s.old.value.end)
		// A comment that is indented deeper belongs to the entry above it.
		for {
			first := e.skip(offset, " ")
			if e.at(first) != '#' || first-offset <= len(indent) {
				break
			}
			offset = e.nextLine(offset)
		}
	}
}

// replaceInBlock replaces the value of an entry in an indented collection. A comment after the name or the old
// value stays.
func (e *editor) replaceInBlock(at *entry, want *node) {
	old := at.value
	head, body := e.formatBlockValue(want, e.indentOf(at), old)
	// The old value has a head, which is its text before the first line break, unless it is indented or absent.
	headStart, headEnd := old.start, old.end
	switch old.layout {
	case layoutBlock:
		headStart, headEnd = at.valueStart, at.valueStart
		e.removeBlockEntries(old)
	case layoutBlockScalar:
		headEnd = e.skip(old.start, blockHeaderMarks)
		e.replace(e.nextLine(headEnd), e.nextLine(old.end), "")
	}
	switch {
	case head == "":
		headStart = at.valueStart
	case headStart == headEnd:
		head = " " + head
	}
	e.replace(headStart, headEnd, head)
	e.insert(e.nextLine(headEnd), body)
}

// formatBlock writes the lines of a collection that has entries.
func (e *editor) formatBlock(n *node, indent string) string {
	var lines strings.Builder
	for _, at := range n.entries {
		lines.WriteString(e.formatBlockEntry(n, at, indent))
	}
	return lines.String()
}

// formatBlockEntry writes the lines of a new member or item.
func (e *editor) formatBlockEntry(parent *node, at *entry, indent string) string {
	label := "-"
	if parent.kind == kindObject {
		label = formatYAMLName(at) + ":"
	} else if !at.value.isEmpty() {
		inner := indent + "  "
		return indent + "- " + strings.TrimPrefix(e.formatBlock(at.value, inner), inner)
	}
	head, body := e.formatBlockValue(at.value, indent, &node{quote: parent.firstItem().quote})
	return indent + strings.TrimSuffix(label+" "+head, " ") + "\n" + body
}

// formatBlockValue writes the value of an entry that is indented by indent. head belongs in the entry's line, and
// body below it. The value copies the style of old where it can.
func (e *editor) formatBlockValue(n *node, indent string, old *node) (head, body string) {
	switch {
	case n.kind == kindList && !n.isEmpty():
		return "", e.formatBlock(n, indent+e.style.listIndent)
	case n.kind == kindObject && !n.isEmpty():
		return "", e.formatBlock(n, indent+e.style.indent)
	}
	wasInline := old.kind == kindString && old.layout == layoutWhole
	if wasInline || !e.spansLines || !fitsBlockScalar(n) {
		return formatYAMLFlow(n, old.quote), ""
	}
	indent += e.style.indent
	if old.layout == layoutBlockScalar && strings.TrimSpace(old.text) != "" {
		indent, _ = e.indentation(e.skip(e.nextLine(old.start), " \r\n"))
	}
	head = "|-"
	if strings.HasSuffix(n.text, "\n") {
		head = "|"
	}
	var lines strings.Builder
	for line := range strings.Lines(withFinalNewline(n.text)) {
		if line != "\n" {
			lines.WriteString(indent)
		}
		lines.WriteString(line)
	}
	return head, lines.String()
}

// fitsBlockScalar reports whether a value is a text of several lines that | or |- can hold without indicators.
func fitsBlockScalar(n *node) bool {
	content := strings.TrimSuffix(n.text, "\n")
	hasBlankEnds := content == "" || strings.TrimSpace(content) != content
	needsEscapes := strings.ContainsFunc(content, func(r rune) bool {
		return r != '\n' && r != '\t' && !strconv.IsPrint(r)
	})
	return strings.Contains(n.text, "\n") && !hasBlankEnds && !needsEscapes
}

// formatYAMLFlow writes a value on one line. A string gets the quotation mark quote, if that can hold it.
func formatYAMLFlow(n *node, quote string) string {
	switch {
	case n.raw != "":
		return n.raw
	case n.kind == kindNull:
		return "null"
	case n.kind == kindString:
		return formatYAMLString(n.text, quote)
	case !n.isCollection():
		return n.text
	}
	entries := make([]string, len(n.entries))
	for i, at := range n.entries {
		entries[i] = formatYAMLFlow(at.value, "")
		if n.kind == kindObject {
			entries[i] = formatYAMLName(at) + ": " + entries[i]
		}
	}
	return n.enclose(strings.Join(entries, ", "))
}

func formatYAMLName(at *entry) string {
	if at.isBare {
		return at.name
	}
	return formatYAMLString(at.name, "")
}

func formatYAMLString(text, quote string) string {
	needsEscapes := strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsPrint(r) })
	switch {
	case quote == "" && yamlPlainString().MatchString(text) && !yamlscalar.NeedsQuotes(text):
		return text
	case quote == "'" && !needsEscapes:
		return "'" + strings.ReplaceAll(text, "'", "''") + "'"
	}
	return strconv.Quote(text) // YAML has all of Go's escapes.
}
