package command

import (
	"encoding/json"

	"github.com/conclave-dev/conclave/pkg/client"
)

// MergedDifference is the difference of one merged value between two environments.
type MergedDifference struct {
	// Key is relative to the layers.
	Key string `json:"key"`
	// Change is created, deleted or modified.
	Change string            `json:"change"`
	Fields []FieldDifference `json:"fields,omitempty"`
	// Before and After replace Fields for a value that has no fields.
	Before *client.Entry `json:"before,omitempty"`
	After  *client.Entry `json:"after,omitempty"`
	// Hidden replaces the fields and values if a source is sensitive.
	Hidden bool `json:"hidden,omitempty"`
}

// FieldDifference is a field that differs. A side is nil if it lacks the field.
type FieldDifference struct {
	// Field is a JSON pointer.
	Field  string          `json:"field"`
	Before json.RawMessage `json:"before,omitempty"`
	After  json.RawMessage `json:"after,omitempty"`
}

// PrintMerged prints one merged value's difference.
func (p *DiffPrinter) PrintMerged(d *MergedDifference) error {
	if d.Before != nil || d.After != nil {
		return p.Print(&client.Difference{Key: d.Key, Before: d.Before, After: d.After})
	}
	p.line(bold, "%s %s", d.Change, d.Key)
	if d.Hidden {
		p.line(plain, "  hidden; --reveal shows it")
	}
	for _, field := range d.Fields {
		if field.Before != nil {
			p.line(red, "- %s: %s", field.Field, field.Before)
		}
		if field.After != nil {
			p.line(green, "+ %s: %s", field.Field, field.After)
		}
	}
	return nil
}
