package document

import (
	"cmp"
	"slices"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
	"github.com/conclave-dev/conclave/internal/document/jsonpointer"
)

// This file answers the questions that a check asks about a merge before its sources are written. A render's
// warnings can't, because they are text, and name only the first line for each cause.

// LostField is a field that a merge deletes or replaces, probably by accident. For example, "db:" remains in an
// overlay when the lines below it are commented out, and deletes the whole section.
type LostField struct {
	// Key and Line locate the field in the later source.
	Key  string
	Line int
	// Pointer is the field's JSON pointer.
	Pointer string
	// Reason is the cause and its remedy. It quotes nothing from the sources.
	Reason string
	// Collection is "section" or "list" if an earlier source has a non-empty object or list there, and otherwise "".
	Collection string
}

// DefaultProfile is the profile that Spring uses if no profile is active.
const DefaultProfile = "default"

// Merger merges files as RenderFile does, but doesn't encode the result unless that could fail. It parses a first
// source once for all consecutive merges that share it.
type Merger struct {
	Workspace *Workspace

	// base serves a Workspace that keeps no files itself.
	base tree.Cache
}

// Merged is the result of a Merger.
type Merged struct {
	Lost []LostField
	// JSON is the value that a render would validate. It is nil unless it was asked for, and JSON can represent it.
	JSON []byte
}

// Merge merges two or more sources, which all have a format. It uses DefaultProfile if a source needs a Spring profile.
// It returns the errors of RenderFile.
func (m *Merger) Merge(sources []Part, wantsJSON bool) (Merged, error) {
	f, root, err := m.merge(sources, "")
	if err != nil && slices.ContainsFunc(f.Documents, tree.IsConditional) {
		f, root, err = m.merge(sources, DefaultProfile)
	}
	if err != nil {
		return Merged{}, err
	}
	merged := Merged{Lost: f.lostFields()}
	if wantsJSON && root != nil {
		merged.JSON, err = m.Workspace.asJSON(root)
	}
	return merged, err
}

// CheckBase is Workspace.CheckWrite for the first source of the next merge, which then needn't parse it again.
func (m *Merger) CheckBase(base Part) error {
	w := m.Workspace
	ownTrees := w.trees
	defer func() { w.trees = ownTrees }()
	w.trees = cmp.Or(ownTrees, &m.base)
	return w.CheckWrite(base)
}

// merge merges the sources under a profile. The root is nil for formats whose fields are lines.
func (m *Merger) merge(sources []Part, profile string) (f *fileMerge, root *tree.Node, err error) {
	format := docmodel.FormatOf(sources[0])
	f = m.Workspace.newLossRecorder(FileOptions{Format: format, Profile: profile})
	if docmodel.IsFlat(format) {
		_, err = f.render(sources)
		return f, nil, err
	}
	if err := m.parseBase(f, &sources[0]); err != nil {
		return f, nil, err
	}
	for i := range sources[1:] {
		if err := f.parseForRender(&sources[1+i]); err != nil {
			return f, nil, err
		}
	}
	f.chooseConditionRules()
	if root, err = f.mergeForFramework(&sources[0]); err != nil {
		return f, nil, err
	}
	return f, root, root.Measure(format, new(docmodel.Size), 0)
}

// parseBase is parseForRender for the first source, which it keeps.
func (m *Merger) parseBase(f *fileMerge, base *Part) error {
	trees := cmp.Or(m.Workspace.trees, &m.base)
	return asRenderError(base, trees.Parse(&f.Forest, m.Workspace, base, f.splitsAt))
}

// newLossRecorder returns a fileMerge that records its lost fields, and validates nothing.
func (w *Workspace) newLossRecorder(options FileOptions) *fileMerge {
	f := w.newFileParser()
	f.options = options
	f.validator = &mergeValidator{workspace: new(Workspace), warnings: f.warnings}
	f.losses = map[*tree.Node]LostField{}
	f.skipsEncoding = true
	return f
}

// LostFields returns the fields that RenderFile loses without a profile, or nil if it fails.
func (w *Workspace) LostFields(sources []Part) []LostField {
	if len(sources) == 0 {
		return nil
	}
	f := w.newLossRecorder(FileOptions{})
	if _, err := f.render(sources); err != nil {
		return nil
	}
	return f.lostFields()
}

// recordLoss notes that a field of a later source removes the earlier value old, which may be nil.
func (f *fileMerge) recordLoss(field, old *tree.Node, reason string) {
	if f.losses == nil {
		return
	}
	loss := LostField{Reason: reason}
	switch {
	case old == nil, old.From.Source == field.From.Source:
	case old.Kind == tree.KindObject && !old.IsEmpty():
		loss.Collection = "section"
	case old.Kind == tree.KindList && len(old.Children) > 0:
		loss.Collection = "list"
	}
	f.losses[field] = loss
}

// lostFields returns the recorded losses, in the order of the sources.
func (f *fileMerge) lostFields() (lost []LostField) {
	if len(f.losses) == 0 {
		return nil
	}
	for _, doc := range f.Documents {
		lost = f.appendLosses(lost, doc.Root, "")
	}
	return lost
}

// appendLosses appends the recorded losses among the fields under parent, which has the given JSON pointer.
func (f *fileMerge) appendLosses(lost []LostField, parent *tree.Node, pointer string) []LostField {
	if parent.Kind != tree.KindObject {
		return lost
	}
	for _, field := range parent.Children {
		fieldPointer := jsonpointer.Child(pointer, field.Name)
		if loss, isLost := f.losses[field]; isLost {
			loss.Key, loss.Line, loss.Pointer = field.From.Source.Key, int(field.Line), fieldPointer
			lost = append(lost, loss)
		}
		lost = f.appendLosses(lost, field, fieldPointer)
	}
	return lost
}

// NeedsProfile reports whether a file has a document that depends on a Spring profile.
func (w *Workspace) NeedsProfile(source Part) bool {
	if !docmodel.HasProfiles(docmodel.FormatOf(source)) {
		return false
	}
	f := w.newFileParser()
	if err := f.parse(&source); err != nil {
		return false
	}
	f.chooseConditionRules()
	return slices.ContainsFunc(f.Documents, tree.IsConditional)
}
