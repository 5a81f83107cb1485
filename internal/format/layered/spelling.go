package layered

import (
	"path"
	"strings"

	"github.com/conclave-dev/conclave/internal/format/springboot"
)

// FieldSet holds the fields and sections of a file. It finds them under every spelling that the file's framework
// accepts: Spring Boot reads /db/maxSize and /db.max-size as one field, and .NET /Db/Url and /db:URL.
type FieldSet struct {
	key              string
	fields, sections map[string]bool
}

// NewFieldSet returns the set of a file's fields, without the deleted ones. The file's key tells its framework.
func NewFieldSet(key string, fields []ExplainedField) FieldSet {
	s := FieldSet{key: key, fields: make(map[string]bool, len(fields))}
	normalized := make([]ExplainedField, len(fields))
	for i, field := range fields {
		field.Field = s.normalize(field.Field)
		normalized[i] = field
		s.fields[field.Field] = !field.Deleted
	}
	s.sections = SectionsOf(normalized)
	return s
}

// Has reports whether the file has a field or a section.
func (s FieldSet) Has(field string) bool { return s.fields[s.normalize(field)] || s.HasSection(field) }

// HasSection reports whether the file has an object with fields at a JSON pointer.
func (s FieldSet) HasSection(pointer string) bool { return s.sections[s.normalize(pointer)] }

// normalize makes all spellings of a field equal. Other frameworks, such as Rails, accept only one spelling.
func (s FieldSet) normalize(field string) string {
	switch {
	case springboot.IsFileName(s.key):
		return strings.ReplaceAll(springboot.RelaxedName(field), ".", "/")
	case strings.HasPrefix(strings.ToLower(path.Base(s.key)), "appsettings"):
		return strings.ReplaceAll(strings.ToLower(field), ":", "/")
	}
	return field
}
