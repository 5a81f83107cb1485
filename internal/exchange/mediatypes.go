package exchange

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

const (
	// A directory keeps media types in typesFile, a ConfigMap in typesAnnotation.
	typesFile       = ".conclave-types.json"
	typesAnnotation = "conclave.dev/media-types"
	// annotationBytesMax is Kubernetes' limit for all annotations of an object.
	annotationBytesMax = 256 << 10
)

const (
	plainText = "text/plain; charset=utf-8"
	jsonType  = "application/json"
	yamlType  = "application/yaml"
)

// TypeByExtension returns the media type that a file name implies, in any letter case.
func TypeByExtension(name string) (mediaType string, known bool) {
	format := document.FileFormat(document.Part{Key: name})
	extension := strings.ToLower(path.Ext(name))
	switch {
	case extension == ".txt":
		return plainText, true
	case format == document.YAML, format == document.JSON && extension != ".jsonc": // Comments aren't application/json.
		return format.MediaType(), true
	}
	return "", false
}

// GuessType returns the media type for a new key whose source has no media type.
func GuessType(key string, value []byte) string {
	if mediaType, known := TypeByExtension(key); known {
		return mediaType
	}
	if utf8.Valid(value) {
		return plainText
	}
	return "application/octet-stream"
}

// fieldType returns the media type for a text that is a field of an imported file. That is usual, unless the field's
// name would make the store treat it as a file, as with app.env or headers.json.
func (s *Source) fieldType(key, usual string) string {
	if HasSyntax(s.prefix+key, "") {
		return document.PlainValueType
	}
	return usual
}

// FormMistake is textfile.FormMistake for a value that a key would get with a media type.
func FormMistake(key, mediaType, sentType, userAgent string, value []byte) string {
	format := document.FileFormat(document.Part{Key: key, MediaType: mediaType, Value: value})
	return textfile.FormMistake(key, string(format), sentType, userAgent, value)
}

// mediaTypes maps keys to the media types that GuessType would get wrong.
type mediaTypes map[string]string

// record stores an item's media type, unless GuessType would return it anyway.
func (m *mediaTypes) record(i Item) {
	if i.Type != GuessType(i.Key, i.Value) {
		m.set(i)
	}
}

func (m *mediaTypes) set(i Item) {
	if *m == nil {
		*m = mediaTypes{}
	}
	(*m)[i.Key] = i.Type
}

// readTypes parses the content of typesFile or typesAnnotation.
func readTypes(text []byte, origin string) (types mediaTypes, err error) {
	if err := json.Unmarshal(text, &types); err != nil {
		return nil, fmt.Errorf("%s: want an object that maps keys to media types: %w", origin, RedactJSONError(err))
	}
	return types, nil
}

// readTypesFile reads a typesFile that open opens. It returns nil if there is none.
func readTypesFile(open func(string) (*os.File, error), name, origin string) (mediaTypes, error) {
	file, err := open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, unreadable(origin, err)
	}
	text, err := readAll(file, origin, maxInputBytes)
	if err := errors.Join(err, file.Close()); err != nil {
		return nil, err
	}
	if text, err = textfile.DecodeJSON(origin, text); err != nil {
		return nil, err
	}
	return readTypes(text, origin)
}

// inheritedTypes returns the media types for a directory within an export, which has its typesFile at its top.
// dir is an absolute path. The result is never nil.
func inheritedTypes(dir string) (mediaTypes, error) {
	inherited := mediaTypes{}
	prefix := ""
	for ; filepath.Dir(dir) != dir; dir = filepath.Dir(dir) {
		prefix = filepath.Base(dir) + "/" + prefix
		name := filepath.Join(filepath.Dir(dir), typesFile)
		types, err := readTypesFile(os.Open, name, name)
		for key, mediaType := range types {
			if rest, isBelow := strings.CutPrefix(key, prefix); isBelow {
				inherited[rest] = mediaType
			}
		}
		if types != nil || err != nil {
			return inherited, err
		}
	}
	return inherited, nil
}
