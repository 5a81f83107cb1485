package filepatch

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
)

// A node parses and edits texts that its callers choose. A small text can describe a large result: an alias repeats
// its anchor, a pointer or a property repeats the names above it, and each new line repeats the file's indentation.
// So a node measures the result before it writes any.

const (
	// MaxCopyBytes limits each of the two files of CopyField.
	MaxCopyBytes = 256 << 10
	// maxMarks limits the punctuation of a text that a node parses. It allows at least 20,000 ordinary fields.
	maxMarks = 60_000
	// maxWrittenBytes limits the size of a tree when each value is written with its whole name.
	maxWrittenBytes = 4 << 20
	// bytesPerMark is the most memory that the parsers need for one field. bytesPerAliased is the same for a field which
	// an alias repeats.
	bytesPerMark, bytesPerAliased = 512, 256
)

var errTooManyFields = fmt.Errorf("%w: the file has too many fields, or too long names, to be handled field by field",
	document.ErrTooLarge)

// countMarks returns the number of characters that can start a field, an item or a line.
func countMarks(text []byte) (count int) {
	for _, mark := range []byte(",:[{=\n") {
		count += bytes.Count(text, []byte{mark})
	}
	return count + bytes.Count(text, []byte("- ")) + bytes.Count(text, []byte("? "))
}

// memoryToParse estimates the peak memory of parsing a text from punctuation alone.
func memoryToParse(text []byte, format document.Format) int64 {
	marks := int64(countMarks(text))
	// In TOML and properties, each dot in a name starts a section.
	size := 8*int64(len(text)) + bytesPerMark*(marks+int64(bytes.Count(text, []byte(".")))/2)
	if bytes.Contains(text, []byte("&")) {
		doublings := min(bytes.Count(text, []byte("*")), 20) // Each alias can double the tree.
		size += bytesPerAliased * min(marks<<doublings, document.MaxNodes)
	}
	if format == document.YAML {
		size += docmodel.MemoryToScanYAML(text)
	}
	return size
}

// fitsWhenWritten reports whether a tree is within maxWrittenBytes if each value has its whole name, and each line
// has indent bytes for each level. It stops at the limit, so it takes little time even if aliases repeat the tree.
func fitsWhenWritten(root *node, indent int) bool {
	room := maxWrittenBytes
	var fits func(n *node, nameBytes, depth int) bool
	fits = func(n *node, nameBytes, depth int) bool {
		lines := 1 + strings.Count(n.text, "\n")
		room -= nameBytes + len(n.text) + lines*depth*indent
		for _, at := range n.entries {
			if room < 0 || !fits(at.value, nameBytes+len(at.name)+len("[0]."), depth+1) {
				return false
			}
		}
		return room >= 0
	}
	return fits(root, 0, 1)
}

// widestIndent returns the most that a line of a text is indented. YAML's dashes count as indentation.
func widestIndent(text string) int {
	widest := len("  ")
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' }) {
		widest = max(widest, len(line)-len(strings.TrimLeft(line, " \t-?:")))
	}
	return widest
}
