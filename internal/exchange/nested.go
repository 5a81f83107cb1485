package exchange

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// readNested splits a JSON or YAML object into one key per leaf: {"db":{"pool":8}} gives the key db/pool. It
// uses the server's decoder and its limits, so rendering the keys gives the document back.
func (s *Source) readNested(text []byte, name string) error {
	mediaType := documentType(text, name)
	root, err := s.decodeNested(text, mediaType)
	if err != nil {
		return nestedError(text, name, mediaType, err)
	}
	object, isObject := root.(map[string]any)
	// The decoder returns several YAML documents as a list. A "---" distinguishes that case from a real list.
	if _, isList := root.([]any); isList && mediaType == yamlType && documentMarker.Match(text) {
		return fmt.Errorf("%s: --format nested needs one document with an object at the top; "+
			"select among several with --profile, or store the file whole with conclave put", name)
	}
	if !isObject && root != nil {
		return fmt.Errorf("%s: --format nested needs one document with an object at the top; store other files whole with conclave put", name)
	}
	if expandedBytes(root) > maxTextBytes {
		return tooLarge(name+" with its aliases expanded", maxTextBytes)
	}
	if field, found := firstInvalidSegment(object); found {
		return fmt.Errorf("%s: field %q can't be a key segment; rename it, or store the file whole with conclave put",
			name, shorten(field))
	}
	if mediaType == yamlType {
		for _, w := range textfile.AmbiguousScalars(text) {
			s.warn(fmt.Sprintf("%s:%d", name, w.Line), w.Message)
		}
	}
	s.warnIfEncrypted(text, name)
	s.collectProfileWarnings(document.Part{Key: name, MediaType: mediaType, Value: text})
	return s.split(object, "", name)
}

// collectProfileWarnings sets Remarks to the warnings that a render gives when it merges the file's documents.
func (s *Source) collectProfileWarnings(file document.Part) {
	if len(s.profiles) == 0 {
		return
	}
	options := document.FileOptions{Profile: strings.Join(s.profiles, ",")}
	merged, _ := new(document.Workspace).RenderFile([]document.Part{file}, options) // decodeNested has reported any error.
	s.Remarks = merged.Warnings
}

// warnIfEncrypted warns of an encrypted file that is split into keys.
func (s *Source) warnIfEncrypted(text []byte, name string) {
	if document.IsEncrypted(text) {
		s.warn(name, "the file is encrypted, and can't be decrypted once it is split into keys; store it whole with conclave put")
	}
}

// documentMarker matches a "---" that is not on the first line.
var documentMarker = regexp.MustCompile(`\n---(\s|$)`)

func (s *Source) decodeNested(text []byte, mediaType string) (any, error) {
	if len(s.profiles) == 0 {
		return document.Decode(text, mediaType)
	}
	return document.DecodeProfile(text, mediaType, strings.Join(s.profiles, ","))
}

// withoutJSONComments blanks the comments and trailing commas of JSON, and leaves YAML as it is.
func withoutJSONComments(text []byte, name string) []byte {
	// Unless the name says JSON, the result must be valid JSON. Otherwise YAML such as {url: http://a} would
	// lose a supposed comment.
	mediaType, _ := TypeByExtension(name)
	if strict := document.StrictJSON(text); mediaType == jsonType || (mediaType != yamlType && json.Valid(strict)) {
		return strict
	}
	return text
}

// nestedError returns the error for a file that failed to decode. It prefers package textfile's syntax error,
// which has the exact line and cause.
func nestedError(text []byte, name, mediaType string, err error) error {
	checkSyntax := textfile.DecodeJSON
	if mediaType == yamlType {
		checkSyntax = textfile.DecodeYAML
	}
	if len(text) <= document.MaxYAMLBytes {
		if _, err := checkSyntax(name, text); err != nil {
			return err
		}
	}
	return fmt.Errorf("%s: %w", name, err)
}

// split adds the fields of an object below a key prefix.
func (s *Source) split(object map[string]any, prefix, name string) error {
	for _, field := range slices.Sorted(maps.Keys(object)) {
		if err := s.addField(prefix+field, object[field], name); err != nil {
			return err
		}
	}
	return nil
}

// addField stores a string as text, and splits an object into further keys. Any value for which the switch
// doesn't return, including null and {}, is stored as JSON.
func (s *Source) addField(key string, value any, name string) error {
	switch value := value.(type) {
	case nil:
		s.note("stored null, which deletes the key of an earlier layer", key)
	case string:
		// A string that starts with U+FEFF is stored as JSON. In a text value, a render would drop that
		// character as a byte order mark.
		if !strings.HasPrefix(value, "\ufeff") {
			return s.add(Item{Key: key, Value: []byte(value), Type: s.fieldType(key, plainText), Origin: name})
		}
	case map[string]any:
		if _, found := firstInvalidSegment(value); found {
			s.note("kept an object as one JSON value, because a field name can't be a key segment", key)
		} else if len(value) > 0 {
			return s.split(value, key+"/", name)
		}
	}
	var encoded bytes.Buffer
	encoder := json.NewEncoder(&encoded)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return fmt.Errorf("%s: key %q: %w", name, key, err)
	}
	return s.add(Item{Key: key, Value: bytes.TrimSpace(encoded.Bytes()), Type: jsonType, Origin: name})
}

// firstInvalidSegment returns the first field name, in byte order, that is not a valid key segment.
func firstInvalidSegment(object map[string]any) (first string, found bool) {
	for field := range object {
		isInvalid := strings.Contains(field, "/") || checkKey(field) != nil
		if isInvalid && (!found || field < first) {
			first, found = field, true
		}
	}
	return first, found
}

// expandedBytes returns the total length of a document's names and strings. It counts each use of a YAML alias,
// because the uses share memory only until they are stored.
func expandedBytes(value any) (size int) {
	switch value := value.(type) {
	case string:
		return len(value)
	case []any:
		for _, element := range value {
			size += expandedBytes(element)
		}
	case map[string]any:
		for field, element := range value {
			size += len(field) + expandedBytes(element)
		}
	}
	return size
}
