package exchange

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/conclave-dev/conclave/internal/document/flatfile"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// eachRecord visits each top-level JSON value, or each element of a value that is an array,
// with its "name:line". jsontext refuses duplicate names and unpaired surrogates, which
// encoding/json accepts silently. It limits the depth to 10,000.
func eachRecord(text []byte, name string, visit func(record []byte, origin string) error) error {
	// line is the line number at the offset countedTo. Keeping both avoids counting from the start for each
	// record.
	line, countedTo := 1, 0
	var decoder jsontext.Decoder
	for start := 0; ; start += int(decoder.InputOffset()) {
		start = len(text) - len(bytes.TrimLeftFunc(text[start:], flatfile.IsBlank))
		if start == len(text) {
			return nil
		}
		decoder.Reset(bytes.NewBuffer(text[start:]))
		// Read one top-level value. For an array, skip its brackets and read each element.
		for first := true; first || decoder.StackDepth() > 0; first = false {
			kind := decoder.PeekKind()
			isOuterBracket := (first && kind == '[') || kind == ']'
			if isOuterBracket {
				if _, err := decoder.ReadToken(); err != nil {
					return syntaxError(text, name, start, err)
				}
				continue
			}
			record, err := decoder.ReadValue()
			if err != nil {
				return syntaxError(text, name, start, err)
			}
			offset := start + int(decoder.InputOffset()) - len(record)
			line += bytes.Count(text[countedTo:offset], []byte("\n"))
			countedTo = offset
			if err := visit(record, fmt.Sprintf("%s:%d", name, line)); err != nil {
				return err
			}
		}
	}
}

// syntaxError explains the decoder's error in the top-level value at text[start:].
func syntaxError(text []byte, name string, start int, err error) error {
	value := text[start:]
	if value[0] != '[' {
		// In JSON lines, a truncated record makes the parser fail only at the next record. Cut the text before
		// that one, so that the error names the truncated line.
		value, _, _ = bytes.Cut(value, []byte("\n{"))
	}
	// DecodeJSON explains errors better than the decoder. Its line counts from the start of value.
	var mistake *textfile.Error
	if _, err := textfile.DecodeJSON(name, value); errors.As(err, &mistake) {
		return fmt.Errorf("%s:%d: %s", name, textfile.Line(text, start)+mistake.Line-1, mistake.Cause)
	}
	if syntax := (*jsontext.SyntacticError)(nil); errors.As(err, &syntax) {
		start += int(syntax.ByteOffset)
	}
	// The only error that jsontext finds and DecodeJSON doesn't is an unpaired surrogate.
	return fmt.Errorf("%s:%d: %w", name, textfile.Line(text, start), flatfile.ErrSurrogate)
}

// RedactJSONError describes a decoding error without quoting the input.
func RedactJSONError(err error) error {
	if kind := (*json.UnmarshalTypeError)(nil); errors.As(err, &kind) {
		if kind.Field == "" {
			return errors.New("the JSON value has the wrong type")
		}
		return fmt.Errorf("field %s has the wrong type", kind.Field)
	}
	if syntax := (*json.SyntaxError)(nil); errors.As(err, &syntax) {
		return fmt.Errorf("invalid JSON at byte %d", syntax.Offset)
	}
	if errors.As(err, new(base64.CorruptInputError)) {
		return errors.New("a field has invalid base64")
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the JSON is empty or truncated")
	}
	return err
}
