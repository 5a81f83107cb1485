package exchange

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/internal/textfile"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// CheckValue returns the mistakes in a JSON or YAML value: those that textfile.Check
// finds, and the first one that the nodes' decoder refuses.
func CheckValue(value []byte, mediaType string) []textfile.Warning {
	warnings := textfile.Check(value, mediaType)
	invalid := slices.ContainsFunc(warnings, func(w textfile.Warning) bool { return !w.Ambiguous() })
	if invalid || textfile.SyntaxOf(mediaType) == textfile.Other {
		return warnings
	}
	var refusal *document.DecodeError
	if err := new(document.Workspace).CheckSyntax(document.Part{MediaType: mediaType, Value: value}); errors.As(err, &refusal) {
		warnings = append(warnings, textfile.Warning{Line: max(1, refusal.Line), Message: "render as JSON or YAML will refuse this value: " + refusal.Reason})
	}
	return warnings
}

// CheckKey is CheckValue for the value of a key. Unless the media type is JSON or YAML, the
// key's name decides the format, as it does in a render.
func CheckKey(key string, value []byte, mediaType string) []textfile.Warning {
	if textfile.SyntaxOf(mediaType) != textfile.Other {
		return CheckValue(value, mediaType)
	}
	file := document.Part{Key: key, MediaType: mediaType, Value: value}
	mistake := new(document.Workspace).Mistake(file)
	if mistake == nil {
		return nil
	}
	return []textfile.Warning{{Line: max(1, mistake.Line), Message: fmt.Sprintf("can't be read as %s: %s", document.FileFormat(file), mistake.Reason)}}
}

// HasSyntax reports whether CheckKey checks a key's value.
func HasSyntax(key, mediaType string) bool {
	return document.FileFormat(document.Part{Key: key, MediaType: mediaType}) != ""
}

// FileNote returns a remark on JSON with comments, which CheckValue refuses and a render with
// a key reads, or "". The note continues a sentence that starts with the file's name.
func FileNote(value []byte, mediaType string) string {
	text := bytes.TrimPrefix(value, []byte("\ufeff"))
	if textfile.SyntaxOf(mediaType) == textfile.JSON && !json.Valid(text) && json.Valid(document.StrictJSON(text)) {
		return "may keep its comments and trailing commas if you read it with --key or --to-dir"
	}
	return ""
}
