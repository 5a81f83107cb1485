package document

import (
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// PlainValueType is the media type of a text that has no format, although its key is named like a file, such as the
// property app.env.
const PlainValueType = docmodel.PlainValueType

// FileFormat returns the format in which RenderFile reads a source, or "" if it has no fields.
func FileFormat(source Part) Format { return docmodel.FormatOf(source) }

// LabelOf returns the metadata that decides the encoding of a value, besides its bytes. Its method Text returns the
// text that a render reads.
func LabelOf(value Part) textfile.Label { return docmodel.LabelOf(value) }

// TypeOf returns the media type with which a key's value is parsed for schema validation. As in RenderFile, the
// name decides unless the media type is JSON or YAML. A declared charset stays.
func TypeOf(key, mediaType string) string {
	format := docmodel.NamedFormat(Part{Key: key, MediaType: mediaType})
	if (format != JSON && format != YAML) || textfile.SyntaxOf(mediaType) != textfile.Other {
		return mediaType
	}
	if _, parameters, found := strings.Cut(mediaType, ";"); found {
		return format.MediaType() + ";" + parameters
	}
	return format.MediaType()
}

// LacksMark reports whether a file of a known format is UTF-16 or UTF-32 without a byte order mark or a charset. No
// render could merge or convert such a file.
func LacksMark(file Part) bool {
	return textfile.Label{MediaType: file.MediaType}.LacksMark(file.Value) && FileFormat(file) != ""
}
