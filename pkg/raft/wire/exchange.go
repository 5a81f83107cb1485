package wire

import "fmt"

// WriteExchange writes a request or reply of at most MaxExchangeBytes. The bytes are opaque to this package, and
// form the frame's payload.
func (w *Writer) WriteExchange(data []byte) error {
	if len(data) > MaxExchangeBytes {
		return fmt.Errorf("write exchange: %w: %d bytes, limit %d", ErrTooLarge, len(data), MaxExchangeBytes)
	}
	var p payload
	p.add(data)
	return w.write(KindExchange, nil, &p)
}

// Exchange returns the bytes of a request or reply.
func (f *Frame) Exchange() ([]byte, error) {
	if f.Kind != KindExchange {
		return nil, fmt.Errorf("%w: kind %d instead of %d", ErrKind, f.Kind, KindExchange)
	}
	if len(f.control) > 0 {
		return nil, fmt.Errorf("decode exchange: %w: a control part of %d", ErrTrailing, len(f.control))
	}
	return f.payload, nil
}
