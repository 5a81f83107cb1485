package exchange

import (
	"fmt"
	"mime"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A node's limits for keys and media types.
const (
	keyBytesMax  = 512
	typeBytesMax = 255
)

// checkKey applies a node's rules for keys, so an import fails before its first write.
func checkKey(key string) error {
	switch {
	case key == "" || len(key) > keyBytesMax:
		return fmt.Errorf("key %q has %d bytes and must have 1 to %d", shorten(key), len(key), keyBytesMax)
	case !utf8.ValidString(key):
		return fmt.Errorf("key %q is not UTF-8", key)
	case strings.ContainsFunc(key, unicode.IsControl):
		return fmt.Errorf("key %q has a control character", key)
	}
	for segment := range strings.SplitSeq(key, "/") {
		if segment == "" || segment == "." || segment == ".." {
			return fmt.Errorf("key %q has an empty, \".\" or \"..\" segment", key)
		}
	}
	return nil
}

// shorten truncates a key for a message.
func shorten(text string) string {
	if len(text) <= keyBytesMax {
		return text
	}
	return text[:keyBytesMax] + "..."
}

// checkType applies a node's rules for media types. An empty one is valid.
func checkType(mediaType string) error {
	if mediaType == "" {
		return nil
	}
	if len(mediaType) > typeBytesMax {
		return fmt.Errorf("the media type has %d bytes; shorten it to %d", len(mediaType), typeBytesMax)
	}
	if strings.ContainsFunc(mediaType, func(r rune) bool { return r < ' ' || r > '~' }) {
		return fmt.Errorf("media type %q must be printable ASCII", mediaType)
	}
	if name, _, err := mime.ParseMediaType(mediaType); err != nil || !strings.Contains(name, "/") {
		return fmt.Errorf("%q is not a media type; use one such as text/plain", mediaType)
	}
	return nil
}
