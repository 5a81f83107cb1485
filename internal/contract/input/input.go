package input

import (
	"errors"
	"fmt"
)

const (
	// MaxValueBytes is the size of the largest value: 2 MiB.
	MaxValueBytes = 2 << 20
	// MaxSchemaBytes is the size of the largest schema.
	MaxSchemaBytes = 256 << 10
)

var (
	// ErrInvalid means that the request can never succeed. An InvalidError names the wrong
	// part. Nothing was applied.
	ErrInvalid = errors.New("invalid request")
	// ErrTooLarge means that a value or command exceeds its limit. Nothing was applied.
	ErrTooLarge = errors.New("too large")
)

// InvalidError says which part of a request is wrong and why. It is an
// ErrInvalid. It quotes names, never values.
type InvalidError struct {
	// What is the part, as in "namespace", "key", "cursor" or "transaction".
	What   string
	Reason string
}

func (e *InvalidError) Error() string { return "invalid " + e.What + ": " + e.Reason }

// Is makes errors.Is(err, ErrInvalid) hold.
func (e *InvalidError) Is(target error) bool { return target == ErrInvalid }

// Invalidf makes an InvalidError with a formatted reason.
func Invalidf(what, reason string, args ...any) error {
	return &InvalidError{What: what, Reason: fmt.Sprintf(reason, args...)}
}

// CheckValueSize returns ErrTooLarge for a value over MaxValueBytes.
func CheckValueSize(value []byte) error {
	if len(value) > MaxValueBytes {
		return fmt.Errorf("%w: the value has %d bytes; the limit is %d", ErrTooLarge, len(value), MaxValueBytes)
	}
	return nil
}
