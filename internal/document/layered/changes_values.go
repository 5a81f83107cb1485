package layered

import (
	"bytes"
	"regexp"
	"slices"

	"github.com/conclave-dev/conclave/internal/document"
)

// Most changes only give some fields another value. No field warning can result from that, so the Checker parses
// neither version of such a file.

var (
	// fieldWithValue matches a line of YAML up to the value of its one field.
	fieldWithValue = regexp.MustCompile(`^ *(- )?[\w.-]+: `)
	yamlKeyword    = regexp.MustCompile(`^(?i:true|false|null)\s*$`)
	// These match the rest of such a line. A simple string is no placeholder.
	simpleNumber  = regexp.MustCompile(`^(0|[1-9]\d{0,14})\s*$`)
	simpleBoolean = regexp.MustCompile(`^(true|false)\s*$`)
	simpleString  = regexp.MustCompile(`^([A-Za-z]([\w./:@-]*\w)?|"[\w./:@ -]*")\s*$`)
)

// hasSameFields reports, without parsing, that two versions of a file have the same fields of the same kinds. It
// returns false if only parsing could compare the fields.
func hasSameFields(a, b document.Part) bool {
	if IsSamePart(a, b) {
		return true
	}
	// A value that names a profile selects other fields.
	isComparable := a.Key == b.Key && a.MediaType == b.MediaType && document.FileFormat(a) == document.YAML &&
		!bytes.Contains(a.Value, []byte("profile"))
	newline := []byte("\n")
	return isComparable && slices.EqualFunc(bytes.Split(a.Value, newline), bytes.Split(b.Value, newline), hasSameKind)
}

// hasSameKind reports whether two lines are equal, or give one field simple values of one kind.
func hasSameKind(a, b []byte) bool {
	if bytes.Equal(a, b) {
		return true
	}
	name := fieldWithValue.Find(a)
	if name == nil || !bytes.HasPrefix(b, name) {
		return false
	}
	a, b = a[len(name):], b[len(name):]
	matchesBoth := func(kind *regexp.Regexp) bool { return kind.Match(a) && kind.Match(b) }
	if yamlKeyword.Match(a) || yamlKeyword.Match(b) {
		return matchesBoth(simpleBoolean)
	}
	return matchesBoth(simpleNumber) || matchesBoth(simpleString)
}
