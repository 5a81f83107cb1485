package layered

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/jsonpointer"
	"github.com/conclave-dev/conclave/internal/document/valuekind"
)

// This file has the field warnings. They find valid changes that may give readers an unexpected value: a field of
// another kind, a field that an overlay deletes by accident, an override that overrides nothing any more, an empty
// overlay, and a file that loses most of its fields. Such a change may be intended. So each is a warning, and only for
// the change that introduces it.

const (
	// fieldWarningsMax limits the fields that one rule names in one file.
	fieldWarningsMax = 5
	// memoMax limits the parsed documents that a Checker keeps of each sort, because a node doesn't count their memory.
	memoMax = 8
)

// Checker finds the field warnings of one change.
type Checker struct {
	Workspace *document.Workspace
	// Sources returns the values that some keys have before and after the change. It omits absent keys, and may return
	// nothing to skip them all.
	Sources func(keys []string) (before, after []document.Part)
	// Reported has the fields that have another finding. It may be nil.
	Reported map[FieldOfKey]bool
	// IsSensitive reports whether the names of a key's fields must stay hidden.
	IsSensitive func(key string) bool
	// Warn gets each warning, with its document. Documents that share a source may repeat a warning.
	Warn func(m Document, warning Warning)

	// settled has the overlay fields that checkOverrides has compared with the fields that they override. checkKinds
	// skips them.
	settled map[FieldOfKey]bool
	// kindChanges has the suspect fields of each replaced file. They are found while the file is parsed for its first
	// document, because a large change doesn't fit into the memos.
	kindChanges map[string][]fieldChange
	// These keep the parsed sources, because all overlays share their base.
	typed        memo[any]
	explained    memo[[]ExplainedField]
	needsProfile memo[bool]
}

// Warning is a field warning. It quotes no value.
type Warning struct {
	// Key is the source that has the field. The change may have written only another source of its document.
	Key string
	// Line is 0 if it is unknown, or if the warning concerns the whole file.
	Line int
	Text string
	// IsShrink is set if the file loses most of its fields.
	IsShrink bool
}

// fieldWarning is a warning about one field. Its text completes a sentence that starts with the field.
type fieldWarning struct{ field, text string }

// memo keeps the results that were used last, the newest first.
type memo[T any] []memoEntry[T]

type memoEntry[T any] struct {
	sources []document.Part
	profile string
	result  T
}

func (m *memo[T]) get(sources []document.Part, profile string, compute func() T) T {
	at := slices.IndexFunc(*m, func(e memoEntry[T]) bool {
		return e.profile == profile && slices.EqualFunc(e.sources, sources, IsSamePart)
	})
	entry := memoEntry[T]{sources: sources, profile: profile}
	if at < 0 {
		entry.result = compute()
	} else {
		entry = (*m)[at]
		*m = slices.Delete(*m, at, at+1)
	}
	*m = slices.Insert((*m)[:min(len(*m), memoMax-1)], 0, entry)
	return entry.result
}

// profileFor is Document.ProfileFor, but doesn't parse a source again.
func (c *Checker) profileFor(m Document, sources []document.Part) string {
	for i, source := range sources {
		if c.needsProfile.get(sources[i:i+1], "", func() bool { return c.Workspace.NeedsProfile(source) }) {
			return m.ProfileFor(sources)
		}
	}
	return ""
}

// warn passes on the warnings about fields of the last source. They name no reader, so that channels which share the
// source give equal warnings.
func (c *Checker) warn(m Document, sources []document.Part, warnings []fieldWarning) {
	source := sources[len(sources)-1]
	hidesNames := slices.ContainsFunc(sources, func(part document.Part) bool { return c.IsSensitive(part.Key) })
	for _, warning := range warnings[:min(len(warnings), fieldWarningsMax)] {
		name := fmt.Sprintf("field %.200s", warning.field)
		if hidesNames {
			name = "a field"
		}
		line := LineOf(c.Workspace, source, warning.field)
		c.Warn(m, Warning{Key: source.Key, Line: line, Text: name + " " + warning.text})
	}
	if more := len(warnings) - fieldWarningsMax; more > 0 {
		c.Warn(m, Warning{Key: source.Key, Text: fmt.Sprintf("%d more fields have such a warning", more)})
	}
}

// Check compares the layers of the documents that a change affects, and each key that it writes or deletes with its
// stored version. It stops if ctx ends, and returns that error.
func (c *Checker) Check(ctx context.Context, documents []Document, keys []string) error {
	c.settled = map[FieldOfKey]bool{}
	c.kindChanges = map[string][]fieldChange{}
	// Documents with the same base follow each other, so that it is parsed once.
	byBase := func(a, b Document) int { return strings.Compare(a.Candidates[0], b.Candidates[0]) }
	for _, m := range slices.SortedStableFunc(slices.Values(documents), byBase) {
		if err := ctx.Err(); err != nil {
			return err
		}
		c.checkDocument(m)
	}
	changedFiles := 0
	var replaced [][2]document.Part
	for _, key := range keys {
		before, after := c.Sources([]string{key})
		isReplaced := len(before) == 1 && len(after) == 1
		if isReplaced && IsSamePart(before[0], after[0]) {
			continue
		}
		if IsNamedFile(key) {
			changedFiles++
		}
		if isReplaced && !hasSameFields(before[0], after[0]) {
			replaced = append(replaced, [2]document.Part{before[0], after[0]})
		}
	}
	for _, versions := range replaced {
		if err := ctx.Err(); err != nil {
			return err
		}
		stored, file := versions[0], versions[1]
		alone := documentOf(file)
		c.checkKinds(alone, stored, file)
		// If other files change too, the fields have nearly always moved, as from the overlays into their base.
		if changedFiles == 1 && IsNamedFile(file.Key) {
			c.checkWipe(alone, stored, file)
		}
	}
	return nil
}

// checkDocument compares each overlay of a document with its earlier layers, before and after the change.
func (c *Checker) checkDocument(m Document) {
	before, after := c.Sources(m.Candidates)
	for i, source := range after {
		stored := slices.IndexFunc(before, func(part document.Part) bool { return part.Key == source.Key })
		if stored >= 0 && !hasSameFields(before[stored], source) {
			c.suspectChanges(before[stored], source)
		}
		// Both lists end with this source, except that oldSources is empty if the change creates the source.
		oldSources, newSources := before[:stored+1], after[:i+1]
		if i == 0 || slices.EqualFunc(oldSources, newSources, hasSameFields) {
			continue
		}
		if stored < 0 {
			c.checkNewOverlay(m, newSources)
		}
		c.checkOverrides(m, oldSources, newSources)
		c.checkOrphans(m, oldSources, newSources)
	}
}

// endsWithNamesake reports whether a render merges the last source with the first. A framework merges the others.
func endsWithNamesake(sources []document.Part) bool {
	return path.Base(sources[len(sources)-1].Key) == path.Base(sources[0].Key)
}

// checkNewOverlay warns if the last source is created without content, as by Helm's .Files.Get with a wrong path. A
// file that is named for its layer is often empty on purpose, because its framework needs one for each environment.
func (c *Checker) checkNewOverlay(m Document, sources []document.Part) {
	overlay := sources[len(sources)-1]
	switch {
	case !endsWithNamesake(sources):
	case document.IsEmptyFile(overlay):
		c.Warn(m, Warning{Key: overlay.Key,
			Text: "the file is new and empty, so it overrides nothing; " + document.EmptiedRemedy})
	case len(bytes.TrimSpace(overlay.Value)) == 0:
		c.Warn(m, Warning{Key: overlay.Key,
			Text: "the value is new and empty, so its readers lose the base's value; unless you meant that, check what produced the value"})
	}
}

// FieldOfKey identifies a field by its key and its JSON pointer.
type FieldOfKey struct{ Key, Pointer string }

// placeholder matches a text that a program, a template or SOPS replaces with a value of any kind.
var placeholder = regexp.MustCompile(`\$[{(]|\{\{|<%|%env\(|^ENC\[`)

// fieldChange is a field that a later value replaces, in a later layer or in a new version of its file.
type fieldChange struct {
	pointer  string
	old, new any
}

func (c fieldChange) replacesScalar() bool {
	kind := valuekind.Of(c.old)
	return kind != valuekind.Object && kind != valuekind.List
}

// changedFields lists the fields that two objects share, and that have another kind or a null in the later one. It
// sorts them by name, and doesn't look into lists, whose items may have moved.
func changedFields(earlier, later any) []fieldChange {
	changes := appendChangedFields(nil, earlier, later, "")
	slices.SortFunc(changes, func(a, b fieldChange) int {
		return slices.Compare(strings.Split(a.pointer, "/"), strings.Split(b.pointer, "/"))
	})
	return changes
}

func appendChangedFields(changes []fieldChange, earlier, later any, pointer string) []fieldChange {
	oldFields, _ := earlier.(map[string]any)
	newFields, _ := later.(map[string]any)
	for name, value := range newFields {
		old, isShared := oldFields[name]
		switch kind := valuekind.Of(value); {
		case !isShared:
		case kind != valuekind.Of(old) || value == nil:
			changes = append(changes, fieldChange{pointer: jsonpointer.Child(pointer, name), old: old, new: value})
		case kind == valuekind.Object:
			changes = appendChangedFields(changes, old, value, jsonpointer.Child(pointer, name))
		}
	}
	return changes
}

// isSuspect reports whether a change of kind is probably a mistake: a non-empty object becomes a list, a non-empty list
// becomes an object, either becomes a string or a number, or a boolean becomes a string. Other changes of kind are
// common, and nearly always intended.
func (c fieldChange) isSuspect() bool {
	kind := valuekind.Of(c.new)
	isPlain := (kind == valuekind.String && !isPlaceholderText(c.new)) || kind == valuekind.Number
	switch old := c.old.(type) {
	case map[string]any:
		return len(old) > 0 && (isPlain || kind == valuekind.List)
	case []any:
		return len(old) > 0 && (isPlain || kind == valuekind.Object)
	case bool:
		return isPlain && kind == valuekind.String
	}
	return false
}

// amount matches a whole number with an optional unit, such as "2" or "800m". A number means the same in its place.
// Above 15 digits, a reader may round the number.
var amount = regexp.MustCompile(`^(0|[1-9]\d{0,14})[a-zA-Z]{0,2}$`)

// losesQuotes reports whether a string becomes a number, as when the version "1.9" is edited to 1.10. It ignores an
// amount, and a number that reads as the string did.
func (c fieldChange) losesQuotes() bool {
	text, wasText := c.old.(string)
	if !wasText || valuekind.Of(c.new) != valuekind.Number || isPlaceholderText(text) || amount.MatchString(text) {
		return false
	}
	number, _ := strconv.ParseFloat(fmt.Sprint(c.new), 64) // A number out of range differs from the text.
	return strconv.FormatFloat(number, 'f', -1, 64) != text
}

func isPlaceholderText(value any) bool {
	text, _ := value.(string)
	return placeholder.MatchString(text)
}

// typedFields returns the merge of some sources as plain values. It returns nil if they can't be merged, or if one has
// a format whose values are all text.
func (c *Checker) typedFields(sources []document.Part, profile string) any {
	hasNoKinds := func(source document.Part) bool {
		format := document.FileFormat(source)
		return format != document.JSON && format != document.YAML && format != document.TOML
	}
	if len(sources) == 0 || slices.ContainsFunc(sources, hasNoKinds) {
		return nil
	}
	return c.typed.get(sources, profile, func() any { return c.Workspace.MergedValue(sources, profile) })
}

// overrides returns the changedFields of the last source over the earlier sources.
func (c *Checker) overrides(m Document, sources []document.Part) []fieldChange {
	return changedFields(c.splitFields(m, sources))
}

// splitFields returns the typedFields of the earlier sources, and of the last one.
func (c *Checker) splitFields(m Document, sources []document.Part) (earlier, last any) {
	if len(sources) < 2 {
		return nil, nil
	}
	at, profile := len(sources)-1, c.profileFor(m, sources)
	return c.typedFields(sources[:at], profile), c.typedFields(sources[at:], profile)
}

// checkOverrides warns of an overlay's fields that start to replace a field of another kind, or to delete one. It adds
// those fields to settled, and the ones that take the kind of the field that they override.
func (c *Checker) checkOverrides(m Document, before, after []document.Part) {
	overlay := after[len(after)-1]
	// suspectKinds has the kind of each overlay field that already looked like a mistake before the change. Such a
	// field gets no second warning for the same kind.
	suspectKinds := map[string]valuekind.Kind{}
	wasNull := map[string]bool{}
	for _, change := range c.overrides(m, before) {
		if change.isSuspect() {
			suspectKinds[change.pointer] = valuekind.Of(change.new)
		}
		wasNull[change.pointer] = change.new == nil
	}
	earlier, own := c.splitFields(m, after)
	for _, change := range c.kindChanges[overlay.Key] {
		overridden, kind := jsonpointer.ValueAt(earlier, change.pointer), valuekind.Of(change.new)
		if overridden != nil && valuekind.Of(overridden) == kind && kind != valuekind.Object {
			c.settled[FieldOfKey{overlay.Key, change.pointer}] = true
		}
	}
	var warnings []fieldWarning
	var nulls []fieldChange
	for _, change := range changedFields(earlier, own) {
		oldKind, newKind := valuekind.Of(change.old), valuekind.Of(change.new)
		if change.isSuspect() {
			c.settled[FieldOfKey{overlay.Key, change.pointer}] = true
		}
		isReported := c.Reported[FieldOfKey{overlay.Key, change.pointer}]
		switch {
		case isReported:
		case change.isSuspect() && suspectKinds[change.pointer] != newKind:
			warnings = append(warnings, fieldWarning{change.pointer,
				"is " + string(newKind) + ", but overrides " + string(oldKind) + "; check that its readers expect that"})
		case change.new == nil && change.old != nil && !wasNull[change.pointer] && endsWithNamesake(after):
			nulls = append(nulls, change)
		}
	}
	c.warn(m, after, warnings)
	c.checkNulls(m, after, nulls)
}

// checkNulls warns of those new nulls of the last source that may delete their field by accident. A bare "db:" gets a
// warning over any value. An explicit null gets one only over a scalar, where its author may expect readers to get
// null. Over an object or a list, an explicit null is the usual way to delete the field.
func (c *Checker) checkNulls(m Document, sources []document.Part, nulls []fieldChange) {
	if len(nulls) == 0 {
		return
	}
	isBare := map[string]bool{}
	for _, lost := range c.Workspace.LostFields(sources) {
		if lost.Key == sources[len(sources)-1].Key {
			isBare[lost.Pointer] = true
		}
	}
	// A framework's rules may keep a null.
	isDeleted := map[string]bool{}
	if slices.ContainsFunc(nulls, fieldChange.replacesScalar) {
		fields, _ := Explain(c.Workspace, sources, c.profileFor(m, sources))
		for _, field := range fields {
			isDeleted[field.Field] = field.Deleted
		}
	}

	var warnings []fieldWarning
	for _, null := range nulls {
		switch {
		case isBare[null.pointer]:
			warnings = append(warnings, fieldWarning{null.pointer,
				"has no value, so the merged file lacks it; give it a value, or write null to delete it on purpose"})
		case null.replacesScalar() && isDeleted[null.pointer]:
			warnings = append(warnings, fieldWarning{null.pointer,
				"is null, so the merged file lacks it; check that its readers don't need the field"})
		}
	}
	c.warn(m, sources, warnings)
}

// checkOrphans warns of the fields that the earlier sources lose, while the last source still overrides them. That
// happens when a field is renamed only in the base.
func (c *Checker) checkOrphans(m Document, before, after []document.Part) {
	if len(before) < 2 {
		return
	}
	oldEarlier, newEarlier := before[:len(before)-1], after[:len(after)-1]
	if slices.EqualFunc(oldEarlier, newEarlier, IsSamePart) {
		return
	}
	oldFields, newFields := c.fieldsOf(m, oldEarlier), c.fieldsOf(m, newEarlier)
	remaining := newFieldSet(newFields, exactSpelling)
	losesField := slices.ContainsFunc(oldFields, func(field ExplainedField) bool { return !remaining.Has(field.Field) })
	if !losesField || len(newFields) == 0 { // An emptied or broken base has its own finding.
		return
	}
	rule := spellingRuleOf(after[0].Key, c.fieldsOf(m, after))
	oldBase, newBase := newFieldSet(oldFields, rule), newFieldSet(newFields, rule)
	hasLeftBase := func(field string) bool { return oldBase.Has(field) && !newBase.Has(field) }
	overlay := after[len(after)-1].Key
	wasSet := map[string]bool{}
	for _, field := range c.fieldsOf(m, before) {
		wasSet[field.Field] = field.Key == overlay
	}
	var warnings []fieldWarning
	isReported := map[string]bool{}
	// Only values count. An overlay that adds its own fields to a section doesn't need the base's section.
	for _, field := range c.fieldsOf(m, after) {
		lost := field.Field
		if field.Key != overlay || !wasSet[lost] || !hasLeftBase(lost) {
			continue
		}
		// Name the outermost section that the base loses.
		for strings.HasPrefix(lost, "/") && ParentOf(lost) != "" && !newBase.Has(ParentOf(lost)) {
			lost = ParentOf(lost)
		}
		if !isReported[lost] {
			isReported[lost] = true
			warnings = append(warnings, fieldWarning{lost,
				"has left the base, so it overrides nothing; if it was renamed there, rename it here too"})
		}
	}
	c.warn(m, after, warnings)
}

// fieldsOf returns the fields of a merge, without the deleted ones.
func (c *Checker) fieldsOf(m Document, sources []document.Part) []ExplainedField {
	profile := c.profileFor(m, sources)
	return c.explained.get(sources, profile, func() []ExplainedField {
		fields, _ := Explain(c.Workspace, sources, profile)
		return slices.DeleteFunc(fields, func(field ExplainedField) bool { return field.Deleted })
	})
}

// documentOf returns the document that has only one file.
func documentOf(file document.Part) Document {
	return Document{Stack: Stack{Layers: []string{FolderOf(file.Key)}}, Candidates: []string{file.Key}}
}

// suspectChanges returns the fields whose kind differs from a file's stored version in a way that may be a mistake.
func (c *Checker) suspectChanges(stored, file document.Part) []fieldChange {
	changes, isKnown := c.kindChanges[file.Key]
	if !isKnown {
		for _, change := range c.overrides(documentOf(file), []document.Part{stored, file}) {
			if change.isSuspect() || change.losesQuotes() {
				changes = append(changes, change)
			}
		}
		c.kindChanges[file.Key] = changes
	}
	return changes
}

// checkKinds warns of the fields that have another kind than in a file's stored version, unless they are settled.
func (c *Checker) checkKinds(m Document, stored, file document.Part) {
	var warnings []fieldWarning
	for _, change := range c.suspectChanges(stored, file) {
		remedy := "check that its readers expect that"
		if change.losesQuotes() {
			remedy = "quote it, unless its readers expect a number"
		}
		field := FieldOfKey{file.Key, change.pointer}
		if !c.settled[field] && !c.Reported[field] {
			text := fmt.Sprintf("changes from %s to %s; %s", valuekind.Of(change.old), valuekind.Of(change.new), remedy)
			warnings = append(warnings, fieldWarning{change.pointer, text})
		}
	}
	c.warn(m, []document.Part{file}, warnings)
}

// checkWipe warns if a file loses at least two fields and most of them, as after a put that was meant as a patch. It
// counts the fields instead of comparing their names, so that a moved or renamed section is no loss.
func (c *Checker) checkWipe(m Document, stored, file document.Part) {
	before := len(c.fieldsOf(m, []document.Part{stored}))
	after := len(c.fieldsOf(m, []document.Part{file}))
	isWiped := before-after >= 2 && 2*after < before
	// A file that is blank or doesn't parse has no fields either, but has a warning of its own.
	hasOtherWarning := document.IsEmptyFile(file) || (after == 0 && document.HasFields(file))
	if isWiped && !hasOtherWarning {
		// The advice must suit every way to write, also a revert that removes the fields.
		text := fmt.Sprintf("the file shrinks from %d fields to %d; check that its readers don't need the other fields",
			before, after)
		c.Warn(m, Warning{Key: file.Key, IsShrink: true, Text: text})
	}
}
