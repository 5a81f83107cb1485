package problem

import (
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config"
)

// CauseMissing is the Cause of a 401 for a request without credentials.
const CauseMissing = "missing"

// Error is a failure that doesn't come from the store.
type Error struct {
	Kind   *Kind
	Detail string
	// Allow is the Allow header of a 405.
	Allow string
	// Cause is the reason for a 401.
	Cause string
}

func (e *Error) Error() string { return e.Detail }

// Because returns an error of this kind. It formats the detail like fmt.Sprintf.
func (k *Kind) Because(detail string, args ...any) error {
	return &Error{Kind: k, Detail: fmt.Sprintf(detail, args...)}
}

type harmlessError struct{ error }

func (e *harmlessError) Unwrap() error { return e.error }

// Harmless marks the error of a request that changed nothing, such as a dry run.
// Its outcome is "rejected" even if its kind is Unknown. Harmless(nil) is nil.
func Harmless(err error) error {
	if err == nil {
		return nil
	}
	return &harmlessError{err}
}

// IsHarmless reports whether Harmless marked the error.
func IsHarmless(err error) bool { return errors.As(err, new(*harmlessError)) }

// RefusedError is the failure of a write that the cluster applied as a refusal. The reply
// carries the result's revision, so a retry with the same idempotency key gets the same reply.
type RefusedError struct {
	Err    error
	Result config.Result
}

func (e *RefusedError) Error() string { return e.Err.Error() }

func (e *RefusedError) Unwrap() error { return e.Err }

// Refused wraps the error of a write in a RefusedError if the cluster gave a result.
func Refused(result config.Result, err error) error {
	if err == nil || result.Outcome == config.OutcomeNothing || errors.Is(err, config.ErrOutcomeUnknown) {
		return err
	}
	return &RefusedError{err, result}
}
