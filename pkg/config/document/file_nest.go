package document

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/format/flatfile"
)

// This file turns the flat names of properties and dotenv files into a tree, so that they can merge with other
// files: a.b[0]=x becomes {a: {b: [x]}}.

const (
	// maxFlatNameBytes limits the name of a property or variable in a source.
	maxFlatNameBytes = 1024
	// maxIndexedNodes limits the nodes that are indexed for all flat sources of a file together.
	maxIndexedNodes = 8 * MaxNodes
)

// parseFlat parses a flat source: properties or dotenv. Each document becomes an object with one child per
// assignment. The names may repeat, and fileMerge.nest later splits them into paths.
func (p *parser) parseFlat() error {
	var root *node
	reader := flatfile.Reader{
		NextDocument: func(s flatfile.Separator) {
			if root != nil && p.splitsAt(s) {
				p.endDocument(root)
				root = nil
			}
		},
		Assign: func(a flatfile.Assignment) error {
			if len(a.Name) > maxFlatNameBytes {
				return badLine(a.Line, "the name has more than %d bytes; shorten it", maxFlatNameBytes)
			}
			n, err := p.newNode(kindString, a.Line, 1)
			if err != nil {
				return err
			}
			if root == nil {
				root, p.document.exported = &node{kind: kindObject, line: n.line, from: p.document}, true
			}
			// Record what later warnings about shells need: whether every line has export, whether a shell could
			// read the file at all, and whether the last assignment of a name has ambiguous white space.
			p.document.exported = p.document.exported && a.Exported
			p.file.notForShell = p.file.notForShell || a.SpaceBeforeEquals
			delete(p.file.ambiguousSpace, a.Name)
			if a.AmbiguousSpace {
				p.file.ambiguousSpace[a.Name] = n
			}
			n.name, n.text, n.spelling = a.Name, a.Value, a.Raw
			root.children = append(root.children, n)
			return nil
		},
	}
	if p.file.ambiguousSpace == nil {
		p.file.ambiguousSpace = map[string]*node{}
	}
	p.file.notForShell = p.file.notForShell ||
		(p.format == Dotenv && bytes.Contains(p.document.source.Value, []byte("\r\n")))
	read := reader.Dotenv
	if p.format == Properties {
		read = reader.Properties
	}
	err := read(p.text)
	p.endDocument(root)
	return err
}

// splitsAt reports whether a "#---" line starts a document. Older releases differed from Spring Boot in two
// ways. Each fix changes the output, so it waits for a feature level, and the old behavior applies until then.
func (p *parser) splitsAt(s flatfile.Separator) bool {
	at := &node{from: p.document, line: int32(s.Line)} // The line fits, because a value has at most 2 MiB.
	switch {
	// Spring Boot ignores this separator, because it is indented or next to a comment. Older releases split
	// here.
	case !s.Spring:
		return !p.file.fixEnabledElseWarn(at, fixBanner)
	// The separator has trailing white space. Spring Boot splits here, but older releases didn't. A render
	// without a profile refuses a file with several documents, so the fix needs a profile.
	case !s.Exact:
		return p.file.options.Profile != "" && p.file.fixEnabledElseWarn(at, fixSeparator)
	}
	return true
}

// pathStep is one level of a field's path. a.b[0] has the steps a, b and [0].
type pathStep struct {
	name string
	// isSubscript marks a step such as [0], which follows its parent without a dot. isDotenvName marks a step
	// from a .env file.
	isSubscript, isDotenvName bool
}

// locatedNode is a node of the earlier sources, with its path.
type locatedNode struct {
	pathStep
	parent *locatedNode
	node   *node
}

func (p *locatedNode) path() (steps []pathStep) {
	for ; p.parent != nil; p = p.parent {
		steps = append(steps, p.pathStep)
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
func (f *fileMerge) nest(doc *sourceDocument, base *node) error {
	t := &nester{
		file:       f,
		names:      FileOptions{Separator: f.options.Separator}.flatNames(doc.format),
		byFlatName: map[string]*locatedNode{},
	}
	// Estimate the memory that Run must reserve: one node for each level of each name, and the index of base.
	size, assignments := int64(0), doc.root.children
	for _, a := range assignments {
		size += nodeBytes * int64(1+strings.Count(a.name, ".")+strings.Count(a.name,
			"[")+strings.Count(a.name, t.names.separator))
	}
	size = min(size, MaxNodes*nodeBytes)
	if base != nil {
		size += base.memoryToFlatten(0)
	}
	return f.workspace.Run(size, func() error {
		if base != nil {
			t.index("", &locatedNode{node: base})
		}
		if f.indexedNodes > maxIndexedNodes || t.nameBytes > MaxRenderBytes {
			return fmt.Errorf("%w: %q and the other flat sources override too many fields; use fewer sources",
				ErrTooLarge, doc.source.Key)
		}
		root := &node{kind: kindObject, line: doc.root.line, from: doc}
		for _, a := range assignments {
			path, old := t.resolve(a.name)
			if old != nil {
				f.keepType(a, old)
			} else if base != nil && path[0].isDotenvName && len(path) == 1 &&
				base.isStructured() && !f.options.Format.HasVariables() {
				// The variable overrides nothing, and lands at the top of a structured file.
				f.warn(a, warnNoField)
			}
			if err := t.insert(root, path, a); err != nil {
				return err
			}
		}
		for _, member := range root.children {
			member.makeLists()
		}
		doc.root = root
		return nil
	})
}

// isStructured reports whether an object has fields like a JSON or YAML file, rather than the variables of a
// .env file. It judges by the first member.
func (n *node) isStructured() bool { return len(n.children) > 0 && !n.children[0].isDotenvName }

// index adds a node and its descendants to byFlatName. If two have the same flat name, the later source wins.
func (t *nester) index(name string, at *locatedNode) {
	t.file.indexedNodes++
	t.nameBytes += len(name)
	if t.nameBytes > MaxRenderBytes {
		return
	}
	if key := t.normalizeName(name); at.parent != nil &&
		(t.byFlatName[key] == nil || t.byFlatName[key].node.from.precedence <= at.node.from.precedence) {
		t.byFlatName[key] = at
	}
	for i, child := range at.node.children {
		if t.nameBytes > MaxRenderBytes {
			return
		} else if at.node.kind == kindList {
			t.index(t.names.item(name, i), &locatedNode{indexStep(strconv.Itoa(i)), at, child})
		} else {
			t.index(t.names.member(name, child), &locatedNode{
				pathStep{child.name, child.isSubscript, child.isDotenvName},
				at,
				child,
			})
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
		// Try the name in upper case. The temporary "_" keeps variableName from prefixing a leading digit.
		at = t.byFlatName[variableName("_"+name, false)[1:]]
		if at != nil && at.isDotenvName {
			return nil
		}
	}
	return at
}

// resolve returns the path of a flat name. It also returns the earlier value whose type the assignment should
// keep, or nil if there is none.
func (t *nester) resolve(name string) ([]pathStep, *node) {
	// A variable doesn't match an object that only has members: DB=1 must not land on the parent of db.pool.
	if at := t.find(name); at != nil &&
		(!t.names.variables || at.node.kind != kindObject || at.node.isEmpty() || at.node.ownValue != nil) {
		return at.path(), at.node
	}
	// No field has the whole name, so look for the longest prefix that names one. The rest of the name becomes a
	// path below that field.
	ends := t.boundaries(name)
	for _, end := range slices.Backward(ends) {
		at := t.find(name[:end])
		if at == nil {
			continue
		}
		rest := name[end:]
		if !t.names.variables {
			return append(at.path(), splitProperty(strings.TrimPrefix(rest, "."), rest[0] == '[')...), nil
		}
		// A variable continues below a list if an index follows, as in HOSTS_2. It continues below an object
		// only with an explicit separator, because the default "_" may just join two words.
		rest = rest[len(t.names.separator):]
		if digits, _, _ := strings.Cut(rest, t.names.separator); at.node.kind == kindList && isIndex(digits) {
			return t.resolveItem(at, name[:end], digits, rest[len(digits):])
		} else if t.file.options.Separator != "" && at.node.kind == kindObject {
			return append(at.path(), t.splitVariable(rest)...), nil
		}
	}
	if t.names.variables {
		return t.splitVariable(name), nil
	}
	return splitProperty(name, false), nil
}

// resolveItem is like resolve, for a variable that addresses an item of a list. For SERVERS_2_PORT, listName is
// SERVERS, digits is 2 and rest is _PORT. The variable doesn't show how the field is spelled or which type it
// has, so resolveItem copies both from the first item, SERVERS_0_PORT, if that exists.
func (t *nester) resolveItem(list *locatedNode, listName, digits, rest string) ([]pathStep, *node) {
	path := append(list.path(), indexStep(digits))
	if template := t.find(t.names.item(listName, 0) + rest); template != nil {
		// An unrelated field may have the same flat name, so check that the template is within this list.
		if steps := template.path(); len(steps) >= len(path) && slices.Equal(steps[:len(path)-1], path[:len(path)-1]) {
			return append(path, steps[len(path):]...), template.node
		}
	}
	if rest == "" {
		return path, nil
	}
	return append(path, t.splitVariable(rest[len(t.names.separator):])...), nil
}

// boundaries returns the offsets at which a level of a name may end: at each separator of a variable, or at each
// dot or opening bracket of a property. It returns none if there are no earlier fields to match.
func (t *nester) boundaries(name string) (ends []int) {
	for i := 1; i < len(name)-1 && len(ends) < MaxDepth && len(t.byFlatName) > 0; i++ {
		if (t.names.variables && strings.HasPrefix(name[i:], t.names.separator)) ||
			(!t.names.variables && (name[i] == '.' || (name[i] == '[' && name[i-1] != '.'))) {
			ends = append(ends, i)
		}
	}
	return ends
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

// splitProperty splits a name at dots and brackets, but not inside brackets. attached means that the name
// follows its parent without a dot, as [0] does. A malformed name stays one step. Joining the steps gives the
// name back.
func splitProperty(name string, attached bool) (path []pathStep) {
	for rest := name; ; {
		end := strings.IndexAny(rest, ".[")
		if end == 0 && rest[0] == '[' {
			end = strings.IndexByte(rest, ']') + 1
		} else if end < 0 {
			end = len(rest)
		}
		if end == 0 || (end < len(rest) && rest[end] != '.' && rest[end] != '[') {
			// The name is malformed, as in a..b or a[0]b. Its single step is a subscript if the caller set
			// attached. The loop overwrites attached, but path[0] has the original value.
			return []pathStep{{name: name, isSubscript: (len(path) == 0 && attached) || (len(path) > 0 && path[0].isSubscript)}}
		}
		path = append(path, pathStep{name: rest[:end], isSubscript: attached})
		if end == len(rest) {
			return path
		}
		attached = rest[end] == '['
		rest = rest[end:]
		if !attached {
			rest = rest[1:]
		}
	}
}

var (
	validIndex = regexp.MustCompile(`^(0|[1-9][0-9]{0,8})$`)
	jsonNumber = regexp.MustCompile(`^-?(0|[1-9][0-9]{0,17})(\.[0-9]+)?$`)
)

func isIndex(digits string) bool { return validIndex.MatchString(digits) }

// keepType gives the string n the type of the number or boolean that it overrides, if n looks like that type. A
// flat file has only strings, but DB_POOL=16 over pool: 8 should give the number 16.
//
// Otherwise keepType warns that the type changes. It doesn't warn if the result is flat, or is for a framework
// that converts strings itself, such as Spring Boot.
func (f *fileMerge) keepType(n, old *node) {
	if (old.kind == kindNumber && jsonNumber.MatchString(n.text)) ||
		(old.kind == kindBool && (n.text == "true" || n.text == "false")) {
		n.kind = old.kind
	} else if (old.kind == kindNumber || old.kind == kindBool) &&
		(f.framework == unknownFramework || f.framework == helm) && flatFormats[f.options.Format] == nil {
		f.warn(n, warnNewText)
	}
}

// insert puts a value at a path. The last assignment to a name wins.
func (t *nester) insert(at *node, path []pathStep, value *node) error {
	if len(path) > MaxDepth {
		return value.errorf("the name has more than %d levels; shorten it", MaxDepth)
	}
	for i, s := range path {
		next := at.member(s.name)
		switch last := i == len(path)-1; {
		case next == nil && last:
			value.isSubscript, value.isDotenvName = s.isSubscript, s.isDotenvName
			at.add(s.name, value)
		case next == nil:
			if err := t.file.budget.addNode(0); err != nil {
				return value.errorf("%v, with the other sources; split the file", err)
			}
			next = &node{
				kind:         kindObject,
				isSubscript:  s.isSubscript,
				isDotenvName: s.isDotenvName,
				line:         value.line,
				order:        value.order,
				from:         value.from,
			}
			at.add(s.name, next)
		case last && next.kind == kindObject:
			// a=1 follows a.b=2, so the object a gets a value of its own.
			next.ownValue = value
		case last:
			next.replace(value)
		case next.kind != kindObject:
			// a.b=2 follows a=1, so the scalar a becomes an object that keeps its value.
			scalar := *next
			next.replace(&node{kind: kindObject, line: scalar.line, from: scalar.from, ownValue: &scalar})
		}
		at = next
	}
	return nil
}

// makeLists turns each object with the members [0] to [n] into a list.
func (n *node) makeLists() {
	for _, child := range n.children {
		child.makeLists()
	}
	if n.ownValue != nil || len(n.children) == 0 || !n.children[0].isSubscript {
		return
	}
	items := make([]*node, len(n.children))
	for i := range items {
		items[i] = n.member(indexStep(strconv.Itoa(i)).name)
		if items[i] == nil {
			return
		}
	}
	n.kind, n.children, n.byName = kindList, items, nil
}
