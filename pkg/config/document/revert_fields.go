package document

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// fieldRevert computes the fields of a reverted file. They have then's value wherever then and
// made differ, and now's everywhere else. A nil node is an absent field.
type fieldRevert struct {
	// laterFirst puts a restored item behind those that a later change added at its place.
	laterFirst bool
	// numbers counts the numbered lists around the field; see checkNumberedItems.
	numbers int
}

// documentsPath stands in errors for the list of a file's documents.
const documentsPath = "documents"

func (f fieldRevert) documents(v versions[*node]) (*node, error) {
	hasOtherCount := func(list *node) bool { return len(list.children) != 1 }
	if slices.ContainsFunc(v.all(), hasOtherCount) {
		return f.value(documentsPath, v)
	}
	root, err := f.value("", versions[*node]{v.then.children[0], v.made.children[0], v.now.children[0]})
	return v.now.withChildren([]*node{root}), err
}

func (f fieldRevert) value(path string, v versions[*node]) (*node, error) {
	switch {
	case sameValue(v.then, v.made):
		return v.now, nil
	case sameValue(v.now, v.made), sameValue(v.now, v.then):
		return v.then, nil
	case v.now == nil:
		return nil, fmt.Errorf("%s was removed since", describeField(path))
	case allOfKind(v, kindObject):
		return f.object(path, v)
	case allOfKind(v, kindList):
		return f.list(path, v)
	case allOfKind(v, kindString):
		return revertText(path, v)
	}
	return nil, changedSince(path)
}

// revertText merges a text of several lines, such as a script in a YAML block.
func revertText(path string, v versions[*node]) (*node, error) {
	text, err := mergeLines(versions[string]{v.then.text + "\n", v.made.text + "\n", v.now.text + "\n"})
	if err != nil {
		return nil, changedSince(path)
	}
	return &node{kind: kindString, name: v.now.name, tag: v.now.tag, text: strings.TrimSuffix(text, "\n")}, nil
}

func allOfKind(v versions[*node], kind nodeKind) bool {
	for _, n := range v.all() {
		if n == nil || n.kind != kind || n.tag != v.now.tag {
			return false
		}
	}
	return true
}

func (f fieldRevert) object(path string, v versions[*node]) (*node, error) {
	then, made, now := v.then.members(), v.made.members(), v.now.members()
	var members []*node
	for _, name := range namesInAny(v) {
		member, err := f.value(memberPath(path, name), versions[*node]{then[name], made[name], now[name]})
		if err != nil {
			return nil, err
		}
		if member != nil {
			members = append(members, member)
		}
	}
	result := v.now.withChildren(members)
	return result, f.checkNumberedItems(path, v, result)
}

// namesInAny returns the sorted names of the members that any version of an object has.
func namesInAny(v versions[*node]) (names []string) {
	for _, member := range slices.Concat(v.then.children, v.made.children, v.now.children) {
		names = append(names, member.name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func changedSince(path string) error {
	return fmt.Errorf("%s changed again", describeField(path))
}

func describeField(path string) string {
	if path == "" {
		return "the value"
	}
	return fmt.Sprintf("the field %q", path)
}

func (n *node) withChildren(children []*node) *node {
	return &node{kind: n.kind, name: n.name, tag: n.tag, children: children}
}

// sameValue ignores spelling, comments and the order of an object's members.
func sameValue(a, b *node) bool {
	switch {
	case a == b:
		return true
	case a == nil || b == nil, a.kind != b.kind, a.text != b.text, a.tag != b.tag:
		return false
	case a.kind == kindObject:
		return maps.EqualFunc(a.members(), b.members(), sameValue)
	}
	return slices.EqualFunc(a.children, b.children, sameValue)
}

// members returns an object's children by name. Of two equal names, the later counts.
func (n *node) members() map[string]*node {
	members := make(map[string]*node, len(n.children))
	for _, child := range n.children {
		members[child.name] = child
	}
	return members
}
