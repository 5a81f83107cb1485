package effective

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/filepatch"
	"github.com/conclave-dev/conclave/internal/document/jsonpointer"
	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// MaxSources limits the keys that make up the value of one name.
const MaxSources = 1000

// Keys gives access to stored keys.
type Keys interface {
	// Get returns a key's value, and whether the key exists.
	Get(key string) (document.Part, bool)
	// Under yields the keys with a prefix, in order.
	Under(prefix string) iter.Seq[document.Part]
}

// Environment merges the keys of some layers.
type Environment struct {
	// Layers lists folders, the base first.
	Layers    []string
	Keys      Keys
	Workspace *document.Workspace
	// Schemas, if set, lets Value warn of a merged file that readers don't get, because it breaks its schema.
	Schemas document.SchemasOf
	// MergedBytes is the total size of the sources that the environment has merged, so that a caller can stop.
	MergedBytes int
}

// Query names a key relative to the layers.
type Query struct {
	Name string `json:"name"`
	// Overlays are the other names that a render merges with a file, such as application-prod.yaml.
	Overlays []string `json:"overlays"`
	Profile  string   `json:"profile"`
	// WantsFields asks for each field of the value.
	WantsFields bool `json:"fields"`
	// Describes asks for the fields as a table shows them: with Name and Setting, and each setting once. If a file needs
	// a profile and the query names no profile, it gets the profiles that are named like the layers.
	Describes bool `json:"-"`
	// Unsaved, if set, replaces the stored key of its name. A blank value stands for an absent key.
	Unsaved *document.Part `json:"-"`
}

// Field is a scalar, a list, an empty object or a deletion in a merged value.
type Field struct {
	// Field is a JSON pointer.
	Field string `json:"field"`
	// Key set or deleted the field.
	Key     string `json:"key"`
	Deleted bool   `json:"deleted,omitempty"`
	// Value, Name and Setting are as in document.MergedField. The last two need Query.Describes.
	Value      string `json:"value,omitempty"`
	Name       string `json:"name,omitempty"`
	Setting    string `json:"setting,omitempty"`
	precedence int
}

// Value is the value that readers get for one name.
type Value struct {
	// Key is the last key that supplies the value, or the key that deletes it. It is "" if no layer has the name.
	Key     string `json:"key,omitempty"`
	Deleted bool   `json:"deleted,omitempty"`
	// Merged is set if the value of a name that is not a file differs from the stored value of Key.
	Merged   string   `json:"value,omitempty"`
	Fields   []Field  `json:"fields,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	// Profile is set if Query.Describes has chosen one.
	Profile string `json:"profile,omitempty"`
}

// Sources returns the keys that make up a name's value, by layer.
//
// A file such as app.yaml is merged with the files of its name. Any other name is part of a render of the whole
// layers, in which db/host is also the field host of db. So the keys above and below that name count too.
func (e *Environment) Sources(q Query) (byLayer [][]document.Part, _ error) {
	isFile := layered.IsNamedFile(q.Name)
	names := []string{q.Name}
	if isFile {
		names = append(names, q.Overlays...)
	}
	for end := range len(q.Name) {
		if q.Name[end] == '/' && !isFile {
			names = append(names, q.Name[:end])
		}
	}
	count := 0
	for _, layer := range e.Layers {
		var parts []document.Part
		for _, name := range names {
			part, exists := e.Keys.Get(layer + name)
			if q.Unsaved != nil && q.Unsaved.Key == layer+name {
				part, exists = *q.Unsaved, len(bytes.TrimSpace(q.Unsaved.Value)) > 0
			}
			if exists {
				parts = append(parts, part)
			}
		}
		if !isFile {
			for part := range e.Keys.Under(layer + q.Name + "/") {
				if count+len(parts) >= MaxSources {
					return nil, fmt.Errorf("%w: more than %d keys make up the value", document.ErrTooLarge, MaxSources)
				}
				parts = append(parts, part)
			}
		}
		count += len(parts)
		byLayer = append(byLayer, parts)
	}
	return byLayer, nil
}

// NeedsMerge reports whether Value has to parse sources. Otherwise readers get the last source as it is stored.
func (e *Environment) NeedsMerge(q Query, byLayer [][]document.Part) bool {
	sources := slices.Concat(byLayer...)
	if len(sources) == 0 || q.WantsFields || layered.IsNamedFile(q.Name) {
		return len(sources) > 0 && q.WantsFields
	}
	for i, parts := range byLayer {
		for _, part := range parts {
			// In an overlay, JSON and YAML can be a null that deletes, or an object that is merged.
			mayPatch := i > 0 && textfile.SyntaxOf(part.MediaType) != textfile.Other
			if mayPatch || part.Key != e.Layers[i]+q.Name {
				return true
			}
		}
	}
	return false
}

// Value merges the result of Sources.
func (e *Environment) Value(q Query, byLayer [][]document.Part) (Value, error) {
	value, err := e.merge(q, byLayer)
	if q.Describes {
		value.Fields = onePerSetting(value.Fields)
		return value, err
	}
	for i := range value.Fields {
		value.Fields[i].Name, value.Fields[i].Setting = "", ""
	}
	return value, err
}

// merge is like Value, but returns every spelling of each field, with its name and its setting.
func (e *Environment) merge(q Query, byLayer [][]document.Part) (Value, error) {
	sources := slices.Concat(byLayer...)
	if len(sources) == 0 {
		return Value{}, nil
	}
	if !e.NeedsMerge(q, byLayer) {
		return Value{Key: sources[len(sources)-1].Key}, nil
	}
	for _, source := range sources {
		e.MergedBytes += len(source.Value)
	}
	if layered.IsNamedFile(q.Name) && !slices.ContainsFunc(sources, layered.IsPlainValue) {
		return e.fileValue(q, sources)
	}
	return e.folderValue(q, byLayer)
}

// fileValue merges files as a render with the parameter key does.
func (e *Environment) fileValue(q Query, sources []document.Part) (Value, error) {
	value := Value{Key: sources[len(sources)-1].Key}
	fields, err := e.Workspace.MergedFields(sources, q.Profile)
	mayChooseProfile := errors.Is(err, document.ErrRender) && q.Describes && q.Profile == ""
	if mayChooseProfile && slices.ContainsFunc(sources, e.Workspace.NeedsProfile) {
		q.Profile = layered.ProfileOf(e.Layers)
		value.Profile = q.Profile
		fields, err = e.Workspace.MergedFields(sources, q.Profile)
	}
	if err != nil {
		return Value{}, err
	}
	for _, f := range fields {
		value.Fields = append(value.Fields, Field{
			Field: f.Pointer, Key: f.Key, Deleted: f.Value == "", Value: f.Value,
			Name: f.Name, Setting: f.Setting, precedence: f.Precedence,
		})
	}
	validating := document.Workspace{Reserve: e.Workspace.Reserve, Schemas: e.Schemas}
	rendered, err := validating.RenderFile(sources, document.FileOptions{Profile: q.Profile})
	value.Warnings = rendered.Warnings
	if errors.Is(err, document.ErrRender) {
		value.Warnings, err = []string{"readers get an error instead of this file: " + err.Error()}, nil
	}
	return value, err
}

// folderValue merges keys as a render of the whole layers does, and returns the part at the name.
func (e *Environment) folderValue(q Query, byLayer [][]document.Part) (Value, error) {
	render := func(format document.Format, explain bool) ([]byte, error) {
		options := document.RenderOptions{Format: format, Prefix: e.Layers[0], Explain: explain}
		for i, layer := range e.Layers[1:] {
			options.Overlays = append(options.Overlays, document.Layer{Prefix: layer, Parts: slices.Clone(byLayer[i+1])})
		}
		return e.Workspace.Render(slices.Clone(byLayer[0]), options)
	}
	pointer := ""
	for name := range strings.SplitSeq(q.Name, "/") {
		pointer = jsonpointer.Child(pointer, name)
	}
	all, merged, err := e.explain(render, pointer)
	if err != nil {
		return Value{}, err
	}
	value := Value{Merged: merged, Deleted: merged == ""}
	suppliers := map[string]bool{}
	for _, field := range all {
		if isWithin(field.Field, pointer) {
			field.Field = field.Field[len(pointer):]
			field.Name, field.Setting = dottedName(field.Field, true /* quotesDots */), field.Field
			value.Fields = append(value.Fields, field)
		} else if !isWithin(pointer, field.Field) {
			continue
		}
		// The key set a field of the value, or it has replaced or deleted a folder above the name.
		suppliers[field.Key] = true
	}
	hasOwnKey := false
	for i, parts := range byLayer {
		for _, part := range parts {
			isOwn := part.Key == e.Layers[i]+q.Name
			hasOwnKey = hasOwnKey || isOwn
			if !suppliers[part.Key] {
				continue
			}
			value.Key = part.Key
			if isOwn && len(suppliers) == 1 && !slices.ContainsFunc(value.Fields, isDeleted) {
				value.Merged = ""
			}
		}
	}
	if value.Deleted && ((!hasOwnKey && len(value.Fields) == 0) || value.Key == "") {
		return Value{}, nil
	}
	if !q.WantsFields {
		value.Fields = nil
	}
	return value, nil
}

// explain returns the fields of a render, and its value at one pointer. It takes YAML if JSON can't hold the render.
func (e *Environment) explain(
	render func(format document.Format, explain bool) ([]byte, error), pointer string,
) (fields []Field, value string, _ error) {
	format := document.JSON
	text, err := render(format, false)
	if _, isConflict := errors.AsType[*document.RenderError](err); isConflict {
		var otherErr error
		format = document.YAML
		if text, otherErr = render(format, false); otherErr == nil {
			err = nil
		}
	}
	if err != nil {
		return nil, "", err
	}
	// This refuses a render with too many fields, before their explanation is decoded.
	values, err := filepatch.Values(e.Workspace, text, format, []string{pointer})
	if err != nil {
		return nil, "", err
	}
	value = values[0]
	explanation, err := render(format, true)
	if err != nil {
		return nil, "", err
	}
	var decoded struct{ Fields []Field }
	err = e.Workspace.Run(4*int64(len(explanation)), func() error { return json.Unmarshal(explanation, &decoded) })
	if err != nil {
		return nil, "", err
	}
	pointers := make([]string, len(decoded.Fields))
	for i, field := range decoded.Fields {
		pointers[i] = field.Field
	}
	values, err = filepatch.Values(e.Workspace, text, format, pointers)
	for i := range values {
		if !decoded.Fields[i].Deleted {
			decoded.Fields[i].Value = values[i]
		}
	}
	return decoded.Fields, value, err
}

func isDeleted(field Field) bool { return field.Deleted }

// isWithin reports whether a JSON pointer equals another, or points into it.
func isWithin(pointer, outer string) bool {
	return pointer == outer || strings.HasPrefix(pointer, outer+"/")
}
