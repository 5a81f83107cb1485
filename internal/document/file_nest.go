package document

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
)

// This file turns the flat names of properties and dotenv files into a tree, so that they can merge with other
// files: a.b[0]=x becomes {a: {b: [x]}}.
//
// All five formats are parsed into one ordered tree. A flat source takes the path of the earlier field with its
// flat name, so one merge serves every mix of formats.

// maxIndexedNodes limits the nodes that are indexed for all flat sources of a file together.
const maxIndexedNodes = 8 * MaxNodes

// pathStep is one level of a field's path. a.b[0] has the steps a, b and [0].
type pathStep struct {
	name string
	// isSubscript marks a step such as [0], which follows its parent without a dot. isDotenvName marks a step
	// from a .env file.
	isSubscript, isDotenvName bool
}

// locatedNode is a node of the earlier sources, with its path.
type locatedNode struct {
	// step leads from parent to node. The root has no parent.
	step   pathStep
	parent *locatedNode
	node   *tree.Node
}

func (p *locatedNode) path() (steps []pathStep) {
	for ; p.parent != nil; p = p.parent {
		steps = append(steps, p.step)
	}
	slices.Reverse(steps)
	return steps
}

// nester turns the names of a flat source into paths.
type nester struct {
	file *fileMerge
	// names builds the flat names of earlier fields. It writes variables in upper case, so that find can ignore
	// case.
	names flatNames
	// byFlatName indexes the nodes of the earlier sources.
	byFlatName map[string]*locatedNode
	nameBytes  int
}

// nest replaces a flat document's assignments with a tree. If base, the merge of the earlier sources, has a
// field with the same flat name, the assignment takes that field's path: DB_POOL overrides db.pool. base may be
// nil.
func (f *fileMerge) nest(doc *tree.Document, base *tree.Node) error {
	t := &nester{
		file:       f,
		names:      FileOptions{Separator: f.options.Separator}.flatNames(doc.Format),
		byFlatName: map[string]*locatedNode{},
	}
	return f.workspace.Run(t.memoryToNest(doc.Root.Children, base), func() error {
		if base != nil {
			t.index("", &locatedNode{node: base})
		}
		if f.indexedNodes > maxIndexedNodes || t.nameBytes > MaxRenderBytes {
			return fmt.Errorf("%w: %q and the other flat sources override too many fields; use fewer sources",
				ErrTooLarge, doc.Source.Key)
		}
		root, err := t.buildTree(doc, base)
		if err != nil {
			return err
		}
		doc.Root = root
		return nil
	})
}

// memoryToNest estimates the memory of nest: one node for each level of each name, and the index of base.
func (t *nester) memoryToNest(assignments []*tree.Node, base *tree.Node) int64 {
	var size int64
	for _, a := range assignments {
		levels := 1 + strings.Count(a.Name, ".") + strings.Count(a.Name, "[") + strings.Count(a.Name, t.names.separator)
		size += tree.NodeBytes * int64(levels)
	}
	size = min(size, MaxNodes*tree.NodeBytes)
	if base != nil {
		size += memoryToFlatten(base, 0)
	}
	return size
}

// buildTree returns a tree with each assignment of a flat document at its path. The caller has indexed base.
func (t *nester) buildTree(doc *tree.Document, base *tree.Node) (*tree.Node, error) {
	resultIsStructured := base != nil && isStructured(base) && !t.file.options.Format.HasVariables()
	root := &tree.Node{Kind: tree.KindObject, Line: doc.Root.Line, From: doc}
	for _, assignment := range doc.Root.Children {
		path, overridden := t.resolve(assignment.Name)
		isTopLevelVariable := len(path) == 1 && path[0].isDotenvName
		if overridden != nil {
			t.file.keepType(assignment, overridden)
		} else if isTopLevelVariable && resultIsStructured {
			t.file.warn(assignment, warnNoField)
		}
		if err := t.insert(root, path, assignment); err != nil {
			return nil, err
		}
	}
	for _, member := range root.Children {
		makeLists(member)
	}
	return root, nil
}

// isStructured reports whether an object has fields like a JSON or YAML file, rather than the variables of a
// .env file. It checks only the first member.
func isStructured(n *tree.Node) bool { return len(n.Children) > 0 && !n.Children[0].IsDotenvName }

// index adds a node and its descendants to byFlatName. If two have the same flat name, the later source wins.
func (t *nester) index(name string, at *locatedNode) {
	t.file.indexedNodes++
	t.nameBytes += len(name)
	if t.nameBytes > MaxRenderBytes {
		return
	}
	if at.parent != nil { // The root has no name.
		normalized := t.normalizeName(name)
		other := t.byFlatName[normalized]
		if other == nil || other.node.From.Precedence <= at.node.From.Precedence {
			t.byFlatName[normalized] = at
		}
	}
	for i, child := range at.node.Children {
		if t.nameBytes > MaxRenderBytes {
			return
		}
		located := &locatedNode{parent: at, node: child}
		if at.node.Kind == tree.KindList {
			located.step = indexStep(strconv.Itoa(i))
			t.index(t.names.item(name, i), located)
		} else {
			located.step = pathStep{name: child.Name, isSubscript: child.IsSubscript, isDotenvName: child.IsDotenvName}
			t.index(t.names.member(name, child), located)
		}
	}
}

func indexStep(digits string) pathStep { return pathStep{name: "[" + digits + "]", isSubscript: true} }

// normalizeName normalizes a name for byFlatName, so that a.[b] and a[b] are the same property, as in Spring.
func (t *nester) normalizeName(name string) string { return strings.ReplaceAll(name, ".[", "[") }

// find returns the earlier node with a flat name, or nil. For a variable it ignores letter case, unless the
// earlier node is a variable from a .env file too.
func (t *nester) find(name string) *locatedNode {
	at := t.byFlatName[t.normalizeName(name)]
	if at == nil && t.names.variables {
		const keepCase = false
		at = t.byFlatName[variableSegment(name, keepCase)]
		if at != nil && at.step.isDotenvName {
			return nil
		}
	}
	return at
}

// resolve returns the path of a flat name. It also returns the earlier value whose type the assignment should
// keep, or nil if there is none.
//
// If no earlier field has the whole name, resolve looks for the longest prefix that names one. The rest of the name
// becomes a path below that field.
func (t *nester) resolve(name string) ([]pathStep, *tree.Node) {
	if t.names.variables {
		return t.resolveVariable(name)
	}
	return t.resolveProperty(name)
}

// resolveProperty implements resolve for a name such as db.hosts[0].
func (t *nester) resolveProperty(name string) ([]pathStep, *tree.Node) {
	if at := t.find(name); at != nil {
		return at.path(), at.node
	}
	for _, end := range slices.Backward(t.boundaries(name)) {
		if parent := t.find(name[:end]); parent != nil {
			rest := strings.TrimPrefix(name[end:], ".")
			startsWithSubscript := name[end] == '['
			return append(parent.path(), splitProperty(rest, startsWithSubscript)...), nil
		}
	}
	return splitProperty(name, false), nil
}

// resolveVariable implements resolve for a name such as DB_HOSTS_0.
func (t *nester) resolveVariable(name string) ([]pathStep, *tree.Node) {
	if at := t.find(name); at != nil {
		// DB=1 must not land on the parent of db.pool.
		hasOnlyMembers := at.node.Kind == tree.KindObject && !at.node.IsEmpty() && at.node.OwnValue == nil
		if !hasOnlyMembers {
			return at.path(), at.node
		}
	}
	for _, end := range slices.Backward(t.boundaries(name)) {
		parent := t.find(name[:end])
		if parent == nil {
			continue
		}
		rest := name[end+len(t.names.separator):]
		// A variable continues below a list if an index follows, as in HOSTS_2.
		digits, _, _ := strings.Cut(rest, t.names.separator)
		if parent.node.Kind == tree.KindList && isIndex(digits) {
			return t.resolveItem(parent, name[:end], digits, rest[len(digits):])
		}
		// It continues below an object only with an explicit separator, because the default "_" may just join two words.
		if parent.node.Kind == tree.KindObject && t.file.options.Separator != "" {
			return append(parent.path(), t.splitVariable(rest)...), nil
		}
	}
	return t.splitVariable(name), nil
}

// resolveItem is like resolve, for a variable that addresses an item of a list. For SERVERS_2_PORT, listName is
// SERVERS, digits is 2 and rest is _PORT. The variable doesn't show how the field is spelled or which type it
// has, so resolveItem copies both from the first item, SERVERS_0_PORT, if that exists.
func (t *nester) resolveItem(list *locatedNode, listName, digits, rest string) ([]pathStep, *tree.Node) {
	path := append(list.path(), indexStep(digits))
	if template := t.find(t.names.item(listName, 0) + rest); template != nil {
		// An unrelated field may have the same flat name, so check that the template is within this list.
		steps := template.path()
		listDepth := len(path) - 1
		if len(steps) > listDepth && slices.Equal(steps[:listDepth], path[:listDepth]) {
			return append(path, steps[len(path):]...), template.node
		}
	}
	if rest == "" {
		return path, nil
	}
	return append(path, t.splitVariable(rest[len(t.names.separator):])...), nil
}

// boundaries returns the offsets at which a level of a name may end. It returns none if there are no earlier fields
// to match.
func (t *nester) boundaries(name string) (ends []int) {
	if len(t.byFlatName) == 0 {
		return nil
	}
	for i := 1; i < len(name)-1 && len(ends) < MaxDepth; i++ {
		if t.isBoundary(name, i) {
			ends = append(ends, i)
		}
	}
	return ends
}

// isBoundary reports whether name has, at offset i, a variable's separator, or a property's dot or opening bracket.
func (t *nester) isBoundary(name string, i int) bool {
	if t.names.variables {
		return strings.HasPrefix(name[i:], t.names.separator)
	}
	// In a.[b], the level has already ended at the dot.
	return name[i] == '.' || (name[i] == '[' && name[i-1] != '.')
}

// splitVariable splits a variable's name into a path, but only if the options set a separator. The default "_"
// is ambiguous, because it also joins words.
func (t *nester) splitVariable(name string) (path []pathStep) {
	parts := []string{name}
	if separator := t.file.options.Separator; separator != "" {
		parts = strings.Split(name, separator)
		if slices.Contains(parts, "") {
			parts = []string{name}
		}
	}
	for i, part := range parts {
		if i > 0 && isIndex(part) {
			path = append(path, indexStep(part))
		} else {
			path = append(path, pathStep{name: part, isDotenvName: true})
		}
	}
	return path
}

// splitProperty splits a name at dots and brackets, but not inside brackets. startsWithSubscript means that the name
// follows its parent without a dot, as [0] does. A malformed name, such as a..b or a[0]b, stays one step. Joining the
// steps gives the name back.
func splitProperty(name string, startsWithSubscript bool) (path []pathStep) {
	rest := name
	isSubscript := startsWithSubscript
	for {
		length := firstStepLength(rest)
		if length == 0 {
			break
		}
		path = append(path, pathStep{name: rest[:length], isSubscript: isSubscript})
		rest = rest[length:]
		if rest == "" {
			return path
		}
		if rest[0] != '.' && rest[0] != '[' {
			break
		}
		isSubscript = rest[0] == '['
		rest = strings.TrimPrefix(rest, ".")
	}
	// The name is malformed.
	return []pathStep{{name: name, isSubscript: startsWithSubscript}}
}

// firstStepLength returns the length of a property's first step, or 0 if the step is empty or lacks its closing
// bracket.
func firstStepLength(name string) int {
	if strings.HasPrefix(name, "[") {
		return strings.IndexByte(name, ']') + 1
	}
	if end := strings.IndexAny(name, ".["); end >= 0 {
		return end
	}
	return len(name)
}

var validIndex = regexp.MustCompile(`^(0|[1-9][0-9]{0,8})$`)

func isIndex(digits string) bool { return validIndex.MatchString(digits) }

// keepType gives the string n the type of the number or boolean that it overrides, if n looks like that type. A
// flat file has only strings, but DB_POOL=16 over pool: 8 should give the number 16.
//
// Otherwise keepType warns that the type changes. It doesn't warn if the result is flat, or is for a framework
// that converts strings itself, such as Spring Boot.
func (f *fileMerge) keepType(n, old *tree.Node) {
	var fitsType bool
	switch old.Kind {
	case tree.KindNumber:
		fitsType = tree.JSONNumber.MatchString(n.Text)
	case tree.KindBool:
		fitsType = n.Text == "true" || n.Text == "false"
	default:
		return
	}
	if fitsType {
		n.Kind = old.Kind
		return
	}
	convertsStrings := f.framework != unknownFramework && f.framework != helm
	if !convertsStrings && !docmodel.IsFlat(f.options.Format) {
		f.warn(n, warnNewText)
	}
}

// insert puts a value at a path. The last assignment to a name wins.
func (t *nester) insert(at *tree.Node, path []pathStep, value *tree.Node) error {
	if len(path) > MaxDepth {
		return value.Errorf("the name has more than %d levels; shorten it", MaxDepth)
	}
	for i, s := range path {
		next := at.Member(s.name)
		switch last := i == len(path)-1; {
		case next == nil && last:
			value.IsSubscript, value.IsDotenvName = s.isSubscript, s.isDotenvName
			at.Add(s.name, value)
		case next == nil:
			if err := t.file.Budget.AddNode(0); err != nil {
				return value.Errorf("%v, with the other sources; split the file", err)
			}
			next = &tree.Node{
				Kind:         tree.KindObject,
				IsSubscript:  s.isSubscript,
				IsDotenvName: s.isDotenvName,
				Line:         value.Line,
				Order:        value.Order,
				From:         value.From,
			}
			at.Add(s.name, next)
		case last && next.Kind == tree.KindObject:
			// a=1 follows a.b=2, so the object a gets a value of its own.
			next.OwnValue = value
		case last:
			next.Replace(value)
		case next.Kind != tree.KindObject:
			// a.b=2 follows a=1, so the scalar a becomes an object that keeps its value.
			scalar := *next
			next.Replace(&tree.Node{Kind: tree.KindObject, Line: scalar.Line, From: scalar.From, OwnValue: &scalar})
		}
		at = next
	}
	return nil
}

// makeLists turns each object with the members [0] to [n] into a list.
func makeLists(n *tree.Node) {
	for _, child := range n.Children {
		makeLists(child)
	}
	if n.OwnValue != nil || len(n.Children) == 0 || !n.Children[0].IsSubscript {
		return
	}
	items := make([]*tree.Node, len(n.Children))
	for i := range items {
		items[i] = n.Member(indexStep(strconv.Itoa(i)).name)
		if items[i] == nil {
			return
		}
	}
	n.Kind = tree.KindList
	n.Children = items
	n.ByName = nil
}
