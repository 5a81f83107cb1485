package document

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
)

// This file writes a merged tree as properties or variables, with one line for each scalar. For example, {db:
// {hosts: [a]}} becomes db.hosts[0]=a or DB_HOSTS_0=a.

// writeFlat encodes or explains the merged file in a format with one assignment per field.
func (f *fileMerge) writeFlat(root *tree.Node, size docmodel.Size) ([]byte, error) {
	format := f.options.Format
	if format.HasVariables() && f.options.KeepCase && f.options.Separator != "" {
		f.checkExactNames(root)
	}
	var fields []flatField
	out := &docmodel.LimitedBuffer{}
	// Reserve memory for the names and the output. An escape such as \u0001 takes six bytes for one.
	outputBytes := min(6*size.TextBytes, 2*MaxRenderBytes)
	err := f.workspace.Run(memoryToFlatten(root, 0)+4*outputBytes, func() (err error) {
		if fields, err = f.flatten(root); err != nil {
			return err
		}
		for _, field := range fields {
			line, err := field.assignment(format)
			if err != nil {
				return err
			}
			out.Add(line)
			if out.Overflowed {
				break
			}
			if line != "" {
				f.warnings.checkVariable(field.From.Source.Key, field.name, format)
			}
		}
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case out.Overflowed:
		return nil, docmodel.ErrRenderTooLarge
	case !f.options.Explain:
		return out.Bytes(), nil
	}
	return f.explain(func(yield func(explainedField) bool) {
		for _, one := range fields {
			if !yield(fieldOf(one.name, one.From.Source, one.Kind == tree.KindDeleted)) {
				return
			}
		}
	})
}

// flatten returns the assignments and deletions of a merged tree.
func (f *fileMerge) flatten(root *tree.Node) ([]flatField, error) {
	format := f.options.Format
	noun, _ := RenderOptions{Format: format}.naming()
	hasItems := root.Kind == tree.KindList && !root.IsEmpty()
	if root.Kind != tree.KindObject && !hasItems {
		return nil, root.Errorf("%s needs fields with names; use the format json or yaml", format)
	}

	// First treat each list as one field, so that a later list replaces an earlier one whole.
	unexpanded := flattener{names: f.options.flatNames(format)}
	unexpanded.add("", root)
	if unexpanded.nameBytes > MaxRenderBytes {
		return nil, docmodel.ErrRenderTooLarge
	}
	// If the first source is flat, building the tree grouped its lines by prefix: a.x, b, a.y became a.x, a.y, b.
	// Restore the order in which they were parsed.
	if len(f.Documents) > 0 && docmodel.IsFlat(f.Documents[0].Format) {
		slices.SortStableFunc(unexpanded.fields, func(a, b flatField) int { return cmp.Compare(a.Order, b.Order) })
	}
	fields, err := overrideFields(unexpanded.fields, noun)
	if err != nil {
		return nil, err
	}

	// Then expand the remaining lists into their items.
	expanded := flattener{names: f.options.flatNames(format), expandsLists: true}
	for _, field := range fields {
		expanded.add(field.name, field.Node)
	}
	if expanded.nameBytes > MaxRenderBytes {
		return nil, docmodel.ErrRenderTooLarge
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
		if format == Env || (hasInvalidStart && !field.IsDotenvName) {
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
func (s flatNames) member(parent string, n *tree.Node) string {
	name := n.Name
	if !s.variables {
		// A subscript, such as [0], follows its parent without a dot.
		if parent == "" || n.IsSubscript {
			return parent + name
		}
		return parent + "." + name
	}

	// A name from a .env file keeps its spelling.
	if !n.IsDotenvName && name != "" {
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
	*tree.Node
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
func (f *flattener) add(name string, n *tree.Node) {
	f.nameBytes += len(name)
	if f.nameBytes > MaxRenderBytes {
		return
	}
	switch {
	case n.Kind == tree.KindObject:
		// Properties can set both a=1 and a.b=2. The object a then has a value of its own.
		if n.OwnValue != nil {
			f.fields = append(f.fields, flatField{name, n.OwnValue})
		}
		for i := 0; i < len(n.Children) && f.nameBytes <= MaxRenderBytes; i++ {
			f.add(f.names.member(name, n.Children[i]), n.Children[i])
		}
	case n.Kind == tree.KindList && f.expandsLists && len(n.Children) > 0:
		for i := 0; i < len(n.Children) && f.nameBytes <= MaxRenderBytes; i++ {
			f.add(f.names.item(name, i), n.Children[i])
		}
	default:
		f.fields = append(f.fields, flatField{name, n})
	}
}

// memoryToFlatten estimates the memory of the flat names under n, and of the maps that index them. Each name
// repeats its whole path, and path is the length of the parent's name.
func memoryToFlatten(n *tree.Node, path int64) int64 {
	path += int64(len(n.Name)) + 8
	size := 4*min(path, MaxRenderBytes) + 2*docmodel.ItemBytes
	for _, child := range n.Children {
		size += memoryToFlatten(child, path)
	}
	return min(size, 4*MaxRenderBytes+MaxNodes*2*docmodel.ItemBytes)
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
		sameDocument := field.From.Precedence == other.From.Precedence
		switch {
		case field.From.Precedence > other.From.Precedence:
			kept[at] = field
		case sameDocument && other.Kind == tree.KindDeleted:
			kept[at] = field
		case sameDocument && field.Kind != tree.KindDeleted:
			return nil, field.Errorf("this field and the one at line %d are both the %s %s; rename one",
				other.Line, noun, docmodel.Clip(field.name))
		}
	}
	return kept, nil
}

// flatValue returns a node's value as a property or variable. Null and [] are empty. A number or boolean keeps
// its spelling in the source, but loses underscores: 1_000 becomes 1000. For a value from a .env file, the
// spelling includes quotes and comments, so the parsed text is used instead.
func flatValue(n *tree.Node) string {
	switch n.Kind {
	case tree.KindNumber, tree.KindBool:
		if n.From.Format != Dotenv {
			return strings.ReplaceAll(cmp.Or(n.Spelling, n.Text), "_", "")
		}
	case tree.KindNull, tree.KindList:
		return ""
	}
	return n.Text
}

// assignment returns the field's line in a format, or "" for a deleted field.
func (f flatField) assignment(format Format) (string, error) {
	switch {
	case f.Kind == tree.KindDeleted:
		return "", nil
	case f.name == "":
		return "", f.Errorf("the field has an empty name, which %s can't carry; name it", format)
	// Keep the source's spelling: its quotes decide whether a reader expands ${NAME}.
	case format == Dotenv && f.From.Format == Dotenv:
		return fmt.Sprintf("%s=%s\n", f.name, f.Spelling), nil
	}
	line, err := formatAssignment(namedPart{Part{Value: []byte(flatValue(f.Node))}, f.name}, format)
	if err != nil {
		return "", f.Errorf("%s %v; change the field, or use another format", docmodel.Clip(f.name), err)
	}
	return line, nil
}

// checkExactNames warns of names that change when they become variables. A reader that sets both KeepCase and
// Separator, as .NET does, looks names up exactly. For .NET, it also warns of nulls.
func (f *fileMerge) checkExactNames(parent *tree.Node) {
	for n := range parent.LiveChildren() {
		if f.isRenamedAsVariable(n) {
			f.warn(n, warnRenamed)
		} else if n.Kind == tree.KindNull && f.framework == dotnet {
			f.warn(n, "null becomes an empty text in a variable; remove the field, or deliver the file")
		}
		f.checkExactNames(n)
	}
}

// isRenamedAsVariable reports whether a reader would find a member under another name once it is a variable.
func (f *fileMerge) isRenamedAsVariable(n *tree.Node) bool {
	if n.IsSubscript || n.IsDotenvName {
		return false
	}
	const keepCase = true
	if variableSegment(n.Name, keepCase) != n.Name {
		return true // The name has a character that a variable can't have.
	}
	// .NET reads "__" as another level.
	return f.framework == dotnet && strings.Contains(n.Name, "__")
}
