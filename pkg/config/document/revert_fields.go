package document

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config/document/internal/threeway"
)

// fieldRevert computes the fields of a file in which one revision is undone. A field that the revision changed
// gets its value from before the revision, and any other field keeps its current value. A nil node is an absent
// field.
type fieldRevert struct {
	// laterFirst puts a restored list item after the items that a later change added at the same position.
	laterFirst bool
	// numberedDepth counts the enclosing lists that are written as numbered names, such as HOSTS_0 and HOSTS_1.
	// It bounds the recursion of checkNumberedItems.
	numberedDepth int
}

// documentsPath is the name that errors use for the list of a file's documents.
const documentsPath = "documents"

// revertDocuments reverts a whole file. Each version is the list of its documents.
func (f fieldRevert) revertDocuments(v threeway.Versions[*node]) (*node, error) {
	hasOtherCount := func(list *node) bool { return len(list.children) != 1 }
	if slices.ContainsFunc(v.All(), hasOtherCount) {
		return f.revertValue(documentsPath, v)
	}
	root, err := f.revertValue("", threeway.Versions[*node]{
		Before: v.Before.children[0], After: v.After.children[0], Current: v.Current.children[0],
	})
	return v.Current.withChildren([]*node{root}), err
}

// revertValue returns the reverted value of the field at path, or an error if a later change conflicts.
func (f fieldRevert) revertValue(path string, v threeway.Versions[*node]) (*node, error) {
	switch {
	// The revision didn't change the field.
	case sameValue(v.Before, v.After):
		return v.Current, nil
	// Nothing has changed the field since, or a later change has already undone the revision.
	case sameValue(v.Current, v.After), sameValue(v.Current, v.Before):
		return v.Before, nil
	case v.Current == nil:
		return nil, fmt.Errorf("%s was removed since", describeField(path))
	// Both the revision and a later change edited the field. They may have edited different parts of it.
	case allOfKind(v, kindObject):
		return f.revertObject(path, v)
	case allOfKind(v, kindList):
		return f.revertList(path, v)
	case allOfKind(v, kindString):
		return revertText(path, v)
	}
	return nil, changedSince(path)
}

// revertText merges a text of several lines, such as a script in a YAML block.
func revertText(path string, v threeway.Versions[*node]) (*node, error) {
	text, err := threeway.MergeLines(threeway.Versions[string]{
		Before: v.Before.text + "\n", After: v.After.text + "\n", Current: v.Current.text + "\n",
	})
	if err != nil {
		return nil, changedSince(path)
	}
	return &node{kind: kindString, name: v.Current.name, tag: v.Current.tag, text: strings.TrimSuffix(text, "\n")}, nil
}

// allOfKind reports whether all three versions exist, have the given kind, and share their YAML tag.
func allOfKind(v threeway.Versions[*node], kind nodeKind) bool {
	for _, n := range v.All() {
		if n == nil || n.kind != kind || n.tag != v.Current.tag {
			return false
		}
	}
	return true
}

// revertObject reverts each member that any version of an object has.
func (f fieldRevert) revertObject(path string, v threeway.Versions[*node]) (*node, error) {
	before := v.Before.members()
	after := v.After.members()
	current := v.Current.members()
	var members []*node
	for _, name := range namesInAny(v) {
		member, err := f.revertValue(memberPath(path, name), threeway.Versions[*node]{
			Before: before[name], After: after[name], Current: current[name],
		})
		if err != nil {
			return nil, err
		}
		if member != nil {
			members = append(members, member)
		}
	}
	result := v.Current.withChildren(members)
	// Members such as HOSTS_0 and HOSTS_1 form a list, which reverting them one by one may have broken.
	return result, f.checkNumberedItems(path, v, result)
}

// namesInAny returns the sorted names of the members that any version of an object has.
func namesInAny(v threeway.Versions[*node]) (names []string) {
	for _, member := range slices.Concat(v.Before.children, v.After.children, v.Current.children) {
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

// sameValue reports whether two nodes are equal, ignoring spelling, comments and the order of an object's
// members.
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

// members returns an object's children by name. If a name repeats, the last child wins.
func (n *node) members() map[string]*node {
	members := make(map[string]*node, len(n.children))
	for _, child := range n.children {
		members[child.name] = child
	}
	return members
}

// lineMapOf maps the line of each field after the revision to its current line. Both arguments are lists of
// documents.
func lineMapOf(after, current *node) threeway.LineMap {
	if len(after.children) == 1 && len(current.children) == 1 {
		after, current = after.children[0], current.children[0]
	}
	lineMap := threeway.LineMap{}
	mapLines(lineMap, after, current)
	return lineMap
}

// mapLines records the lines of a field and its descendants. Nodes count lines from 1, and a LineMap from 0.
func mapLines(lineMap threeway.LineMap, after, current *node) {
	if after.line > 0 {
		lineMap[int(after.line)-1] = int(current.line) - 1
	}
	if after.kind != current.kind {
		return
	}
	switch after.kind {
	case kindObject:
		members := current.members()
		for _, member := range after.children {
			if partner := members[member.name]; partner != nil {
				mapLines(lineMap, member, partner)
			}
		}
	case kindList:
		for i, j := range pairItems(after.children, current.children).toRight {
			if j != threeway.NoMatch {
				mapLines(lineMap, after.children[i], current.children[j])
			}
		}
	}
}
