package command

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/filepatch"
	"github.com/conclave-dev/conclave/pkg/client"
)

// MergedDifference is the difference of one merged value between two environments.
type MergedDifference struct {
	// Key is relative to the layers.
	Key string `json:"key"`
	// Change is created, deleted or modified.
	Change string                      `json:"change"`
	Fields []filepatch.FieldDifference `json:"fields,omitempty"`
	// Before and After replace Fields for a value that has no fields.
	Before *client.Entry `json:"before,omitempty"`
	After  *client.Entry `json:"after,omitempty"`
	// MergeError says why a side can't be merged. Sources then replaces Fields, with the layers' keys that differ.
	MergeError string              `json:"mergeError,omitempty"`
	Sources    []client.Difference `json:"sources,omitempty"`
	// Hidden replaces the fields and values if a source is sensitive.
	Hidden bool `json:"hidden,omitempty"`
}

// CompareMerged returns the result of a comparison, without fields and values if a source is sensitive.
func CompareMerged(
	env *Env, comparer *filepatch.Comparer, name string, from, to []document.Part,
) (*MergedDifference, error) {
	found, err := comparer.Compare(from, to)
	if found == nil {
		return nil, err
	}
	difference := newMergedDifference(env, name, from, to)
	if !difference.Hidden {
		difference.Fields = found.Fields
		difference.Before, difference.After = entryOf(found.Before), entryOf(found.After)
	}
	return difference, nil
}

// CompareSources compares the sources of a file that can't be merged, layer by layer. cause is the merge's error.
func CompareSources(env *Env, name string, from, to []document.Part, cause error) *MergedDifference {
	difference := newMergedDifference(env, name, from, to)
	difference.MergeError = strings.ReplaceAll(cause.Error(), "\n", "; ")
	entryAt := func(sources []document.Part, i int) *client.Entry {
		if i >= len(sources) {
			return nil
		}
		return entryOf(&sources[i])
	}
	for i := 0; i < max(len(from), len(to)) && !difference.Hidden; i++ {
		before, after := entryAt(from, i), entryAt(to, i)
		if before != nil && after != nil && filepatch.EqualContent(from[i], to[i]) {
			continue
		}
		source := client.Difference{Key: cmp.Or(after, before).Key, Before: before, After: after}
		difference.Sources = append(difference.Sources, source)
	}
	return difference
}

// newMergedDifference returns a difference without fields and values.
func newMergedDifference(env *Env, name string, from, to []document.Part) *MergedDifference {
	isHidden := slices.ContainsFunc(slices.Concat(from, to), func(p document.Part) bool { return env.Hides(p.Key) })
	difference := &MergedDifference{Key: name, Change: "modified", Hidden: isHidden}
	switch {
	case len(from) == 0:
		difference.Change = "created"
	case len(to) == 0:
		difference.Change = "deleted"
	}
	return difference
}

func entryOf(file *document.Part) *client.Entry {
	if file == nil {
		return nil
	}
	return &client.Entry{Key: file.Key, Type: file.MediaType, Value: file.Value}
}

// PrintMerged prints one merged value's difference.
func (p *DiffPrinter) PrintMerged(d *MergedDifference) error {
	if d.Before != nil || d.After != nil {
		return p.Print(&client.Difference{Key: d.Key, Before: d.Before, After: d.After})
	}
	p.line(bold, "%s %s", d.Change, d.Key)
	if d.MergeError != "" {
		p.line(plain, "  can't be merged: %s", d.MergeError)
	}
	if d.Hidden {
		p.line(plain, "  hidden; --reveal shows it")
	}
	for _, source := range d.Sources {
		if err := p.Print(&source); err != nil {
			return err
		}
	}
	for _, field := range d.Fields {
		if err := p.printField(field); err != nil {
			return err
		}
	}
	return nil
}

func (p *DiffPrinter) printField(field filepatch.FieldDifference) error {
	label := field.Field
	if field.Item != "" {
		label += " (" + field.Item + ")"
	}
	if field.Note != "" {
		p.line(cyan, "~ %s", strings.TrimPrefix(label+": ", ": ")+field.Note)
		return nil
	}
	before := cmp.Or(field.BeforeText, string(field.Before))
	after := cmp.Or(field.AfterText, string(field.After))
	oldText, nextText := multilineText(before), multilineText(after)
	if oldText != "" && nextText != "" && oldText != nextText {
		p.line(cyan, "~ %s:", label)
		return p.printText(oldText, nextText)
	}
	if before != "" {
		p.line(red, "- %s: %s", label, before)
	}
	if after != "" {
		p.line(green, "+ %s: %s", label, after)
	}
	if before != "" && after != "" {
		p.printDetails(before+"\n", after+"\n")
	}
	return nil
}

// multilineText returns the content of a JSON string that has several lines, such as a script, or else "".
func multilineText(value string) string {
	var text string
	if json.Unmarshal([]byte(value), &text) != nil || !strings.Contains(strings.TrimSuffix(text, "\n"), "\n") {
		return ""
	}
	return text
}
