package document

import (
	"bytes"
	"fmt"
	"regexp"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
)

// EmptiedRemedy is the end of each message about a file that had fields and is now empty.
const EmptiedRemedy = "check what produced it. To empty it on purpose, write a comment, or {} in JSON"

// blanks are white space and the byte order mark.
const blanks = " \t\r\n\ufeff"

// IsEmptyFile reports whether a value has a structured format, such as JSON or properties, but contains only
// white space. A failed generator typically leaves such a file.
func IsEmptyFile(p Part) bool {
	return len(bytes.TrimLeft(p.Value, blanks)) == 0 && docmodel.FormatOf(p) != ""
}

// HasFields reports, without parsing, whether a file has more than comments and {}.
func HasFields(p Part) bool {
	switch docmodel.FormatOf(p) {
	case "":
		return false
	case JSON:
		return hasJSONContent(p.Value)
	case YAML:
		return hasLine(p.Value, "#", func(line []byte) bool {
			content, _, _ := bytes.Cut(line, []byte("#"))
			// Ignore {} and the document markers --- and ... too.
			return len(bytes.Trim(content, blanks+"{}-.")) > 0
		})
	}
	// Require an assignment, because a plain key may only look like a file: spring.env with the value prod.
	return hasLine(p.Value, "#!", func(line []byte) bool { return bytes.ContainsAny(line, "=:") })
}

// Empties reports whether a write replaces a file that has fields with an empty one.
func Empties(before, after Part) bool { return IsEmptyFile(after) && HasFields(before) }

// collectionStart matches the usual starts of an object or a list in JSON and YAML, which saves parsing them.
var collectionStart = regexp.MustCompile(`^(\s|#.*\n|---\s)*([{\[]|-\s|\w[\w.-]*:\s)`)

// IsScalar reports whether a JSON or YAML file holds only null, a string, a number or a boolean. jq prints such a value
// for a wrong path. It returns false for a file with only comments, and for a file that is encrypted or doesn't parse.
func (w *Workspace) IsScalar(p Part) (isScalar, isNull bool) {
	format := docmodel.FormatOf(p)
	if (format != JSON && format != YAML) || collectionStart.Match(p.Value) || !HasFields(p) || IsEncrypted(p.Value) {
		return false, false
	}
	file := w.newFileParser()
	if file.parse(&p) != nil || len(file.Documents) > 1 {
		return false, false
	}
	if len(file.Documents) == 0 { // The parser drops a document that is null.
		return true, true
	}
	kind := file.Documents[0].Root.Kind
	return kind != tree.KindObject && kind != tree.KindList, false
}

// hasJSONContent reports whether text has anything but white space, braces and comments.
func hasJSONContent(text []byte) bool {
	for {
		text = bytes.TrimLeft(text, blanks+"{}")
		comment := tree.CommentLength(text)
		if comment == 0 {
			return len(text) > 0
		}
		text = text[comment:]
	}
}

// hasLine reports whether any line satisfies matches. It skips blank lines, and lines that start with one of the
// characters in commentMarks.
func hasLine(text []byte, commentMarks string, matches func(line []byte) bool) bool {
	isLineEnd := func(r rune) bool { return r == '\n' || r == '\r' }
	for line := range bytes.FieldsFuncSeq(text, isLineEnd) {
		line = bytes.TrimLeft(line, blanks)
		if len(line) > 0 && !bytes.ContainsAny(line[:1], commentMarks) && matches(line) {
			return true
		}
	}
	return false
}

// EmptiedWarnings returns a render's warning about the empty files for which hadFields is true. The warning
// includes a revision, so a reader that logs each distinct warning once logs it again when the file is next
// emptied.
//
// A node implements hadFields by searching the key's history, so the warning ends when that history is pruned. The ETag
// doesn't cover warnings, so readers see no change then, and don't reload. A flag on the entry would outlast the
// history. But every member would have to set it while it applies the Raft log, so HasFields could never change: an old
// log would then replay to another state.
func EmptiedWarnings(layers []Layer, hadFields func(Part) bool) []string {
	var warns warnings
	cause := ""
	for _, layer := range layers {
		for _, part := range layer.Parts {
			if !IsEmptyFile(part) || !hadFields(part) {
				continue
			}
			if cause == "" {
				cause = fmt.Sprintf("had fields, but is empty at revision %d; %s", part.Revision, EmptiedRemedy)
			}
			warns.add(part.Key, cause)
		}
	}
	return warns.lines()
}
