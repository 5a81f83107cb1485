package schemacheck

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config/document"
)

// Readers merge the files of one name across a stack of layers (folders): the overlay prod/app.yaml goes over
// the base base/app.yaml. These keys are the merged document's sources. The result must satisfy the schemas of
// the first source. This file checks that for keys that aren't written yet.

// OverlayFinding starts the message with which a node reports an overlay that breaks a schema.
const OverlayFinding = "with this overlay, "

// Input is everything that a command would change in a namespace.
type Input struct {
	// Parts are the new values by key.
	Parts map[string]document.Part
	// Pruned are the prefixes under which all other keys would be deleted.
	Pruned []string
	// Stacks are lists of layers, the base first, that the input declares for its readers.
	Stacks [][]string
}

// changes reports whether the input writes or prunes a key.
func (in Input) changes(key string) bool {
	_, isWritten := in.Parts[key]
	return isWritten || slices.ContainsFunc(in.Pruned, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// Violation is a merged document that doesn't satisfy its schema.
type Violation struct {
	// Key is the document's last source that the input writes or prunes.
	Key string
	// Message names the keys and the field, and quotes no value.
	Message string
}

// CheckMerged validates each merged document that the input affects. Sources that the input
// lacks come from the store.
func (c *Checker) CheckMerged(ctx context.Context, in Input) ([]Violation, error) {
	if len(c.schemas) == 0 {
		return nil, nil
	}
	keys, stacks, err := c.layoutAfter(ctx, in)
	if err != nil {
		return nil, err
	}
	var violations []Violation
	for _, merge := range findMerges(keys, stacks) {
		// Find the document's last key that the input changes. Deleting an overlay changes the document too, so
		// look at its key in every layer (candidates), and not only at the keys that will exist (sources).
		changed := ""
		for _, key := range merge.candidates {
			if in.changes(key) {
				changed = key
			}
		}
		if changed == "" {
			continue
		}
		problem, err := c.checkSources(ctx, in, merge.sources)
		if err != nil {
			return nil, err
		}
		overlay := merge.sources[len(merge.sources)-1]
		violation := Violation{Key: changed, Message: fmt.Sprintf("with the overlay %q, %s", overlay, problem)}
		if problem != "" && !slices.Contains(violations, violation) {
			violations = append(violations, violation)
		}
	}
	return violations, nil
}

// layoutAfter returns the namespace's sorted keys and its stacks, as they would be after the input.
func (c *Checker) layoutAfter(ctx context.Context, in Input) ([]string, [][]string, error) {
	stacks, err := c.channelStacks(ctx)
	if err != nil {
		return nil, nil, err
	}
	stored, err := c.storedKeys(ctx)
	if err != nil {
		return nil, nil, err
	}
	untouched := slices.DeleteFunc(stored, in.changes)
	keys := slices.AppendSeq(untouched, maps.Keys(in.Parts))
	slices.Sort(keys)
	return keys, append(stacks, in.Stacks...), nil
}

// checkSources says how the merged keys break a schema of the first one, or returns "".
func (c *Checker) checkSources(ctx context.Context, in Input, keys []string) (string, error) {
	covering, err := c.SchemasOf(ctx, keys[0])
	if err != nil || len(covering) == 0 {
		return "", err
	}
	var schemas []*document.Schema
	for _, schema := range covering {
		schemas = append(schemas, schema.Schema)
	}
	var parts []document.Part
	for _, key := range keys {
		part, isWritten := in.Parts[key]
		if !isWritten {
			if part, err = c.storedPart(ctx, key); err != nil {
				return "", err
			}
		}
		parts = append(parts, part)
	}
	workspace := &document.Workspace{Schemas: func(string) []*document.Schema { return schemas }}
	merged, err := render(workspace, parts)
	if conflict, ok := errors.AsType[*document.RenderError](err); ok {
		err = conflict.WithoutNames()
	}
	switch {
	case err != nil:
		return fmt.Sprintf("key %q has no merged value for its schema: %v", keys[0], err), nil
	case merged.BreaksSchema:
		return merged.Warnings[0], nil
	}
	return "", nil
}

// render merges the values of one name as a node does.
func render(workspace *document.Workspace, parts []document.Part) (document.Result, error) {
	hasNoFields := func(part document.Part) bool { return document.FileFormat(part) == "" }
	// RenderFile merges structured files, such as YAML. Plain text is validated only in a render of whole
	// folders, so present each value as a folder with one key.
	if slices.ContainsFunc(parts, hasNoFields) {
		options := document.RenderOptions{Format: document.JSON, Prefix: folderOf(parts[0].Key)}
		for _, part := range parts[1:] {
			layer := document.Layer{Prefix: folderOf(part.Key), Parts: []document.Part{part}}
			options.Overlays = append(options.Overlays, layer)
		}
		return workspace.RenderKeys(parts[:1], options)
	}
	options := document.FileOptions{FeatureLevel: document.NewestCorrections}
	if merged, err := workspace.RenderFile(parts, options); err == nil {
		return merged, nil
	}
	options.Profile = "default" // A file with several documents merges only under a profile.
	return workspace.RenderFile(parts, options)
}

func folderOf(key string) string { return key[:strings.LastIndex(key, "/")+1] }
