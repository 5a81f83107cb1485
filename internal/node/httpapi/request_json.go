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
	// A number didn't fit an integer field. The kinds from Int to Uint64 are Go's integer types.
	if t := jsonErr.GoType; jsonErr.JSONKind == jsontext.KindNumber && t != nil &&
		t.Kind() >= reflect.Int && t.Kind() <= reflect.Uint64 {
		return fmt.Errorf("field %.200q, near byte %d: unexpected number; write a whole number in the field's range, without a point or an exponent",
			jsonErr.JSONPointer, jsonErr.ByteOffset)
	}
	return fmt.Errorf("field %.200q, near byte %d: unexpected %s",
		jsonErr.JSONPointer, jsonErr.ByteOffset, jsonKinds[jsonErr.JSONKind])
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
		case half == 0:
			i++ // Skip the escaped character, which may be another backslash.
		case half == 'h' && escapedSurrogate(data[i+6:]) == 'l':
			// Skip both escapes of 6 bytes each. The loop's i++ skips the last byte.
			i += 11
		default:
			return fmt.Errorf("%q at byte %d is an unpaired surrogate", data[i:i+6], i)
		}
	}
	return nil
}

// escapedSurrogate returns 'h' if data starts with an escaped high surrogate, 'l' for a low surrogate, and 0
// otherwise.
func escapedSurrogate(data []byte) byte {
	// High surrogates are \uD800 to \uDBFF, and low ones \uDC00 to \uDFFF. |0x20 lowers an ASCII letter's case.
	if len(data) < 6 || data[1] != 'u' || data[0] != '\\' || data[2]|0x20 != 'd' {
		return 0
	}
	switch third := data[3] | 0x20; {
	case third == '8' || third == '9' || third == 'a' || third == 'b':
		return 'h'
	case third >= 'c' && third <= 'f':
		return 'l'
	default:
		return 0
	}
}
