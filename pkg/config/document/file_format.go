package document

import (
	"github.com/conclave-dev/conclave/internal/format/textfile"
	"github.com/conclave-dev/conclave/pkg/config/document/internal/docmodel"
)

// FileFormat returns the format in which RenderFile reads a source, or "" if it has no fields.
func FileFormat(source Part) Format { return docmodel.FormatOf(source) }

// TypeOf returns the media type with which a key's value is parsed for schema validation. As in RenderFile, the
// name decides unless the media type is JSON or YAML.
func TypeOf(key, mediaType string) string {
	format := docmodel.FormatByName(key)
	if (format == JSON || format == YAML) && textfile.SyntaxOf(mediaType) == textfile.Other {
		return format.MediaType()
	}
	return mediaType
}
