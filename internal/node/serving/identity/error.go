package identity

import (
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
)

// Cause classifies a failed authentication, for replies, metrics and the audit log.
type Cause string

// The causes. UnknownKey, NoKeys and Overload can end without the caller's action.
const (
	Expired      Cause = "expired"
	NotYetValid  Cause = "not_yet_valid"
	Audience     Cause = "audience"
	Issuer       Cause = "issuer"
	UnknownKey   Cause = "unknown_key"
	Signature    Cause = "signature"
	Lifetime     Cause = "lifetime"
	Revoked      Cause = "revoked"
	UnknownToken Cause = "unknown_token"
	Malformed    Cause = "malformed"
	Plaintext    Cause = "plaintext"
	NoKeys       Cause = "no_keys"
	Overload     Cause = "overload"
	// These concern the claims of an ID token.
	Name            Cause = "name"
	UnverifiedEmail Cause = "unverified_email"
	Groups          Cause = "groups"
)

// Causes returns all causes.
func Causes() []Cause {
	return []Cause{
		Expired, NotYetValid, Audience, Issuer, UnknownKey, Signature, Lifetime,
		Revoked, UnknownToken, Malformed, Plaintext, NoKeys, Overload,
		Name, UnverifiedEmail, Groups,
	}
}

// Error says why a credential was not accepted.
type Error struct {
	Cause Cause
	// Detail is for the caller, and names the remedy.
	Detail string
	// Caller is the holder if the credential is proven genuine, and otherwise zero.
	Caller access.Caller
}

func (e *Error) Error() string { return e.Detail }

func fail(cause Cause, format string, args ...any) *Error {
	return &Error{Cause: cause, Detail: fmt.Sprintf(format, args...)}
}

func (e *Error) withCaller(caller *access.Caller) *Error {
	e.Caller = *caller
	return e
}

func expired(end, now time.Time) *Error {
	return fail(Expired, "the credential expired at %s and the node's time is %s; reread its file or get a new one",
		formatTime(end), formatTime(now))
}

func notYetValid(start, now time.Time) *Error {
	return fail(NotYetValid, "the credential is valid from %s and the node's time is %s; check the clocks",
		formatTime(start), formatTime(now))
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
