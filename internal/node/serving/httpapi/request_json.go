package httpapi

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strings"
	"unicode/utf8"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	legacy "github.com/go-json-experiment/json/v1"

	"github.com/conclave-dev/conclave/internal/node/problem"
)

const (
	// maxJSONDepth bounds the nesting of objects and arrays in a request.
	maxJSONDepth = 16
	// maxJSONItems limits the items of an array. No request needs more than 1000, and the decoder allocates tens
	// of bytes for even the shortest item.
	maxJSONItems = 1024
)

// readJSON decodes a request's body into the struct that into points to. The body must be one JSON value (RFC
// 8259) of at most maxBytes, without unknown fields.
func (h *Handler) readJSON(r *http.Request, maxBytes int64, into any) error {
	body, err := h.gate.ReadBody(r.Body, r.ContentLength, maxBytes)
	if err != nil {
		return err
	}
	defer body.Release()
	return decodeBody(body.Bytes, into)
}

// decodeBody decodes a body as readJSON does.
func decodeBody(body []byte, into any) error {
	if err := decodeJSON(body, into); err != nil {
		return problem.Malformed.Because("the body: %v", err)
	}
	return nil
}

// decodeJSON decodes strictly. It refuses input that lenient decoders silently alter or ignore: invalid UTF-8,
// unpaired surrogates, null, trailing data, and field names that are duplicate, unknown or in the wrong letter
// case. into must consist of structs, slices and pointers.
func decodeJSON(data []byte, into any) error {
	if !utf8.Valid(data) {
		return errors.New("it is not UTF-8")
	}
	if err := checkSurrogates(data); err != nil {
		return err
	}
	if err := checkShape(data); err != nil { // Check before the decoder allocates much.
		return jsonError(data, err)
	}
	// Allow line breaks in base64, because the base64 command writes them.
	return jsonError(data,
		json.Unmarshal(data, into, json.RejectUnknownMembers(true), legacy.ParseBytesWithLooseRFC4648(true)))
}

// checkShape scans a JSON value, and refuses deep nesting, long arrays, null and trailing data.
func checkShape(data []byte) error {
	// Leave duplicate names to json.Unmarshal, which needs to remember only the known fields.
	d := jsontext.NewDecoder(bytes.NewBuffer(data), jsontext.AllowDuplicateNames(true))
	for {
		token, err := d.ReadToken()
		if err != nil {
			return err
		}
		depth := d.StackDepth()
		within, length := d.StackIndex(depth)
		switch {
		case token.Kind() == jsontext.KindNull:
			return fmt.Errorf("null at byte %d is not allowed; omit the field", d.InputOffset())
		case depth > maxJSONDepth:
			return fmt.Errorf("it is nested more than %d deep, at byte %d", maxJSONDepth, d.InputOffset())
		case within == jsontext.KindBeginArray && length > maxJSONItems:
			return fmt.Errorf("an array has more than %d items, at byte %d", maxJSONItems, d.InputOffset())
		// The top-level value is complete, so the input must end here.
		case depth == 0:
			if _, err := d.ReadToken(); !errors.Is(err, io.EOF) {
				return fmt.Errorf("extra data after the JSON value, near byte %d", d.InputOffset())
			}
			return nil
		}
	}
}

// jsonError says what is wrong with data and where, without quoting a value.
func jsonError(data []byte, err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("unexpected end of JSON")
	}
	if jsonErr, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		if errors.Is(err, jsontext.ErrDuplicateName) {
			return fmt.Errorf("duplicate field %.80q at byte %d", jsonErr.JSONPointer.LastToken(), jsonErr.ByteOffset)
		}
		// Name the offending character, unless the decoder's message already starts with "invalid".
		if at := jsonErr.ByteOffset; !strings.HasPrefix(jsonErr.Err.Error(), "invalid") && at < int64(len(data)) {
			return fmt.Errorf("invalid character %q at byte %d: %w", data[at], at, jsonErr.Err)
		}
		return fmt.Errorf("%w, at byte %d", jsonErr.Err, jsonErr.ByteOffset)
	}
	jsonErr, ok := errors.AsType[*json.SemanticError](err)
	if !ok {
		return err
	}
	if errors.Is(err, json.ErrUnknownName) {
		return fmt.Errorf("unknown field %.80q, at byte %d", jsonErr.JSONPointer.LastToken(), jsonErr.ByteOffset)
	}
	if corrupt, ok := errors.AsType[base64.CorruptInputError](err); ok {
		return fmt.Errorf("field %.200q, near byte %d: %w", jsonErr.JSONPointer, jsonErr.ByteOffset, corrupt)
	}
	if jsonErr.JSONKind == jsontext.KindNumber && isInteger(jsonErr.GoType) {
		return fmt.Errorf("field %.200q, near byte %d: unexpected number; write a whole number in the field's range, without a point or an exponent",
			jsonErr.JSONPointer, jsonErr.ByteOffset)
	}
	return fmt.Errorf("field %.200q, near byte %d: unexpected %s",
		jsonErr.JSONPointer, jsonErr.ByteOffset, jsonKinds[jsonErr.JSONKind])
}

// isInteger reports whether t, which may be nil, is one of Go's integer types.
func isInteger(t reflect.Type) bool {
	return t != nil && t.Kind() >= reflect.Int && t.Kind() <= reflect.Uint64
}

// jsonKinds names the JSON types for error messages.
var jsonKinds = map[jsontext.Kind]string{
	jsontext.KindString: "string", jsontext.KindNumber: "number", jsontext.KindTrue: "bool", jsontext.KindFalse: "bool",
	jsontext.KindBeginObject: "object", jsontext.KindBeginArray: "array",
}

// checkSurrogates refuses an escape from \uD800 to \uDFFF that isn't part of a valid surrogate pair, because it
// encodes no character.
func checkSurrogates(data []byte) error {
	for i := 0; i < len(data); i++ {
		next := bytes.IndexByte(data[i:], '\\')
		if next < 0 {
			return nil
		}
		i += next
		switch half := escapedSurrogate(data[i:]); {
		case half == noSurrogate:
			i++ // Skip the escaped character, which may be another backslash.
		case half == highSurrogate && escapedSurrogate(data[i+escapeBytes:]) == lowSurrogate:
			i += 2*escapeBytes - 1 // Skip both escapes. The loop's i++ skips the last byte.
		default:
			return fmt.Errorf("%q at byte %d is an unpaired surrogate", data[i:i+escapeBytes], i)
		}
	}
	return nil
}

// escapeBytes is the length of an escape such as \uD800.
const escapeBytes = 6

// surrogateHalf says which half of a UTF-16 surrogate pair an escape is.
type surrogateHalf uint8

const (
	noSurrogate   surrogateHalf = iota
	highSurrogate               // \uD800 to \uDBFF
	lowSurrogate                // \uDC00 to \uDFFF
)

// escapedSurrogate classifies the escape at the start of data.
func escapedSurrogate(data []byte) surrogateHalf {
	const lowerCaseBit = 0x20
	isEscape := len(data) >= escapeBytes && data[0] == '\\' && data[1] == 'u'
	if !isEscape || data[2]|lowerCaseBit != 'd' {
		return noSurrogate
	}
	switch data[3] | lowerCaseBit {
	case '8', '9', 'a', 'b':
		return highSurrogate
	case 'c', 'd', 'e', 'f':
		return lowSurrogate
	default:
		return noSurrogate
	}
}
