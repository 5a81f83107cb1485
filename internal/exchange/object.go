package exchange

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// ObjectAsJSON converts a JSON or YAML file with one object, in any Unicode encoding,
// to compact JSON. limit bounds the size with YAML aliases expanded.
func ObjectAsJSON(name string, data []byte, limit int) ([]byte, error) {
	text, err := textfile.Decode(name, data)
	if err != nil {
		return nil, err
	}
	mediaType := documentType(text, name)
	root, err := document.Decode(text, mediaType)
	if err != nil {
		return nil, nestedError(text, name, mediaType, err)
	}
	if _, isObject := root.(map[string]any); !isObject {
		return nil, fmt.Errorf("%s: expected one JSON or YAML object; for an empty one, write {}", name)
	}
	if expandedBytes(root) > limit {
		return nil, fmt.Errorf("%s exceeds %d bytes with its aliases expanded; shorten it", name, limit)
	}
	return json.Marshal(root)
}

// documentType distinguishes JSON from YAML by the file's name, or else by its first characters.
func documentType(text []byte, name string) string {
	if mediaType, _ := TypeByExtension(name); textfile.SyntaxOf(mediaType) != textfile.Other {
		return mediaType
	}
	if jsonStart.Match(bytes.TrimSpace(text)) {
		return jsonType
	}
	return yamlType
}
