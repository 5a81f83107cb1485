package document

import (
	"cmp"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"
)

// SchemasOf returns the schemas that cover a key.
type SchemasOf func(key string) []*Schema

// maxJudgeSteps limits the validation steps of one render.
const maxJudgeSteps = 2 * maxSchemaSteps

// judge validates merged values against the schemas of their first layer's key.
type judge struct {
	workspace *Workspace
	notes     *warnings
	steps     int
}

func (j *judge) covers(key string) bool {
	return j.workspace.Schemas != nil && len(j.workspace.Schemas(key)) > 0
}

// check warns if a merged value violates a schema. The warning has no name that the schema lacks.
func (j *judge) check(key string, merged any) error {
	for _, s := range j.workspace.Schemas(key) {
		if j.steps > maxJudgeSteps {
			j.notes.add(key, "was not checked against its schema after the merge, because the render has too many such values; render fewer keys")
			return nil
		}
		err := j.workspace.validateDecoded(s, merged, &j.steps)
		if wrong, ok := errors.AsType[*SchemaError](err); ok && !j.notes.breaksSchema() {
			first := wrong.Violations[0].WithoutNames()
			cause := fmt.Sprintf("%s at %.100s (%.30s); correct the overlay, or set the field that it replaces to null", warnSchema,
				strconv.QuoteToASCII(first.InstancePointer), cmp.Or(first.SchemaPointer[strings.LastIndexByte(first.SchemaPointer, '/')+1:], "schema"))
			*j.notes = slices.Insert(*j.notes, 0, warning{cause: cause, first: key, last: key}) // Headers keep the first ones.
		} else if ok {
			j.notes.add(key, (*j.notes)[0].cause)
		} else if err != nil {
			return err
		}
	}
	return nil
}

const warnSchema = "breaks its schema after the merge"

func (w *warnings) breaksSchema() bool {
	return len(*w) > 0 && strings.HasPrefix((*w)[0].cause, warnSchema)
}

// checkPart is check for an encoded value.
func (j *judge) checkPart(key string, merged Part) error {
	of := syntaxOf(TypeOf(merged.Key, merged.MediaType))
	var value any
	if err := j.workspace.Run(decodeBytes(merged.Value, of), func() error {
		value, _ = embed(merged, of, new(warnings)) // A value that doesn't parse is judged as null.
		return nil
	}); err != nil {
		return err
	}
	return j.check(key, value)
}

// checkKeys is check for each key of a merge that a later layer changed.
func (j *judge) checkKeys(layers [][]namedPart, merged *keyMerge) error {
	for layer, parts := range layers[:len(layers)-1] {
		for _, part := range parts {
			value := merged.values[part.name]
			if value == nil || bits.TrailingZeros(value.layers) != layer || value.layers == 1<<layer || !j.covers(part.Key) {
				continue
			}
			if err := j.checkPart(part.Key, value.Part); err != nil {
				return err
			}
		}
	}
	return nil
}

// overlaid adds the earlier keys that have a schema and that a layer's tree changes to keys, by name.
func (j *judge) overlaid(earlier [][]namedPart, tree any, keys map[string]string) {
	for _, parts := range earlier {
		for _, part := range parts {
			if _, changed := lookUp(tree, part.name); changed && keys[part.name] == "" && j.covers(part.Key) &&
				syntaxOf(part.MediaType) != syntaxOther {
				keys[part.name] = part.Key
			}
		}
	}
}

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

// checkFile is check for the merged sources of a file.
func (j *judge) checkFile(key string, root *node) error {
	var size extent
	if !j.covers(key) || root.measure(JSON, &size, 0) != nil {
		return nil // A schema can't judge what JSON can't carry.
	}
	out := &limitedBuffer{}
	if err := j.workspace.Run(size.encodeBytes(JSON), func() error {
		writeJSON(out, root, 0)
		return nil
	}); err != nil || out.full {
		return err
	}
	return j.checkPart(key, Part{MediaType: JSON.MediaType(), Value: out.Bytes()})
}

// BaseKey returns the key that an overlay's key overrides, by the convention that a folder
// named base lies beside its overlays: prod/a overrides base/a. prefix is that of a schema
// inside such a folder. The result is "" if the key is no overlay of it.
func BaseKey(key, prefix string) string {
	at := strings.Index("/"+prefix, "/base/")
	if at < 0 || !strings.HasPrefix(key, prefix[:at]) {
		return ""
	}
	layer, name, _ := strings.Cut(key[at:], "/")
	if base := prefix[:at] + "base/" + name; layer != "base" && name != "" && strings.HasPrefix(base, prefix) {
		return base
	}
	return ""
}

// CheckOverlay returns the warning of a render in which an overlay breaks the schema of its base, or "".
func (w *Workspace) CheckOverlay(base, overlay Part, schema *Schema) string {
	judging := Workspace{Reserve: w.Reserve, Schemas: func(string) []*Schema { return []*Schema{schema} }}
	merged, err := judging.RenderFile([]Part{base, overlay}, FileOptions{FeatureLevel: NewestCorrections})
	if err != nil || !merged.BreaksSchema {
		return ""
	}
	return merged.Warnings[0]
}
