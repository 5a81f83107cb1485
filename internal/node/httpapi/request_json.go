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
	// maxJSONItems bounds the items of an array, of which no request takes more than
	// 1000. The decoder makes tens of bytes of each, however short it is.
	maxJSONItems = 1024
)

// readJSON reads a body of at most maxBytes that is one JSON value (RFC 8259)
// with the fields of into and no others.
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

// decodeJSON refuses what others read and change in silence: bytes that aren't
// UTF-8, half a surrogate pair, a name given twice in one object or in another case,
// null, names that into doesn't have, and what follows the value. into is made of
// structs, slices and pointers.
func decodeJSON(data []byte, into any) error {
	if !utf8.Valid(data) {
		return errors.New("it is not UTF-8")
	}
	if err := checkSurrogates(data); err != nil {
		return err
	}
	if err := checkShape(data); err != nil { // before much is made of it
		return jsonError(data, err)
	}
	// Lines of base64 are what the command of that name writes.
	return jsonError(data, json.Unmarshal(data, into, json.RejectUnknownMembers(true), legacy.ParseBytesWithLooseRFC4648(true)))
}

// checkShape walks over the value and refuses one that is nested too deeply, an array
// of too many items, null, and what follows the value.
func checkShape(data []byte) error {
	// Repeated names are for the decoder to find, which remembers known ones only.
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
	if wrong, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		if errors.Is(err, jsontext.ErrDuplicateName) {
			return fmt.Errorf("duplicate field %.80q at byte %d", wrong.JSONPointer.LastToken(), wrong.ByteOffset)
		}
		if at := wrong.ByteOffset; !strings.HasPrefix(wrong.Err.Error(), "invalid") && at < int64(len(data)) {
			return fmt.Errorf("invalid character %q at byte %d: %w", data[at], at, wrong.Err)
		}
		return fmt.Errorf("%w, at byte %d", wrong.Err, wrong.ByteOffset)
	}
	wrong, ok := errors.AsType[*json.SemanticError](err)
	if !ok {
		return err
	}
	if errors.Is(err, json.ErrUnknownName) {
		return fmt.Errorf("unknown field %.80q, at byte %d", wrong.JSONPointer.LastToken(), wrong.ByteOffset)
	}
	if corrupt, ok := errors.AsType[base64.CorruptInputError](err); ok {
		return fmt.Errorf("field %.200q, near byte %d: %w", wrong.JSONPointer, wrong.ByteOffset, corrupt)
	}
	if t := wrong.GoType; wrong.JSONKind == jsontext.KindNumber && t != nil && t.Kind() >= reflect.Int && t.Kind() <= reflect.Uint64 {
		return fmt.Errorf("field %.200q, near byte %d: unexpected number; write a whole number in the field's range, without a point or an exponent", wrong.JSONPointer, wrong.ByteOffset)
	}
	return fmt.Errorf("field %.200q, near byte %d: unexpected %s", wrong.JSONPointer, wrong.ByteOffset, jsonKinds[wrong.JSONKind])
}

// jsonKinds are the names of kinds of values.
var jsonKinds = map[jsontext.Kind]string{
	jsontext.KindString: "string", jsontext.KindNumber: "number", jsontext.KindTrue: "bool", jsontext.KindFalse: "bool",
	jsontext.KindBeginObject: "object", jsontext.KindBeginArray: "array",
}

// checkSurrogates refuses \uD800 to \uDFFF where they aren't the two halves of a
// pair in order, for no text has such a character.
func checkSurrogates(data []byte) error {
	for i := 0; i < len(data); i++ {
		next := bytes.IndexByte(data[i:], '\\')
		if next < 0 {
			return nil
		}
		i += next
		switch half := escapedSurrogate(data[i:]); {
		case half == 0:
			i++ // what is escaped begins nothing
		case half == 'h' && escapedSurrogate(data[i+6:]) == 'l':
			i += 11
		default:
			return fmt.Errorf("%q at byte %d is an unpaired surrogate", data[i:i+6], i)
		}
	}
	return nil
}

// escapedSurrogate tells whether data begins with the escaped high ('h') or low
// ('l') half of a pair, or with neither (0).
func escapedSurrogate(data []byte) byte {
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
