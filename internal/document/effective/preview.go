package effective

import (
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/filepatch"
	"github.com/conclave-dev/conclave/internal/document/layered"
)

// Preview compares two states of an environment, such as a channel's stable release and the candidate of a rollout.
type Preview struct {
	Before, After *layered.Environment
	// Comparer keeps the parsed files, which the comparisons with other channels need again.
	Comparer filepatch.Comparer
}

// Names returns the sorted names of the files that either state has.
func (p *Preview) Names() []string {
	names := slices.Concat(p.Before.Names(), p.After.Names())
	slices.Sort(names)
	return slices.Compact(names)
}

// Sources returns a file's values in the layers of each state.
func (p *Preview) Sources(name string) (before, after []document.Part) {
	return sourcesOf(p.Before, name), sourcesOf(p.After, name)
}

func sourcesOf(e *layered.Environment, name string) []document.Part { return e.Sources(e.Layers, name) }

// Override names the changed fields of a file that an overlay which is named for its layer overrides. A diff marks
// those fields, and doesn't omit them: a reader of only the base's name gets them, and .NET merges a list by index.
type Override struct {
	// Key is the overlay.
	Key string `json:"key"`
	// Fields are JSON pointers. The list is empty if a source is sensitive.
	Fields []string `json:"fields,omitempty"`
}

func (o *Override) String() string {
	text := "overridden if the program also reads " + o.Key
	if len(o.Fields) == 0 {
		return "partly " + text
	}
	return text + ": " + strings.Join(o.Fields, ", ")
}

// FindOverride compares the earlier sources of a file with those in an environment. It returns nil unless a paired
// overlay of that environment overrides a changed field. hides reports whether a key's fields must stay unnamed, and w
// is as in filepatch.Comparer.
func FindOverride(
	w *document.Workspace, name string, before []document.Part, after *layered.Environment, hides func(key string) bool,
) *Override {
	pair := after.PairOf(name)
	if len(pair.Names) == 1 || pair.Names[0] != name {
		return nil
	}
	comparer := filepatch.Comparer{Profile: pair.Profile, Workspace: w}
	alone := sourcesOf(after, name)
	overridden := comparer.DifferingFields(alone, after.Sources(after.Layers, pair.Names...))
	if slices.Contains(overridden, "") {
		return nil // The pair can't be merged.
	}
	fields := slices.DeleteFunc(comparer.DifferingFields(before, alone), func(field string) bool {
		return field == "" || !overridden.Overlaps(field)
	})
	if len(fields) == 0 {
		return nil
	}
	isSensitive := func(part document.Part) bool { return hides(part.Key) }
	if slices.ContainsFunc(pair.Keys, hides) || slices.ContainsFunc(before, isSensitive) {
		fields = nil
	}
	overlays := after.Sources(after.Layers, pair.Names[1:]...)
	return &Override{Key: overlays[len(overlays)-1].Key, Fields: fields}
}
