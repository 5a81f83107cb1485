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
	// Advice, if not empty, follows the general remedy in the response.
	Advice string
	// Err, if not nil, is the store's error that this failure counts as.
	Err error
}

func (e *Error) Error() string { return e.Detail }

func (e *Error) Unwrap() error { return e.Err }

// Because returns an error of this kind. It formats the detail like fmt.Sprintf.
func (k *Kind) Because(detail string, args ...any) error {
	return &Error{Kind: k, Detail: fmt.Sprintf(detail, args...)}
}

type notAppliedError struct{ error }

func (e *notAppliedError) Unwrap() error { return e.error }

// NotApplied marks the error of a request that certainly changed nothing, such as a dry run. The response's
// outcome is then "rejected", even if the error's kind has MayBeApplied. NotApplied(nil) is nil.
func NotApplied(err error) error {
	if err == nil {
		return nil
	}
	return &notAppliedError{err}
}

// IsNotApplied reports whether NotApplied marked the error.
func IsNotApplied(err error) bool { return errors.As(err, new(*notAppliedError)) }

// RefusedError is the failure of a write that was committed to the log, and then rejected by the state machine.
// The response carries the result's revision, so a retry with the same idempotency key gets the same response.
type RefusedError struct {
	Err    error
	Result config.Result
}

func (e *RefusedError) Error() string { return e.Err.Error() }

func (e *RefusedError) Unwrap() error { return e.Err }

// WithResult attaches a write's result to its error, as a RefusedError, if the state machine rejected the write.
// It returns any other error unchanged, including nil.
func WithResult(result config.Result, err error) error {
	if err == nil || result.Outcome == config.OutcomeNothing || errors.Is(err, config.ErrOutcomeUnknown) {
		return err
	}
	return &RefusedError{err, result}
}
