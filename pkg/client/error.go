package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Common failures, for use with errors.Is.
var (
	// ErrNotFound means that the key, the schema or the namespace's settings don't exist.
	ErrNotFound = errors.New("not found")
	// ErrChanged means that a write's condition failed. Read the current state before you
	// retry.
	ErrChanged = errors.New("changed meanwhile")
	// ErrOutcomeUnknown means that the write may have been applied, or may still be.
	ErrOutcomeUnknown = errors.New("outcome unknown")
)

// Outcome says whether a failed write may have been applied.
type Outcome string

const (
	// Rejected means that the write was certainly not applied.
	Rejected Outcome = "rejected"
	// Unknown means that the write may have been applied, or may still be.
	Unknown Outcome = "unknown"
)

// Error describes a failed request: a node refused it (RFC 9457), or no readable reply
// arrived. It never contains a stored value.
type Error struct {
	// Op is the request's method and path.
	Op string
	// Endpoint is the endpoint that gave this error.
	Endpoint string
	// Status is the HTTP status, or 0 if no response arrived.
	Status int
	// Code identifies the error for programs. Title and Detail describe it for people. All
	// three are empty unless a node sent the error.
	Code          Code
	Title, Detail string
	// Remedy is the part of Detail that tells a caller of the HTTP API what to do. A program can replace it with
	// advice in its own terms. It is empty if the node doesn't name that part.
	Remedy string
	// Outcome says whether the write may have been applied. It is Rejected for every read.
	Outcome Outcome
	// Retryable is set if the same request may succeed later. It is never set when Outcome is Unknown, because a
	// retry could overwrite a newer write.
	Retryable bool
	// RetryAfter is the delay that the node asked for, or 0.
	RetryAfter time.Duration
	// CurrentRevision is the key's revision after a failed condition. It is 0 if the key is
	// absent or the node didn't report it.
	CurrentRevision uint64
	// OldestRevision is the oldest readable revision. It is set with CodePruned.
	OldestRevision uint64
	// Violations lists where values break a schema. It is set with CodeSchema, and may be
	// incomplete.
	Violations []Violation
	// Harms lists how a change would harm readers, and Digest identifies all of them for WithForceDigest. They are set
	// with CodeHarmful. Harms may be incomplete.
	Harms  []Harm
	Digest string
	// Shortfall may be set with CodeQuota, after the start of a rollout.
	Shortfall Shortfall
	// MadeProgress may be set with CodeOverloaded, after the start of a rollout. The node has checked a further part of
	// the change, and a retry continues from there.
	MadeProgress bool
	// RequestID identifies the request in the node's log.
	RequestID string
	// Err is the reason why no reply could be read, such as the context's error. With a Code, it
	// adds to the node's error, for example that the context ended during a later attempt.
	Err error
	// Cause says why a node refused the credentials, such as "missing", "expired" or "revoked".
	// With CodePruned, it is CauseSessionLost or empty.
	Cause string
}

// Shortfall says by how much a rollout's release exceeds a quota. The zero value means that this is unknown.
type Shortfall struct {
	// MissingBytes is the number of bytes by which the release exceeds the quota.
	MissingBytes int64
	// UnusedBytes is the number of bytes freed by deleting all of the operator's releases that no channel uses.
	UnusedBytes int64
}

// parseShortfall parses the header Conclave-Shortfall. It returns the zero value for a missing or malformed header.
func parseShortfall(value string) (s Shortfall) {
	if _, err := fmt.Sscanf(value, "missing=%d, unused=%d", &s.MissingBytes, &s.UnusedBytes); err != nil {
		return Shortfall{}
	}
	return s
}

// CauseSessionLost means that a restore or recovery may have lost ReadOptions.MinRevision.
const CauseSessionLost = "session_lost"

// Violation describes a part of a value that doesn't satisfy a schema.
type Violation struct {
	// Key is the value's key. It is empty if the request itself carried the value.
	Key string `json:"key,omitempty"`
	// Pointer locates the violation in the value, and SchemaPointer in the schema. Both are
	// JSON pointers (RFC 6901); "" is the whole document.
	Pointer       string `json:"pointer"`
	SchemaPointer string `json:"schemaPointer"`
	// Message says what is wrong there, without quoting the value.
	Message string `json:"message"`
}

// Error returns the request, the cause and, if a write may have been applied, a note that
// says so.
func (e *Error) Error() string {
	text := e.Op
	if e.Status != 0 {
		text += fmt.Sprintf(": HTTP %d", e.Status)
	}
	for _, part := range []string{string(e.Code), e.Title, e.Detail} {
		if part != "" {
			text += ": " + part
		}
	}
	if e.Err != nil {
		text += ": " + e.Err.Error()
	}
	if e.Outcome == Unknown {
		text += " (the write may have been applied)"
	}
	return text
}

// Unwrap returns Err.
func (e *Error) Unwrap() error { return e.Err }

// Is matches a Code, ErrNotFound, ErrChanged and ErrOutcomeUnknown.
func (e *Error) Is(target error) bool {
	switch target {
	case ErrNotFound: // The status 404 isn't enough, because an unknown route gives it too.
		return e.Code == CodeNotFound || e.Code == CodeNoSchema || e.Code == CodeNoSettings
	case ErrChanged:
		return e.Status == http.StatusPreconditionFailed
	case ErrOutcomeUnknown:
		return e.Outcome == Unknown
	case CodeInvalid:
		return strings.HasPrefix(string(e.Code), "invalid_") // The rest of the code names the invalid part.
	}
	code, ok := target.(Code)
	return ok && code == e.Code
}

// outcomeWithoutResponse returns the outcome of a call that may have reached a node, but has no readable
// reply.
func outcomeWithoutResponse(c call) Outcome {
	if c.writes() {
		return Unknown
	}
	return Rejected
}

// parseResponse fills the error from an error response. Nodes send application/problem+json. Any other format
// comes from a proxy, which may have forwarded the write.
func (e *Error) parseResponse(header http.Header, body []byte) {
	e.RetryAfter = retryAfter(header)
	mediaType, _, _ := mime.ParseMediaType(header.Get("Content-Type"))
	if mediaType != "application/problem+json" {
		e.describeForeignResponse(header, mediaType, body)
		return
	}
	var problem struct {
		Title, Detail, RequestID, CurrentETag string
		Cause, Digest                         string
		Code                                  Code
		OldestRevision                        uint64
		Outcome                               Outcome
		Retryable                             bool
		Errors                                []Violation
		Harms                                 []Harm
	}
	if err := json.Unmarshal(body, &problem); err != nil {
		e.Err = fmt.Errorf("decode the error response: %w", err)
		return
	}
	e.Code = problem.Code
	e.Title = problem.Title
	e.Detail = problem.Detail
	e.Remedy = header.Get("Conclave-Remedy")
	e.Shortfall = parseShortfall(header.Get("Conclave-Shortfall"))
	e.MadeProgress = header.Get("Conclave-Progress") != ""
	e.RequestID = problem.RequestID
	e.Retryable = problem.Retryable
	e.OldestRevision = problem.OldestRevision
	e.Violations = problem.Errors
	e.Harms = problem.Harms
	e.Digest = problem.Digest
	e.Cause = problem.Cause
	e.CurrentRevision, _ = parseETag(problem.CurrentETag) // The revision stays 0 for an absent key.
	if problem.Outcome == Rejected {
		e.Outcome = Rejected
	}
}

// describeForeignResponse fills the error from a response that isn't in the API's format, such as a proxy's page.
func (e *Error) describeForeignResponse(header http.Header, mediaType string, body []byte) {
	gatewayFailed := e.Status == http.StatusBadGateway || e.Status == http.StatusServiceUnavailable ||
		e.Status == http.StatusGatewayTimeout
	// The outcome is Rejected here only for a read, which is safe to repeat after a gateway's error.
	e.Retryable = e.Outcome == Rejected && gatewayFailed
	if wantsTLS(e.Status, body) {
		e.Outcome = Rejected
		e.Err = errors.New("the endpoint uses TLS; use https://")
		return
	}
	if target := header.Get("Location"); e.Status/100 == 3 && target != "" {
		e.Err = redirectError(target)
		return
	}
	if e.Status == http.StatusRequestEntityTooLarge { // No node got the whole body.
		e.Outcome = Rejected
	}
	e.Err = fmt.Errorf("the reply (%q) is not a Conclave error; %s", mediaType, proxyErrorHint(e.Status))
}

// retryAfter parses the header Retry-After as seconds. It ignores a date.
func retryAfter(header http.Header) time.Duration {
	seconds, err := strconv.ParseUint(header.Get("Retry-After"), 10, 16)
	if err != nil {
		return 0
	}
	return time.Duration(seconds) * time.Second
}
