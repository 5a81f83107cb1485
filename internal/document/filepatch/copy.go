package filepatch

import (
	"errors"
	"fmt"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
)

var errNotInSource = errors.New("is not in the source")

// Copy describes the copy of one field between two files of the same format.
type Copy struct {
	Source, Target document.Part
	// Field is a JSON pointer, as a render names the field. A list is one field.
	Field string
	// Deletions are further fields, which the target gets as null.
	Deletions []string
}

// CopyField returns the target with the source's field, and with all its other bytes as they are. The value keeps
// its spelling, so 0644, a date and null stay what they are. An error quotes no value.
func CopyField(w *document.Workspace, c Copy) (value []byte, err error) {
	format := document.FileFormat(c.Target)
	if format == "" || format != document.FileFormat(c.Source) {
		return nil, errors.New("the two files have different formats")
	}
	if !strings.HasPrefix(c.Field, "/") || strings.Count(c.Field, "/") > document.MaxDepth {
		return nil, fmt.Errorf("the field must be a JSON pointer of at most %d names, such as /db/pool", document.MaxDepth)
	}
	for _, file := range []document.Part{c.Source, c.Target} {
		if len(file.Value) > MaxCopyBytes {
			return nil, fmt.Errorf("%w: a field is copied only between files of at most %d KiB",
				document.ErrTooLarge, MaxCopyBytes>>10)
		}
		if countMarks(file.Value) > maxMarks {
			return nil, errTooManyFields
		}
	}
	// The result may hold both files, and is parsed while their trees are in use.
	memory := 2*(memoryToParse(c.Source.Value, format)+memoryToParse(c.Target.Value, format)) + 4*maxWrittenBytes
	err = w.Run(memory, func() error {
		value, err = c.apply(format)
		return err
	})
	return value, err
}

func (c Copy) apply(format document.Format) ([]byte, error) {
	sourceText, _, err := readText(c.Source)
	if err != nil {
		return nil, fmt.Errorf("the source: %w", err)
	}
	text, frame, err := readText(c.Target)
	if err != nil {
		return nil, fmt.Errorf("the target: %w", err)
	}
	if isFlat(format) {
		text, err = c.copyFlat(sourceText, text, format)
	} else {
		text, err = c.copyNested(sourceText, text, frame)
	}
	if err != nil {
		return nil, err
	}
	return writeText(c.Target, frame, text)
}

// copyFlat copies the statement of a field, or the statements of its items.
func (c Copy) copyFlat(sourceText, targetText string, format document.Format) (string, error) {
	source, err := parseFlat(sourceText, format)
	if err != nil {
		return "", err
	}
	field := change{path: pathOf(c.Field), value: &node{kind: kindString}}
	if !source.has(field) {
		// A pointer has codes[404] as /codes/[404].
		field.path = []string{strings.ReplaceAll(field.name(), ".[", "[")}
	}
	for _, s := range source.find(field) {
		if len(source.byName[s.Name]) > 1 {
			return "", field.wrap(errors.New("is set more than once in the source"))
		}
		copied := s.Assignment
		copied.Raw = s.Value
		match := variableLine.FindStringSubmatch(source.text[source.lines.start(s.Line):])
		if format == document.Dotenv && match != nil && match[2] != "" {
			copied.Raw = match[2] // The value with its quotes, but without its comment.
		}
		field.assignments = append(field.assignments, copied)
	}
	if len(field.assignments) == 0 {
		return "", field.wrap(errNotInSource)
	}
	text, _, err := patchFlat(targetText, format, []change{field})
	return text, err
}

// copyNested copies a field of JSON, YAML or TOML.
func (c Copy) copyNested(sourceText, targetText string, frame frame) (string, error) {
	source, err := parseNested(sourceText, c.Source)
	if err != nil {
		return "", err
	}
	field := change{path: pathOf(c.Field), value: &node{kind: kindString}}
	root, found, err := source.resolve(field, source.defaultRoot())
	if err != nil {
		return "", field.wrap(err)
	}
	if len(found) != 1 || root.find(found[0].path) == nil {
		return "", field.wrap(errNotInSource)
	}
	value := *root.find(found[0].path)
	value.isCopied = true
	for depth, name := range found[0].path {
		if root.find(found[0].path[:depth]).byName[name].isBare {
			value.bareNames = append(value.bareNames, name)
		}
	}
	field.value = &value

	patch := &node{kind: kindObject}
	addChange(patch, field)
	for _, pointer := range c.Deletions {
		addChange(patch, change{path: pathOf(pointer), value: &node{kind: kindNull, isCopied: true}})
	}
	if !fitsWhenWritten(patch, widestIndent(targetText)) {
		return "", errTooManyFields
	}
	source.keepSpellings(&value)
	text, _, err := patchNested(targetText, frame, c.Target, patch)
	if errors.Is(err, errUnverified) && source.format == document.YAML {
		// Between brackets, an unquoted string such as a,b would be two values.
		value.contains(func(n *node) bool {
			n.raw = ""
			return false
		})
		text, _, err = patchNested(targetText, frame, c.Target, patch)
	}
	return text, err
}

// keepSpellings sets raw in each scalar of a value that has a single line.
func (f *nestedFile) keepSpellings(n *node) {
	for _, at := range n.entries {
		f.keepSpellings(at.value)
	}
	if n.isCollection() || n.layout != layoutWhole || n.kind == kindNull {
		return
	}
	if text := f.text[n.start:n.end]; !strings.ContainsAny(text, "\r\n") {
		n.raw = strings.TrimPrefix(n.tag+" "+text, " ")
	}
}
