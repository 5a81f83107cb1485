package document

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/plain"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
	"github.com/conclave-dev/conclave/internal/document/jsonpointer"
	"github.com/conclave-dev/conclave/internal/document/textfile"
	"github.com/conclave-dev/conclave/internal/document/yamlscalar"
)

// SchemasOf returns the schemas that cover a key.
type SchemasOf func(key string) []*Schema

// maxRenderValidationSteps limits the validation steps of one render.
const maxRenderValidationSteps = 2 * maxSchemaSteps

// mergeValidator validates the values that a render merges from several layers. A layer is the keys under one
// prefix: the overlay prod/db is merged into base/db, because both have the name db. The schemas of the key in
// the earliest layer apply. It also validates a value in which a conversion has turned a number such as 0644 into
// text. A violation is a warning, not an error.
type mergeValidator struct {
	workspace *Workspace
	warnings  *warnings
	// steps counts the validation steps so far, against maxRenderValidationSteps.
	steps int
	// isAllText is set if the result is properties or variables. There, the text "5" and the number 5 are the same, and
	// a properties or dotenv source can write only the text.
	isAllText bool
}

func (v *mergeValidator) hasSchema(key string) bool {
	return v.workspace.Schemas != nil && len(v.workspace.Schemas(key)) > 0
}

// check warns if a merged value violates a schema of key. The warning masks field names that the schema doesn't
// mention.
func (v *mergeValidator) check(key string, merged any) error {
	for _, s := range v.workspace.Schemas(key) {
		if v.steps > maxRenderValidationSteps {
			v.warnings.add(key, "was not checked against its schema after the merge, because the render has too many such values; render fewer keys")
			return nil
		}
		err := v.workspace.validateDecoded(s, merged, &v.steps)
		// Keywords such as maximum ignore a text, so validate again. One error has only MaxViolations.
		for v.isAllText && v.steps <= maxRenderValidationSteps && unquoteLiterals(merged, err) {
			err = v.workspace.validateDecoded(s, merged, &v.steps)
		}
		if schemaErr, ok := errors.AsType[*SchemaError](err); ok {
			v.warnOfViolation(key, merged, schemaErr)
			if v.workspace.OnViolations != nil {
				v.workspace.OnViolations(key, merged, schemaErr.Violations)
			}
		} else if err != nil {
			return err
		}
	}
	return nil
}

// warnOfViolation describes the render's first violation. The keys of later violations are only counted under that
// warning.
func (v *mergeValidator) warnOfViolation(key string, value any, schemaErr *SchemaError) {
	if v.warnings.breaksSchema() {
		v.warnings.add(key, (*v.warnings)[0].Cause)
		return
	}
	// Warnings are sent in HTTP headers, which may omit the later ones. So this warning goes first.
	warning := Warning{Key: key, Cause: DescribeRendered(value, schemaErr.Violations[0]), lastKey: key}
	*v.warnings = slices.Insert(*v.warnings, 0, warning)
}

// DescribeRendered describes a violation of a rendered value by its field's path, its keyword and a remedy. The text
// follows the value's key. It quotes no value, and masks the field names that the schema doesn't mention.
func DescribeRendered(value any, violation Violation) string {
	step, remedy := "merge", "correct the overlay, or set the field that it replaces to null"
	if text, _ := jsonpointer.ValueAt(value, violation.InstancePointer).(string); yamlscalar.IsZeroPadded(text) {
		step = "conversion"
		remedy = "a number with a leading zero becomes text, so omit the zero, or write 0o for octal"
	} else if quotedLiteral(value, violation) != nil {
		remedy = "the value is text; remove its quotes, or for a property or variable, add the field to the base"
	}
	violation = violation.WithoutNames()
	keyword := cmp.Or(lastSegment(violation.SchemaPointer), "schema")
	return fmt.Sprintf("%s after the %s at %.100s (%.30s); %s",
		warnSchema, step, strconv.QuoteToASCII(violation.InstancePointer), keyword, remedy)
}

// quotedLiteral returns the number or boolean that a text spells, if a violation is that text's type. Otherwise it
// returns nil.
func quotedLiteral(value any, v Violation) any {
	switch text, _ := jsonpointer.ValueAt(value, v.InstancePointer).(string); {
	case v.Keyword != "type":
	case text == "true", text == "false":
		return text == "true"
	case tree.JSONNumber.MatchString(text):
		if number, err := plain.DecodeJSON([]byte(text)); err == nil { // The decoder limits a number's length.
			return number
		}
	}
	return nil
}

// unquoteLiterals replaces each quotedLiteral of a validation's error in place, and reports whether there was one.
func unquoteLiterals(value any, err error) (isChanged bool) {
	schemaErr, ok := errors.AsType[*SchemaError](err)
	if !ok {
		return false
	}
	for _, v := range schemaErr.Violations {
		literal, at := quotedLiteral(value, v), strings.LastIndexByte(v.InstancePointer, '/')
		if literal == nil || at < 0 {
			continue
		}
		step := v.InstancePointer[at+1:]
		switch parent := jsonpointer.ValueAt(value, v.InstancePointer[:at]).(type) {
		case map[string]any:
			parent[jsonpointer.Unescape(step)] = literal
		case []any:
			index, _ := strconv.Atoi(step) // quotedLiteral has found this item.
			parent[index] = literal
		}
		isChanged = true
	}
	return isChanged
}

const warnSchema = "breaks its schema"

// breaksSchema reports whether check has already warned of a violation.
func (w *warnings) breaksSchema() bool {
	return len(*w) > 0 && strings.HasPrefix((*w)[0].Cause, warnSchema)
}

// checkPart decodes a merged value and checks it.
func (v *mergeValidator) checkPart(key string, merged Part) (err error) {
	mediaType := TypeOf(merged.Key, merged.MediaType)
	if merged.Value, err = plain.ToUTF8(v.workspace, merged.Value, mediaType); err != nil {
		return err
	}
	valueSyntax := textfile.SyntaxOf(mediaType)
	var value any
	if err := v.workspace.Run(memoryToDecode(merged.Value, valueSyntax), func() error {
		// A value that doesn't parse is validated as null.
		value, _ = decodePart(merged, valueSyntax, new(plain.YAMLDecoder), new(warnings))
		return nil
	}); err != nil {
		return err
	}
	return v.check(key, value)
}

// checkKeys checks each merged value that a later layer changed.
func (v *mergeValidator) checkKeys(layers [][]namedPart, merged *keyMerge) error {
	for layer, parts := range layers[:len(layers)-1] {
		for _, part := range parts {
			value := merged.values[part.name]
			// Check a name only at the first layer that has it.
			if value == nil || value.firstLayer() != layer {
				continue
			}
			isOverridden := value.lastLayer() > layer
			if !isOverridden || !v.hasSchema(part.Key) {
				continue
			}
			if err := v.checkPart(part.Key, value.Part); err != nil {
				return err
			}
		}
	}
	return nil
}

// collectOverlaid finds the JSON and YAML keys of earlier layers that have a schema and that the overlay tree
// changes. It adds them to keys, which maps each name to its earliest such key.
func (v *mergeValidator) collectOverlaid(earlier [][]namedPart, tree any, keys map[string]string) {
	for _, parts := range earlier {
		for _, part := range parts {
			_, changed := lookUp(tree, part.name)
			hasEarlierKey := keys[part.name] != ""
			if !changed || hasEarlierKey {
				continue
			}
			if v.hasSchema(part.Key) && textfile.SyntaxOf(part.MediaType) != textfile.Other {
				keys[part.name] = part.Key
			}
		}
	}
}

// lookUp returns the value at a slash-separated path in a decoded document.
func lookUp(value any, name string) (_ any, found bool) {
	for segment := range strings.SplitSeq(name, "/") {
		object, _ := value.(map[string]any)
		value, found = object[segment]
		if !found {
			break
		}
	}
	return value, found
}

// checkFile converts a merged file to JSON and checks it.
func (v *mergeValidator) checkFile(key string, root *tree.Node) error {
	if !v.hasSchema(key) {
		return nil
	}
	merged, err := v.workspace.asJSON(root)
	if merged == nil {
		return err
	}
	return v.checkPart(key, Part{MediaType: JSON.MediaType(), Value: merged})
}

// asJSON encodes a merged file. It returns nil if JSON can't represent the file.
func (w *Workspace) asJSON(root *tree.Node) ([]byte, error) {
	var size docmodel.Size
	if isRepresentable := root.Measure(JSON, &size, 0) == nil; !isRepresentable {
		return nil, nil
	}
	out := &docmodel.LimitedBuffer{}
	if err := w.Run(size.MemoryToEncode(JSON), func() error {
		tree.WriteJSON(out, root, 0)
		return nil
	}); err != nil || out.Overflowed {
		return nil, err
	}
	return out.Bytes(), nil
}
