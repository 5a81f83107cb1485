package flatfile

import (
	"fmt"
	"unicode"
)

// Assignment is one name with its value.
type Assignment struct {
	Name, Value string
	// Raw is the text after "=" in a .env file, with its quotes and comment.
	Raw string
	// Line counts from 1.
	Line int
	// These flags describe a line of a .env file. Exported is set if it starts with export. AmbiguousSpace is
	// set for an unquoted value that a shell ends at a space, or after which Node.js keeps a tab.
	// SpaceBeforeEquals is set if a space precedes the "=".
	Exported, AmbiguousSpace, SpaceBeforeEquals bool
}

// Separator is a "#---" or "!---" between two assignments of a properties file.
type Separator struct {
	Line int
	// Spring is set if Spring Boot starts another document there. It ignores a separator that is indented or
	// next to a comment. Exact is set if no white space follows the dashes.
	Spring, Exact bool
}

// Reader parses a file, and passes the results to its callbacks.
type Reader struct {
	// Assign gets each assignment in order. Its error ends the reading and is returned as it is.
	Assign func(Assignment) error
	// NextDocument gets a separator before the assignment that follows it.
	NextDocument func(Separator)
	// Warn, if not nil, gets each probable mistake with its remedy.
	Warn func(line int, message string)
}

func (r Reader) warn(line int, message string) {
	if r.Warn != nil {
		r.Warn(line, message)
	}
}

// Error is a syntax error. Its cause includes the remedy.
type Error struct {
	Line  int
	Cause error
}

func (e *Error) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Cause) }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Cause }

// IsBlank matches white space, and the byte order marks inside concatenated files.
func IsBlank(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' }
