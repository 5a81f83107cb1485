package filepatch

import (
	"regexp"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
)

// listItemPattern matches the JSON pointer of a list's item.
var listItemPattern = regexp.MustCompile(`/\d+$`)

// FieldList is a sorted list of JSON pointers. The pointer "" stands for a whole file.
type FieldList []string

// DifferingFields merges two lists of sources, and returns the fields that differ, also in sensitive files.
func (c *Comparer) DifferingFields(from, to []document.Part) (fields FieldList) {
	difference, err := c.Compare(from, to)
	if err == nil && difference == nil {
		return nil
	}
	if err != nil || len(difference.Fields) == 0 {
		return FieldList{""}
	}
	for _, field := range difference.Fields {
		// A note is about a moved list item, or else about a whole object or file, such as the order of its fields.
		// The latter would overlap fields that didn't change.
		if field.Note == "" || listItemPattern.MatchString(field.Field) {
			fields = append(fields, field.Field)
		}
	}
	slices.Sort(fields)
	return slices.Compact(fields)
}

// Overlaps reports whether the list has a field, a part of it, or a field that contains it.
func (l FieldList) Overlaps(field string) bool {
	i, _ := slices.BinarySearch(l, field+"/")
	if i < len(l) && strings.HasPrefix(l[i], field+"/") {
		return true
	}
	for end := len(field); end >= 0; end = strings.LastIndexByte(field[:end], '/') {
		if _, found := slices.BinarySearch(l, field[:end]); found {
			return true
		}
	}
	return false
}
