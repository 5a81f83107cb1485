package filepatch

import (
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"
)

// tomlTable describes a table that headers or dotted keys define, or a list of [[tables]].
type tomlTable struct {
	// path is the table's name in a header, with a final dot. It is empty for the root.
	path string
	// hasHeader is set for [a], for an item of [[a]], and for the root. The node's start is then the header's start.
	hasHeader bool
	// prefix is set for a table of dotted keys. It precedes the names of the table's members, as in "a.b.".
	prefix string
	// insertAt is the offset of the line for a new member.
	insertAt int
}

// tomlParser builds the tree of a TOML text. unstable is the library's package for syntax trees.
type tomlParser struct {
	source
	root *node
	// open has the tables and lists from the root to the current header's table.
	open []*node
}

func parseTOML(text string) ([]*node, error) {
	p := &tomlParser{source: source{text: withFinalNewline(text)}}
	p.root = &node{kind: kindObject, layout: layoutTable, table: &tomlTable{hasHeader: true, insertAt: len(p.text)}}
	p.open = []*node{p.root}
	var syntax unstable.Parser
	syntax.Reset([]byte(p.text))
	for syntax.NextExpression() {
		var err error
		if expression := syntax.Expression(); expression.Kind == unstable.KeyValue {
			err = p.addStatement(expression)
		} else {
			err = p.addHeader(expression)
		}
		if err != nil {
			return nil, err
		}
	}
	if syntax.Error() != nil {
		return nil, errUnreadable
	}
	return []*node{p.root}, nil
}

// tomlKey returns the names of a dotted key, and the offset of its end.
func tomlKey(expression *unstable.Node) (names []string, end int) {
	for key := expression.Key(); key.Next(); {
		names = append(names, string(key.Node().Data))
		end = int(key.Node().Raw.Offset + key.Node().Raw.Length)
	}
	return names, end
}

// openTable returns a member of a table, and adds it if it is missing. It returns nil if the member is a value.
func openTable(parent *node, name string, as layout, start int) *node {
	if parent.member(name) == nil {
		path := parent.table.path + formatTOMLKey(name) + "."
		table := &node{kind: kindObject, layout: as, start: start, table: &tomlTable{path: path}}
		if as == layoutTableList {
			table.kind = kindList
		}
		parent.add(&entry{name: name, value: table, start: start})
	}
	if member := parent.member(name); member.table != nil {
		return member
	}
	return nil
}

// addHeader opens the table of a [header] or a [[header]].
func (p *tomlParser) addHeader(expression *unstable.Node) error {
	names, end := tomlKey(expression)
	start := p.lineStart(end)
	if p.root.isEmpty() {
		p.root.table.insertAt = p.startOfComments(start)
	}
	p.open = p.open[:1]
	table := p.root
	for i, name := range names {
		isNewItem := i == len(names)-1 && expression.Kind == unstable.ArrayTable
		as := layoutTable
		if isNewItem {
			as = layoutTableList
		}
		isNew := table.member(name) == nil
		table = openTable(table, name, as, start)
		if table == nil {
			return errUnreadable
		}
		if isNew {
			table.table.insertAt = p.startOfComments(start)
		}
		if isNewItem {
			item := &node{kind: kindObject, layout: layoutTable, table: &tomlTable{path: table.table.path}}
			table.add(&entry{value: item, start: start})
		}
		// A path through [[a]] continues in the list's last table.
		if table.kind == kindList {
			table = table.entries[len(table.entries)-1].value
		}
		table.end = end
		p.open = append(p.open, table)
	}
	table.start = start
	table.table.hasHeader = true
	table.table.insertAt = p.nextLine(end)
	return nil
}

// startOfComments returns the start of the comment lines directly above the line that starts at offset.
func (p *tomlParser) startOfComments(offset int) int {
	// The last line of a string may look like a comment, so stop at the previous statement.
	previousEnd := p.open[len(p.open)-1].end
	for offset > 0 {
		above := p.lineStart(offset - 1)
		if above < previousEnd || p.at(p.skip(above, " \t")) != '#' {
			break
		}
		offset = above
	}
	return offset
}

// addStatement adds key = value to the current header's table.
func (p *tomlParser) addStatement(expression *unstable.Node) error {
	tables, end, err := p.addPair(p.open[len(p.open)-1], expression)
	if err != nil {
		return err
	}
	for _, table := range tables {
		table.table.insertAt = p.nextLine(end)
	}
	for _, table := range p.open {
		table.end = end
	}
	return nil
}

// addPair adds key = value to a table. It returns that table and the tables of the dotted key, and the value's end.
func (p *tomlParser) addPair(table *node, expression *unstable.Node) (tables []*node, end int, _ error) {
	names, keyEnd := tomlKey(expression)
	start := int(expression.Raw.Offset)
	tables = append(tables, table)
	prefix := ""
	for _, name := range names[:len(names)-1] {
		table = openTable(table, name, layoutTable, start)
		if table == nil {
			return nil, 0, errUnreadable
		}
		prefix += formatTOMLKey(name) + "."
		table.table.prefix = prefix
		tables = append(tables, table)
	}
	value, err := p.value(expression.Value(), p.skip(keyEnd, " \t="))
	if err != nil {
		return nil, 0, err
	}
	table.add(&entry{name: names[len(names)-1], value: value, start: start})
	return tables, value.end, nil
}

var tomlDateKinds = []unstable.Kind{unstable.LocalDate, unstable.LocalTime, unstable.LocalDateTime, unstable.DateTime}

// value converts the value that starts at the offset start.
func (p *tomlParser) value(syntax *unstable.Node, start int) (*node, error) {
	n := &node{kind: kindLiteral, start: start, end: start + int(syntax.Raw.Length)}
	switch {
	case syntax.Kind == unstable.Array:
		return n, p.fillArray(n, syntax)
	case syntax.Kind == unstable.InlineTable:
		return n, p.fillInlineTable(n, syntax)
	case syntax.Kind == unstable.String:
		n.kind, n.quote = kindString, string(p.at(start))
		if triple := strings.Repeat(n.quote, 3); strings.HasPrefix(p.text[start:], triple) {
			n.quote = triple
		}
	case slices.Contains(tomlDateKinds, syntax.Kind):
		n.kind, n.isDate = kindString, true
	}
	n.text = string(syntax.Data)
	return n, nil
}

func (p *tomlParser) fillArray(n *node, syntax *unstable.Node) error {
	n.kind, n.layout, n.end = kindList, layoutBrackets, n.start+1
	for children := syntax.Children(); children.Next(); {
		item, err := p.value(children.Node(), p.afterComma(n.end))
		if err != nil {
			return err
		}
		n.add(&entry{value: item, start: item.start})
		n.end = item.end
	}
	n.end = p.afterComma(n.end) + 1
	return nil
}

func (p *tomlParser) fillInlineTable(n *node, syntax *unstable.Node) error {
	n.kind, n.layout, n.end = kindObject, layoutBrackets, n.start+1
	n.table = &tomlTable{} // Only the table's own dotted keys may open it.
	for children := syntax.Children(); children.Next(); {
		tables, end, err := p.addPair(n, children.Node())
		if err != nil {
			return err
		}
		// The members of a dotted key have no braces of their own.
		if len(tables) > 1 {
			n.layout = layoutWhole
		}
		n.end = end
	}
	n.table = nil
	n.end = p.afterComma(n.end) + 1
	return nil
}
