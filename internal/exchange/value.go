package exchange

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// CheckKey returns the mistakes in the value of a key, such as a syntax error in app.yaml. Unless the media type
// is JSON or YAML, the key's name decides the format. It skips problems that arise only when the value is
// converted to another format, because that conversion warns of them.
//
// A mistake may name a field. Print its WithoutNames, unless the key is known not to be sensitive.
func CheckKey(w *document.Workspace, key string, value []byte, mediaType string) []*document.DecodeError {
	file := document.Part{Key: key, MediaType: mediaType, Value: value}
	mistake, found := errors.AsType[*document.DecodeError](w.CheckWrite(file))
	// textfile.Check finds an unusual encoding, and words a syntax error more simply. But it would refuse the comments
	// that some JSON files may have.
	if (found || !isPlainUTF8(file)) && !document.AllowsComments(file) {
		if mistakes := asMistakes(textfile.Check(value, mediaType)); len(mistakes) > 0 {
			return mistakes
		}
	}
	var mistakes []*document.DecodeError
	if document.FileFormat(file) == document.YAML {
		mistakes = asMistakes(textfile.AmbiguousNumbers(value))
	}
	if !found {
		return mistakes
	}
	// Say what the mistake would break. A key named like a file, such as app.yaml, is read in that format.
	// Another key, such as db/pool with a JSON media type, is parsed when its folder is rendered as one
	// document.
	effect := "render as JSON or YAML will refuse this value"
	if HasSyntax(key, "") {
		effect = fmt.Sprintf("can't be read as %s", document.FileFormat(file))
	}
	return append(mistakes, &document.DecodeError{Line: max(1, mistake.Line), Reason: effect + ": " + mistake.Reason})
}

func isPlainUTF8(file document.Part) bool {
	return document.LabelOf(file).Encoding(file.Value).IsPlainUTF8()
}

// HasNoDoubts reports, without parsing, that CheckKey finds nothing in a file that parses.
func HasNoDoubts(file document.Part) bool {
	// JSON, and a value that isn't named like a file, must also satisfy a stricter parser.
	hasOneParser := HasSyntax(file.Key, "") && document.FileFormat(file) != document.JSON
	return hasOneParser && isPlainUTF8(file) && !textfile.MayHaveOctal(file.Value)
}

func asMistakes(warnings []textfile.Warning) (mistakes []*document.DecodeError) {
	for _, warning := range warnings {
		mistakes = append(mistakes, &document.DecodeError{Line: warning.Line, Reason: warning.Message})
	}
	return mistakes
}

// HasSyntax reports whether CheckKey checks a key's value.
func HasSyntax(key, mediaType string) bool {
	return document.FileFormat(document.Part{Key: key, MediaType: mediaType}) != ""
}

// SkipNote returns a hint for a file that fails the syntax check but may be valid for its program, such as a
// template. The hint says how to skip the check, and continues a sentence that starts with the file's name. It
// is "" for other files.
func SkipNote(key string, value []byte, mediaType string) string {
	text := bytes.TrimPrefix(value, []byte("\ufeff"))
	file := document.Part{Key: key, MediaType: mediaType, Value: value}
	if document.FileFormat(file) == "" {
		return "" // A plain value has no syntax, so it needn't be searched for a template's marks.
	}
	isJSON := textfile.SyntaxOf(mediaType) == textfile.JSON
	switch {
	case isJSON && !document.AllowsComments(file) && isRelaxedJSON(text):
		return "may keep its comments and trailing commas if its program accepts them; name it in --skip-syntax, and read it with --key or --to-dir"
	case templateMark.Match(text):
		// If only a name is repeated, the marks parse, and skipping the check would hide a real mistake.
		if mistake := new(document.Workspace).Mistake(file); mistake != nil && !mistake.IsOnlyRepeat {
			return "looks like a template; if its program expands it, name it in --skip-syntax"
		}
	}
	return ""
}

// isRelaxedJSON reports whether only comments or trailing commas keep text from being valid JSON.
func isRelaxedJSON(text []byte) bool {
	return !json.Valid(text) && json.Valid(document.StrictJSON(text))
}

// templateMark matches the start of an action in Go's templates, Jinja and ERB, or a Maven property.
var templateMark = regexp.MustCompile(`\{\{|\{%|<%| @[\w.-]+@`)
