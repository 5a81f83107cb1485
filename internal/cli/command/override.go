package command

import (
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/format/filepatch"
	"github.com/conclave-dev/conclave/internal/format/layered"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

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
// overlay of that environment overrides a changed field.
func FindOverride(env *Env, name string, before []document.Part, after *layered.Environment) *Override {
	pair := after.PairOf(name)
	if len(pair.Names) == 1 || pair.Names[0] != name {
		return nil
	}
	comparer := filepatch.Comparer{Profile: pair.Profile}
	alone := after.Sources(after.Layers, name)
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
	isSensitive := func(part document.Part) bool { return env.Hides(part.Key) }
	if slices.ContainsFunc(pair.Keys, env.Hides) || slices.ContainsFunc(before, isSensitive) {
		fields = nil
	}
	overlays := after.Sources(after.Layers, pair.Names[1:]...)
	return &Override{Key: overlays[len(overlays)-1].Key, Fields: fields}
}
