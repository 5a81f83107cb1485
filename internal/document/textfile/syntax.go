package textfile

import (
	"bytes"
	"fmt"
	"unicode"
	"unicode/utf8"
)

// SyntaxError says where and why a text is not JSON or YAML. Nodes send it to callers who may not read the text, so
// its message never has a part of the text, or an unchecked message of a library.
type SyntaxError struct {
	// Line and Column count from 1. Column counts characters, and is 0 if unknown.
	Line, Column int
	// Message names the format and the cause, such as "invalid JSON: the text is empty".
	Message string
}

func (e *SyntaxError) Error() string { return Warning{e.Line, e.Message}.String() }

func syntaxErrorAt(text []byte, offset int, message string) *SyntaxError {
	return &SyntaxError{Line: Line(text, offset), Column: Column(text, offset), Message: message}
}

// Line returns the number, from 1, of the line that holds the byte at offset.
func Line(text []byte, offset int) int {
	return 1 + bytes.Count(text[:max(0, min(offset, len(text)))], []byte{lineEnd(text)})
}

// Column returns the column, from 1, of the character that starts at offset.
func Column(text []byte, offset int) int {
	lineStart := bytes.LastIndexByte(text[:offset], lineEnd(text)) + 1
	return 1 + utf8.RuneCount(text[lineStart:offset])
}

// lineEnd returns the byte that ends a text's lines. A lone CR ends a line only in a text without LF.
func lineEnd(text []byte) byte {
	if bytes.Contains(text, []byte("\n")) {
		return '\n'
	}
	return '\r'
}

const noBreakSpace = "\u00a0"

// PastedCause returns the cause of a syntax error whose text starts with a character that
// word processors and web pages insert, or "".
func PastedCause(rest []byte) string {
	r, _ := utf8.DecodeRune(rest)
	switch {
	case r < utf8.RuneSelf:
		return ""
	case string(r) == noBreakSpace:
		return "a no-break space (U+00A0); use a plain space"
	case unicode.IsSpace(r), unicode.Is(unicode.Cf, r):
		return fmt.Sprintf("the invisible character %U; remove it", r)
	case unicode.Is(unicode.Quotation_Mark, r):
		return "a typographic quote; use a straight one"
	}
	return ""
}
