package document

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/plain"
	"github.com/conclave-dev/conclave/internal/document/internal/springboot"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
	"github.com/conclave-dev/conclave/internal/document/jsonpointer"
	"github.com/conclave-dev/conclave/internal/document/yamlscalar"
)

// This file lists the fields of a merged file, for a table that compares environments. It reads the tree that a render
// writes. A conversion to JSON couldn't hold the properties a and a.b together, or distinguish YAML's no from "no".

const (
	// maxMergedFields limits the result of MergedFields. maxMergedFieldBytes limits its pointers and values together.
	maxMergedFields     = 30_000
	maxMergedFieldBytes = 4 << 20
	// MaxSingleValueBytes is the size up to which HasFields parses a file.
	MaxSingleValueBytes = 4 << 10
)

var errTooManyFields = fmt.Errorf("%w: the file has too many fields, or too long names, to be handled field by field",
	ErrTooLarge)

// MergedField is a scalar, a list, an empty object or a deletion in a merged file.
type MergedField struct {
	// Pointer is a JSON pointer. Key set or deleted the field.
	Pointer, Key string
	// Name is the path with dots, such as db.pool. A part has quotes if it would be another field without them.
	Name string
	// Setting is equal for the spellings that the file's reader takes for one field, such as max-size and maxSize.
	Setting string
	// Value is one line of JSON, except that YAML keeps its tags and the spellings of unquoted scalars, such as 0644.
	// It is "" for a deletion.
	Value string
	// Precedence is higher if a later document has spelled the field's name.
	Precedence int
}

// HasFields reports whether a file is an object, unlike a certificate or the JSON value 8. It assumes so for a large or
// broken file of a known format.
func (w *Workspace) HasFields(file Part) bool {
	format := docmodel.FormatOf(file)
	if format != JSON && format != YAML {
		return format != ""
	}
	f := w.newFileParser()
	if len(file.Value) > MaxSingleValueBytes || f.parse(&file) != nil {
		return true
	}
	return slices.ContainsFunc(f.Documents, func(doc *tree.Document) bool { return doc.Root.Kind == tree.KindObject })
}

// MergedFields returns the fields that RenderFile gives in the format of the first source, or its error.
func (w *Workspace) MergedFields(sources []Part, profile string) ([]MergedField, error) {
	if lastReplacesEncrypted(sources, "") {
		sources = sources[len(sources)-1:]
	}
	f := w.newFileMerge(FileOptions{Format: docmodel.FormatOf(sources[0]), Profile: profile})
	if err := f.options.Check(); err != nil {
		return nil, err
	}
	for i := range sources {
		if docmodel.FormatOf(sources[i]) == "" {
			return nil, &RenderError{Keys: []string{sources[i].Key}, Reason: "has no format with fields"}
		}
		if err := f.parseForRender(&sources[i]); err != nil {
			return nil, err
		}
	}
	f.chooseConditionRules()
	root, err := f.mergeForFramework(&sources[0])
	if err == nil && len(f.Documents) == 1 {
		// The merge has skipped this step, which changes nothing here, but decides which spellings are one setting.
		err = f.withLeaves(root, func(fields []flatField) error { return f.reconcileSpellings(root, fields) })
	}
	if err != nil {
		return nil, err
	}
	var size docmodel.Size
	if err := root.Measure(f.options.Format, &size, 0); err != nil {
		return nil, err
	}
	if size.TextBytes+size.EscapedBytes > maxMergedFieldBytes {
		return nil, errTooManyFields
	}
	lister := &fieldLister{file: f}
	memory := memoryToFlatten(root, 0) + size.MemoryToEncode(JSON)
	err = w.Run(memory, func() error { return lister.add(root, fieldPath{}) })
	return lister.fields, err
}

// fieldPath has a field's JSON pointer, its name as a property, and its MergedField.Name.
type fieldPath struct{ pointer, flat, name string }

// fieldLister collects the fields of a merged tree.
type fieldLister struct {
	file   *fileMerge
	fields []MergedField
	bytes  int
}

// add lists the fields at and below a node.
func (l *fieldLister) add(n *tree.Node, at fieldPath) error {
	value := n.OwnValue
	if n.Kind != tree.KindObject || (n.IsEmpty() && at.pointer != "") {
		value = n
	}
	if value != nil {
		var text bytes.Buffer
		writeFieldValue(&text, value)
		l.bytes += len(at.pointer) + text.Len()
		if l.bytes > maxMergedFieldBytes || len(l.fields) == maxMergedFields {
			return errTooManyFields
		}
		l.fields = append(l.fields, MergedField{
			Pointer: at.pointer, Key: value.From.Source.Key, Name: at.name, Setting: l.settingOf(at),
			Value: text.String(), Precedence: value.From.Precedence,
		})
	}
	if n.Kind != tree.KindObject {
		return nil
	}
	for _, member := range n.Children {
		if err := l.add(member, l.pathOf(member, at)); err != nil {
			return err
		}
	}
	return nil
}

func (l *fieldLister) pathOf(member *tree.Node, parent fieldPath) fieldPath {
	flat := flatNames{}.member(parent.flat, member)
	hasLiteralDot := strings.Contains(member.Name, ".") && !docmodel.IsFlat(member.From.Format) &&
		!l.file.isSameSetting(flat, flat)
	// To YAML, "404" and 404 are different names. Spring Boot turns both into a string.
	isQuoted := member.Formatting != nil && member.Formatting.Key != nil && member.Formatting.Key.Style != 0
	shown := &tree.Node{Name: member.Name, IsSubscript: member.IsSubscript}
	if hasLiteralDot || (isQuoted && yamlscalar.NeedsQuotes(member.Name) && !l.file.bindsLoosely) {
		shown.Name = strconv.Quote(member.Name)
	}
	name := flatNames{}.member(parent.name, shown)
	return fieldPath{pointer: jsonpointer.Child(parent.pointer, member.Name), flat: flat, name: name}
}

// settingOf returns the plainest spelling that the file's reader takes for a field.
func (l *fieldLister) settingOf(at fieldPath) string {
	plainest := springboot.RelaxedName(at.flat)
	if l.file.framework == dotnet {
		plainest = dotnetName(at.flat)
	}
	if plainest != at.flat && l.file.isSameSetting(at.flat, plainest) {
		return plainest
	}
	return at.name
}

// writeFieldValue writes a node as MergedField.Value.
func writeFieldValue(out *bytes.Buffer, n *tree.Node) {
	if n.Kind == tree.KindDeleted {
		return
	}
	if n.Tag != "" && !plain.StandardTags[n.Tag] {
		out.WriteString(n.Tag + " ")
	}
	isUnquotedYAML := n.From.Format == YAML && n.Style == 0
	isString := n.Kind == tree.KindString || n.Kind == tree.KindTime
	switch {
	case n.Kind == tree.KindNull:
		out.WriteString("null")
	case n.Kind == tree.KindList, n.Kind == tree.KindObject:
		writeCollection(out, n)
	case isUnquotedYAML && (!isString || yamlscalar.IsAmbiguous(n.Spelling)):
		out.WriteString(n.Spelling)
	case isString:
		writeJSONString(out, n.Text)
	default:
		out.WriteString(n.Text)
	}
}

// writeCollection writes a list or an object. The own value of an object gets the empty name.
func writeCollection(out *bytes.Buffer, n *tree.Node) {
	brackets, separator := "[]", ""
	if n.Kind == tree.KindObject {
		brackets = "{}"
	}
	write := func(name string, value *tree.Node) {
		out.WriteString(separator)
		separator = ", "
		if n.Kind == tree.KindObject {
			writeJSONString(out, name)
			out.WriteString(": ")
		}
		writeFieldValue(out, value)
	}
	out.WriteByte(brackets[0])
	if n.OwnValue != nil {
		write("", n.OwnValue)
	}
	for child := range n.LiveChildren() {
		write(child.Name, child)
	}
	out.WriteByte(brackets[1])
}

func writeJSONString(out *bytes.Buffer, text string) {
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(text) // A string always encodes.
	out.Truncate(out.Len() - len("\n"))
}
