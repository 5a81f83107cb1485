package revert

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/threeway"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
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
func (f fieldRevert) revertDocuments(v threeway.Versions[*tree.Node]) (*tree.Node, error) {
	hasOtherCount := func(list *tree.Node) bool { return len(list.Children) != 1 }
	if slices.ContainsFunc(v.All(), hasOtherCount) {
		return f.revertValue(documentsPath, v)
	}
	root, err := f.revertValue("", threeway.Versions[*tree.Node]{
		Before: v.Before.Children[0], After: v.After.Children[0], Current: v.Current.Children[0],
	})
	return withChildren(v.Current, []*tree.Node{root}), err
}

// revertValue returns the reverted value of the field at path, or an error if a later change conflicts.
func (f fieldRevert) revertValue(path string, v threeway.Versions[*tree.Node]) (*tree.Node, error) {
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
	case allOfKind(v, tree.KindObject):
		return f.revertObject(path, v)
	case allOfKind(v, tree.KindList):
		return f.revertList(path, v)
	case allOfKind(v, tree.KindString):
		return revertText(path, v)
	}
	return nil, changedSince(path)
}

// revertText merges a text of several lines, such as a script in a YAML block.
func revertText(path string, v threeway.Versions[*tree.Node]) (*tree.Node, error) {
	text, err := threeway.MergeLines(threeway.Versions[string]{
		Before: v.Before.Text + "\n", After: v.After.Text + "\n", Current: v.Current.Text + "\n",
	})
	if err != nil {
		return nil, changedSince(path)
	}
	text = strings.TrimSuffix(text, "\n")
	return &tree.Node{Kind: tree.KindString, Name: v.Current.Name, Tag: v.Current.Tag, Text: text}, nil
}

// allOfKind reports whether all three versions exist, have the given kind, and share their YAML tag.
func allOfKind(v threeway.Versions[*tree.Node], kind tree.Kind) bool {
	for _, n := range v.All() {
		if n == nil || n.Kind != kind || n.Tag != v.Current.Tag {
			return false
		}
	}
	return true
}

// revertObject reverts each member that any version of an object has.
func (f fieldRevert) revertObject(path string, v threeway.Versions[*tree.Node]) (*tree.Node, error) {
	before := membersOf(v.Before)
	after := membersOf(v.After)
	current := membersOf(v.Current)
	var members []*tree.Node
	for _, name := range namesInAny(v) {
		member, err := f.revertValue(tree.MemberPath(path, name), threeway.Versions[*tree.Node]{
			Before: before[name], After: after[name], Current: current[name],
		})
		if err != nil {
			return nil, err
		}
		if member != nil {
			members = append(members, member)
		}
	}
	result := withChildren(v.Current, members)
	// Members such as HOSTS_0 and HOSTS_1 form a list, which reverting them one by one may have broken.
	return result, f.checkNumberedItems(path, v, result)
}

// namesInAny returns the sorted names of the members that any version of an object has.
func namesInAny(v threeway.Versions[*tree.Node]) (names []string) {
	for _, member := range slices.Concat(v.Before.Children, v.After.Children, v.Current.Children) {
		names = append(names, member.Name)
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

func withChildren(n *tree.Node, children []*tree.Node) *tree.Node {
	return &tree.Node{Kind: n.Kind, Name: n.Name, Tag: n.Tag, Children: children}
}

// sameValue reports whether two nodes are equal, ignoring spelling, comments and the order of an object's
// members.
func sameValue(a, b *tree.Node) bool {
	switch {
	case a == b:
		return true
	case a == nil || b == nil, a.Kind != b.Kind, a.Text != b.Text, a.Tag != b.Tag:
		return false
	case a.Kind == tree.KindObject:
		return maps.EqualFunc(membersOf(a), membersOf(b), sameValue)
	}
	return slices.EqualFunc(a.Children, b.Children, sameValue)
}

// membersOf returns an object's children by name. If a name repeats, the last child wins.
func membersOf(n *tree.Node) map[string]*tree.Node {
	members := make(map[string]*tree.Node, len(n.Children))
	for _, child := range n.Children {
		members[child.Name] = child
	}
	return members
}

// lineMapOf maps the line of each field after the revision to its current line. Both arguments are lists of
// documents.
func lineMapOf(after, current *tree.Node) threeway.LineMap {
	if len(after.Children) == 1 && len(current.Children) == 1 {
		after, current = after.Children[0], current.Children[0]
	}
	lineMap := threeway.LineMap{}
	mapLines(lineMap, after, current)
	return lineMap
}

// mapLines records the lines of a field and its descendants. Nodes count lines from 1, and a LineMap from 0.
func mapLines(lineMap threeway.LineMap, after, current *tree.Node) {
	if after.Line > 0 {
		lineMap[int(after.Line)-1] = int(current.Line) - 1
	}
	if after.Kind != current.Kind {
		return
	}
	switch after.Kind {
	case tree.KindObject:
		members := membersOf(current)
		for _, member := range after.Children {
			if partner := members[member.Name]; partner != nil {
				mapLines(lineMap, member, partner)
			}
		}
	case tree.KindList:
		for i, j := range pairItems(after.Children, current.Children).toRight {
			if j != threeway.NoMatch {
				mapLines(lineMap, after.Children[i], current.Children[j])
			}
		}
	}
}
