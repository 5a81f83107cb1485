package filepatch

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/flatfile"
)

// These errors complete a sentence that starts with a field's name.
var (
	errUnsupportedSyntax = errors.New("is written in a form that a patch can't change")
	errTwice             = errors.New("is in the patch twice")
	errListItem          = errors.New("is inside a list, which a patch replaces whole; send the list with all its items")
	errNotNested         = errors.New(`is new, and has a dot where the file nests its fields; nest it too, as in {"db":{"pool":16}}, or use edit or put if the dot belongs to the name`)
	errWhichDocument     = errors.New("is not in the file, and a patch can't tell which of its documents should get it")
)

var (
	errUnverified = errors.New("the patched file would not have exactly the requested fields")
	errNoObject   = errors.New(`the patch must be an object, such as {"db":{"pool":16}}`)
)

// Result is a patched file.
type Result struct {
	Value []byte
	// Warnings name the fields that a program may read differently than the patch intends.
	Warnings []string
}

// change is the new value of one field: a scalar, a list, an empty object, or a null that removes the field.
type change struct {
	path  []string
	value *node
	// assignments, if set, are the statements of a field that is copied between flat files.
	assignments []flatfile.Assignment
}

// name returns the field's path with dots, which is also its name as a property.
func (c change) name() string { return strings.Join(c.path, ".") }

func (c change) wrap(err error) error { return fmt.Errorf("the field %q %w", c.name(), err) }

func (c change) isRemoval() bool { return c.value.isRemoval() }

// isDotted reports whether the patch writes the end of the field's name with dots.
func (c change) isDotted() bool { return strings.Contains(c.path[len(c.path)-1], ".") }

// mayRemoveSection reports whether a change also removes the dotted names below its own, such as db.pool for db. A
// patch that is itself dotted means one property: log.app must not take log.app.sql along.
func (c change) mayRemoveSection() bool { return c.isRemoval() && !c.isDotted() }

// Supports reports whether a file has a format with fields.
func Supports(file document.Part) bool { return document.FileFormat(file) != "" }

// Apply returns a supported file with all changes of a JSON merge patch.
func Apply(file document.Part, patchText []byte) (Result, error) {
	patch, err := parsePatch(patchText)
	if err != nil {
		return Result{}, err
	}
	format := document.FileFormat(file)
	if isJSONPatch(patch) {
		return Result{}, errors.New(`the patch is a JSON Patch (RFC 6902); send the new fields instead, as in {"db":{"pool":16}}`)
	}
	if patch.kind != kindObject && format != document.JSON {
		return Result{}, errNoObject
	}
	text, frame, err := readText(file)
	if err != nil {
		return Result{}, err
	}
	var warnings []string
	if isFlat(format) {
		text, warnings, err = patchFlat(text, format, changesOf(nil, patch))
	} else {
		text, warnings, err = patchNested(text, frame, file, patch)
	}
	if err != nil {
		return Result{}, err
	}
	value, err := writeText(file, frame, text)
	if err != nil {
		return Result{}, err
	}
	return Result{Value: value, Warnings: warnings}, nil
}

// writeText is the inverse of readText. It returns the value of a file with a new text.
func writeText(file document.Part, frame frame, text string) (_ []byte, err error) {
	// Renders warn that a blank file may come from a failed generator. A comment marks it as intended.
	if strings.TrimSpace(text) == "" && !document.IsEmptyFile(file) {
		text = "#\n" + text
	}
	if file.Value, err = frame.encoding.Encode([]byte(frame.join(text))); err != nil {
		return nil, err
	}
	// The new values may exceed a limit of renders.
	stored, storedFrame, err := readText(file)
	if err != nil {
		return nil, fmt.Errorf("after the patch, %w", err)
	}
	// The rest of a file in ISO 8859-1 may happen to be valid UTF-8, and so hold another text.
	if storedFrame.join(stored) != frame.join(text) {
		return nil, errUnverified
	}
	return file.Value, nil
}

// Removals returns the names of the fields that a patch sets to null, divided by whether a file has them. It returns
// none if the file or the patch can't be read.
func Removals(file document.Part, patchText []byte) (present, absent []string) {
	patch, err := parsePatch(patchText)
	if err != nil || patch.kind != kindObject {
		return nil, nil
	}
	removals := slices.DeleteFunc(changesOf(nil, patch), func(c change) bool { return !c.isRemoval() })
	if len(removals) == 0 || !Supports(file) {
		return nil, nil
	}
	text, _, err := readText(file)
	if err != nil {
		return nil, nil
	}
	var parsed interface{ has(change) bool }
	if format := document.FileFormat(file); isFlat(format) {
		parsed, err = parseFlat(text, format)
	} else {
		parsed, err = parseNested(text, file)
	}
	if err != nil {
		return nil, nil
	}
	for _, c := range removals {
		if parsed.has(c) {
			present = append(present, c.name())
		} else {
			absent = append(absent, c.name())
		}
	}
	return present, absent
}

func isFlat(format document.Format) bool {
	return format == document.Properties || format == document.Dotenv
}

// readText returns a file's text without its frame. It refuses a file that can't be edited in place. It also enforces
// the limits of size and depth, on which the other functions rely.
func readText(file document.Part) (string, frame, error) {
	label := document.LabelOf(file)
	text, decodeErr := label.Text(file.Value)
	if document.IsEncrypted(text) || document.IsEncrypted(file.Value) {
		return "", frame{}, errors.New("the file is encrypted, so only the tool that encrypted it can change a field")
	}
	err := new(document.Workspace).CheckFile(file)
	if syntax, ok := errors.AsType[*document.RenderError](err); ok {
		err = fmt.Errorf("the file %s", syntax.WithoutNames().Reason)
	}
	if err := cmp.Or(err, decodeErr); err != nil {
		return "", frame{}, err
	}
	body, f := cutFrame(string(text))
	f.encoding = label.Encoding(file.Value)
	return body, f, nil
}

func parsePatch(text []byte) (*node, error) {
	patch, err := parseStrictJSON(text)
	if err != nil {
		return nil, fmt.Errorf("invalid patch: %w", err)
	}
	return patch, nil
}

// isJSONPatch reports whether a patch is a list of operations, as kubectl patch --type json takes it.
func isJSONPatch(patch *node) bool {
	if patch.kind != kindList || patch.isEmpty() {
		return false
	}
	first := patch.entries[0].value
	return first.member("op") != nil && first.member("path") != nil
}

// changesOf returns the changes in an object of the patch, in order.
func changesOf(parent []string, object *node) (changes []change) {
	for _, member := range object.entries {
		path := append(slices.Clip(parent), member.name)
		if member.value.kind == kindObject && !member.value.isEmpty() && !member.value.isCopied {
			changes = append(changes, changesOf(path, member.value)...)
		} else {
			changes = append(changes, change{path: path, value: member.value})
		}
	}
	return changes
}
