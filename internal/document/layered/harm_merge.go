package layered

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/jsonpointer"
)

// Merge has the sources of one merged file, before and after a change.
type Merge struct {
	Before, After []document.Part
	// Layers are the layers after the change.
	Layers []string
	// IsPair is set if the program's framework merges the sources, instead of a render.
	IsPair bool
	// IsGuess is set if readers may merge further layers, or none.
	IsGuess bool
	// HidesBase is set if the first source must stay hidden from the writer, with the names of its fields.
	HidesBase bool
}

// IsChanged reports whether the change touches a source.
func (m Merge) IsChanged() bool { return !slices.EqualFunc(m.Before, m.After, IsSamePart) }

// SchemaKeys returns the keys whose schemas the merged file must satisfy. One is the first of several sources. The
// other is the file's key in the first layer, which needn't exist if hasOwnSchema is true for it. A schema of the whole
// first layer doesn't suffice, because an overlay may have files of its own, such as a secret.
func (m Merge) SchemaKeys(hasOwnSchema func(key string) bool) (keys []string) {
	if len(m.After) == 0 {
		return nil
	}
	first, stack := m.After[0].Key, Stack{Layers: m.Layers}
	if len(m.After) > 1 {
		keys = append(keys, first)
	}
	at := stack.LayerIndex(first)
	if at < 1 || m.IsGuess || m.IsPair || !IsNamedFile(first) || stack.hasNamedOverlay(first) {
		return keys
	}
	if absent := m.Layers[0] + first[len(m.Layers[at]):]; hasOwnSchema(absent) {
		keys = append(keys, absent)
	}
	return keys
}

// IsOwnSchema reports whether the schema of a prefix covers a key, but not the whole folder of that key.
func IsOwnSchema(prefix, key string) bool {
	return strings.HasPrefix(key, prefix) && len(prefix) > len(FolderOf(key))
}

// profileFor returns the Spring profiles under which some of the sources are merged.
func (m Merge) profileFor(sources []document.Part) string {
	return Document{Stack: Stack{Layers: m.Layers}, IsPair: m.IsPair}.ProfileFor(sources)
}

// add records a harm of a merged file. If the base is hidden, the harm names only the last source.
func (m Merge) add(f *HarmFinder, harm Harm, isNew bool) {
	if !isNew && f.OmitsMergeAdvice {
		return
	}
	harm.Sources = m.After
	if m.HidesBase {
		harm = Harm{Rule: harm.Rule, Key: m.After[len(m.After)-1].Key, Sources: m.After[1:],
			Text: "the file doesn't fit its base, so its readers would fail; for the details, ask somebody who may read the base"}
	}
	f.Add(harm, isNew)
}

// CheckMerge applies the rules for a merge that fails, or that loses a section or a list. With wantsJSON, it returns
// the value that the schemas of SchemaKeys must accept, or nil if there is none. Pass that to CheckSchemas.
func (f *HarmFinder) CheckMerge(m Merge, wantsJSON bool) []byte {
	isUnchecked := func(source document.Part) bool {
		// Without a channel, nothing says that anybody merges a template.
		return f.isBroken[source.Key] || document.IsEncrypted(source.Value) || (m.IsGuess && f.IsTemplate(source.Key))
	}
	isRendered := len(m.After) > 1 && !m.IsPair
	switch {
	case slices.ContainsFunc(m.After, isUnchecked), !isRendered && !wantsJSON:
		return nil
	case !isRendered: // The program may read what a render couldn't merge, so only the schemas judge it.
		return MergedJSON(f.Workspace, m.After, m.profileFor(m.After))
	}
	merged, mistake := f.merge(&f.after, m.After, wantsJSON)
	if mistake != nil {
		if f.hidesAny(m.After) {
			mistake = mistake.WithoutNames()
		}
		text := fmt.Sprintf("its merge with %q fails, so readers would get an error: %.400v", m.After[0].Key, mistake)
		m.add(f, Harm{Rule: remedy.RuleMerge, Key: m.After[len(m.After)-1].Key, Text: text}, f.wasReadable(m))
		return nil
	}
	fieldsBefore := sync.OnceValue(func() FieldSet {
		fields, _ := Explain(f.Workspace, m.Before, m.profileFor(m.Before))
		return newFieldSet(fields, exactSpelling)
	})
	for _, lost := range merged.Lost {
		if lost.Collection != "" && !m.HidesBase {
			had := fieldsBefore().HasSection
			if lost.Collection == "list" { // A list is a single field.
				had = fieldsBefore().Has
			}
			// A loss is new if readers had the collection, or if the whole file is new.
			f.addLostCollection(m, lost, len(m.Before) == 0 || had(lost.Pointer))
		}
	}
	return merged.JSON
}

// merge merges some sources. Values that aren't named like files are read in a render of their folders, where any value
// may replace another.
func (f *HarmFinder) merge(
	merger *document.Merger, sources []document.Part, wantsJSON bool,
) (document.Merged, *document.RenderError) {
	if !IsNamedFile(sources[0].Key) || slices.ContainsFunc(sources, IsPlainValue) {
		if !wantsJSON {
			return document.Merged{}, nil
		}
		return document.Merged{JSON: mergedKeyJSON(f.Workspace, sources)}, nil
	}
	merger.Workspace = f.Workspace
	merged, err := merger.Merge(sources, wantsJSON)
	return merged, causeOf[*document.RenderError](f, err)
}

// wasReadable reports whether the readers of a merge got no error before the change.
func (f *HarmFinder) wasReadable(m Merge) bool {
	if len(m.Before) < 2 && !m.IsGuess {
		return true // A single source is served without being parsed.
	}
	if len(m.Before) < 2 {
		// Nothing shows that anybody merges these files. So a new overlay counts only if its base could be merged.
		_, isMergeable := Explain(f.Workspace, m.Before, m.profileFor(m.Before))
		return isMergeable
	}
	_, mistake := f.merge(&f.before, m.Before, false /* wantsJSON */)
	return mistake == nil
}

// addLostCollection records that an overlay deletes a section or a list by accident.
func (f *HarmFinder) addLostCollection(m Merge, lost document.LostField, isNew bool) {
	harm := Harm{Rule: remedy.RuleLostSection, Key: lost.Key, Line: lost.Line}
	collection := "a " + lost.Collection
	if !f.hidesAny(m.After) {
		harm.Field = lost.Pointer
		collection = fmt.Sprintf("the %s %.200s", lost.Collection, lost.Pointer)
	}
	harm.Text = fmt.Sprintf("readers would lose %s: %s", collection, lost.Reason)
	m.add(f, harm, isNew)
}

// listIndex matches a step of a JSON pointer that may be the index of an item.
var listIndex = regexp.MustCompile(`/[0-9]+\b`)

// CheckSchemas applies the rule for a merged value that starts to break a schema of one of its SchemaKeys. violations
// are those of merged, which CheckMerge has returned. validate applies the same schemas to another JSON value.
func (f *HarmFinder) CheckSchemas(
	m Merge, schemaKey string, merged []byte, violations []document.Violation, validate func([]byte) []document.Violation,
) {
	if len(violations) == 0 {
		return
	}
	var old []document.Violation
	if before := f.valueBefore(m); before != nil {
		old = validate(before)
	}
	fields := sync.OnceValue(func() []ExplainedField {
		fields, _ := Explain(f.Workspace, m.After, m.profileFor(m.After))
		return fields
	})
	value := sync.OnceValue(func() any { return DecodeJSON(merged) })
	isExcused := func(v document.Violation) bool {
		return IsAtPlaceholder(value(), v) ||
			(m.IsGuess && onlyLacksField(v, fields())) ||
			(m.IsPair && dependsOnFramework(value(), v.InstancePointer, fields()))
	}
	added := AddedViolations(old, violations)
	for _, v := range violations {
		isNew := slices.Contains(added, v) && !isExcused(v)
		if isNew || !f.OmitsMergeAdvice {
			m.add(f, f.describeViolation(m.After, schemaKey, fields(), v), isNew)
		}
	}
}

// AddedViolations returns those violations of a value that an earlier value, with the violations old, certainly lacked.
func AddedViolations(old, violations []document.Violation) (added []document.Violation) {
	if len(old) >= document.MaxViolations { // The list may be incomplete.
		return nil
	}
	old = slices.Clone(old)
	for _, v := range violations {
		// An item keeps its violation if another one is inserted before it.
		at := slices.IndexFunc(old, func(o document.Violation) bool {
			return o.SchemaPointer == v.SchemaPointer &&
				listIndex.ReplaceAllString(o.InstancePointer, "") == listIndex.ReplaceAllString(v.InstancePointer, "")
		})
		if at >= 0 {
			old = slices.Delete(old, at, at+1)
		} else if v.Message != document.TooManySteps {
			added = append(added, v)
		}
	}
	return added
}

// IsAtPlaceholder reports whether a violation of a decoded value is at a text such as ${POOL:9}. The program replaces
// that text, so only the program knows the field's kind.
func IsAtPlaceholder(value any, v document.Violation) bool {
	return isPlaceholderText(jsonpointer.ValueAt(value, v.InstancePointer))
}

// valueBefore returns the JSON that readers got before a change, or nil.
func (f *HarmFinder) valueBefore(m Merge) []byte {
	if len(m.Before) < 2 || m.IsPair {
		return MergedJSON(f.Workspace, m.Before, m.profileFor(m.Before))
	}
	merged, _ := f.merge(&f.before, m.Before, true /* wantsJSON */)
	return merged.JSON
}

// onlyLacksField reports whether a violation is about a field that no source sets or deletes. A further layer may add
// it.
func onlyLacksField(v document.Violation, fields []ExplainedField) bool {
	isDeletedHere := func(field ExplainedField) bool { return field.Deleted && IsWithin(field.Field, v.InstancePointer) }
	return v.LacksField() && !slices.ContainsFunc(fields, isDeletedHere)
}

// describeViolation returns a violation of a merged file as a harm of the source that causes it. fields explains the
// merge.
func (f *HarmFinder) describeViolation(
	sources []document.Part, schemaKey string, fields []ExplainedField, v document.Violation,
) Harm {
	source := sourceOf(sources, fields, v.InstancePointer)
	harm := Harm{Rule: remedy.RuleSchema, Key: source.Key, Line: LineOf(f.Workspace, source, v.InstancePointer)}
	advice := "correct the overlay"
	// A null helps only if an object has too much, because it keeps earlier fields next to the overlay's.
	setters := map[string]bool{}
	for _, field := range fields {
		if !field.Deleted && IsWithin(field.Field, v.InstancePointer) {
			setters[field.Key] = true
		}
	}
	if len(setters) > 1 && endsWithNamesake(sources) && !v.HasTooLittle() {
		advice += ", or set the field that it replaces to null"
	}
	if schemaKey != sources[0].Key {
		advice = "that key doesn't exist, so write it, correct the overlay, or delete the schema"
	}
	// A violation without a SchemaPointer comes from a node, which has masked the names if schemaKey is sensitive.
	if isMasked := v.SchemaPointer == "" && f.IsSensitive(schemaKey); f.hidesAny(sources) && !isMasked {
		v = v.WithoutNames()
	}
	harm.Field = v.InstancePointer
	harm.Text = fmt.Sprintf("with the overlay %q, key %q breaks its schema after the merge: %s %s; %s",
		sources[len(sources)-1].Key, schemaKey, cmp.Or(v.InstancePointer, "the value"), v.Message, advice)
	return harm
}
