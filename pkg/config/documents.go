package config

import "github.com/conclave-dev/conclave/internal/document"

// This file connects the store to package document, which parses, validates, patches and renders values. A
// render combines many keys into one file.

// MaxRenderBytes limits a render.
const MaxRenderBytes = document.MaxRenderBytes

type (
	// RenderFormat is an output format of a render.
	RenderFormat = document.Format
	// RenderError names the keys that can't be rendered.
	RenderError = document.RenderError
	// Schema is a compiled JSON Schema.
	Schema = document.Schema
	// SchemaError says why a value doesn't satisfy a schema.
	SchemaError = document.SchemaError
	// Violation is one finding of a SchemaError.
	Violation = document.Violation
	// Summary describes a change of a value in a few words.
	Summary = document.Summary
	// Reserve reserves memory for work on a document.
	Reserve = document.Reserve
)

// MergePatch applies a merge patch within the store's MemoryOptions.
func (s *Store) MergePatch(value []byte, mediaType string, patch []byte) ([]byte, error) {
	return s.Workspace().MergePatch(value, mediaType, patch)
}

// Workspace returns a workspace within the store's MemoryOptions.
func (s *Store) Workspace() *document.Workspace {
	return &document.Workspace{Reserve: s.memory.Reserve}
}

// LayerOf returns the entries under a prefix as a layer of a document.
func LayerOf(prefix string, entries []Reference) document.Layer {
	parts := make([]document.Part, len(entries))
	for i, r := range entries {
		parts[i] = partOf(r.Entry())
	}
	return document.Layer{Prefix: prefix, Parts: parts}
}

func partOf(e *Entry) document.Part {
	return document.Part{Key: e.Key, MediaType: e.MediaType, Value: e.Value, Revision: e.ModRevision, Author: e.Author}
}

// emptyVersionsMax limits the versions that HadFields visits.
const emptyVersionsMax = 100

// HadFields reports whether a key had fields in its last version up to a revision that
// was neither empty nor deleted. It is false once history has lost that version.
func (v *View) HadFields(namespace, key string, revision uint64) bool {
	// A view of a release has no history, so ask the view that it was made from.
	if v.fullView != nil {
		return v.fullView.HadFields(namespace, key, revision)
	}
	visited := 0
	for entry := range v.History(namespace, key, revision) {
		if !entry.Deleted() && !document.IsEmptyFile(partOf(entry)) {
			return document.HasFields(partOf(entry))
		}
		visited++
		if visited == emptyVersionsMax {
			break
		}
	}
	return false
}
