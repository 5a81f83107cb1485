package filepatch

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// frame holds the parts of a file's encoding that the editors don't see.
type frame struct {
	encoding textfile.Encoding
	// prefix holds repeated byte order marks, and suffix the end-of-file mark of DOS.
	prefix, suffix string
	lineBreak      string
}

// cutFrame returns a file's text without its frame. Lines end in LF, unless the file mixes line ends.
func cutFrame(file string) (string, frame) {
	text := file
	for strings.HasPrefix(text, "\ufeff") {
		text = text[len("\ufeff"):]
	}
	f := frame{prefix: file[:len(file)-len(text)], lineBreak: "\n"}
	text = strings.TrimRight(text, "\x1a")
	f.suffix = file[len(f.prefix)+len(text):]
	switch lines := strings.Count(text, "\n"); {
	case lines == 0 && strings.Contains(text, "\r"):
		f.lineBreak = "\r"
	case lines > 0 && strings.Count(text, "\r\n") == lines:
		f.lineBreak = "\r\n"
	}
	return strings.ReplaceAll(text, f.lineBreak, "\n"), f
}

// join is the inverse of cutFrame.
func (f frame) join(text string) string {
	return f.prefix + strings.ReplaceAll(text, "\n", f.lineBreak) + f.suffix
}

// edit replaces the bytes from start to end with text.
type edit struct {
	start, end int
	text       string
	// rank orders insertions at the same offset. Equal ranks keep the order in which they were made.
	rank int
}

// applyEdits returns text with the edits. Their offsets refer to withFinalNewline(text), so that the last line needs no
// special case. If text lacks a final newline, so does the result.
func applyEdits(text string, edits []edit) (string, error) {
	slices.SortStableFunc(edits, func(a, b edit) int { return cmp.Or(a.start-b.start, a.end-b.end, a.rank-b.rank) })
	padded := withFinalNewline(text)
	var result strings.Builder
	copied := 0
	for _, e := range edits {
		if e.start < copied || e.end < e.start || e.end > len(padded) {
			return "", errUnverified
		}
		result.WriteString(padded[copied:e.start])
		result.WriteString(e.text)
		copied = e.end
	}
	result.WriteString(padded[copied:])
	if padded != text {
		return strings.TrimSuffix(result.String(), "\n"), nil
	}
	return result.String(), nil
}

func withFinalNewline(text string) string {
	if text == "" || strings.HasSuffix(text, "\n") {
		return text
	}
	return text + "\n"
}

// lineOffsets holds the offset at which each line of a text starts, and then the text's length.
type lineOffsets []int

func indexLines(text string, lineBreak *regexp.Regexp) lineOffsets {
	offsets := lineOffsets{0}
	for _, match := range lineBreak.FindAllStringIndex(text, -1) {
		offsets = append(offsets, match[1])
	}
	return append(offsets, len(text))
}

// start returns the offset of a line, counted from 1, or the text's length for a line after the last.
func (l lineOffsets) start(line int) int { return l[min(line, len(l))-1] }

// source is the text of a nested format, with the means to move around in it.
type source struct {
	text string
	// isJSON selects the comments // and /* */ instead of #.
	isJSON bool
}

// at returns the byte at an offset, or 0 at the end of the text.
func (s source) at(offset int) byte {
	if offset >= len(s.text) {
		return 0
	}
	return s.text[offset]
}

// skip returns the first offset from offset on whose byte is not in set.
func (s source) skip(offset int, set string) int {
	for offset < len(s.text) && strings.IndexByte(set, s.text[offset]) >= 0 {
		offset++
	}
	return offset
}

// skipComment returns the end of the comment that starts at offset, or else offset.
func (s source) skipComment(offset int) int {
	rest := s.text[min(offset, len(s.text)):]
	lineMarker := "#"
	if s.isJSON {
		lineMarker = "//"
	}
	if strings.HasPrefix(rest, lineMarker) {
		line, _, _ := strings.Cut(rest, "\n")
		return offset + len(line)
	}
	if s.isJSON && strings.HasPrefix(rest, "/*") {
		_, after, _ := strings.Cut(rest[len("/*"):], "*/")
		return len(s.text) - len(after)
	}
	return offset
}

// nextToken skips white space and comments.
func (s source) nextToken(offset int) int {
	for {
		next := s.skipComment(s.skip(offset, " \t\r\n"))
		if next == offset {
			return offset
		}
		offset = next
	}
}

// afterComma returns the offset of the next token, after an optional comma.
func (s source) afterComma(offset int) int {
	offset = s.nextToken(offset)
	if s.at(offset) == ',' {
		return s.nextToken(offset + 1)
	}
	return offset
}

// indentation returns the white space before offset, and whether nothing else precedes offset in its line.
func (s source) indentation(offset int) (indent string, startsLine bool) {
	before := strings.TrimRight(s.text[:offset], " \t")
	return s.text[len(before):offset], before == "" || strings.HasSuffix(before, "\n")
}

// endsLine reports whether only white space and a comment follow offset in its line.
func (s source) endsLine(offset int) bool {
	start := s.skip(offset, " \t\r")
	end := s.skip(s.skipComment(start), " \t\r")
	return s.at(end) == '\n' && !strings.Contains(s.text[start:end], "\n")
}

// lineStart returns the start of the line that holds offset.
func (s source) lineStart(offset int) int { return strings.LastIndexByte(s.text[:offset], '\n') + 1 }

// nextLine returns the start of the line after the one that holds offset.
func (s source) nextLine(offset int) int {
	_, after, _ := strings.Cut(s.text[offset:], "\n")
	return len(s.text) - len(after)
}

// lineNumber returns the line that holds offset, counted from 1.
func (s source) lineNumber(offset int) int { return 1 + strings.Count(s.text[:offset], "\n") }
