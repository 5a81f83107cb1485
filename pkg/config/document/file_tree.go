package document

import (
	"fmt"
	"iter"

	"go.yaml.in/yaml/v3"
)

// This file defines the tree into which source files of all formats are parsed, and merges two such trees.

// nodeKind is the type of a node.
type nodeKind uint8

const (
	kindNull nodeKind = iota
	kindString
	kindNumber
	kindBool
	// kindTime is a date or time of TOML. Other formats get its text.
	kindTime
	// kindSpecial is infinity or NaN, which JSON lacks.
	kindSpecial
	kindList
	kindObject
	// kindDeleted is a tombstone for a field that a null deleted. It keeps the field's position.
	kindDeleted
)

// node is a value in a file. Unlike the result of Decode, it keeps order, spelling and origin.
type node struct {
	kind nodeKind
	// isSubscript marks a name such as [0], which follows its parent without a dot, as in the property hosts[0].
	isSubscript bool
	// isDotenvName marks a name from a .env file, which keeps its spelling when it is written as a variable.
	isDotenvName bool
	// keepsNull marks a null that stays in the result instead of deleting the field.
	keepsNull bool
	// openedBy is set for a TOML table or list of tables.
	openedBy tableOrigin
	// style is the quoting or block style of a value from YAML. It is 0 for an unquoted scalar.
	style yaml.Style
	// line is the node's line in its source. order numbers the nodes of all sources as they are parsed.
	line, order int32
	// name is set if the node is a member of an object.
	name string
	// text is a scalar's value, with numbers in JSON's grammar, and spelling is how the source wrote it: 0x10
	// has the text 16. tag is a YAML tag that the source wrote.
	text, spelling, tag string
	children            []*node
	// byName finds the members of a large object.
	byName map[string]*node
	// ownValue is a scalar that an object has in addition to its members: the value of the property a, if a.b
	// exists too.
	ownValue *node
	// from is the document that the value came from.
	from       *sourceDocument
	formatting *yamlFormatting
}

// nodeBytes is the memory of a node and its entry in a parent.
const nodeBytes = 240

// sourceDocument is one document of a source file. YAML separates documents with "---", and properties with
// "#---".
type sourceDocument struct {
	source *Part
	format Format
	// precedence is higher for later documents.
	precedence int
	root       *node
	// rawUTF8 marks properties with unescaped characters beyond ASCII. exported marks a .env file with export on
	// every line.
	rawUTF8, exported bool
	// usesSpringRules is set if profile conditions are read as Spring Boot reads them, instead of as release
	// 0.3.0 did; see chooseConditionRules.
	usesSpringRules bool
}

// yamlFormatting holds the comments above, next to and below a node, and the style of its key. Only YAML output keeps
// them.
type yamlFormatting struct {
	head, line, foot string
	// key is how the source wrote the name.
	key *yaml.Node
}

// smallObject is the most members that an object has without the index byName.
const smallObject = 8

// member returns the child with a name, or nil.
func (n *node) member(name string) *node {
	if n.byName != nil {
		return n.byName[name]
	}
	for _, child := range n.children {
		if child.name == name {
			return child
		}
	}
	return nil
}

// add appends a member whose name is new.
func (n *node) add(name string, child *node) {
	child.name = name
	n.children = append(n.children, child)
	if n.byName != nil {
		n.byName[name] = child
	} else if len(n.children) > smallObject {
		n.byName = map[string]*node{}
		for _, member := range n.children {
			n.byName[member.name] = member
		}
	}
}

// liveChildren yields the children that are not deleted.
func (n *node) liveChildren() iter.Seq[*node] {
	return func(yield func(*node) bool) {
		for _, child := range n.children {
			if child.kind != kindDeleted && !yield(child) {
				return
			}
		}
	}
}

// count returns the number of nodes in the tree under n, including n.
func (n *node) count() int64 {
	total := int64(1)
	for _, child := range n.children {
		total += child.count()
	}
	return total
}

func (n *node) isEmpty() bool {
	for range n.liveChildren() {
		return false
	}
	return n.ownValue == nil
}

// replace gives a node another value. It keeps its name, place and comments.
func (n *node) replace(by *node) {
	old := *n
	*n = *by
	n.name = old.name
	n.isSubscript = old.isSubscript
	n.isDotenvName = old.isDotenvName
	n.order = old.order
	n.formatting = mergeFormatting(old.formatting, by.formatting)
}

// errorf returns an error that names the node's key and line.
func (n *node) errorf(reason string, args ...any) error {
	return &RenderError{[]string{n.from.source.Key}, fmt.Sprintf("line %d: ", n.line) + fmt.Sprintf(reason, args...)}
}

// checkFormat refuses a node that a format can't carry.
func (n *node) checkFormat(format Format) error {
	switch {
	case n.ownValue != nil && !format.isFlat():
		return n.ownValue.errorf("%q is both a value and the parent of other fields, which %s can't carry; use the format properties",
			clip(n.name), format)
	case format == YAML:
		return nil
	case n.tag != "" && !standardTags[n.tag]:
		return n.errorf("the value has a YAML tag, which %s can't carry; use the format yaml", format)
	case n.kind == kindSpecial && format == JSON:
		return n.errorf("json has no infinity or NaN; quote the value")
	case n.kind == kindNull && format == TOML:
		return n.errorf("toml has no null; give the field a value, or remove it")
	}
	return nil
}

var standardTags = map[string]bool{
	"!!str": true, "!!int": true, "!!float": true, "!!bool": true, "!!null": true,
	"!!timestamp": true, "!!seq": true, "!!map": true,
}

// measure checks all nodes against a format, and adds up their size.
func (n *node) measure(format Format, size *documentSize, depth int) error {
	// events counts the tokens that an encoder writes. A node has at most three: a name and two brackets.
	size.events += 3
	size.addText(n.name)
	size.addText(n.text)
	size.escapedBytes += int64(2 * depth) // indentation
	if n.formatting != nil {
		size.escapedBytes += int64(len(n.formatting.head) + len(n.formatting.line) + len(n.formatting.foot))
	}
	if size.textBytes > MaxRenderBytes {
		return errRenderTooLarge
	}
	for child := range n.liveChildren() {
		if err := child.measure(format, size, depth+1); err != nil {
			return err
		}
	}
	return n.checkFormat(format)
}

// mergeNodes merges the later value over into base, in place. Objects merge, null deletes, and other values
// replace.
func mergeNodes(base, over *node) error {
	// The flat formats are properties and dotenv, which have one line for each field.
	flat := over.from.format.isFlat()
	overIsScalar := over.kind != kindObject && over.kind != kindList
	switch {
	// A null over a null stays, so that a later source that repeats the base changes nothing. So does a null
	// that is marked keepsNull.
	case over.kind == kindNull && (base.kind == kindNull || over.keepsNull):
		base.replace(over)
	case over.kind == kindNull:
		base.replace(over)
		base.kind = kindDeleted
	// In a flat source, a=1 doesn't remove an earlier a.b=2. The object keeps its members, and gains a value.
	case flat && overIsScalar && base.kind == kindObject && !base.isEmpty():
		base.ownValue = over
	case over.kind != kindObject:
		base.replace(over)
	// A flat source's items become a list only if their indexes run from 0 without a gap. over is still an
	// object, so it has only some items, such as a[1] without a[0].
	case base.kind == kindList && len(over.children) > 0 && over.children[0].isSubscript:
		return over.errorf("the items of %q have a gap; a list replaces the whole list, so write every item from 0", clip(over.name))
	default:
		return mergeObject(base, over, flat)
	}
	return nil
}

// mergeObject merges the object over into base. flat is set if over comes from properties or dotenv.
func mergeObject(base, over *node, flat bool) error {
	if old := *base; old.kind != kindObject {
		base.replace(&node{kind: kindObject, line: over.line})
		// The kinds below kindList are scalars. In properties, a=1 remains when a.b=2 is added.
		if flat && old.kind != kindNull && old.kind < kindList {
			base.ownValue = &old
		}
	}
	base.from = over.from
	base.formatting = mergeFormatting(base.formatting, over.formatting)
	if over.ownValue != nil {
		base.ownValue = over.ownValue
	}
	if over.tag != "" {
		base.tag, base.line = over.tag, over.line
	}
	for member := range over.liveChildren() {
		old := base.member(member.name)
		if old == nil {
			// A new member may contain nulls, which must become deletions. So merge it into a placeholder
			// instead of adding it directly.
			old = &node{
				kind:         kindDeleted,
				isSubscript:  member.isSubscript,
				isDotenvName: member.isDotenvName,
				order:        member.order,
			}
			base.add(member.name, old)
		}
		if err := mergeNodes(old, member); err != nil {
			return err
		}
	}
	return nil
}
