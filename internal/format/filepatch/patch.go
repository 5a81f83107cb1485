package filepatch

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/format/textfile"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

const byteOrderMark = "\ufeff"

// These errors complete a sentence that starts with a field's name.
var (
	errMissing           = errors.New("is not in the file, and a patch can't add it")
	errUnsupportedSyntax = errors.New("is written in a form that a patch can't change")
)

var errUnverified = errors.New("the patched file would not have exactly the requested fields")

// change is the new value of one field.
type change struct {
	path []string
	// value is the content of a string, or the JSON of a number or boolean.
	value    string
	isString bool
}

// name returns the field's path with dots, which is also its name as a property.
func (c change) name() string { return strings.Join(c.path, ".") }

func (c change) wrap(err error) error { return fmt.Errorf("the field %q %w", c.name(), err) }

// edit replaces the bytes from start to end with text.
type edit struct {
	start, end int
	text       string
}

// Supports reports whether a file is YAML, properties or dotenv.
func Supports(file document.Part) bool {
	format := document.FileFormat(file)
	return format == document.YAML || format == document.Properties || format == document.Dotenv
}

// Apply returns the value of a supported file with all changes of a JSON merge patch.
func Apply(file document.Part, patch []byte) ([]byte, error) {
	changes, err := readChanges(patch)
	if err != nil {
		return nil, err
	}
	if err := checkPatchable(file); err != nil {
		return nil, err
	}
	text, hasBOM := bytes.CutPrefix(file.Value, []byte(byteOrderMark))
	if format := document.FileFormat(file); format == document.YAML {
		text, err = patchYAML(text, changes)
	} else {
		text, err = patchFlat(text, format, changes)
	}
	if err != nil {
		return nil, err
	}
	if hasBOM {
		text = append([]byte(byteOrderMark), text...)
	}
	// The new values may exceed a limit of renders.
	file.Value = text
	if err := checkPatchable(file); err != nil {
		return nil, fmt.Errorf("after the patch, %w", err)
	}
	return text, nil
}

// checkPatchable refuses a file that can't be edited in place. It also enforces the limits of
// size and depth, on which the other functions rely.
func checkPatchable(file document.Part) error {
	if encoding := textfile.WideEncoding(file.Value); encoding != "" {
		return fmt.Errorf("the file is %s, and a patch needs UTF-8", encoding)
	}
	if document.IsEncrypted(file.Value) {
		return errors.New("the file is encrypted, so only the tool that encrypted it can change a field")
	}
	err := new(document.Workspace).CheckFile(file)
	if syntax, ok := errors.AsType[*document.RenderError](err); ok {
		return fmt.Errorf("the file %s", syntax.WithoutNames().Reason)
	}
	return err
}

func readChanges(patch []byte) ([]change, error) {
	decoded, err := document.Decode(patch, document.JSON.MediaType())
	if err != nil {
		return nil, fmt.Errorf("invalid patch: %w", err)
	}
	object, ok := decoded.(map[string]any)
	if !ok {
		return nil, errors.New(`the patch must be an object, such as {"db":{"pool":16}}`)
	}
	return collectChanges(nil, object)
}

// collectChanges returns a change for each scalar in an object of the patch.
func collectChanges(parent []string, object map[string]any) ([]change, error) {
	var changes []change
	for _, name := range slices.Sorted(maps.Keys(object)) {
		field := change{path: append(slices.Clone(parent), name)}
		switch value := object[name].(type) {
		case nil:
			return nil, field.wrap(errors.New("is null in the patch, which can remove fields only from JSON"))
		case []any:
			return nil, field.wrap(errors.New("is a list in the patch, which can set lists only in JSON"))
		case map[string]any:
			if len(value) == 0 {
				return nil, field.wrap(errors.New("is an empty object in the patch, which sets no value"))
			}
			nested, err := collectChanges(field.path, value)
			if err != nil {
				return nil, err
			}
			changes = append(changes, nested...)
		default:
			field.value = fmt.Sprint(value)
			_, field.isString = value.(string)
			changes = append(changes, field)
		}
	}
	return changes, nil
}

// applyEdits returns a copy of text with the edits.
func applyEdits(text []byte, edits []edit) ([]byte, error) {
	slices.SortFunc(edits, func(a, b edit) int { return a.start - b.start })
	var result []byte
	copied := 0
	for _, e := range edits {
		if e.start < copied {
			return nil, errUnverified
		}
		result = append(result, text[copied:e.start]...)
		result = append(result, e.text...)
		copied = e.end
	}
	return append(result, text[copied:]...), nil
}

// lineOffsets holds the offset at which each line of a text starts, and then the text's length.
type lineOffsets []int

func indexLines(text []byte, lineBreak *regexp.Regexp) lineOffsets {
	offsets := lineOffsets{0}
	for _, match := range lineBreak.FindAllIndex(text, -1) {
		offsets = append(offsets, match[1])
	}
	return append(offsets, len(text))
}

// start returns the offset of a line, counted from 1, or the text's length for a line after the last.
func (l lineOffsets) start(line int) int { return l[min(line, len(l))-1] }
