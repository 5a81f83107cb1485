package document

import (
	"iter"
	"slices"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
	"github.com/conclave-dev/conclave/internal/document/yamlscalar"
)

// This file answers questions about a merged file without encoding it.

// ExplainedField is a scalar, list, empty object or deletion in a merged file, with the key that set it.
type ExplainedField struct {
	// Field is a JSON pointer, or the whole name in a format without sections, such as properties.
	Field, Key string
	Deleted    bool
}

// ExplainFile returns the fields that RenderFile lists with the option Explain, or its error.
func (w *Workspace) ExplainFile(sources []Part, profile string) ([]ExplainedField, error) {
	f := w.newFileMerge(FileOptions{Explain: true, Profile: profile})
	f.skipsEncoding = true
	_, err := f.checkAndRender(sources)
	return f.explained, err
}

// explain returns the encoded explanation. With skipsEncoding, it sets f.explained instead.
func (f *fileMerge) explain(fields iter.Seq[explainedField]) ([]byte, error) {
	if !f.skipsEncoding {
		return f.workspace.explain(fields)
	}
	size, err := measureFields(fields)
	if err != nil {
		return nil, err
	}
	return nil, f.workspace.Run(size.TextBytes+size.Events*docmodel.ItemBytes, func() error {
		f.explained = make([]ExplainedField, 0, size.Events)
		for field := range fields {
			f.explained = append(f.explained, ExplainedField{Field: field.Field, Key: field.Key, Deleted: field.Deleted})
		}
		return nil
	})
}

// FileWarnings returns the warnings of RenderFile without options, or its error.
func (w *Workspace) FileWarnings(sources []Part) ([]Warning, error) {
	f := w.newFileMerge(FileOptions{})
	f.skipsEncoding = true
	if _, err := f.checkAndRender(sources); err != nil {
		return nil, err
	}
	return *f.warnings, nil
}

// IsUnambiguousYAML reports whether a file is YAML without an unquoted value that parsers read differently, such as no
// or 0755.
func (w *Workspace) IsUnambiguousYAML(file Part) bool {
	f := w.newFileParser()
	if docmodel.FormatOf(file) != YAML || f.parse(&file) != nil {
		return false
	}
	return !slices.ContainsFunc(f.Documents, func(doc *tree.Document) bool { return hasAmbiguousScalar(doc.Root) })
}

func hasAmbiguousScalar(n *tree.Node) bool {
	return (n.Style == 0 && yamlscalar.IsAmbiguous(n.Spelling)) || slices.ContainsFunc(n.Children, hasAmbiguousScalar)
}
