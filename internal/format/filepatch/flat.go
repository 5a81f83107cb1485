package filepatch

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/conclave-dev/conclave/internal/format/flatfile"
	"github.com/conclave-dev/conclave/internal/format/textfile"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

var (
	flatLineBreak = regexp.MustCompile(`\r*\n|\r`)
	// propertyLine captures a property's separator, and its value with all continuation lines.
	propertyLine = regexp.MustCompile(`(?s)^[ \t\f]*(?:[^\\=: \t\f\r\n]|\\[^\r\n])+` +
		`([ \t\f]*[=:]?[ \t\f]*)` +
		`((?:[^\\\r\n]|\\\r*\n|\\.)*)`)
	// variableLine captures the white space after a variable's "=", and the value if it is in double quotes,
	// single quotes or backticks (\x60). For an unquoted value, the second group is empty.
	variableLine = regexp.MustCompile(`(?s)^[^=\n]*=([ \t]*)` +
		`("(?:[^"\\]|\\.)*"|'(?:'\\''|[^'])*'|\x60[^\x60]*\x60|)`)
	// plainVariable matches a value that needs no quotes.
	plainVariable = regexp.MustCompile(`^[\w./:@%+,=-]+$`)
	// nextAssignment matches what a shell reads as another variable, as in export A=1 B=2.
	nextAssignment = regexp.MustCompile(`[ \t][A-Za-z_]\w*=`)
)

// patchFlat replaces values in a properties or dotenv file. It parses the result again, and returns it only if
// exactly the requested values have changed.
func patchFlat(text []byte, format document.Format, changes []change) ([]byte, error) {
	assignments, err := parseFlat(text, format)
	if err != nil {
		return nil, err
	}
	byName := map[string][]*flatfile.Assignment{}
	for _, a := range assignments {
		byName[a.Name] = append(byName[a.Name], a)
	}
	editValue := editVariable
	if format == document.Properties {
		editValue = editProperty
	}
	lines := indexLines(text, flatLineBreak)
	seen := map[string]bool{}
	var edits []edit
	for _, c := range changes {
		found := byName[c.name()]
		switch {
		case len(found) == 0:
			return nil, c.wrap(errMissing)
		case len(found) > 1:
			return nil, c.wrap(fmt.Errorf("is set more than once, at lines %d and %d", found[0].Line, found[1].Line))
		case seen[c.name()]:
			return nil, c.wrap(errors.New("is in the patch twice"))
		}
		seen[c.name()] = true
		old := found[0]
		if old.Value == c.value {
			continue
		}
		replacement, err := editValue(text, lines.start(old.Line), old, c.value)
		if err != nil {
			return nil, c.wrap(fmt.Errorf("at line %d %w", old.Line, err))
		}
		edits = append(edits, replacement)
		old.Value = c.value // The assignments become the expected result.
	}
	patched, err := applyEdits(text, edits)
	if err != nil {
		return nil, err
	}
	result, err := parseFlat(patched, format)
	if err != nil || !slices.EqualFunc(assignments, result, equalAssignments) {
		return nil, errUnverified
	}
	return patched, nil
}

func equalAssignments(a, b *flatfile.Assignment) bool { return a.Name == b.Name && a.Value == b.Value }

// parseFlat returns the assignments of all documents in a file.
func parseFlat(text []byte, format document.Format) ([]*flatfile.Assignment, error) {
	var assignments []*flatfile.Assignment
	reader := flatfile.Reader{
		NextDocument: func(flatfile.Separator) {},
		Assign: func(a flatfile.Assignment) error {
			assignments = append(assignments, &a)
			return nil
		},
	}
	read := reader.Dotenv
	if format == document.Properties {
		read = reader.Properties
		text, _ = flatfile.FromLatin1(text)
	}
	text, err := textfile.Decode("the file", text)
	if err != nil {
		return nil, err
	}
	err = read(text)
	return assignments, err
}

// editProperty returns the edit that sets the property whose line starts at offset.
func editProperty(text []byte, offset int, _ *flatfile.Assignment, value string) (edit, error) {
	match := propertyLine.FindSubmatch(text[offset:])
	if match == nil {
		return edit{}, errUnsupportedSyntax
	}
	separator, oldValue := match[1], match[2]
	escaped := flatfile.EscapeProperty(value, `\`)
	switch {
	// The line has only a name.
	case len(separator) == 0:
		escaped = "=" + escaped
	// Only white space separates the value, so a leading = or : would be read as the separator.
	case !bytes.ContainsAny(separator, "=:"):
		escaped = flatfile.EscapeProperty(value, `\=:`)
	}
	end := offset + len(match[0])
	return edit{start: end - len(oldValue), end: end, text: escaped}, nil
}

// editVariable returns the edit that sets the variable whose line starts at offset.
func editVariable(text []byte, offset int, old *flatfile.Assignment, value string) (edit, error) {
	match := variableLine.FindSubmatch(text[offset:])
	if match == nil {
		return edit{}, errUnsupportedSyntax
	}
	space, quoted := match[1], match[2]
	start := offset + len(match[0]) - len(quoted)
	length := len(old.Value)
	var quote byte
	switch {
	case len(quoted) > 0:
		length = len(quoted)
		quote = quoted[0]
	case old.Value == "": // In "A= # note", insert directly after "=", so that a space still precedes the comment.
		start -= len(space)
	case !bytes.HasPrefix(text[start:], []byte(old.Value)):
		return edit{}, errUnsupportedSyntax
	case nextAssignment.MatchString(string(space) + old.Value):
		return edit{}, errors.New("is followed by what a shell reads as another variable")
	}
	formatted, err := formatVariable(value, old, quote)
	return edit{start: start, end: start + length, text: formatted}, err
}

// formatVariable quotes a value so that shells, Node.js, Compose and python-dotenv all read it
// literally. It prefers the old quote character, which is 0 if the old value was unquoted.
func formatVariable(value string, old *flatfile.Assignment, quote byte) (string, error) {
	// A $ in the new value may be meant as a reference if it starts ${, or if the old value had a $ that readers
	// expand. Quoting it would silently make it literal, so it is refused.
	wasExpanded := quote != '\'' && strings.Contains(old.Value, "$")
	mayBeReference := strings.Contains(value, "${") || (wasExpanded && strings.Contains(value, "$"))
	// python-dotenv takes the comment after an empty value for the value.
	fitsUnquoted := plainVariable.MatchString(value) || (value == "" && !strings.Contains(old.Raw, "#"))
	fitsDoubleQuotes := !strings.ContainsAny(value, "\"\\$`")
	fitsSingleQuotes := !strings.Contains(value, "'") && !strings.Contains(value, `\\`) &&
		!strings.HasSuffix(value, `\`)
	switch {
	case mayBeReference:
		return "", errors.New("would have a $, which could be text or a reference to a variable")
	case strings.ContainsFunc(value, unicode.IsControl):
		return "", errors.New("would have a line break or a control character, on which dotenv readers disagree")
	case quote == 0 && fitsUnquoted:
		return value, nil
	case fitsDoubleQuotes && (quote == '"' || !fitsSingleQuotes):
		return `"` + value + `"`, nil
	case fitsSingleQuotes:
		return "'" + value + "'", nil
	}
	return "", errors.New("would have quotes or backslashes on which dotenv readers disagree")
}
