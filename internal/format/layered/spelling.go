package layered

import (
	"regexp"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/format/springboot"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

var (
	springFile   = regexp.MustCompile(`(^|/)(application|bootstrap)(-[^/]+)?\.\w+$`)
	springField  = regexp.MustCompile(`^/?spring[./]`)
	quarkusField = regexp.MustCompile(`^/?(quarkus[./]|%)`)
	dotnetFile   = regexp.MustCompile(`(?i)(^|/)appsettings[^/]*\.json$`)
)

// FieldSet holds the fields and sections of a file.
type FieldSet struct {
	// normalize makes those spellings of a field equal that the set doesn't tell apart.
	normalize        func(field string) string
	fields, sections map[string]bool
}

// NewFieldSet returns a set that finds a file's fields under every spelling that its framework accepts. Spring Boot
// reads /db/maxSize and /db.max-size as one field, and .NET /Db/Url and /db:URL. Others, such as Rails, don't.
func NewFieldSet(key string, fields []ExplainedField) FieldSet {
	format := document.FileFormat(document.Part{Key: key})
	isSpringField := func(field ExplainedField) bool { return springField.MatchString(field.Field) }
	isQuarkusField := func(field ExplainedField) bool { return quarkusField.MatchString(field.Field) }
	looksLikeSpring := springFile.MatchString(key) || slices.ContainsFunc(fields, isSpringField)
	switch {
	case slices.ContainsFunc(fields, isQuarkusField): // Quarkus has Spring Boot's file names, but not its spellings.
	case looksLikeSpring && (format == document.YAML || format == document.Properties):
		return newFieldSet(fields, func(f string) string { return strings.ReplaceAll(springboot.RelaxedName(f), ".", "/") })
	case dotnetFile.MatchString(key):
		return newFieldSet(fields, func(f string) string { return strings.ReplaceAll(strings.ToLower(f), ":", "/") })
	}
	return newExactFieldSet(fields)
}

// newExactFieldSet returns a set that finds each field only under its own spelling.
func newExactFieldSet(fields []ExplainedField) FieldSet {
	return newFieldSet(fields, func(field string) string { return field })
}

func newFieldSet(fields []ExplainedField, normalize func(string) string) FieldSet {
	s := FieldSet{normalize: normalize, fields: make(map[string]bool, len(fields))}
	normalized := make([]ExplainedField, len(fields))
	for i, field := range fields {
		field.Field = normalize(field.Field)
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
