package docmodel

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// maxClipBytes limits a text that an error quotes, because names in documents and schemas may be long.
const maxClipBytes = 256

// Clip truncates a text of more than maxClipBytes at a character boundary, and appends "...".
func Clip(s string) string {
	if len(s) <= maxClipBytes {
		return s
	}
	end := maxClipBytes
	for !utf8.RuneStart(s[end]) {
		end--
	}
	return s[:end] + "..."
}

// ErrRender matches every RenderError.
var ErrRender = errors.New("can't be rendered")

// DecodeError says why a value is not a valid document. It never quotes the value.
type DecodeError struct {
	// Line counts from 1. It is 0 when the error has no position.
	Line   int
	Reason string
	// Column counts characters from 1. It is 0 if unknown.
	Column int
	// IsLimit is set if the value exceeds a limit of the parser. Its own program may read it anyway.
	IsLimit bool
	// IsOnlyRepeat is set if a file's only mistake is a name that appears twice. Many programs take its last value.
	IsOnlyRepeat bool
	// IsUnclosed is set if a dotenv file's value lacks its closing quote.
	IsUnclosed bool
}

func (e *DecodeError) Error() string {
	if e.Line == 0 {
		return e.Reason
	}
	return fmt.Sprintf("line %d: %s", e.Line, e.Reason)
}

// BadDocument returns a *DecodeError without a position.
func BadDocument(reason string, args ...any) error { return BadLine(0, reason, args...) }

// BadLine returns a *DecodeError for a line.
func BadLine(line int, reason string, args ...any) error {
	return &DecodeError{Line: line, Reason: fmt.Sprintf(reason, args...)}
}

// OverLimit returns a *DecodeError for a value that exceeds a limit of the parser. line is 0 if unknown.
func OverLimit(line int, reason string, args ...any) error {
	return &DecodeError{Line: line, Reason: fmt.Sprintf(reason, args...), IsLimit: true}
}

// RepeatedName returns a *DecodeError for a name that appears twice in one object.
func RepeatedName(line int, name string) *DecodeError {
	return &DecodeError{Line: line, Reason: fmt.Sprintf("the field %q appears twice; remove one", Clip(name))}
}

var repeatedName = regexp.MustCompile(`the field "(?:[^"\\]|\\.)*" appears twice`)

// WithoutRepeatedName hides the name in a message that includes the reason of RepeatedName.
func WithoutRepeatedName(message string) string {
	return repeatedName.ReplaceAllLiteralString(message, `the field "*" appears twice`)
}

// BadSyntax returns a syntax error as a *DecodeError.
func BadSyntax(e *textfile.SyntaxError) error {
	return &DecodeError{Line: e.Line, Column: e.Column, Reason: e.Message}
}

// Masking replaces quoted text, because a reason normally quotes only names. The reason noEquals quotes "="
// instead, so WithoutNames first rewords it as noEqualsUnquoted.
const noEquals, noEqualsUnquoted = `the line has no "="`, "the line has no equals sign"

// namesInReasons are the ways in which the reason of a RenderError quotes a field's name.
var namesInReasons = []struct {
	quoting *regexp.Regexp
	hidden  string
}{
	{regexp.MustCompile(`(?s)^(line \d+: ).*(; change the field, or use another format)$`),
		"${1}the format can't carry this field$2"},
	{regexp.MustCompile(`(?s)^(line \d+: this field and the one at line \d+) are both .*`),
		"$1 get the same name; rename one"},
	{regexp.MustCompile(noEquals), noEqualsUnquoted},
	// This masks the first quoted text after a line number.
	{regexp.MustCompile(`(line \d+: [^"]*)"(?:[^"\\]|\\.)+"`), `$1"*"`},
}

// WithoutNames returns the error without the names of a file's fields. Keys and lines stay.
func (e *RenderError) WithoutNames() *RenderError {
	hidden := *e
	for _, one := range namesInReasons {
		hidden.Reason = one.quoting.ReplaceAllString(hidden.Reason, one.hidden)
	}
	return &hidden
}

var quotedName = regexp.MustCompile(`"(?:[^"\\]|\\.)+"`)

// WithoutNames returns the error without the names of a file's fields.
func (e *DecodeError) WithoutNames() *DecodeError {
	hidden := *e
	hidden.Reason = quotedName.ReplaceAllString(strings.Replace(e.Reason, noEquals, noEqualsUnquoted, 1), `"*"`)
	return &hidden
}

// RenderError says why entries can't be rendered as one document. It is an ErrRender. It
// quotes keys, never values.
type RenderError struct {
	// Keys are the one or two keys that cause the error.
	Keys []string
	// Reason follows the keys in the message.
	Reason string
}

func (e *RenderError) Error() string {
	quoted := make([]string, len(e.Keys))
	for i, key := range e.Keys {
		quoted[i] = fmt.Sprintf("%q", key)
	}
	return fmt.Sprintf("%v: %s %s", ErrRender, strings.Join(quoted, " and "), e.Reason)
}

// Is makes errors.Is(err, ErrRender) hold.
func (e *RenderError) Is(target error) bool { return target == ErrRender }

// ErrRenderTooLarge means that a document exceeds MaxRenderBytes.
var ErrRenderTooLarge = fmt.Errorf("%w: the document exceeds %d bytes", input.ErrTooLarge, MaxRenderBytes)
