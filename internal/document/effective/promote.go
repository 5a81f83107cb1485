package effective

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/filepatch"
	"github.com/conclave-dev/conclave/internal/document/layered"
)

// Promote copies a field from source into target, which is a file of the environment's last layer, and returns the
// new value of target. The target may be unsaved, and is blank if it is new.
//
// It returns an error unless the environment's readers get that field from the target, and all other fields as
// before. If the target has deleted the field's section, as a bare "cache:" does, the copy would bring back the
// section's other fields. So the result deletes those one by one.
func (e *Environment) Promote(q Query, field string, source, target document.Part) ([]byte, error) {
	q.WantsFields = true
	request := filepatch.Copy{Source: source, Target: target, Field: field}
	copied, err := filepatch.CopyField(e.Workspace, request)
	if err != nil {
		return nil, err
	}
	before, err := e.fieldsWith(q, target, target.Value)
	if err != nil {
		return nil, err
	}
	after, err := e.fieldsWith(q, target, copied)
	if err != nil {
		return nil, err
	}
	if request.Deletions = revivedSections(before, after, field); len(request.Deletions) > 0 {
		if copied, err = filepatch.CopyField(e.Workspace, request); err != nil {
			return nil, err
		}
		if after, err = e.fieldsWith(q, target, copied); err != nil {
			return nil, err
		}
	}
	if other, found := otherChange(before, after, field); found {
		return nil, fmt.Errorf("the copy would also change the field %.100q", other)
	}
	if supplier := after[field].Key; supplier != "" && supplier != target.Key {
		return nil, fmt.Errorf("the key %q overrides the field", supplier)
	}
	return copied, nil
}

// fieldsWith returns the fields that readers get, by pointer, if a key has another value. A blank value stands for
// an absent key.
func (e *Environment) fieldsWith(q Query, target document.Part, value []byte) (map[string]Field, error) {
	target.Value = value
	changed := *e
	changed.Keys = keysWith{e.Keys, target}
	sources, err := changed.Sources(q)
	if err != nil {
		return nil, err
	}
	merged, err := changed.Value(q, sources)
	fields := map[string]Field{}
	for _, field := range merged.Fields {
		if !field.Deleted {
			fields[field.Field] = field
		}
	}
	return fields, err
}

// keysWith is Keys with one value replaced. Under needn't know it, because it is never below the queried name.
type keysWith struct {
	Keys
	replaced document.Part
}

func (k keysWith) Get(key string) (document.Part, bool) {
	if key == k.replaced.Key {
		return k.replaced, len(bytes.TrimSpace(k.replaced.Value)) > 0
	}
	return k.Keys.Get(key)
}

// revivedSections returns the outermost fields that only after has, and that lie beside the path to the copied field.
func revivedSections(before, after map[string]Field, copied string) (pointers []string) {
	for pointer := range after {
		if _, existed := before[pointer]; existed || isWithin(pointer, copied) || isWithin(copied, pointer) {
			continue
		}
		for !isWithin(copied, layered.ParentOf(pointer)) {
			pointer = layered.ParentOf(pointer)
		}
		pointers = append(pointers, pointer)
	}
	slices.Sort(pointers)
	return slices.Compact(pointers)
}

// otherChange returns the first field that differs, besides the copied one.
func otherChange(before, after map[string]Field, copied string) (pointer string, found bool) {
	_, hasValue := after[copied]
	var changed []string
	for _, side := range []map[string]Field{before, after} {
		for pointer, field := range side {
			// A section that gets its first field, or loses its last, is an empty object or a null on one side.
			isEmptyParent := (field.Value == "{}" || field.Value == "null") && isWithin(copied, pointer)
			// A copied null deletes a whole section.
			isDeletedChild := !hasValue && strings.HasPrefix(pointer, copied+"/")
			if pointer != copied && !isEmptyParent && !isDeletedChild && before[pointer].Value != after[pointer].Value {
				changed = append(changed, pointer)
			}
		}
	}
	if len(changed) == 0 {
		return "", false
	}
	return slices.Min(changed), true
}
