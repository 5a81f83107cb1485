package plain

import (
	"bytes"
	"mime"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"

	"github.com/conclave-dev/conclave/internal/format/textfile"
	"github.com/conclave-dev/conclave/pkg/config/document/internal/docmodel"
)

// UTF8BOM is the byte order mark of UTF-8.
const UTF8BOM = "\ufeff"

// byteOrderMarks lists UTF-32 first, because its little-endian mark starts like UTF-16's.
var byteOrderMarks = []struct {
	mark     string
	encoding encoding.Encoding
}{
	{UTF8BOM, unicode.UTF8},
	{"\xff\xfe\x00\x00", utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)},
	{"\x00\x00\xfe\xff", utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)},
	{"\xff\xfe", unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
	{"\xfe\xff", unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)},
}

// EncodingOf returns a value's encoding, and the value without its byte order mark.
// The encoding is nil for UTF-8, binary data and unknown charsets.
func EncodingOf(value []byte, mediaType string) (encoding.Encoding, []byte) {
	name, parameters, _ := mime.ParseMediaType(mediaType) // An invalid type declares nothing.
	declared, _ := htmlindex.Get(parameters["charset"])   // An unknown charset counts as undeclared.
	structured := textfile.SyntaxOf(mediaType) != textfile.Other
	if declared == nil && !structured && !strings.HasPrefix(name, "text/") {
		return nil, value
	}
	for _, m := range byteOrderMarks {
		if rest, ok := bytes.CutPrefix(value, []byte(m.mark)); ok {
			return m.encoding, rest
		}
	}
	// The declared charset is sometimes wrong. Some HTTP libraries label all text as Latin-1, which htmlindex
	// maps to Windows1252, and JSON and YAML are normally UTF-8 whatever their label. In both cases, a value
	// that is valid UTF-8 is read as UTF-8. JSON or YAML with a NUL or ESC byte is the exception: those bytes
	// suggest UTF-16 or ISO 2022, whose texts can pass as valid UTF-8.
	mayBeMislabelled := declared == charmap.Windows1252 || (structured && !bytes.ContainsAny(value, "\x00\x1b"))
	if declared == unicode.UTF8 || (mayBeMislabelled && utf8.Valid(value)) {
		return nil, value
	}
	return declared, value
}

// ToUTF8 converts text according to its byte order mark or declared charset. It
// returns the value unchanged if the conversion would lose bytes.
func ToUTF8(w docmodel.Runner, value []byte, mediaType string) ([]byte, error) {
	from, encoded := EncodingOf(value, mediaType)
	if from == nil {
		return value, nil
	}
	// Reserve memory for the result. One byte becomes at most three, and the growing buffer gets four times
	// that.
	err := w.Run(12*int64(len(value)), func() error {
		if text, ok := Transcode(from, encoded); ok {
			value = text
		}
		return nil
	})
	return value, err
}

// Transcode converts encoded text to UTF-8, and reports whether nothing was lost.
func Transcode(from encoding.Encoding, encoded []byte) (text []byte, lossless bool) {
	text, err := from.NewDecoder().Bytes(encoded)
	if err != nil || !bytes.ContainsRune(text, utf8.RuneError) {
		return text, err == nil
	}
	// Decoders replace invalid bytes with U+FFFD, which valid text may also contain. A round trip tells the two
	// cases apart.
	back, err := from.NewEncoder().Bytes(text)
	return text, err == nil && bytes.Equal(back, encoded)
}

// checkUTF8 returns a *DecodeError with the first line that is not UTF-8.
func checkUTF8(value []byte) error {
	number := 0
	for line := range bytes.Lines(value) {
		number++
		if !utf8.Valid(line) {
			return docmodel.BadLine(number, "the text is not UTF-8; convert it")
		}
	}
	return nil
}
