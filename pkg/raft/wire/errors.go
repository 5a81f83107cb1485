package wire

import "errors"

// The errors of decoding. After any of them, a reader must close its stream, because it
// can't find the next frame.
var (
	// ErrNotProtocol: the bytes don't begin like a frame of this protocol.
	ErrNotProtocol = errors.New("not the peer protocol")
	// ErrVersion: a format or protocol version that this program doesn't know.
	ErrVersion = errors.New("unknown version")
	// ErrKind: the frame has an unknown kind or feature, or its kind isn't allowed here.
	ErrKind = errors.New("unexpected frame")
	// ErrTooLarge: longer than the limit that applies. Encoders return it too.
	ErrTooLarge = errors.New("too large")
	// ErrChecksum: the bytes were corrupted in transit.
	ErrChecksum = errors.New("checksum mismatch")
	// ErrTruncated: the bytes end too early.
	ErrTruncated = errors.New("truncated")
	// ErrTrailing: bytes are left after the value.
	ErrTrailing = errors.New("trailing bytes")
	// ErrMalformed: intact bytes that don't hold the value they should.
	ErrMalformed = errors.New("malformed")
)
