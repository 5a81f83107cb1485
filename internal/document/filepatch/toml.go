package filepatch

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// This file edits TOML's tables, and writes TOML values. A new object is an inline table.

// headerRank puts a new header after the new members at the same offset, which belong to the header above.
const headerRank = 1

var (
	bareTOMLKey = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)
	tomlDate    = regexp.MustCompile(
		`^(\d{4}-\d\d-\d\d([T ]\d\d:\d\d:\d\d(\.\d+)?(Z|[-+]\d\d:\d\d)?)?|\d\d:\d\d:\d\d(\.\d+)?)$`)
)

// isTableList reports whether a list can be written as [[tables]].
func isTableList(n *node) bool {
	isNoTable := func(item *entry) bool { return item.value.kind != kindObject }
	return !n.isEmpty() && !slices.ContainsFunc(n.entries, isNoTable)
}

// rearrangeTable removes and inserts the members of a table.
func (e *editor) rearrangeTable(n *node, steps []step) {
	indent := ""
	var added []*entry
	for _, s := range steps {
		if s.old == nil {
			added = append(added, s.want)
			continue
		}
		if s.old.value.table == nil {
			indent, _ = e.indentation(s.old.start)
		}
		if s.want == nil {
			e.removeStatements(s.old)
		}
	}
	if len(added) == 0 {
		return
	}
	table := n.table
	lines := e.formatTOMLMembers(added, indent+table.prefix)
	if table.hasHeader || table.prefix != "" {
		e.insert(table.insertAt, lines)
		return
	}
	// Only longer headers imply the table, so it needs its own.
	e.insertSection(table.insertAt, "["+strings.TrimSuffix(table.path, ".")+"]\n"+lines+"\n")
}

// rearrangeTableList removes and inserts the items of [[tables]].
func (e *editor) rearrangeTableList(n *node, steps []step) {
	header := "[[" + strings.TrimSuffix(n.table.path, ".") + "]]\n"
	var previous *entry
	for _, s := range steps {
		switch {
		case s.old == nil && previous == nil:
			e.insertSection(n.table.insertAt, header+e.formatTOMLMembers(s.want.value.entries, "")+"\n")
		case s.old == nil:
			e.insertSection(e.nextLine(previous.value.end), "\n"+header+e.formatTOMLMembers(s.want.value.entries, ""))
		case s.want == nil:
			e.removeStatements(s.old)
		}
		if s.old != nil {
			previous = s.old
		}
	}
}

func (e *editor) insertSection(offset int, text string) {
	e.edits = append(e.edits, edit{start: offset, end: offset, text: text, rank: headerRank})
}

// removeStatements removes the lines that define an entry. The lines of a table may be spread over the file.
func (e *editor) removeStatements(at *entry) {
	n := at.value
	if n.table == nil {
		e.removeLines(at.start, n.end)
		return
	}
	if n.table.hasHeader {
		e.removeLines(n.start, n.start)
	}
	for _, child := range n.entries {
		e.removeStatements(child)
	}
}

// formatTOMLMembers writes a line for each member. Each starts with prefix.
func (e *editor) formatTOMLMembers(members []*entry, prefix string) string {
	var lines strings.Builder
	for _, member := range members {
		lines.WriteString(prefix + formatTOMLKey(member.name) + " = " + e.formatTOML(member.value, member.value) + "\n")
	}
	return lines.String()
}

func formatTOMLKey(name string) string {
	if bareTOMLKey.MatchString(name) {
		return name
	}
	return quoteJSON(name)
}

// formatTOML writes a value. A string copies the style of like, if that can hold it.
func (e *editor) formatTOML(n, like *node) string {
	if n.raw != "" {
		return n.raw
	}
	if n.kind == kindString {
		return e.formatTOMLString(n.text, like)
	}
	if !n.isCollection() {
		return n.text
	}
	entries := make([]string, len(n.entries))
	for i, at := range n.entries {
		entries[i] = e.formatTOML(at.value, at.value)
		if n.kind == kindObject {
			entries[i] = formatTOMLKey(at.name) + " = " + entries[i]
		}
	}
	text := strings.Join(entries, ", ")
	if n.kind == kindObject && !n.isEmpty() {
		text = " " + text + " "
	}
	return n.enclose(text)
}

func (e *editor) formatTOMLString(text string, like *node) string {
	hasControls := strings.ContainsFunc(text, func(r rune) bool { return r != '\n' && unicode.IsControl(r) })
	isMultiline := strings.Contains(text, "\n")
	hasEscapes := strings.HasPrefix(like.quote, `"`) && strings.Contains(text, `\`)
	fitsVerbatim := like.quote != "" && !hasControls && !hasEscapes && !strings.Contains(text, like.quote)
	isTripleQuoted := len(like.quote) == 3
	switch {
	case like.isDate && tomlDate.MatchString(text): // JSON has no dates, so a patch can only send a string.
		return text
	case fitsVerbatim && isTripleQuoted && isMultiline && e.spansLines:
		return like.quote + "\n" + text + like.quote // TOML drops the first line break.
	case fitsVerbatim && !isTripleQuoted && !isMultiline:
		return like.quote + text + like.quote
	}
	return quoteJSON(text)
}
