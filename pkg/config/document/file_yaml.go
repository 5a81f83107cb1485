package document

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// This file converts between the YAML library's nodes and the tree of nodes in which files are merged. It keeps
// order, quoting and comments.

func (p *parser) parseYAML() error {
	return eachYAMLDocument(p.text, func(document *yaml.Node) error {
		root, err := p.yamlValue(document.Content[0], 0, true)
		if err == nil {
			root.formatting = mergeFormatting(commentsOf(document), root.formatting)
			p.endDocument(root)
		}
		return err
	})
}

// yamlValue converts a node of the YAML library, and expands aliases and merge keys. depth counts the enclosing
// objects and lists.
func (p *parser) yamlValue(y *yaml.Node, depth int, keepComments bool) (*node, error) {
	// The revert of a revision may ask to compare aliases by name, instead of by their targets. The alias then
	// becomes a string with a special tag.
	if y.Kind == yaml.AliasNode && p.file.keepsAliases {
		y = &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.TaggedStyle, Tag: aliasTag, Value: y.Value, Line: y.Line}
	}
	// For an alias, written stays the alias, with its own line and comments, and y becomes its target.
	written := y
	y = resolveAlias(y)
	p.file.yamlBytes += len(y.Value)
	if p.file.yamlBytes > MaxRenderBytes {
		return nil, errRenderTooLarge
	}
	kind := kindString
	switch y.Kind {
	case yaml.MappingNode:
		kind = kindObject
	case yaml.SequenceNode:
		kind = kindList
	}
	n, err := p.newNode(kind, written.Line, depth)
	if err != nil {
		return nil, err
	}
	n.style = y.Style
	if y.Style&yaml.TaggedStyle != 0 {
		n.tag = y.ShortTag()
	}
	if keepComments {
		n.formatting = commentsOf(written)
	}
	// Inside an alias, drop the comments. They belong to the anchor, and would otherwise repeat at each use.
	keepComments = keepComments && written == y
	switch kind {
	case kindObject:
		return n, p.yamlMembers(n, y, depth+1, keepComments)
	case kindList:
		for _, item := range y.Content {
			child, err := p.yamlValue(item, depth+1, keepComments)
			if err != nil {
				return nil, err
			}
			n.children = append(n.children, child)
		}
	default:
		n.setYAMLScalar(y)
	}
	return n, nil
}

// setYAMLScalar sets the node's kind and text. A scalar that JSON can't represent stays a string, except for
// .inf and .nan.
func (n *node) setYAMLScalar(y *yaml.Node) {
	n.text, n.spelling = y.Value, y.Value
	value, err := decodeScalar(y)
	switch value := value.(type) {
	case json.Number:
		if err == nil {
			n.kind, n.text = kindNumber, string(value)
		}
	case bool:
		n.kind, n.text = kindBool, strconv.FormatBool(value)
	// The value is nil both for a null and after an error. .inf and .nan give an error, and are stored without
	// their dot, as TOML spells them.
	case nil:
		if err == nil {
			n.kind, n.text = kindNull, ""
		} else if name := strings.ToLower(strings.Replace(y.Value, ".", "", 1)); y.ShortTag() == "!!float" &&
			isSpecialNumber(name) {
			n.kind, n.text = kindSpecial, name
		}
	}
}

func isSpecialNumber(text string) bool {
	text = strings.TrimLeft(text, "+-")
	return text == "inf" || text == "nan"
}

// yamlMembers adds the members of a mapping to object, and expands each merge key (<<) where it appears. The
// mapping's own members override merged members, and the first merged mapping overrides later ones.
func (p *parser) yamlMembers(object *node, y *yaml.Node, depth int, keepComments bool) error {
	// merged has the names that came from a merge key. An own member may override such a name once, and isn't a
	// duplicate.
	var merged map[string]bool
	for i := 0; i+1 < len(y.Content); i += 2 {
		key := resolveAlias(y.Content[i])
		p.file.yamlBytes += len(key.Value)
		isMerge := key.ShortTag() == "!!merge" && !p.file.keepsAliases
		child, err := p.yamlValue(y.Content[i+1], depth, keepComments && !isMerge)
		if err != nil {
			return err
		}
		if isMerge {
			if merged == nil {
				merged = map[string]bool{}
			}
			if err := object.inherit(child, merged); err != nil {
				return err
			}
			continue
		}
		if key.Kind != yaml.ScalarNode {
			return badLine(key.Line, "a field's name is a list or an object; quote it")
		}
		formatting := &yamlFormatting{key: key}
		if keepComments {
			written := y.Content[i]
			formatting.head, formatting.line, formatting.foot = written.HeadComment, written.LineComment, written.FootComment
		}
		// The line fits, because YAML has at most 1 MiB.
		child.formatting, child.line = mergeFormatting(formatting, child.formatting), int32(y.Content[i].Line)
		switch old := object.member(key.Value); {
		case old == nil:
			object.add(key.Value, child)
		case merged[key.Value]:
			old.replace(child)
			delete(merged, key.Value)
		default:
			return duplicateField(y.Content[i].Line, key.Value)
		}
	}
	return nil
}

// inherit adds the members that n lacks from an object or a list of objects, and notes their names.
func (n *node) inherit(from *node, names map[string]bool) error {
	sources := []*node{from}
	if from.kind == kindList {
		sources = from.children
	}
	for _, source := range sources {
		if source.kind != kindObject {
			return badLine(int(source.line), "a merge key (<<) needs a mapping")
		}
		for _, member := range source.children {
			if n.member(member.name) == nil {
				n.add(member.name, member)
				names[member.name] = true
			}
		}
	}
	return nil
}

func commentsOf(y *yaml.Node) *yamlFormatting {
	if y.HeadComment == "" && y.LineComment == "" && y.FootComment == "" {
		return nil
	}
	return &yamlFormatting{head: y.HeadComment, line: y.LineComment, foot: y.FootComment}
}

// maxCommentBytes stops the joining of comments, which many documents could make quadratic.
const maxCommentBytes = 16 << 10

// mergeFormatting combines the comments of an earlier and a later node. It joins their head comments, and their foot
// comments. The later line comment replaces the earlier one.
func mergeFormatting(a, b *yamlFormatting) *yamlFormatting {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	join := func(a, b string) string {
		if a == "" || b == "" || len(a) > maxCommentBytes || strings.Contains(a, b) {
			return cmp.Or(a, b)
		}
		return strings.TrimRight(a, "\n") + "\n" + b
	}
	return &yamlFormatting{join(a.head, b.head), cmp.Or(b.line, a.line), join(a.foot, b.foot), cmp.Or(a.key, b.key)}
}

// writeYAML writes root with its comments and styles. The library encodes a few combinations of them wrongly, so
// writeYAML parses the output again. If the meaning has changed, it writes root without comments and styles.
func writeYAML(out *limitedBuffer, root *node) error {
	for _, styled := range []bool{true, false} {
		document := &yaml.Node{Kind: yaml.DocumentNode, Content: []*yaml.Node{root.toYAML(styled)}}
		if styled && root.formatting != nil {
			document.HeadComment, document.FootComment = root.formatting.head, root.formatting.foot
		}
		out.Reset()
		e := yaml.NewEncoder(out)
		e.SetIndent(2)
		err := errors.Join(e.Encode(document), e.Close())
		if out.overflowed {
			return errRenderTooLarge
		}
		if err != nil {
			continue
		}
		var back yaml.Node
		if yaml.NewDecoder(bytes.NewReader(out.Bytes())).Decode(&back) == nil && sameYAML(document, &back) {
			return nil
		}
	}
	return root.errorf("a value of the merged file can't be written as YAML; use the format json")
}

// sameYAML compares two trees without their styles and comments.
func sameYAML(a, b *yaml.Node) bool {
	return a.Kind == b.Kind && a.Value == b.Value && a.ShortTag() == b.ShortTag() &&
		slices.EqualFunc(a.Content, b.Content, sameYAML)
}

// toYAML converts a node for the YAML library. If styled is set, it keeps comments and styles.
func (n *node) toYAML(styled bool) *yaml.Node {
	if n.kind != kindObject && n.kind != kindList {
		return n.toYAMLScalar(styled)
	}
	y := &yaml.Node{Kind: yaml.SequenceNode, Tag: n.tag, Style: n.style & yaml.TaggedStyle}
	if n.kind == kindObject {
		y.Kind = yaml.MappingNode
	}
	// A list keeps the style [a, b] only if all its items are scalars other than null, without comments.
	flow := styled && n.kind == kindList && n.style&yaml.FlowStyle != 0
	for child := range n.liveChildren() {
		value := child.toYAML(styled)
		// Comments attach to a member's key or to a list's item. A line comment follows the value if it is on
		// that line.
		commented := value
		if n.kind == kindObject {
			commented = child.toYAMLKey(styled)
			y.Content = append(y.Content, commented)
		}
		y.Content = append(y.Content, value)
		flow = flow && value.Kind == yaml.ScalarNode && child.kind != kindNull && child.formatting == nil
		if !styled || child.formatting == nil {
			continue
		}
		commented.HeadComment, commented.FootComment = child.formatting.head, child.formatting.foot
		if (value.Kind == yaml.ScalarNode && value.Value != "") || value.Style&yaml.FlowStyle != 0 {
			commented = value
		}
		commented.LineComment = child.formatting.line
	}
	if flow || len(y.Content) == 0 {
		y.Style |= yaml.FlowStyle
	}
	return y
}

// toYAMLKey converts a member's name. A name from YAML keeps its type, so that the key 80 stays a number.
func (n *node) toYAMLKey(styled bool) *yaml.Node {
	if n.formatting == nil || n.formatting.key == nil {
		return yamlString(n.name)
	}
	key := n.formatting.key
	if !styled && key.ShortTag() == "!!str" {
		return yamlString(n.name)
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: key.ShortTag(), Value: key.Value, Style: key.Style}
}

// toYAMLScalar converts a scalar. A scalar from YAML keeps its spelling and tag.
func (n *node) toYAMLScalar(styled bool) *yaml.Node {
	y := &yaml.Node{Kind: yaml.ScalarNode, Value: n.text}
	switch {
	case n.from.format == YAML:
		y.Value, y.Tag, y.Style = n.spelling, n.tag, n.style
		block := y.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0 || strings.Contains(y.Value, "\n")
		switch quoted := y.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0; {
		// Double quotes can hold any text. Use them for a multi-line text that was quoted or starts with white
		// space, and instead of any style if styled is false.
		case block && (quoted || !styled || strings.TrimLeft(y.Value, " \t\n") != y.Value), quoted && !styled:
			y.Style = y.Style&yaml.TaggedStyle | yaml.DoubleQuotedStyle
		case block: // Write > as |, because the library changes the line breaks of some folded scalars.
			y.Style = y.Style&yaml.TaggedStyle | yaml.LiteralStyle
		}
	case n.kind == kindString, n.kind == kindTime:
		return yamlString(n.text)
	case n.kind == kindNull:
		y.Value = "null"
	case n.kind == kindSpecial && strings.HasSuffix(n.text, "nan"):
		y.Value = ".nan"
	case n.kind == kindSpecial:
		y.Value = strings.Replace(n.text, "inf", ".inf", 1)
	}
	return y
}
