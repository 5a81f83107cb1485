package flatfile

import (
	"fmt"
	"strings"
	"unicode/utf16"
)

// EscapeProperty returns a name or value for a properties file. It escapes the special
// characters, a leading space and all but printable ASCII.
func EscapeProperty(text, special string) string {
	var out strings.Builder
	for i, r := range text {
		switch {
		case r == '\n':
			out.WriteString(`\n`)
		case r > 0xffff:
			high, low := utf16.EncodeRune(r)
			fmt.Fprintf(&out, `\u%04x\u%04x`, high, low)
		case r < ' ' || r > '~':
			fmt.Fprintf(&out, `\u%04x`, r)
		case strings.ContainsRune(special, r) || (i == 0 && r == ' '):
			out.WriteByte('\\')
			fallthrough
		default:
			out.WriteRune(r)
		}
	}
	return out.String()
}
