package wire

import (
	"fmt"
	"io"
	"strings"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// maxNesting limits the depth of a value, with a margin for future fields. Deeper input is refused before it can
// exhaust the stack.
const maxNesting = 16

// msgpackHandle configures msgpack: structs are arrays, and byte strings are distinct from text. It is safe to
// share because it never changes after initialisation.
var msgpackHandle = func() *codec.MsgpackHandle {
	h := new(codec.MsgpackHandle)
	h.WriteExt = true
	h.StructToArray = true
	h.MaxDepth = maxNesting
	return h
}()

// encoder turns values into bytes and keeps its buffer for the next value. It
// is not safe for concurrent use.
type encoder struct {
	buf []byte
	enc *codec.Encoder
}

// encode returns v as msgpack. The bytes are valid until the next call.
func (e *encoder) encode(v any) ([]byte, error) {
	e.buf = e.buf[:0]
	if e.enc == nil {
		e.enc = codec.NewEncoderBytes(&e.buf, msgpackHandle)
	} else {
		e.enc.ResetBytes(&e.buf)
	}
	if err := e.enc.Encode(v); err != nil {
		return nil, fmt.Errorf("encode %T: %w", v, err)
	}
	return e.buf, nil
}

// decoder reads values from bytes. It is not safe for concurrent use.
type decoder struct {
	dec *codec.Decoder
}

// decode decodes the single value in data into v. v must point to a zero value, because fields that are missing
// from the end of an array are left unchanged. Strings and byte strings in v are copies.
func (d *decoder) decode(data []byte, v any) error {
	if len(data) == 0 {
		return fmt.Errorf("decode %T: %w", v, ErrTruncated)
	}
	if d.dec == nil {
		d.dec = codec.NewDecoderBytes(data, msgpackHandle)
	} else {
		d.dec.ResetBytes(data)
	}
	if err := d.dec.Decode(v); err != nil {
		return fmt.Errorf("decode %T: %w: %w", v, classify(err), err)
	}
	if rest := len(data) - d.dec.NumBytesRead(); rest > 0 {
		return fmt.Errorf("decode %T: %w: %d of %d", v, ErrTrailing, rest, len(data))
	}
	return nil
}

// classify maps a codec error to ErrTruncated or ErrMalformed. It matches the text, because the codec reports
// the end of its input in no other way.
func classify(err error) error {
	if strings.Contains(err.Error(), io.EOF.Error()) {
		return ErrTruncated
	}
	return ErrMalformed
}
