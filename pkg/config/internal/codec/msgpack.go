package codec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// handle configures msgpack: structs are arrays, and binary data and strings have different types. It is safe to
// share, because it never changes after initialization.
var handle = func() *codec.MsgpackHandle {
	h := new(codec.MsgpackHandle)
	h.WriteExt = true
	h.StructToArray = true
	// No valid input nests deeper.
	h.MaxDepth = 4
	// Allocate each value at its full length. Callers have limited the input's size, so a false length costs at
	// most one short-lived allocation of this size.
	h.MaxInitLen = model.MaxCommandBytes
	return h
}()

var (
	encoders = sync.Pool{New: func() any {
		e := new(encoder)
		e.Encoder = codec.NewEncoderBytes(&e.out, handle)
		return e
	}}
	decoders = sync.Pool{New: func() any { return codec.NewDecoderBytes(nil, handle) }}
)

// encoder is a msgpack encoder and its output buffer.
type encoder struct {
	*codec.Encoder
	out []byte
}

// AppendMsgpack appends the struct v to buf, as a msgpack array.
func AppendMsgpack(buf []byte, v any) ([]byte, error) {
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)
	// The codec writes from the start of the slice that it is given.
	spare := buf[len(buf):]
	e.out = spare
	e.ResetBytes(&e.out)
	err := e.Encode(v)
	out := e.out
	e.out = nil
	if err != nil {
		return nil, fmt.Errorf("encode %T: %w", v, err)
	}
	if len(out) <= cap(spare) && &out[0] == &spare[:1][0] {
		return buf[:len(buf)+len(out)], nil // The encoder wrote into buf's spare capacity.
	}
	return append(buf, out...), nil
}

// DecodeFields decodes data into v, which must point to a zero value, because omitted fields aren't reset. data
// must be one array with exactly fields elements.
//
// The msgpack library silently skips extra elements, so the length is checked here: a member that ignored part
// of a command would diverge from the others.
func DecodeFields(data []byte, fields int, v any) error {
	if err := CheckArray(data, fields); err != nil {
		return fmt.Errorf("decode %T: %w", v, err)
	}
	rest, err := DecodeFirst(data, v)
	if err != nil {
		return err
	}
	if len(rest) != 0 {
		return fmt.Errorf("decode %T: %d bytes follow it", v, len(rest))
	}
	return nil
}

// DecodeFirst reads the first value of data into v, which must point to a zero
// value, and returns the remaining bytes.
func DecodeFirst(data []byte, v any) (rest []byte, err error) {
	if len(data) == 0 {
		return nil, fmt.Errorf("decode %T: no bytes", v)
	}
	decoder := decoders.Get().(*codec.Decoder)
	defer decoders.Put(decoder)
	decoder.ResetBytes(data)
	if err := decoder.Decode(v); err != nil {
		return nil, fmt.Errorf("decode %T: %w", v, err)
	}
	return data[decoder.NumBytesRead():], nil
}

// DecodeList decodes the array or nil at the start of data, and returns the remaining bytes. The array may have
// up to maxLength elements, each an array with exactly fields elements. Both lengths are checked before
// decoding, because small input could otherwise allocate much memory: a thousand nils take only a thousand
// bytes.
func DecodeList[T any](data []byte, maxLength, fields int) (list []T, rest []byte, err error) {
	n := 0
	switch {
	case len(data) == 0:
		return nil, nil, fmt.Errorf("decode %T: no bytes", list)
	case data[0] == encodedNil:
		return nil, data[1:], nil
	case data[0]&^fixArrayMax == fixArray:
		n = int(data[0] & fixArrayMax)
		data = data[1:]
	case data[0] == array16 && len(data) >= 3:
		n = int(binary.BigEndian.Uint16(data[1:]))
		data = data[3:]
	default:
		return nil, nil, fmt.Errorf("decode %T: it begins with 0x%02x", list, data[0])
	}
	if n > maxLength {
		return nil, nil, fmt.Errorf("decode %T: it has %d elements and may have %d", list, n, maxLength)
	}
	list = make([]T, n)
	for i := range list {
		if err := CheckArray(data, fields); err != nil {
			return nil, nil, fmt.Errorf("decode %T: element %d: %w", list, i, err)
		}
		if data, err = DecodeFirst(data, &list[i]); err != nil {
			return nil, nil, err
		}
	}
	return list, data, nil
}

// CheckArray returns an error unless data starts with an array of exactly fields elements. fields must be below
// 16.
func CheckArray(data []byte, fields int) error {
	if len(data) == 0 {
		return errors.New("no bytes")
	}
	if want := byte(fixArray | fields); data[0] != want {
		return fmt.Errorf("it begins with 0x%02x instead of 0x%02x, an array of %d", data[0], want, fields)
	}
	return nil
}

// Markers of msgpack.
const (
	encodedNil = 0xc0
	// fixArray starts an array of at most fixArrayMax elements. The low four bits hold the length.
	fixArray    = 0x90
	fixArrayMax = 0x0f
	// array16 starts an array whose length follows in two bytes.
	array16 = 0xdc
)
