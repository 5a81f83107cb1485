package cli

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/conclave-dev/conclave/internal/document"
)

// This file finds a text in one key. The command searches by itself, because a node compares only stored bytes.

// An excerpt has up to excerptRunes characters of a line. In a longer line, it starts excerptLead before the match.
const (
	excerptRunes = 100
	excerptLead  = 30
)

// A searchGap says why a search may have missed its text. It completes "not fully searched, because".
type searchGap string

const (
	gapSensitive searchGap = "their values are sensitive"
	gapEncrypted searchGap = "they are encrypted"
	gapBinary    searchGap = "they are binary, or in an unknown encoding"
	gapSyntax    searchGap = "they don't parse, which hides escapes and nested names"
	gapRelease   searchGap = "you may not read what these channels serve"
)

// nameMatches reports whether a key's name has the folded text, also as a property such as db.url for db/url.
func nameMatches(key, folded string) bool {
	key = foldCase(key)
	return strings.Contains(key, folded) || strings.Contains(strings.ReplaceAll(key, "/", "."), folded)
}

// findInValue returns the first line of a value that has the folded text, and an excerpt. It searches the text as it
// is written, and then the fields as readers get them. line is 0 if there is no match, and gap then says if the text
// may still be there.
func findInValue(value document.Part, folded string) (line int, shown string, gap searchGap) {
	text, err := document.LabelOf(value).Decode("", value.Value)
	if err != nil {
		// A host's name is ASCII, which most encodings share.
		line, shown = findInText(strings.ToValidUTF8(string(value.Value), "\ufffd"), folded)
		return line, shown, gapBinary
	}
	if line, shown := findInText(string(text), folded); line > 0 {
		return line, shown, ""
	}
	if document.IsEncrypted(text) {
		return 0, "", gapEncrypted
	}
	fields, err := new(document.Workspace).Fields(value)
	// A plain value may only be named like a file, as with spring.env.
	if err != nil && strings.ContainsAny(string(text), `:=\`) {
		return 0, "", gapSyntax
	}
	for _, field := range fields {
		assignment := strings.TrimPrefix(field.Name+"="+field.Value, "=")
		if line, shown := findInText(assignment, folded); line > 0 {
			return field.Line, shown, ""
		}
	}
	return 0, "", ""
}

// findInText returns the first line that has the folded text, or 0, and an excerpt of that line.
func findInText(text, folded string) (line int, shown string) {
	text = norm.NFC.String(text)
	before, _, found := strings.Cut(foldCase(text), folded)
	if !found {
		return 0, ""
	}
	line = strings.Count(before, "\n") + 1
	// Folding keeps the number of characters, but not the number of bytes.
	column := utf8.RuneCountInString(before[strings.LastIndex(before, "\n")+1:])
	return line, excerpt([]rune(strings.SplitN(text, "\n", line+1)[line-1]), column)
}

// excerpt returns the part of a line around a column, with single spaces instead of white space and controls.
func excerpt(line []rune, column int) string {
	start := max(0, min(column-excerptLead, len(line)-excerptRunes))
	end := min(len(line), start+excerptRunes)
	isBlank := func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }
	text := strings.Join(strings.FieldsFunc(string(line[start:end]), isBlank), " ")
	if start > 0 {
		text = "..." + text
	}
	if end < len(line) {
		text += "..."
	}
	return text
}

// foldCase removes differences of case, and joins the accents that macOS stores as separate characters.
func foldCase(text string) string {
	return strings.Map(func(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) }, norm.NFC.String(text))
}
