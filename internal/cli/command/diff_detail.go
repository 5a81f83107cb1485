package command

import (
	"bytes"
	"crypto/sha256"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/aymanbagabas/go-udiff/lcs"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file helps a diff to show changes that are hard to see: binary data, invisible characters, and small
// changes in long lines. A detail is an extra line such as "~ 'port: 80,' is now 'port: 81,'".

const (
	// longLine is the line length above which a change is hard to spot.
	longLine = 160
	// detailsMax limits the details of one run of changed lines.
	detailsMax = 20
	// subtleBytes is the largest change, in bytes, that may be a look-alike character or a combining accent.
	subtleBytes = 4
)

// diffWords matches a word with the comma or white space that ends it.
var diffWords = regexp.MustCompile(`[^, \t\n]*[, \t\n]`)

// asText decodes a value for a diff. ok is false for binary data. Bytes of 8-bit encodings are left as they are,
// and later printed as escapes.
func asText(e *client.Entry) (text, encoding string, ok bool) {
	label := document.LabelOf(document.Part{Key: e.Key, MediaType: e.Type})
	if encoding = label.Encoding(e.Value).Name; encoding != "UTF-8" {
		if decoded, err := label.Text(e.Value); err == nil {
			return string(decoded), encoding, true
		}
	}
	return string(e.Value), "UTF-8 or 8-bit", utf8.Valid(e.Value) || !bytes.Contains(e.Value, []byte{0})
}

// printBytes describes values that have no lines to compare.
func (p *DiffPrinter) printBytes(before, after []byte) {
	p.line(plain, "  bytes: %d, were %d", len(after), len(before))
	if len(before) > 0 && len(after) > 0 && !bytes.Equal(before, after) {
		p.line(plain, "  SHA-256: %.8x, was %.8x; the first difference is at byte %d",
			sha256.Sum256(after), sha256.Sum256(before), commonPrefix(before, after))
	}
}

func commonPrefix(a, b []byte) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// Visible escapes the characters that are invisible or that look like a space.
func Visible(text string) string {
	var out strings.Builder
	for _, r := range escapeLine(text) {
		if r >= utf8.RuneSelf &&
			(!strconv.IsPrint(r) || unicode.In(r, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point)) {
			out.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}

// printDetails prints the words that changed between removed and added lines, if a line is long or the change is
// subtle.
func (p *DiffPrinter) printDetails(removed, added string) {
	if removed == "" || added == "" {
		return
	}
	lines := strings.Split(removed+added, "\n")
	hasLongLine := slices.ContainsFunc(lines, func(line string) bool { return len(line) > longLine })
	oldWords := diffWords.FindAllString(removed, -1)
	newWords := diffWords.FindAllString(added, -1)
	printed := 0
	for _, d := range lcs.DiffLines(oldWords, newWords) {
		oldText := strings.Join(oldWords[d.Start:d.End], "")
		newText := strings.Join(newWords[d.ReplStart:d.ReplEnd], "")
		if !hasLongLine && !isSubtleChange([]byte(oldText), []byte(newText)) {
			continue
		}
		printed++
		if printed > detailsMax {
			p.line(cyan, "  ~ and more")
			return
		}
		// Show the preceding word too, which is often the field's name, as in "port: 80".
		name := ""
		if d.Start > 0 && strings.HasSuffix(oldWords[d.Start-1], " ") {
			name = oldWords[d.Start-1]
		}
		p.line(cyan, "  ~ %s is now %s", quoteASCII(name+oldText), quoteASCII(name+newText))
	}
}

// quoteASCII puts text in single quotes, with Go escapes for everything but printable ASCII.
func quoteASCII(text string) string {
	quoted := strconv.QuoteToASCII(text)
	escaped := quoted[1 : len(quoted)-1]
	return "'" + strings.ReplaceAll(escaped, `\"`, `"`) + "'"
}

// isSubtleChange reports whether two texts differ only in blanks, or in one short span with non-ASCII bytes.
func isSubtleChange(a, b []byte) bool {
	// Cut the common start, and then the common end.
	n := commonPrefix(a, b)
	a, b = a[n:], b[n:]
	for len(a) > 0 && len(b) > 0 && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}

	changed := slices.Concat(a, b)
	if len(bytes.Trim(changed, " \t")) == 0 {
		return true
	}
	isShort := max(len(a), len(b)) <= subtleBytes
	hasNonASCII := slices.Max(changed) >= utf8.RuneSelf
	return isShort && hasNonASCII
}
