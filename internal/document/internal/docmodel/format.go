package docmodel

import (
	"path"
	"regexp"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// formatsByExtension is the one table of formats by file name.
var formatsByExtension = map[string]Format{
	".json": JSON, ".jsonc": JSON, ".yaml": YAML, ".yml": YAML, ".toml": TOML, ".properties": Properties, ".env": Dotenv,
}

// dotenvName matches the names of dotenv files that don't end in .env, such as .env.local, .env-app and
// app.env.example. The last kind needs a known ending, because app.env.js and the key spring.env.name aren't dotenv.
var dotenvName = regexp.MustCompile(`^\.env[._-]|^\.flaskenv$|(^|\.)env[._-](example|sample|template|dist)$|` +
	`\.env[._-](defaults?|local|dev|development|test|staging|prod|production)$`)

// FormatByName returns the format that a file's name implies, or "".
func FormatByName(key string) Format {
	name := strings.ToLower(path.Base(key))
	format := formatsByExtension[path.Ext(name)]
	if format == "" && strings.Contains(name, "env") && dotenvName.MatchString(name) {
		return Dotenv
	}
	return format
}

// PlainValueType is the media type of a text that has no format, although its key is named like a file. An example is
// the property app.env. Keys are stored with this text, so it must not change.
const PlainValueType = "text/plain; charset=utf-8; fields=none"

// NamedFormat returns the format that a source's name implies, or "" if its media type says that it is not a file.
func NamedFormat(source Part) Format {
	if source.MediaType == PlainValueType {
		return ""
	}
	return FormatByName(source.Key)
}

// FormatOf returns the format in which a source is parsed, or "" if it has no fields. A JSON or YAML media type
// takes precedence over the name.
func FormatOf(source Part) Format {
	switch textfile.SyntaxOf(source.MediaType) {
	case textfile.JSON:
		return JSON
	case textfile.YAML:
		return YAML
	}
	return NamedFormat(source)
}

// LabelOf returns the metadata that decides the encoding of a source, besides its bytes.
func LabelOf(source Part) textfile.Label {
	return textfile.Label{MediaType: source.MediaType, IsProperties: FormatOf(source) == Properties}
}

// IsFlat reports whether the format has one assignment for each field and no nesting, like properties and dotenv.
func IsFlat(f Format) bool { return f.HasVariables() || f == Properties }

// HasProfiles reports whether Spring Boot reads the format, so that its documents may depend on a profile.
func HasProfiles(f Format) bool { return f == YAML || f == Properties }

// Format is an output format of Render.
type Format string

// The formats of a render. Package document describes them.
const (
	JSON       Format = "json"
	YAML       Format = "yaml"
	Env        Format = "env"
	Dotenv     Format = "dotenv"
	EnvFile    Format = "env-file"
	Properties Format = "properties"
	TOML       Format = "toml"
	Tree       Format = "tree"
)

// HasVariables reports whether the format turns keys into environment variables.
func (f Format) HasVariables() bool { return f == Env || f == Dotenv || f == EnvFile }

// Part is one key of a rendered document.
type Part struct {
	Key, MediaType string
	Value          []byte
	// Revision and Author appear only in an explanation.
	Revision uint64
	Author   string
}

// mediaTypes maps each format to its media type. Env has no charset, because its variables may hold bytes of any
// encoding.
var mediaTypes = map[Format]string{
	JSON: "application/json", YAML: "application/yaml", TOML: "application/toml", Tree: "application/x-tar",
	Env: "text/plain", Dotenv: utf8Text, EnvFile: utf8Text, Properties: utf8Text,
}

const utf8Text = "text/plain; charset=utf-8"

// MediaType returns the media type of a format, or "" if it is unknown.
func (f Format) MediaType() string { return mediaTypes[f] }
