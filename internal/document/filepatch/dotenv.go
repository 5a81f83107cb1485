package filepatch

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"unicode"

	"github.com/conclave-dev/conclave/internal/document/flatfile"
)

// This file writes the values of .env files, which have two kinds of readers. Shells and dotenv libraries remove
// quotes, and a shell needs them around a space. Docker's --env-file and kustomize keep quotes as text. A file's own
// quoting shows which kind reads it.

var (
	// variableLine captures the white space after a variable's "=", and the value if it is in double quotes,
	// single quotes or backticks (\x60). For an unquoted value, the second group is empty.
	variableLine = regexp.MustCompile(`(?s)^[^=\n]*=([ \t]*)` +
		`("(?:[^"\\]|\\.)*"|'(?:'\\''|[^'])*'|\x60[^\x60]*\x60|)`)
	variableName = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^[\pL_][\pL\pN_.-]*$`)
	})
	// plainVariable matches a value that needs no quotes.
	plainVariable = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^[\pL\pN_./:@%+,=-]+$`)
	})
	// nextAssignment matches what a shell reads as another variable, as in export A=1 B=2.
	nextAssignment = regexp.MustCompile(`[ \t][A-Za-z_]\w*=`)
)

var errNextAssignment = errors.New("is followed by what a shell reads as another variable")

// hasNextAssignment reports whether a shell reads another variable in an unquoted value.
func (s *statement) hasNextAssignment() bool {
	space := strings.TrimSuffix(s.Raw, strings.TrimLeft(s.Raw, " \t"))
	return quoteOf(s.Raw) == 0 && nextAssignment.MatchString(space+s.Value)
}

// fileQuoting says what the values of a .env file show about its readers.
//
// A new value stays unquoted if the old value has spaces and no quotes. Otherwise it is quoted if the file has
// quotes or export. In a file without quotes it stays unquoted, with a warning for shells if all other values are
// simple. A value with $, #, a backslash, a backtick or outer spaces always gets quotes. In a file without quotes,
// patch warns of that.
type fileQuoting struct {
	// hasQuotes is set if a value is quoted, or a line starts with export, which Docker refuses.
	hasQuotes bool
	// excludesShell is set if a shell can't read one of the unquoted values.
	excludesShell bool
	// commonQuote is the quotation mark that all values have, or 0.
	commonQuote byte
}

func quotingOf(statements []*statement) (q fileQuoting) {
	for i, s := range statements {
		quote := quoteOf(s.Raw)
		if quote != 0 || s.Exported {
			q.hasQuotes = true
		}
		// A shell reads $(a b) and a\ b as one word.
		if quote == 0 && strings.ContainsAny(s.Value, " &;|<>()") && !strings.ContainsAny(s.Value, `$\`) {
			q.excludesShell = true
		}
		if i == 0 {
			q.commonQuote = quote
		} else if quote != q.commonQuote {
			q.commonQuote = 0
		}
	}
	return q
}

// quoteOf returns the quotation mark that starts the text after a variable's "=", or 0.
func quoteOf(raw string) byte {
	raw = strings.TrimLeft(raw, " \t")
	if raw == "" || !strings.Contains("\"'`", raw[:1]) {
		return 0
	}
	return raw[0]
}

// formatVariableLine writes a new variable, in the style of the statement above it.
func (f *flatFile) formatVariableLine(a flatfile.Assignment, previous *statement) (string, error) {
	if !variableName().MatchString(a.Name) {
		return "", errors.New("is no name of a variable; use letters, digits and _")
	}
	value, err := f.formatVariable(a.Value, flatfile.Assignment{Name: a.Name}, f.quoting.commonQuote)
	if previous.Exported {
		return "export " + a.Name + "=" + value, err
	}
	return a.Name + "=" + value, err
}

// editVariable returns the edit that sets a variable.
func (f *flatFile) editVariable(old *statement, value string) (edit, error) {
	offset := f.lines.start(old.Line)
	match := variableLine.FindStringSubmatch(f.text[offset:])
	if match == nil {
		return edit{}, errUnsupportedSyntax
	}
	space, quoted := match[1], match[2]
	start := offset + len(match[0]) - len(quoted)
	length := len(old.Value)
	switch {
	case quoted != "":
		length = len(quoted)
	case old.Value == "": // In "A= # note", insert directly after "=", so that a space still precedes the comment.
		start -= len(space)
	case !strings.HasPrefix(f.text[start:], old.Value):
		return edit{}, errUnsupportedSyntax
	case old.hasNextAssignment():
		return edit{}, errNextAssignment
	}
	formatted, err := f.formatVariable(value, old.Assignment, quoteOf(quoted))
	return edit{start: start, end: start + length, text: formatted}, err
}

// formatVariable writes a value in the file's style, and warns if a reader of that style may get another value.
// quote is the preferred quotation mark, or 0 for none.
func (f *flatFile) formatVariable(value string, old flatfile.Assignment, quote byte) (string, error) {
	// Quotes decide whether readers expand a $, so a copy keeps those of its source.
	if f.copied != nil {
		return f.copied.Raw, nil
	}
	// A $ in the new value may be meant as a reference if it starts ${, or if the old value had a $ that readers
	// expand. Quoting it would silently make it literal, so it is refused.
	wasExpanded := quote != '\'' && strings.Contains(old.Value, "$")
	mayBeReference := strings.Contains(value, "${") || (wasExpanded && strings.Contains(value, "$"))
	// python-dotenv takes the comment after an empty value for the value.
	suitsAllUnquoted := plainVariable().MatchString(value) || (value == "" && !strings.Contains(old.Raw, "#"))
	// Dotenv libraries read such a value without quotes, although a shell may not.
	suitsLibrariesUnquoted := value != "" && strings.TrimSpace(value) == value && quoteOf(value) == 0 &&
		!strings.ContainsAny(value, "$#`\\") && !nextAssignment.MatchString(value)
	hadWords := strings.Contains(old.Value, " ") && !strings.ContainsAny(old.Value, `$\`)
	switch {
	case mayBeReference:
		return "", errors.New("would have a $, which could be text or a reference to a variable")
	case strings.ContainsFunc(value, unicode.IsControl):
		return "", errors.New("would have a line break or a control character, on which dotenv readers disagree")
	case quote != 0:
	case suitsAllUnquoted, suitsLibrariesUnquoted && hadWords && !old.Exported:
		return value, nil
	case f.quoting.hasQuotes:
	case suitsLibrariesUnquoted:
		if !f.quoting.excludesShell {
			f.warnOf(old.Name, "is unquoted like the file's other values, which suits Docker and dotenv libraries; "+
				"if a shell reads the file, quote the value")
		}
		return value, nil
	default:
		f.warnOf(old.Name, "needs quotes for shells and dotenv libraries; "+
			"if docker --env-file or kustomize reads the file, remove them, because they keep quotes as text")
	}
	return quoteVariable(value, quote)
}

func (f *flatFile) warnOf(name, problem string) {
	f.warnings = append(f.warnings, fmt.Sprintf("the value of %q %s", name, problem))
}

// quoteVariable quotes a value so that shells, Node.js, Compose and python-dotenv all read it literally.
func quoteVariable(value string, preferred byte) (string, error) {
	fitsDoubleQuotes := !strings.ContainsAny(value, "\"\\$`")
	fitsSingleQuotes := !strings.Contains(value, "'") && !strings.Contains(value, `\\`) &&
		!strings.HasSuffix(value, `\`)
	switch {
	case fitsDoubleQuotes && (preferred == '"' || !fitsSingleQuotes):
		return `"` + value + `"`, nil
	case fitsSingleQuotes:
		return "'" + value + "'", nil
	}
	return "", errors.New("would have quotes or backslashes on which dotenv readers disagree")
}
