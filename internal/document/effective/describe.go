package effective

import (
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/jsonpointer"
)

// This file determines, for a table of environments, what kind of value a name has, and which fields belong into one
// row.

// Description says what kind of value a name has.
type Description struct {
	// Format is the format that the name shows, such as yaml for app.yml. It is "" unless the name is a file name.
	Format document.Format `json:"format,omitempty"`
	// HasFields is set if a key of the name holds an object, so that a copy of that key may change several fields.
	HasFields bool `json:"hasFields,omitempty"`
}

// Describe takes the result of Sources. It merges nothing.
func (e *Environment) Describe(q Query, byLayer [][]document.Part) Description {
	d := Description{Format: document.FileFormat(document.Part{Key: q.Name})}
	for i, parts := range byLayer {
		for _, part := range parts {
			// The key db is a source of the name db/host too, but its fields belong to another row.
			isOwn := d.Format != "" || part.Key == e.Layers[i]+q.Name
			if isOwn && !d.HasFields {
				e.MergedBytes += min(len(part.Value), document.MaxSingleValueBytes)
				d.HasFields = e.Workspace.HasFields(part)
			}
		}
	}
	return d
}

// onePerSetting keeps the latest spelling of each setting, because a merge copies its value to the earlier ones. If
// another spelling has another value anyway, it stays, with its pointer as its name and setting.
func onePerSetting(fields []Field) (kept []Field) {
	latest := make(map[string]Field, len(fields))
	for _, field := range fields {
		if other, found := latest[field.Setting]; !found || other.precedence < field.precedence {
			latest[field.Setting] = field
		}
	}
	for _, field := range fields {
		switch other := latest[field.Setting]; {
		case field.Field == other.Field:
			kept = append(kept, field)
		case field.Value != other.Value:
			field.Name, field.Setting = field.Field, field.Field
			kept = append(kept, field)
		}
	}
	return kept
}

// dottedName joins the names of a JSON pointer with dots. With quotesDots, it quotes a name that has a dot itself.
func dottedName(pointer string, quotesDots bool) string {
	names := strings.Split(pointer, "/")[1:]
	for i, token := range names {
		names[i] = jsonpointer.Unescape(token)
		if quotesDots && strings.Contains(token, ".") {
			names[i] = strconv.Quote(names[i])
		}
	}
	return strings.Join(names, ".")
}
