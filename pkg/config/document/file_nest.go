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

const (
	// maxFlatNameBytes limits the name of a property or variable in a source.
	maxFlatNameBytes = 1024
	// maxIndexedNodes limits the fields that all flat sources of a file search together.
	maxIndexedNodes = 8 * MaxNodes
)

// parseFlat reads each document as an object whose names are not split yet, and may repeat.
func (p *parser) parseFlat() error {
	var root *node
	reader := flatfile.Reader{
		NextDocument: func(s flatfile.Separator) {
			if root != nil && p.splitsAt(s) {
				p.end(root)
				root = nil
			}
		},
		Assign: func(a flatfile.Assignment) error {
			if len(a.Name) > maxFlatNameBytes {
				return badLine(a.Line, "the name has more than %d bytes; shorten it", maxFlatNameBytes)
			}
			n, err := p.node(kindString, a.Line, 1)
			if err != nil {
				return err
			}
			if root == nil {
				root, p.section.exported = &node{kind: kindObject, line: n.line, from: p.section}, true
			}
			p.section.exported = p.section.exported && a.Exported
			p.file.noShell = p.file.noShell || a.Spaced
			delete(p.file.disputed, a.Name)
			if a.Disputed {
				p.file.disputed[a.Name] = n
			}
			n.name, n.text, n.spelling = a.Name, a.Value, a.Raw
			root.children = append(root.children, n)
			return nil
		},
	}
	if p.file.disputed == nil {
		p.file.disputed = map[string]*node{}
	}
	p.file.noShell = p.file.noShell || p.format == Dotenv && bytes.Contains(p.section.part.Value, []byte("\r\n"))
	read := reader.Dotenv
	if p.format == Properties {
		read = reader.Properties
	}
	err := read(p.text)
	p.end(root)
	return err
}

// splitsAt reports whether a separator starts a document at the render's feature level.
func (p *parser) splitsAt(s flatfile.Separator) bool {
	at := &node{from: p.section, line: int32(s.Line)} // a value has at most 2 MiB
	switch {
	case !s.Spring:
		return !p.file.corrects(at, fixBanner)
	case !s.Exact:
		return p.file.options.Profile != "" && p.file.corrects(at, fixSeparator)
	}
	return true
}

// step is one level of a field's path.
type step struct {
	name              string
	indexed, variable bool
}

// place is a node of the earlier sources, with its path.
type place struct {
	step
	parent *place
	node   *node
}

func (p *place) path() (steps []step) {
	for ; p.parent != nil; p = p.parent {
		steps = append(steps, p.step)
	}
	slices.Reverse(steps)
	return steps
}

// nester turns the names of a flat source into paths.
type nester struct {
	file *fileMerge
	// names ignore letter case for variables.
	names     flatNames
	places    map[string]*place
	nameBytes int
}

// nest replaces a flat section's assignments with a tree. A name gets the path of the
// field of base that has this flat name. base may be nil.
func (f *fileMerge) nest(s *section, base *node) error {
	t := &nester{file: f, names: FileOptions{Separator: f.options.Separator}.flatNames(s.format), places: map[string]*place{}}
	size, assignments := int64(0), s.root.children
	for _, a := range assignments {
		size += nodeBytes * int64(1+strings.Count(a.name, ".")+strings.Count(a.name, "[")+strings.Count(a.name, t.names.separator))
	}
	size = min(size, MaxNodes*nodeBytes)
	if base != nil {
		size += base.flatBytes(0)
	}
	return f.workspace.Run(size, func() error {
		if base != nil {
			t.index("", &place{node: base})
		}
		if f.indexed > maxIndexedNodes || t.nameBytes > MaxRenderBytes {
			return fmt.Errorf("%w: %q and the other flat sources override too many fields; use fewer sources", ErrTooLarge, s.part.Key)
		}
		root := &node{kind: kindObject, line: s.root.line, from: s}
		for _, a := range assignments {
			path, old := t.resolve(a.name)
			if old != nil {
				f.keepType(a, old)
			} else if base != nil && path[0].variable && len(path) == 1 && base.hasFields() && !f.options.Format.HasVariables() {
				f.warn(a, warnNoField)
			}
			if err := t.insert(root, path, a); err != nil {
				return err
			}
		}
		for _, member := range root.children {
			member.makeLists()
		}
		s.root = root
		return nil
	})
}

// hasFields reports whether an object starts with something other than variables.
func (n *node) hasFields() bool { return len(n.children) > 0 && !n.children[0].variable }

// index records the flat name of each node under a place. Of equal names, the latest source's counts.
func (t *nester) index(name string, at *place) {
	t.file.indexed++
	t.nameBytes += len(name)
	if t.nameBytes > MaxRenderBytes {
		return
	}
	if key := t.key(name); at.parent != nil && (t.places[key] == nil || t.places[key].node.from.rank <= at.node.from.rank) {
		t.places[key] = at
	}
	for i, child := range at.node.children {
		if t.nameBytes > MaxRenderBytes {
			return
		} else if at.node.kind == kindList {
			t.index(t.names.item(name, i), &place{indexStep(strconv.Itoa(i)), at, child})
		} else {
			t.index(t.names.member(name, child), &place{step{child.name, child.indexed, child.variable}, at, child})
		}
	}
}

func indexStep(digits string) step { return step{name: "[" + digits + "]", indexed: true} }

// key makes a.[b] and a[b] the same property, as Spring does.
func (t *nester) key(name string) string { return strings.ReplaceAll(name, ".[", "[") }

// find ignores letter case, except between two variables of .env files.
func (t *nester) find(name string) *place {
	at := t.places[t.key(name)]
	if at == nil && t.names.variables {
		at = t.places[variableName("_"+name, false)[1:]]
		if at != nil && at.variable {
			return nil
		}
	}
	return at
}

// resolve returns the path of a name, and the earlier value whose type it should keep.
func (t *nester) resolve(name string) ([]step, *node) {
	if at := t.find(name); at != nil && (!t.names.variables || at.node.kind != kindObject || at.node.isEmpty() || at.node.own != nil) {
		return at.path(), at.node
	}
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

// resolveItem resolves a variable of a new item of a list. It takes the names of the first item.
func (t *nester) resolveItem(list *place, name, digits, rest string) ([]step, *node) {
	path := append(list.path(), indexStep(digits))
	if like := t.find(t.names.item(name, 0) + rest); like != nil {
		if steps := like.path(); len(steps) >= len(path) && slices.Equal(steps[:len(path)-1], path[:len(path)-1]) {
			return append(path, steps[len(path):]...), like.node
		}
	}
	if rest == "" {
		return path, nil
	}
	return append(path, t.splitVariable(rest[len(t.names.separator):])...), nil
}

// boundaries returns the offsets at which a level of a name may end.
func (t *nester) boundaries(name string) (ends []int) {
	for i := 1; i < len(name)-1 && len(ends) < MaxDepth && len(t.places) > 0; i++ {
		if t.names.variables && strings.HasPrefix(name[i:], t.names.separator) || !t.names.variables && (name[i] == '.' || name[i] == '[' && name[i-1] != '.') {
			ends = append(ends, i)
		}
	}
	return ends
}

// splitVariable splits only at a separator that the options name: "_" also joins words.
func (t *nester) splitVariable(name string) (path []step) {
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
			path = append(path, step{name: part, variable: true})
		}
	}
	return path
}

// splitProperty splits a name at dots and brackets, but not inside brackets. If attached
// is set, the name directly follows another. Joining the steps gives the name back.
func splitProperty(name string, attached bool) (path []step) {
	for rest := name; ; {
		end := strings.IndexAny(rest, ".[")
		if end == 0 && rest[0] == '[' {
			end = strings.IndexByte(rest, ']') + 1
		} else if end < 0 {
			end = len(rest)
		}
		if end == 0 || end < len(rest) && rest[end] != '.' && rest[end] != '[' {
			return []step{{name: name, indexed: len(path) == 0 && attached || len(path) > 0 && path[0].indexed}}
		}
		path = append(path, step{name: rest[:end], indexed: attached})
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

// keepType makes text a number or boolean if it looks like one and overrides one.
func (f *fileMerge) keepType(n, old *node) {
	if old.kind == kindNumber && jsonNumber.MatchString(n.text) || old.kind == kindBool && (n.text == "true" || n.text == "false") {
		n.kind = old.kind
	} else if (old.kind == kindNumber || old.kind == kindBool) && (f.reader == anyReader || f.reader == helm) && lineFormats[f.options.Format] == nil {
		f.warn(n, warnNewText)
	}
}

// insert puts a value at a path. The last assignment to a name wins.
func (t *nester) insert(at *node, path []step, value *node) error {
	if len(path) > MaxDepth {
		return value.fault("the name has more than %d levels; shorten it", MaxDepth)
	}
	for i, s := range path {
		next := at.member(s.name)
		switch last := i == len(path)-1; {
		case next == nil && last:
			value.indexed, value.variable = s.indexed, s.variable
			at.add(s.name, value)
		case next == nil:
			if err := t.file.budget.node(0); err != nil {
				return value.fault("%v, with the other sources; split the file", err)
			}
			next = &node{kind: kindObject, indexed: s.indexed, variable: s.variable, line: value.line, order: value.order, from: value.from}
			at.add(s.name, next)
		case last && next.kind == kindObject:
			next.own = value
		case last:
			next.replace(value)
		case next.kind != kindObject:
			own := *next
			next.replace(&node{kind: kindObject, line: own.line, from: own.from, own: &own})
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
	if n.own != nil || len(n.children) == 0 || !n.children[0].indexed {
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
