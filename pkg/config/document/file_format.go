package document

import (
	"path"
	"strings"
)

// formatsByExtension is the one table of formats by file name.
var formatsByExtension = map[string]Format{
	".json": JSON, ".jsonc": JSON, ".yaml": YAML, ".yml": YAML, ".toml": TOML, ".properties": Properties, ".env": Dotenv,
}

// formatByName returns the format that a file's name implies, or "".
func formatByName(key string) Format {
	name := strings.ToLower(path.Base(key))
	format := formatsByExtension[path.Ext(name)]
	if format == "" && strings.HasPrefix(name, ".env.") {
		return Dotenv
	}
	return format
}

// formatOf returns the format in which a source is parsed, or "" if it has no fields. A JSON or YAML media type
// takes precedence over the name.
func formatOf(source Part) Format {
	switch syntaxOf(source.MediaType) {
	case syntaxJSON:
		return JSON
	case syntaxYAML:
		return YAML
	}
	return formatByName(source.Key)
}

// isFlat reports whether the format has one assignment for each field and no nesting, like properties and dotenv.
func (f Format) isFlat() bool { return flatFormats[f] != nil }

// hasProfiles reports whether Spring Boot reads the format, so that its documents may depend on a profile.
func (f Format) hasProfiles() bool { return f == YAML || f == Properties }

// FileFormat returns the format in which RenderFile reads a source, or "" if it has no fields.
func FileFormat(source Part) Format { return formatOf(source) }

// TypeOf returns the media type with which a key's value is parsed for schema validation. As in RenderFile, the
// name decides unless the media type is JSON or YAML.
func TypeOf(key, mediaType string) string {
	if format := formatByName(key); (format == JSON || format == YAML) && syntaxOf(mediaType) == syntaxOther {
		return format.MediaType()
	}
	return mediaType
}
