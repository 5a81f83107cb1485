package document

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

var (
	// ErrInvalid matches every InvalidError.
	ErrInvalid = model.ErrInvalid
	// ErrTooLarge means that a value or document exceeds its limit.
	ErrTooLarge = model.ErrTooLarge
	// ErrSchema matches every SchemaError.
	ErrSchema = errors.New("the value doesn't satisfy the schema")
	// ErrRender matches every RenderError.
	ErrRender = errors.New("can't be rendered")
)

// InvalidError says which part of a request is wrong and why. It is an
// ErrInvalid. It quotes names, never values.
//
// What is the part, as in "key" or "cursor", and Reason says why.
type InvalidError = model.InvalidError

func invalid(what, reason string, args ...any) error {
	return model.Invalidf(what, reason, args...)
}

// MaxValueBytes is the size of the largest value: 2 MiB.
const MaxValueBytes = model.MaxValueBytes

// CheckSize returns ErrTooLarge for a value over MaxValueBytes.
func CheckSize(value []byte) error { return model.CheckValueSize(value) }

// DecodeError says why a value is not a valid document. It never quotes the value.
type DecodeError struct {
	// Line counts from 1. It is 0 when the error has no position.
	Line   int
	Reason string
	// Column counts characters from 1. It is 0 if unknown.
	Column int
}

func (e *DecodeError) Error() string {
	if e.Line == 0 {
		return e.Reason
	}
	return fmt.Sprintf("line %d: %s", e.Line, e.Reason)
}

func badDocument(reason string, args ...any) error { return badLine(0, reason, args...) }

func badLine(line int, reason string, args ...any) error {
	return &DecodeError{Line: line, Reason: fmt.Sprintf(reason, args...)}
}

// Errors quote no scalar of a value, but they do quote its member names. A password can
// become a name: a wrapped line of a properties file does, and so does {hunter2} in YAML.
// The methods here are for the errors about sensitive keys.

// WithoutNames returns the violation with * for each step of InstancePointer that SchemaPointer doesn't name as
// a property. For example, /db/hunter2 becomes /db/* if the schema names only db.
func (v Violation) WithoutNames() Violation {
	steps := strings.Split(v.InstancePointer, "/")
	for i := 1; i < len(steps); i++ {
		if !strings.Contains(v.SchemaPointer+"/", "/properties/"+steps[i]+"/") {
			steps[i] = "*"
		}
	}
	v.InstancePointer = strings.Join(steps, "/")
	if before, _, quotes := strings.Cut(v.Message, "regular expression: "); quotes {
		v.Message = before + "regular expression"
	}
	return v
}

// WithoutNames applies Violation.WithoutNames to each violation.
func (e *SchemaError) WithoutNames() *SchemaError {
	hidden := &SchemaError{slices.Clone(e.Violations)}
	for i, v := range hidden.Violations {
		hidden.Violations[i] = v.WithoutNames()
	}
	return hidden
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
