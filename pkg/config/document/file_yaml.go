package document

import (
	"cmp"
	"encoding/json"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// This file parses YAML into the tree of nodes in which files are merged. It keeps order, quoting and comments.

func (p *parser) parseYAML() error {
	return eachYAMLDocument(p.text, func(document *yaml.Node) error {
		const keepComments = true
		root, err := p.yamlValue(document.Content[0], 0, keepComments)
		if err != nil {
			return err
		}
		root.formatting = mergeFormatting(commentsOf(document), root.formatting)
		p.endDocument(root)
		return nil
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
	case nil:
		if err == nil {
			n.kind, n.text = kindNull, ""
			return
		}
		// .inf and .nan give an error. They are stored without their dot, as TOML spells them.
		name := strings.ToLower(strings.Replace(y.Value, ".", "", 1))
		if y.ShortTag() == "!!float" && isSpecialNumber(name) {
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
		writtenKey, value := y.Content[i], y.Content[i+1]
		key := resolveAlias(writtenKey)
		p.file.yamlBytes += len(key.Value)
		isMerge := key.ShortTag() == "!!merge" && !p.file.keepsAliases
		child, err := p.yamlValue(value, depth, keepComments && !isMerge)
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
			formatting.head = writtenKey.HeadComment
			formatting.line = writtenKey.LineComment
			formatting.foot = writtenKey.FootComment
		}
		child.formatting = mergeFormatting(formatting, child.formatting)
		child.line = int32(writtenKey.Line) // The line fits, because YAML has at most 1 MiB.
		switch old := object.member(key.Value); {
		case old == nil:
			object.add(key.Value, child)
		case merged[key.Value]:
			old.replace(child)
			delete(merged, key.Value)
		default:
			return duplicateField(writtenKey.Line, key.Value)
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
func mergeFormatting(earlier, later *yamlFormatting) *yamlFormatting {
	if earlier == nil {
		return later
	}
	if later == nil {
		return earlier
	}
	return &yamlFormatting{
		head: joinComments(earlier.head, later.head),
		line: cmp.Or(later.line, earlier.line),
		foot: joinComments(earlier.foot, later.foot),
		key:  cmp.Or(earlier.key, later.key),
	}
}

// joinComments appends the later comment to the earlier one, unless that already contains it or is too long.
func joinComments(earlier, later string) string {
	if earlier == "" {
		return later
	}
	if later == "" || len(earlier) > maxCommentBytes || strings.Contains(earlier, later) {
		return earlier
	}
	return strings.TrimRight(earlier, "\n") + "\n" + later
}
