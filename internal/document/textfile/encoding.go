package textfile

import (
	"bytes"
	"fmt"
	"mime"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// Label is the metadata that is known about bytes besides their content. The zero value suits a file on disk.
type Label struct {
	// MediaType may declare a charset.
	MediaType string
	// IsProperties marks a Java properties file, which is ISO 8859-1 unless it is UTF-8.
	IsProperties bool
}

// Encoding is the way in which bytes hold a text.
type Encoding struct {
	// Name is a name such as UTF-16LE, for messages.
	Name string
	// mark is the byte order mark that precedes the text, if any.
	mark string
	// codec is nil for UTF-8.
	codec encoding.Encoding
}

// ByteOrderMark is the byte order mark of UTF-8.
const ByteOrderMark = "\ufeff"

var (
	plainUTF8 = Encoding{Name: "UTF-8"}
	// Latin1 is the encoding of a properties file that is not UTF-8.
	Latin1 = Encoding{Name: "ISO 8859-1", codec: charmap.ISO8859_1}

	// markedEncodings lists UTF-32 first, because its little-endian mark starts like UTF-16's. The library's
	// BOMOverride doesn't know UTF-32.
	markedEncodings = []Encoding{
		{"UTF-8", ByteOrderMark, nil},
		{"UTF-32LE", "\xff\xfe\x00\x00", utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)},
		{"UTF-32BE", "\x00\x00\xfe\xff", utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)},
		{"UTF-16LE", "\xff\xfe", unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
		{"UTF-16BE", "\xfe\xff", unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)},
	}
)

// Text returns the text that data holds, as UTF-8 without the byte order mark. It is the only function that turns
// bytes into text. The result may share memory with data. The error is an *Error without a name.
func (l Label) Text(data []byte) ([]byte, error) {
	e := l.Encoding(data)
	text, cause := e.decode(data[len(e.mark):])
	if cause != "" {
		return nil, &Error{Line: Line(text, len(text)), Cause: cause}
	}
	return text, nil
}

// Encoding returns the encoding of data. The byte order mark decides, then the declared charset, and otherwise the
// text is UTF-8.
func (l Label) Encoding(data []byte) Encoding {
	for _, e := range markedEncodings {
		if bytes.HasPrefix(data, []byte(e.mark)) {
			return e
		}
	}
	if declared := declaredCharset(l.MediaType); declared != nil && !l.isUTF8Despite(declared, data) {
		name, _ := htmlindex.Name(declared) // The encoding comes from that index.
		return Encoding{Name: strings.ToUpper(name), codec: declared}
	}
	if l.IsProperties && !utf8.Valid(data) {
		return Latin1
	}
	return plainUTF8
}

// isUTF8Despite reports whether data is read as UTF-8, whichever charset is declared. Some HTTP libraries label all
// text as Latin-1, which htmlindex maps to Windows-1252, and JSON and YAML are UTF-8 by their standards. JSON or YAML
// with a NUL or ESC byte is invalid as UTF-8, so its label stands: texts in UTF-16 and ISO 2022 have those bytes.
func (l Label) isUTF8Despite(declared encoding.Encoding, data []byte) bool {
	if declared == unicode.UTF8 {
		return true
	}
	isStructured := SyntaxOf(l.MediaType) != Other && !bytes.ContainsAny(data, "\x00\x1b")
	return (declared == charmap.Windows1252 || isStructured) && utf8.Valid(data)
}

// declaredCharset returns the charset of a media type, or nil if it names no known charset.
func declaredCharset(mediaType string) encoding.Encoding {
	if !strings.Contains(mediaType, ";") {
		return nil
	}
	_, parameters, _ := mime.ParseMediaType(mediaType)
	declared, _ := htmlindex.Get(parameters["charset"])
	return declared
}

// IsText reports whether a media type declares text: JSON, YAML, text/*, or any type with a charset.
func IsText(mediaType string) bool {
	name, _, _ := mime.ParseMediaType(mediaType) // An invalid type declares nothing.
	return strings.HasPrefix(name, "text/") || SyntaxOf(mediaType) != Other || declaredCharset(mediaType) != nil
}

// IsPlainUTF8 reports whether the encoding is UTF-8 without a byte order mark, so that the bytes are the text.
func (e Encoding) IsPlainUTF8() bool { return e == plainUTF8 }

// Encode is the inverse of Label.Text.
func (e Encoding) Encode(text []byte) ([]byte, error) {
	if e.codec == nil {
		return slices.Concat([]byte(e.mark), text), nil
	}
	data, err := e.codec.NewEncoder().Bytes(text)
	if err != nil {
		return nil, fmt.Errorf("the file is %s, which lacks a character of the new text; save it as UTF-8", e.Name)
	}
	return slices.Concat([]byte(e.mark), data), nil
}

// decode converts bytes to UTF-8. On failure, it returns the text before the first invalid byte, and the cause.
func (e Encoding) decode(data []byte) (text []byte, cause string) {
	if e.codec == nil {
		return validPrefix(data)
	}
	text, err := e.codec.NewDecoder().Bytes(data)
	if err == nil && e == Latin1 {
		return withoutControls(text)
	}
	if err == nil && !bytes.ContainsRune(text, utf8.RuneError) {
		return text, ""
	}
	// Decoders replace invalid bytes with U+FFFD, which valid text may also contain. A round trip distinguishes the two.
	if again, err := e.codec.NewEncoder().Bytes(text); err == nil && bytes.Equal(again, data) {
		return text, ""
	}
	text, rest, _ := bytes.Cut(text, []byte(string(utf8.RuneError)))
	if len(rest) == 0 {
		return text, fmt.Sprintf("the %s text ends inside a character: it is truncated or mixes encodings; save it as UTF-8", e.Name)
	}
	return text, fmt.Sprintf("invalid %s; save the file as UTF-8", e.Name)
}

// validPrefix returns the longest prefix of data that is UTF-8, and a cause if the prefix is not all of data.
func validPrefix(data []byte) (text []byte, cause string) {
	if utf8.Valid(data) {
		return data, ""
	}
	for i := 0; ; {
		r, size := utf8.DecodeRune(data[i:])
		if r == utf8.RuneError && size == 1 {
			return data[:i], fmt.Sprintf("byte 0x%02X is not UTF-8: the encoding may be Latin-1 or a Windows code page; save the file as UTF-8", data[i])
		}
		i += size
	}
}

// withoutControls is like validPrefix, for text from ISO 8859-1. That has no characters from 0x80 to 0x9F, where
// Windows has the euro sign and typographic quotes.
func withoutControls(decoded []byte) (text []byte, cause string) {
	for i, r := range string(decoded) {
		if r >= 0x80 && r < 0xa0 {
			return decoded[:i], fmt.Sprintf("byte 0x%02X is not UTF-8 or ISO 8859-1: the encoding may be a Windows code page; save the file as UTF-8", r)
		}
	}
	return decoded, ""
}
