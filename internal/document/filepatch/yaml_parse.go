package filepatch

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/conclave-dev/conclave/internal/document/textfile"
	"github.com/conclave-dev/conclave/internal/document/yamlscalar"
)

// This file builds the tree of a YAML text. The library reports only where a node starts, so the ends are found here.

var (
	// yamlLineBreak matches every line break that the YAML library counts.
	yamlLineBreak    = regexp.MustCompile(`\r\n|[\r\n\x{85}\x{2028}\x{2029}]`)
	yamlQuotedScalar = regexp.MustCompile(`(?s)^(?:"(?:[^"\\]|\\.)*"|'(?:[^']|'')*')`)
	yamlTag          = regexp.MustCompile(`^!\S*`)
)

// blockHeaderMarks are the characters that start a block scalar, such as |+2.
const blockHeaderMarks = "|>+-123456789"

type yamlParser struct {
	source
	lines lineOffsets
	// line, column and offset are the last position that offsetOf returned.
	line, column, offset int
	anchors              map[*yaml.Node]*node
}

// parseYAML returns the documents of a text, without the empty ones.
func parseYAML(text string) (roots []*node, _ error) {
	p := &yamlParser{
		source:  source{text: text},
		lines:   indexLines(text, yamlLineBreak),
		anchors: map[*yaml.Node]*node{},
	}
	err := textfile.EachYAMLDocument([]byte(text), func(doc *yaml.Node) error {
		root, _ := p.value(doc.Content[0], 0)
		if root.kind != kindNull || root.start < root.end {
			roots = append(roots, root)
		}
		return nil
	})
	if err != nil {
		return nil, errUnreadable
	}
	return roots, nil
}

// offsetOf returns the offset of a node. It continues from the previous node, or a long line would take quadratic
// time.
func (p *yamlParser) offsetOf(y *yaml.Node) int {
	if y.Line != p.line || y.Column < p.column {
		p.line, p.column, p.offset = y.Line, 1, p.lines.start(y.Line)
	}
	for ; p.column < y.Column; p.column++ { // Columns count characters.
		_, size := utf8.DecodeRuneInString(p.text[p.offset:])
		p.offset += size
	}
	return p.offset
}

// value converts a node. after is the end of the colon or dash before it. valueStart also follows any anchor or tag.
func (p *yamlParser) value(y *yaml.Node, after int) (n *node, valueStart int) {
	start := p.offsetOf(y)
	if y.Kind == yaml.AliasNode {
		n = &node{}
		if target := p.anchors[y.Alias]; target != nil { // It is nil for an alias inside its own anchor.
			*n = *target
			target.isAliased = true
		}
		n.layout, n.quote, n.isAliased = layoutAlias, "", false
		n.start, n.end = start, start+len("*")+len(y.Value)
		return n, after
	}
	n = &node{}
	if y.Style&yaml.TaggedStyle != 0 {
		n.tag = y.ShortTag()
	}
	for _, property := range []string{y.Anchor, n.tag} { // The two may have either order.
		if property == "" {
			continue
		}
		after = start + len(yamlTag.FindString(p.text[start:]))
		if p.at(start) == '&' {
			after = start + len("&") + len(y.Anchor)
		}
		start = p.nextToken(after)
	}
	n.start = start
	if y.Kind == yaml.ScalarNode {
		p.fillScalar(n, y, after)
	} else {
		p.fillCollection(n, y)
	}
	if y.Anchor != "" {
		p.anchors[y] = n
	}
	return n, after
}

func (p *yamlParser) fillScalar(n *node, y *yaml.Node, after int) {
	n.kind, n.text = kindString, y.Value
	switch tag := y.ShortTag(); {
	case tag == "!!null":
		n.kind, n.text = kindNull, ""
	case y.Style == 0 && yamlscalar.IsAmbiguous(y.Value):
		n.kind = kindAmbiguous
	case tag == "!!int", tag == "!!float", tag == "!!bool":
		n.kind = kindLiteral
	}
	switch {
	case y.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0:
		n.quote = string(p.at(n.start))
		n.end = n.start + len(yamlQuotedScalar.FindString(p.text[n.start:]))
	case y.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0:
		n.layout = layoutBlockScalar
		n.end = p.blockScalarEnd(n.start, y.Value)
	case y.Value == "":
		n.start, n.end = after, after
	default:
		n.end = p.skipContent(n.start, y.Value)
	}
}

// skipContent returns the end of a scalar without escapes. Folding and indentation change only white space, so the
// scalar ends with the last of its other characters.
func (p *yamlParser) skipContent(offset int, value string) int {
	for _, word := range strings.Fields(value) {
		rest := strings.TrimLeftFunc(p.text[offset:], unicode.IsSpace)
		offset = min(len(p.text)-len(rest)+len(word), len(p.text))
	}
	return offset
}

// blockScalarEnd returns an offset in the last line of the block scalar whose header is at start.
func (p *yamlParser) blockScalarEnd(start int, value string) int {
	end := p.skip(start, blockHeaderMarks)
	content := strings.TrimRightFunc(value, unicode.IsSpace)
	if content != "" {
		end = p.skipContent(p.nextLine(start), content)
	}
	// The blank lines that |+ keeps belong to the scalar.
	for range strings.Count(value[len(content):], "\n") - 1 {
		end = p.nextLine(end)
	}
	return end
}

func (p *yamlParser) fillCollection(n *node, y *yaml.Node) {
	n.kind, n.layout, n.end = kindList, layoutBlock, n.start
	if y.Kind == yaml.MappingNode {
		n.kind = kindObject
	}
	if y.Style&yaml.FlowStyle != 0 {
		n.layout = layoutWhole // The item in [a: 1] is an object without braces.
		if p.at(n.start) == '[' || p.at(n.start) == '{' {
			n.layout = layoutBrackets
			n.end++
		}
	}
	if n.kind == kindObject {
		p.addMembers(n, y)
	} else {
		p.addItems(n, y)
	}
	if n.layout == layoutBrackets {
		n.end = min(p.afterComma(n.end)+1, len(p.text))
	}
}

func (p *yamlParser) addItems(list *node, y *yaml.Node) {
	for _, child := range y.Content {
		item := &entry{start: p.afterComma(list.end)}
		item.value, item.valueStart = p.value(child, min(item.start+len("-"), len(p.text)))
		list.add(item)
		list.end = item.value.end
	}
}

// addMembers adds a mapping's own members, and then the members of its merge keys that it doesn't override.
func (p *yamlParser) addMembers(object *node, y *yaml.Node) {
	var mergeKeys []*entry
	for pair := range slices.Chunk(y.Content, 2) {
		member := &entry{start: p.offsetOf(pair[0])}
		key, _ := p.value(pair[0], member.start)
		member.name = pair[0].Value
		isUnquoted := pair[0].Kind == yaml.ScalarNode && pair[0].Style == 0 && member.name != ""
		member.isBare = isUnquoted && key.kind != kindString
		if pair[0].Kind == yaml.AliasNode {
			member.name = key.text
		}
		after := key.end
		if colon := p.nextToken(after); p.at(colon) == ':' {
			after = colon + 1
		}
		member.value, member.valueStart = p.value(pair[1], after)
		object.end = member.value.end
		if pair[0].ShortTag() == "!!merge" {
			mergeKeys = append(mergeKeys, member)
			object.written = append(object.written, member)
		} else {
			object.add(member)
		}
	}
	for _, mergeKey := range mergeKeys {
		sources := []*entry{mergeKey}
		if mergeKey.value.kind == kindList {
			sources = mergeKey.value.entries
		}
		for _, from := range sources {
			for _, member := range from.value.entries {
				if object.member(member.name) == nil {
					inherited := &entry{name: member.name, isBare: member.isBare, value: member.value}
					inherited.start, inherited.isInherited = mergeKey.start, true
					object.add(inherited)
				}
			}
		}
	}
}
