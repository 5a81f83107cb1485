package filepatch

import (
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
)

// This file edits collections in brackets or braces: all of JSON, YAML's flow style, and TOML's arrays and inline
// tables. They differ only in how a value is written.

// replaceInline replaces a value that is not part of an indented YAML collection.
func (e *editor) replaceInline(at *entry, want *node) {
	old := at.value
	var text string
	switch e.format {
	case document.JSON:
		indent, startsLine := e.indentation(at.start)
		text = e.formatJSON(want, indent, startsLine)
	case document.TOML:
		text = e.formatTOML(want, old)
	default:
		text = formatYAMLFlow(want, old.quote)
	}
	if old.start == old.end { // YAML may omit a value.
		text = " " + text
	}
	e.replace(old.start, old.end, text)
}

// formatInlineEntry writes a new entry of a collection. indent is its indentation, if it starts a line.
func (e *editor) formatInlineEntry(parent *node, at *entry, indent string, startsLine bool) string {
	like := parent.firstItem()
	var name, value string
	switch e.format {
	case document.JSON:
		name = quoteJSON(at.name) + ":" + e.style.space
		value = e.formatJSON(at.value, indent, startsLine)
	case document.TOML:
		name = formatTOMLKey(at.name) + " = "
		value = e.formatTOML(at.value, like)
	default:
		name = formatYAMLName(at) + ": "
		value = formatYAMLFlow(at.value, like.quote)
	}
	if parent.kind == kindList {
		return value
	}
	return name + value
}

// firstItem returns the item whose quoting new items copy, or an empty node.
func (n *node) firstItem() *node {
	if n.kind != kindList || n.isEmpty() {
		return &node{}
	}
	return n.entries[0].value
}

// hasComments reports whether a comment stands between the entries of a collection in brackets.
func (e *editor) hasComments(n *node) bool {
	offset := n.start + 1
	for _, at := range n.written {
		if e.skip(offset, " \t\r\n,") < at.start {
			return true
		}
		offset = at.value.end
	}
	return e.skip(offset, " \t\r\n,") < n.end-1
}

// commaAfter returns the offset of the comma that follows an entry, and whether there is one.
func (e *editor) commaAfter(at *entry) (int, bool) {
	offset := e.nextToken(at.value.end)
	return offset, e.at(offset) == ','
}

// endWithComma returns the end of an entry, including a comma that directly follows it.
func (e *editor) endWithComma(at *entry) int {
	offset := e.skip(at.value.end, " \t")
	if e.at(offset) == ',' {
		return offset + 1
	}
	return at.value.end
}

// ownsLines reports whether an entry shares its lines with no other entry or bracket.
func (e *editor) ownsLines(at *entry) bool {
	_, startsLine := e.indentation(at.start)
	return startsLine && e.endsLine(e.endWithComma(at))
}

// rearrangeBrackets removes and inserts entries. Each remaining entry is followed by a comma, except the last one
// if the collection had no trailing comma.
func (e *editor) rearrangeBrackets(n *node, steps []step) {
	hasTrailingComma := false
	if len(n.written) > 0 {
		_, hasTrailingComma = e.commaAfter(n.written[len(n.written)-1])
	}
	last := -1
	for i, s := range steps {
		if s.want != nil {
			last = i
		}
	}
	// seen counts the old entries before the current step.
	seen := 0
	for i, s := range steps {
		needsComma := i < last || hasTrailingComma
		switch {
		case s.isKept():
			e.setComma(s.old, needsComma)
		case s.old != nil:
			e.removeFromBrackets(s.old)
		default:
			followsEntry := i > 0 && steps[i-1].want != nil
			e.insertInBrackets(n, seen, s.want, needsComma, followsEntry)
		}
		if s.old != nil {
			seen++
		}
	}
}

// setComma adds or removes the comma after an entry.
func (e *editor) setComma(at *entry, needsComma bool) {
	comma, hasComma := e.commaAfter(at)
	switch {
	case needsComma && !hasComma:
		e.insert(at.value.end, ",")
	case hasComma && !needsComma:
		e.removeComma(comma)
	}
}

// removeComma removes a comma, and the spaces up to an entry in the same line.
func (e *editor) removeComma(comma int) {
	end := comma + 1
	if !e.endsLine(end) {
		end = e.skip(end, " \t")
	}
	e.replace(comma, end, "")
}

func (e *editor) removeFromBrackets(at *entry) {
	comma, hasComma := e.commaAfter(at)
	end := e.endWithComma(at)
	if e.ownsLines(at) {
		e.removeLines(at.start, end)
		hasComma = hasComma && comma >= end // The comma may start the next line.
	} else {
		e.replace(at.start, at.value.end, "")
	}
	if hasComma {
		e.removeComma(comma)
	}
}

// insertInBrackets inserts an entry before n.written[index], or at the end. It gets its own line if a neighbour has
// one. followsEntry is set if the entry before it is kept or new.
func (e *editor) insertInBrackets(n *node, index int, at *entry, needsComma, followsEntry bool) {
	comma := ""
	if needsComma {
		comma = ","
	}
	if offset, indent, hasLine := e.lineForEntry(n, index); hasLine {
		e.insert(offset, indent+e.formatInlineEntry(n, at, indent, true)+comma+"\n")
		return
	}
	text := e.formatInlineEntry(n, at, "", false) + comma
	if index < len(n.written) {
		if needsComma {
			text += e.style.space
		}
		e.insert(n.written[index].start, text)
		return
	}
	end := n.start + 1
	if index > 0 {
		end = e.endWithComma(n.written[index-1])
	}
	// The spaces after a trailing comma go with that comma, which may be removed.
	if e.at(end-1) == ',' && !e.endsLine(end) {
		afterSpaces := e.skip(end, " \t")
		e.insert(afterSpaces, text+e.text[end:afterSpaces])
		return
	}
	if followsEntry {
		text = e.style.space + text
	}
	e.insert(end, text)
}

// lineForEntry returns the offset and the indentation of a new line before n.written[index], if such a line suits
// its neighbours.
func (e *editor) lineForEntry(n *node, index int) (offset int, indent string, hasLine bool) {
	if len(n.written) == 0 {
		indent, hasLine = e.indentation(n.end - 1)
		return n.end - 1 - len(indent), indent + e.style.indent, hasLine
	}
	if index > 0 {
		previous := n.written[index-1]
		comma, hasComma := e.commaAfter(previous)
		commaStartsNextLine := hasComma && comma >= e.endWithComma(previous)
		if e.ownsLines(previous) && !commaStartsNextLine {
			indent, _ = e.indentation(previous.start)
			return e.nextLine(previous.value.end), indent, true
		}
	}
	if index == len(n.written) || !e.ownsLines(n.written[index]) {
		return 0, "", false
	}
	indent, _ = e.indentation(n.written[index].start)
	return n.written[index].start - len(indent), indent, true
}

// style is the formatting that new text copies from a file.
type style struct {
	// indent is one level of indentation. listIndent is the indentation of a YAML list below its name.
	indent, listIndent string
	// space follows a comma, and a colon in JSON.
	space string
	// isMultiline is set if the entries of a JSON document start their own lines.
	isMultiline bool
}

func (e *editor) detectStyle(roots []*node) style {
	s := style{indent: "  ", listIndent: "  ", space: " "}
	if e.format == document.YAML {
		s.indent = e.nestedIndent(roots, kindObject, s.indent)
		s.listIndent = e.nestedIndent(roots, kindList, s.indent)
	}
	if e.format != document.JSON {
		return s
	}
	root := roots[0]
	if root.isEmpty() {
		s.space = ""
		return s
	}
	first := root.entries[0]
	indent, startsLine := e.indentation(first.start)
	s.isMultiline = startsLine
	if startsLine {
		s.indent = indent
	} else if !strings.HasSuffix(e.text[:first.value.start], " ") {
		s.space = ""
	}
	return s
}
