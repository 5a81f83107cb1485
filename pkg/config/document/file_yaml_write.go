package document

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// This file writes a merged file as YAML, by converting its tree of nodes into the YAML library's nodes.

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
		var reparsed yaml.Node
		err = yaml.NewDecoder(bytes.NewReader(out.Bytes())).Decode(&reparsed)
		if err == nil && sameYAML(document, &reparsed) {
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
	for child := range n.liveChildren() {
		value := child.toYAML(styled)
		first := value
		if n.kind == kindObject {
			first = child.toYAMLKey(styled)
			y.Content = append(y.Content, first)
		}
		y.Content = append(y.Content, value)
		if styled && child.formatting != nil {
			child.formatting.attachComments(first, value)
		}
	}
	if len(y.Content) == 0 || (styled && n.keepsFlowStyle()) {
		y.Style |= yaml.FlowStyle
	}
	return y
}

// attachComments copies the comments to a member or item. first is the member's key, or else the item itself.
func (f *yamlFormatting) attachComments(first, value *yaml.Node) {
	first.HeadComment = f.head
	first.FootComment = f.foot
	valueIsOnSameLine := (value.Kind == yaml.ScalarNode && value.Value != "") || value.Style&yaml.FlowStyle != 0
	if valueIsOnSameLine {
		value.LineComment = f.line
	} else {
		first.LineComment = f.line
	}
}

// keepsFlowStyle reports whether n is a list that was written as [a, b] and can stay so: all its items are scalars
// other than null, without comments.
func (n *node) keepsFlowStyle() bool {
	if n.kind != kindList || n.style&yaml.FlowStyle == 0 {
		return false
	}
	for item := range n.liveChildren() {
		isCollection := item.kind == kindObject || item.kind == kindList
		if isCollection || item.kind == kindNull || item.formatting != nil {
			return false
		}
	}
	return true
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
		y.Value = n.spelling
		y.Tag = n.tag
		y.Style = n.scalarStyle(styled)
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

// scalarStyle returns the style in which to write a scalar that came from YAML.
func (n *node) scalarStyle(styled bool) yaml.Style {
	tagged := n.style & yaml.TaggedStyle
	doubleQuoted := tagged | yaml.DoubleQuotedStyle // Double quotes can hold any text.
	wasQuoted := n.style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0
	isMultiline := n.style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0 || strings.Contains(n.spelling, "\n")
	if !styled && (wasQuoted || isMultiline) {
		return doubleQuoted
	}
	if !isMultiline {
		return n.style
	}
	startsWithSpace := strings.TrimLeft(n.spelling, " \t\n") != n.spelling
	if wasQuoted || startsWithSpace {
		return doubleQuoted
	}
	// Write > as |, because the library changes the line breaks of some folded scalars.
	return tagged | yaml.LiteralStyle
}
