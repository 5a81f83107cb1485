package httpapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"regexp"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/textfile"
	"github.com/conclave-dev/conclave/pkg/config"
)

// maxSniffedBytes is the size up to which a value's content is searched for a structure.
const maxSniffedBytes = 64 << 10

var (
	jsonContainerStart = regexp.MustCompile(`^\s*[{\[]`)
	// yamlMappingStart matches a line with a field, after any comments.
	yamlMappingStart = regexp.MustCompile(`^((#.*|---)?\r?\n)*[\w.-]+:( .*)?\r?\n`)
)

// warnOfUntypedValue warns of a new key that looks like JSON or YAML, if the request has only a client's default for
// the media type. conclave put --value marks its default with prefersKeep.
func warnOfUntypedValue(header http.Header, put config.Put, prefersKeep bool) {
	isCurlDefault := put.MediaType == "" || put.MediaType == textfile.FormType
	isDefaultText := prefersKeep && textfile.SyntaxOf(put.MediaType) == textfile.Other
	var mediaType string
	switch {
	case isCurlDefault:
		mediaType = cmp.Or(document.TypeOf(put.Key, ""), sniffMediaType(put))
	case isDefaultText, put.MediaType == "application/octet-stream":
		mediaType = sniffMediaType(put)
	}
	if mediaType != "" {
		header.Add("Conclave-Warning", fmt.Sprintf("key %+.100q lacks its media type, so a render of its folder has the value as a string; "+
			"send Content-Type: %s, or pass that as --type", put.Key, mediaType))
	}
}

// sniffMediaType returns the media type of a value that looks like structured JSON or YAML, unless the key's name
// shows a format. Otherwise it returns "".
func sniffMediaType(put config.Put) string {
	// A render of the key itself merges such a file by its name.
	isNamedFile := document.FileFormat(document.Part{Key: put.Key}) != ""
	mayBeYAML := path.Ext(put.Key) == "" // A text file may look like YAML too.
	switch {
	case isNamedFile, len(put.Value) > maxSniffedBytes:
		return ""
	case jsonContainerStart.Match(put.Value) && json.Valid(put.Value):
		return "application/json"
	case mayBeYAML && yamlMappingStart.Match(put.Value):
		return "application/yaml"
	}
	return ""
}
