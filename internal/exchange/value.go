package exchange

import (
	"bytes"
	"encoding/json"
	"errors"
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

// FileNote returns what a render with a key makes of a file, where CheckValue says otherwise:
// it reads JSON with comments, and refuses invalid TOML, properties and dotenv.
// The note continues a sentence that starts with the file's name.
func FileNote(key string, value []byte, mediaType string) string {
	file := document.Part{Key: key, MediaType: mediaType, Value: value}
	switch textfile.SyntaxOf(mediaType) {
	case textfile.JSON:
		if text := bytes.TrimPrefix(value, []byte("\ufeff")); !json.Valid(text) && json.Valid(document.StrictJSON(text)) {
			return "may keep its comments and trailing commas if you read it with --key or --to-dir"
		}
	case textfile.Other:
		if refusal, ok := errors.AsType[*document.RenderError](new(document.Workspace).CheckFile(file)); ok {
			return refusal.Reason
		}
	}
	return ""
}
