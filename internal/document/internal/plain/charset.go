package plain

import (
	"bytes"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// MemoryToConvert estimates the memory of converting a value to UTF-8. One byte becomes at most three, and the
// growing buffer gets four times that.
func MemoryToConvert(value []byte) int64 { return 12 * int64(len(value)) }

// ToUTF8 returns the text of a value whose media type declares text. It returns any other value unchanged, and also a
// value with invalid bytes, which a render then treats as binary.
func ToUTF8(w docmodel.Runner, value []byte, mediaType string) ([]byte, error) {
	label := textfile.Label{MediaType: mediaType}
	if label.Encoding(value).IsPlainUTF8() || !textfile.IsText(mediaType) {
		return value, nil
	}
	err := w.Run(MemoryToConvert(value), func() error {
		if text, err := label.Text(value); err == nil {
			value = text
		}
		return nil
	})
	return value, err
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
