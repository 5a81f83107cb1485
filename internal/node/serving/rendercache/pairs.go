package rendercache

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A tree delivers base/application.yaml and prod/application-prod.yaml unmerged, and the program's framework merges
// this pair. This file warns if that merge violates the base's schema. It never sets Document.BreaksSchema, which would
// withdraw a rollout, because the framework may accept the pair: .NET reads "8080" as a number and ignores the case of
// names, and Spring Boot resolves ${PORT:8080}. The files may also be unrelated, and only look like a pair.

const (
	// maxValidatedPairs limits the pairs with a schema that one tree validates.
	maxValidatedPairs = 100
	// maxValidatedPairBytes limits the total size of their sources.
	maxValidatedPairBytes = 128 << 10
	// notChecked is part of the warning of a merge that wasn't validated, here and in package document.
	notChecked = "was not checked against its schema after the merge"
)

// KeysOf returns the sorted keys of some folders. It fails if they have more than limit.
func KeysOf(view *config.View, namespace string, folders []string, revision uint64, limit int) ([]string, error) {
	var keys []string
	for _, folder := range folders {
		entries, err := view.Scan(namespace, folder, revision)
		if err != nil {
			return nil, err
		}
		for entry := range entries {
			if len(keys) == limit {
				return nil, problem.ReplyTooLarge.Because("the layers hold more than %d keys; name narrower folders", limit)
			}
			keys = append(keys, entry.Key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys), nil
}

// Folders returns the layers, each with a final slash.
func (k Key) Folders() (folders []string) {
	for prefix := range strings.SplitSeq(k.Layers, LayerSeparator) {
		folders = append(folders, asFolder(prefix))
	}
	return folders
}

// mergedPair is a pair whose base has a schema.
type mergedPair struct {
	sources []document.Part
	profile string
	schemas []*document.Schema
	// value is the merge, as JSON.
	value []byte
}

// validatePairs returns a warning for the first pair of a tree that violates a schema, or else for a pair that it
// couldn't check. The warning names only fields that the schema declares. The only error is ErrAbandoned, because a
// tree is complete without this check.
func (doc *Document) validatePairs(w *document.Workspace, layers []document.Layer) (warning string, _ error) {
	if doc.key.Format != document.Tree || w.Schemas == nil {
		return "", nil
	}
	pairs := doc.pairsWithSchema(w.Schemas, layers)
	if len(pairs) == 0 {
		return "", nil
	}
	// Merges and validations don't report why they failed, so keep the error of their reservation.
	var reserveErr error
	warning = pairsWarning(func(size int64) (func(), error) {
		if reserveErr != nil {
			return nil, reserveErr
		}
		var release func()
		release, reserveErr = w.Reserve(size)
		return release, reserveErr
	}, pairs)
	switch {
	case errors.Is(reserveErr, ErrAbandoned):
		return "", reserveErr
	case reserveErr != nil:
		return fmt.Sprintf("key %+.100q %s, because the node lacked memory; validate it with the command check",
			pairs[0].sources[0].Key, notChecked), nil
	}
	return warning, nil
}

// pairsWithSchema returns the pairs to validate, not yet merged. A pair with an encrypted source is left out, because
// the program reads other values than the stored ones.
func (doc *Document) pairsWithSchema(schemasOf document.SchemasOf, layers []document.Layer) (pairs []mergedPair) {
	values := map[string]document.Part{}
	var keys []string
	for _, layer := range layers {
		for _, part := range layer.Parts {
			values[part.Key] = part
			keys = append(keys, part.Key)
		}
	}
	slices.Sort(keys)
	isEncrypted := func(key string) bool { return document.IsEncrypted(values[key].Value) }
	for _, found := range layered.Pairs(doc.key.Folders(), keys) {
		pair := mergedPair{profile: cmp.Or(doc.key.Profile, found.Profile), schemas: schemasOf(found.Keys[0])}
		if len(pair.schemas) == 0 || slices.ContainsFunc(found.Keys, isEncrypted) {
			continue
		}
		for _, key := range found.Keys {
			pair.sources = append(pair.sources, values[key])
		}
		pairs = append(pairs, pair)
	}
	return pairs
}

// pairsWarning merges and validates the pairs that fit the limits. A pair that can't be merged gets no warning, because
// its framework may still read it.
func pairsWarning(reserve document.Reserve, pairs []mergedPair) string {
	w := &document.Workspace{Reserve: reserve}
	uncheckedWarning := func(pair mergedPair) string {
		return fmt.Sprintf("key %+.100q %s, because the tree's pairs are too many, too large or too complex; validate it with the command check",
			pair.sources[0].Key, notChecked)
	}
	var merged []mergedPair
	warning, room := "", maxValidatedPairBytes
	for i, pair := range pairs {
		size := 0
		for _, source := range pair.sources {
			size += len(source.Value)
		}
		if i >= maxValidatedPairs || size > room {
			warning = cmp.Or(warning, uncheckedWarning(pair))
			continue
		}
		room -= size
		pair.value = layered.MergedJSON(w, pair.sources, pair.profile)
		if pair.value != nil {
			merged = append(merged, pair)
		}
	}
	if len(merged) == 0 {
		return warning
	}
	isViolated, isComplete := validateTogether(reserve, merged)
	if !isComplete {
		return uncheckedWarning(merged[len(merged)-1])
	}
	if !isViolated {
		return warning
	}
	// This repeats validations that have just fit into one budget of steps.
	for _, pair := range merged {
		if violation := pair.firstViolation(w); violation != nil {
			return fmt.Sprintf("key %+.100q breaks its schema after the merge with %+.100q at %+.100q; correct the overlay, unless your framework accepts it",
				pair.sources[0].Key, pair.sources[len(pair.sources)-1].Key, violation.WithoutNames().InstancePointer)
		}
	}
	return warning
}

// validateTogether validates the merges as the files of one tree, because only a render shares one budget of steps
// among its validations. isComplete is false if that budget ran out.
func validateTogether(reserve document.Reserve, pairs []mergedPair) (isViolated, isComplete bool) {
	base, overlay := document.Layer{Prefix: "merged/"}, document.Layer{Prefix: "unchanged/"}
	schemas := map[string][]*document.Schema{}
	for i, pair := range pairs {
		// A render validates only a file with an overlay, so add one that changes nothing.
		unchanging := pair.value
		if bytes.HasPrefix(pair.value, []byte("{")) {
			unchanging = []byte("{}")
		}
		name := fmt.Sprintf("%03d.json", i)
		base.Parts = append(base.Parts, document.Part{Key: base.Prefix + name, Value: pair.value})
		overlay.Parts = append(overlay.Parts, document.Part{Key: overlay.Prefix + name, Value: unchanging})
		schemas[base.Prefix+name] = pair.schemas
	}
	w := &document.Workspace{Reserve: reserve, Schemas: func(key string) []*document.Schema { return schemas[key] }}
	result, err := w.RenderTree([]document.Layer{base, overlay}, document.FileOptions{Format: document.Tree})
	ranOut := slices.ContainsFunc(result.Warnings, func(warning string) bool {
		return strings.Contains(warning, notChecked)
	})
	return result.BreaksSchema, err == nil && !ranOut
}

// firstViolation returns the first violation that concerns neither a list nor a null, or nil.
func (p mergedPair) firstViolation(w *document.Workspace) *document.Violation {
	for _, schema := range p.schemas {
		err := w.Validate(schema, p.value, document.JSON.MediaType())
		failure, isViolated := errors.AsType[*document.SchemaError](err)
		if !isViolated {
			continue
		}
		fields, _ := layered.Explain(w, p.sources, p.profile)
		for _, violation := range failure.Violations {
			if !layered.DependsOnFramework(p.value, violation.InstancePointer, fields) {
				return &violation
			}
		}
	}
	return nil
}
