package document

import (
	"fmt"
	"unicode"
	"unicode/utf8"
)

// pastedCause returns the cause of a syntax error whose text starts with a character that
// word processors and web pages insert, or "".
func pastedCause(rest []byte) string {
	r, _ := utf8.DecodeRune(rest)
	switch {
	case r < utf8.RuneSelf:
		return ""
	case r == '\u00a0':
		return "a no-break space (U+00A0); use a plain space"
	case unicode.IsSpace(r), unicode.Is(unicode.Cf, r):
		return fmt.Sprintf("the invisible character %U; remove it", r)
	case unicode.Is(unicode.Quotation_Mark, r):
		return "a typographic quote; use a straight one"
	}
	return ""
}
