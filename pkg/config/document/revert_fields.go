package document

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config/document/internal/threeway"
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

func (f fieldRevert) documents(v threeway.Versions[*node]) (*node, error) {
	hasOtherCount := func(list *node) bool { return len(list.children) != 1 }
	if slices.ContainsFunc(v.All(), hasOtherCount) {
		return f.value(documentsPath, v)
	}
	root, err := f.value("", threeway.Versions[*node]{
		Then: v.Then.children[0], Made: v.Made.children[0], Now: v.Now.children[0],
	})
	return v.Now.withChildren([]*node{root}), err
}

func (f fieldRevert) value(path string, v threeway.Versions[*node]) (*node, error) {
	switch {
	case sameValue(v.Then, v.Made):
		return v.Now, nil
	case sameValue(v.Now, v.Made), sameValue(v.Now, v.Then):
		return v.Then, nil
	case v.Now == nil:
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
func revertText(path string, v threeway.Versions[*node]) (*node, error) {
	text, err := threeway.MergeLines(threeway.Versions[string]{
		Then: v.Then.text + "\n", Made: v.Made.text + "\n", Now: v.Now.text + "\n",
	})
	if err != nil {
		return nil, changedSince(path)
	}
	return &node{kind: kindString, name: v.Now.name, tag: v.Now.tag, text: strings.TrimSuffix(text, "\n")}, nil
}

func allOfKind(v threeway.Versions[*node], kind nodeKind) bool {
	for _, n := range v.All() {
		if n == nil || n.kind != kind || n.tag != v.Now.tag {
			return false
		}
	}
	return true
}

func (f fieldRevert) object(path string, v threeway.Versions[*node]) (*node, error) {
	then, made, now := v.Then.members(), v.Made.members(), v.Now.members()
	var members []*node
	for _, name := range namesInAny(v) {
		member, err := f.value(memberPath(path, name), threeway.Versions[*node]{
			Then: then[name], Made: made[name], Now: now[name],
		})
		if err != nil {
			return nil, err
		}
		if member != nil {
			members = append(members, member)
		}
	}
	result := v.Now.withChildren(members)
	return result, f.checkNumberedItems(path, v, result)
}

// namesInAny returns the sorted names of the members that any version of an object has.
func namesInAny(v threeway.Versions[*node]) (names []string) {
	for _, member := range slices.Concat(v.Then.children, v.Made.children, v.Now.children) {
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

// lineMapOf takes two lists of documents.
func lineMapOf(made, now *node) threeway.LineMap {
	if len(made.children) == 1 && len(now.children) == 1 {
		made, now = made.children[0], now.children[0]
	}
	places := threeway.LineMap{}
	mapLines(places, made, now)
	return places
}

func mapLines(p threeway.LineMap, made, now *node) {
	if made.line > 0 {
		p[int(made.line)-1] = int(now.line) - 1
	}
	switch {
	case made.kind != now.kind:
	case made.kind == kindObject:
		members := now.members()
		for _, member := range made.children {
			if partner := members[member.name]; partner != nil {
				mapLines(p, member, partner)
			}
		}
	case made.kind == kindList:
		for i, j := range pairItems(made.children, now.children).next {
			if j != threeway.NoMatch {
				mapLines(p, made.children[i], now.children[j])
			}
		}
	}
}
