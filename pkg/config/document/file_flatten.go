package document

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// This file writes a merged tree as properties or variables, with one line for each scalar. For example, {db:
// {hosts: [a]}} becomes db.hosts[0]=a or DB_HOSTS_0=a.

// writeFlat encodes or explains the merged file in a format with one assignment per field.
func (f *fileMerge) writeFlat(root *node, size documentSize) ([]byte, error) {
	format := f.options.Format
	if format.HasVariables() && f.options.KeepCase && f.options.Separator != "" {
		f.checkExactNames(root)
	}
	var fields []flatField
	out := &limitedBuffer{}
	// Reserve memory for the names and the output. An escape such as \u0001 takes six bytes for one.
	outputBytes := min(6*size.textBytes, 2*MaxRenderBytes)
	err := f.workspace.Run(root.memoryToFlatten(0)+4*outputBytes, func() (err error) {
		if fields, err = f.flatten(root); err != nil {
			return err
		}
		for _, field := range fields {
			line, err := field.assignment(format)
			if err != nil {
				return err
			}
			out.add(line)
			if out.overflowed {
				break
			}
			if line != "" {
				f.warnings.checkVariable(field.from.source.Key, field.name, format)
			}
		}
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case out.overflowed:
		return nil, errRenderTooLarge
	case !f.options.Explain:
		return out.Bytes(), nil
	}
	return f.workspace.explain(func(yield func(explainedField) bool) {
		for _, one := range fields {
			if !yield(fieldOf(one.name, one.from.source, one.kind == kindDeleted)) {
				return
			}
		}
	})
}

// flatten returns the assignments and deletions of a merged tree.
func (f *fileMerge) flatten(root *node) ([]flatField, error) {
	format := f.options.Format
	noun, _ := RenderOptions{Format: format}.naming()
	hasItems := root.kind == kindList && !root.isEmpty()
	if root.kind != kindObject && !hasItems {
		return nil, root.errorf("%s needs fields with names; use the format json or yaml", format)
	}

	// First treat each list as one field, so that a later list replaces an earlier one whole.
	unexpanded := flattener{names: f.options.flatNames(format)}
	unexpanded.add("", root)
	if unexpanded.nameBytes > MaxRenderBytes {
		return nil, errRenderTooLarge
	}
	// If the first source is flat, building the tree grouped its lines by prefix: a.x, b, a.y became a.x, a.y, b.
	// Restore the order in which they were parsed.
	if len(f.documents) > 0 && f.documents[0].format.isFlat() {
		slices.SortStableFunc(unexpanded.fields, func(a, b flatField) int { return cmp.Compare(a.order, b.order) })
	}
	fields, err := overrideFields(unexpanded.fields, noun)
	if err != nil {
		return nil, err
	}

	// Then expand the remaining lists into their items.
	expanded := flattener{names: f.options.flatNames(format), expandsLists: true}
	for _, field := range fields {
		expanded.add(field.name, field.node)
	}
	if expanded.nameBytes > MaxRenderBytes {
		return nil, errRenderTooLarge
	}
	if format.HasVariables() {
		makeValidVariables(expanded.fields, format)
	}
	return overrideFields(expanded.fields, noun)
}

// makeValidVariables turns complete flat names into valid variables, in place: 1ST becomes _1ST. A name from a .env
// file keeps its spelling, unless a shell (the format Env) must read it.
func makeValidVariables(fields []flatField, format Format) {
	const keepCase = true
	for i, field := range fields {
		if field.name == "" {
			continue
		}
		hasInvalidStart := field.name[0] <= '9'
		if format == Env || (hasInvalidStart && !field.isDotenvName) {
			fields[i].name = variableName(field.name, keepCase)
		}
	}
}

// flatNames builds flat names: a field's whole path as one property (a.b[0]) or variable (A_B_0).
type flatNames struct {
	// variables selects variables instead of properties. keepCase and separator apply only to variables.
	variables, keepCase bool
	separator           string
}

func (o FileOptions) flatNames(format Format) flatNames {
	return flatNames{variables: format.HasVariables(), keepCase: o.KeepCase, separator: cmp.Or(o.Separator, "_")}
}

// member returns the name of a member of the object with the name parent.
func (s flatNames) member(parent string, n *node) string {
	name := n.name
	if !s.variables {
		// A subscript, such as [0], follows its parent without a dot.
		if parent == "" || n.isSubscript {
			return parent + name
		}
		return parent + "." + name
	}

	// A name from a .env file keeps its spelling.
	if !n.isDotenvName && name != "" {
		// A map key in brackets, as in routes[api], loses its brackets.
		if len(name) > 2 && name[0] == '[' && name[len(name)-1] == ']' {
			name = name[1 : len(name)-1]
		}
		name = variableSegment(name, s.keepCase)
	}
	if parent == "" {
		return name
	}
	return parent + s.separator + name
}

// variableSegment returns name as a part of a variable's name, with its invalid characters replaced. Unlike a whole
// name, a part may start with a digit.
func variableSegment(name string, keepCase bool) string {
	// The temporary "_" keeps variableName from prefixing a leading digit.
	return variableName("_"+name, keepCase)[1:]
}

// item returns the name of an item of the list with the name parent.
func (s flatNames) item(parent string, index int) string {
	if s.variables {
		return parent + s.separator + strconv.Itoa(index)
	}
	return parent + "[" + strconv.Itoa(index) + "]"
}

// flatField is a node with its flat name.
type flatField struct {
	name string
	*node
}

// flattener lists fields. It limits the size of their names, each of which repeats its whole path.
type flattener struct {
	names flatNames
	// expandsLists makes each item of a list a field. Otherwise a whole list is one field.
	expandsLists bool

	fields    []flatField
	nameBytes int
}

// add lists the scalars and deletions under a node.
func (f *flattener) add(name string, n *node) {
	f.nameBytes += len(name)
	if f.nameBytes > MaxRenderBytes {
		return
	}
	switch {
	case n.kind == kindObject:
		// Properties can set both a=1 and a.b=2. The object a then has a value of its own.
		if n.ownValue != nil {
			f.fields = append(f.fields, flatField{name, n.ownValue})
		}
		for i := 0; i < len(n.children) && f.nameBytes <= MaxRenderBytes; i++ {
			f.add(f.names.member(name, n.children[i]), n.children[i])
		}
	case n.kind == kindList && f.expandsLists && len(n.children) > 0:
		for i := 0; i < len(n.children) && f.nameBytes <= MaxRenderBytes; i++ {
			f.add(f.names.item(name, i), n.children[i])
		}
	default:
		f.fields = append(f.fields, flatField{name, n})
	}
}

// memoryToFlatten estimates the memory of the flat names under n, and of the maps that index them. Each name
// repeats its whole path, and path is the length of the parent's name.
func (n *node) memoryToFlatten(path int64) int64 {
	path += int64(len(n.name)) + 8
	size := 4*min(path, MaxRenderBytes) + 2*itemBytes
	for _, child := range n.children {
		size += child.memoryToFlatten(path)
	}
	return min(size, 4*MaxRenderBytes+MaxNodes*2*itemBytes)
}

// overrideFields removes duplicate names. Different paths can have one flat name: db.pool and db_pool are both
// DB_POOL. The field from the latest document wins, and takes the position of the first. Within one document, a
// value wins over a deletion, and two values are an error. noun is "variable" or "property", for that error.
func overrideFields(fields []flatField, noun string) ([]flatField, error) {
	kept, indexes := fields[:0], make(map[string]int, len(fields))
	for _, field := range fields {
		at, isDuplicate := indexes[field.name]
		if !isDuplicate {
			indexes[field.name] = len(kept)
			kept = append(kept, field)
			continue
		}
		other := kept[at]
		sameDocument := field.from.precedence == other.from.precedence
		switch {
		case field.from.precedence > other.from.precedence:
			kept[at] = field
		case sameDocument && other.kind == kindDeleted:
			kept[at] = field
		case sameDocument && field.kind != kindDeleted:
			return nil, field.errorf("this field and the one at line %d are both the %s %s; rename one",
				other.line, noun, clip(field.name))
		}
	}
	return kept, nil
}

// flatValue returns a node's value as a property or variable. Null and [] are empty. A number or boolean keeps
// its spelling in the source, but loses underscores: 1_000 becomes 1000. For a value from a .env file, the
// spelling includes quotes and comments, so the parsed text is used instead.
func (n *node) flatValue() string {
	switch n.kind {
	case kindNumber, kindBool:
		if n.from.format != Dotenv {
			return strings.ReplaceAll(cmp.Or(n.spelling, n.text), "_", "")
		}
	case kindNull, kindList:
		return ""
	}
	return n.text
}

// assignment returns the field's line in a format, or "" for a deleted field.
func (f flatField) assignment(format Format) (string, error) {
	switch {
	case f.kind == kindDeleted:
		return "", nil
	case f.name == "":
		return "", f.errorf("the field has an empty name, which %s can't carry; name it", format)
	// Keep the source's spelling: its quotes decide whether a reader expands ${NAME}.
	case format == Dotenv && f.from.format == Dotenv:
		return fmt.Sprintf("%s=%s\n", f.name, f.spelling), nil
	}
	line, err := formatAssignment(namedPart{Part{Value: []byte(f.flatValue())}, f.name}, format)
	if err != nil {
		return "", f.errorf("%s %v; change the field, or use another format", clip(f.name), err)
	}
	return line, nil
}

// checkExactNames warns of names that change when they become variables. A reader that sets both KeepCase and
// Separator, as .NET does, looks names up exactly. For .NET, it also warns of nulls.
func (f *fileMerge) checkExactNames(parent *node) {
	for n := range parent.liveChildren() {
		if f.isRenamedAsVariable(n) {
			f.warn(n, warnRenamed)
		} else if n.kind == kindNull && f.framework == dotnet {
			f.warn(n, "null becomes an empty text in a variable; remove the field, or deliver the file")
		}
		f.checkExactNames(n)
	}
}

// isRenamedAsVariable reports whether a reader would find a member under another name once it is a variable.
func (f *fileMerge) isRenamedAsVariable(n *node) bool {
	if n.isSubscript || n.isDotenvName {
		return false
	}
	const keepCase = true
	if variableSegment(n.name, keepCase) != n.name {
		return true // The name has a character that a variable can't have.
	}
	// .NET reads "__" as another level.
	return f.framework == dotnet && strings.Contains(n.name, "__")
}
