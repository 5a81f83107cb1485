package httpapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/node/member/staleness"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// methodNotAllowed returns a 405 error that lists the allowed methods.
func methodNotAllowed(r *http.Request, allowed ...string) error {
	return &problem.Error{
		Kind:   problem.MethodNotAllowed,
		Detail: fmt.Sprintf("%.20q is not one of %s", r.Method, strings.Join(allowed, ", ")),
		Allow:  strings.Join(allowed, ", "),
	}
}

// absentError is the error for a read of a missing resource. It carries the response's read metadata and ETag,
// so that a client can wait for the resource's creation.
type absentError struct {
	// meta holds the revision, consistency and staleness of the read.
	meta config.Standing
	etag string
	// cause defaults to config.ErrNotFound.
	cause error
}

func (e *absentError) Error() string { return e.Unwrap().Error() }

func (e *absentError) Unwrap() error {
	if e.cause == nil {
		return config.ErrNotFound
	}
	return e.cause
}

// problemBody is the body of an error (RFC 9457).
type problemBody struct {
	Type      string `json:"type"`
	Title     string `json:"title"`
	Status    int    `json:"status"`
	Detail    string `json:"detail,omitempty"`
	Code      string `json:"code"`
	Outcome   string `json:"outcome"`
	Retryable bool   `json:"retryable"`
	// Cause is the reason for a 401 or 410.
	Cause string `json:"cause,omitempty"`
	// CurrentETag is the resource's actual ETag after a failed precondition.
	CurrentETag string `json:"currentETag,omitempty"`
	// Errors lists the schema violations.
	Errors []client.Violation `json:"errors,omitempty"`
	// Harms lists the first harms of a refused change, and Digest identifies all of them.
	Harms  []client.Harm `json:"harms,omitempty"`
	Digest string        `json:"digest,omitempty"`
	// OldestRevision is the oldest readable revision. It is set if the requested revision is pruned.
	OldestRevision uint64 `json:"oldestRevision,omitempty"`
	Revision       uint64 `json:"revision"`
	RequestID      string `json:"requestId"`
}

// writeError logs a request's error, and sends it as application/problem+json.
func (h *Handler) writeError(w http.ResponseWriter, r *http.Request, err error) {
	kind := problem.KindOf(err)
	header := w.Header()
	body := problemBody{
		Title:     kind.Title,
		Status:    kind.Status,
		Detail:    err.Error(),
		Code:      kind.Code,
		Outcome:   outcomeOfFailure(r, kind, err),
		Retryable: kind.Retryable,
		RequestID: h.gate.RequestID(err),
		Errors:    violations(err),
	}

	// Report this member's current revision, unless the error has the revision at which it arose.
	meta := h.gate.Standing()
	if absent, ok := errors.AsType[*absentError](err); ok {
		meta = absent.meta
		header.Set("ETag", absent.etag)
	}
	if refused, ok := errors.AsType[*problem.RefusedError](err); ok {
		// The state machine has rejected the write, at the revision in its result.
		meta = metaOfWrite(refused.Result)
	}
	body.Revision = meta.Revision
	setMetaHeaders(header, meta)

	body.addChallenge(header, err)
	body.addSpecifics(r, kind, err)
	body.addRemedy(header, kind, err)
	setShortfallHeader(header, err)
	body.Type = "/problems/" + strings.ReplaceAll(body.Code, "_", "-")
	h.setRetryHeaders(header, kind, err)

	h.logError(r, kind, body.RequestID, err)
	discardBody(r)
	h.writeProblem(w, &body)
}

// outcomeOfFailure returns "unknown" if a failed write may have been applied. Otherwise it returns
// "rejected", which promises that nothing changed.
func outcomeOfFailure(r *http.Request, kind *problem.Kind, err error) string {
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
	if !isRead && kind.MayBeApplied && !problem.IsNotApplied(err) {
		return "unknown"
	}
	return "rejected"
}

// addSpecifics fills in the fields that only some errors have.
func (p *problemBody) addSpecifics(r *http.Request, kind *problem.Kind, err error) {
	if conflict, ok := errors.AsType[*config.ConflictError](err); ok {
		p.CurrentETag = etag(conflict.Current, formRaw)
	}
	p.describeMismatch(r, err)
	if refusal, ok := errors.AsType[*gate.HarmError](err); ok {
		p.addHarms(refusal)
	}
	if pruned, ok := errors.AsType[*config.PrunedError](err); ok {
		p.OldestRevision = pruned.Oldest
	}
	if errors.Is(err, config.ErrSessionLost) {
		p.Cause = "session_lost"
	}
	if invalid, ok := errors.AsType[*config.InvalidError](err); ok && kind == problem.Invalid {
		p.Code = "invalid_" + strings.ReplaceAll(invalid.What, " ", "_")
	}
}

// maxListedHarms limits the harms in a response.
const maxListedHarms = 20

func (p *problemBody) addHarms(refusal *gate.HarmError) {
	p.Digest = refusal.Digest
	for _, harm := range refusal.Harms[:min(len(refusal.Harms), maxListedHarms)] {
		listed := client.Harm{Rule: harm.Rule, Key: harm.Key, Line: harm.Line, Field: harm.Field, Message: harm.String()}
		if len(harm.Sources) > 1 && harm.Rule != remedy.RuleRenamed {
			for _, source := range harm.Sources {
				listed.Sources = append(listed.Sources, source.Key)
			}
		}
		p.Harms = append(p.Harms, listed)
	}
}

// setRetryHeaders shows the client how to try again: with which method, when, and whether on a new connection.
func (h *Handler) setRetryHeaders(header http.Header, kind *problem.Kind, err error) {
	if problemErr, ok := errors.AsType[*problem.Error](err); ok && problemErr.Allow != "" {
		header.Set("Allow", problemErr.Allow)
	}
	if kind.Status == http.StatusServiceUnavailable || kind.Status == http.StatusTooManyRequests {
		header.Set("Retry-After", strconv.Itoa(retryAfterSeconds()))
	}
	if mayDoBetterElsewhere(kind, h.Staleness.Phase()) {
		// Behind a Service or load balancer, only a new connection can reach another member.
		header["Connection"] = closeConnection
	}
	if kind.Status == http.StatusUnauthorized {
		// Only a new connection can present a renewed client certificate.
		header["Connection"] = closeConnection
	}
}

// mayDoBetterElsewhere reports whether another member is likely to serve a request that has failed here.
func mayDoBetterElsewhere(kind *problem.Kind, phase staleness.Phase) bool {
	if kind.Status == http.StatusGatewayTimeout {
		return phase.MayBeCutOff()
	}
	// While a majority lags, the other members fail in the same way.
	isClusterWide := phase == staleness.Holding && (kind == problem.NoLeader || kind == problem.TooStale)
	return kind.TryOtherMember && !isClusterWide
}

// retryAfterSeconds returns a random Retry-After value, so that refused clients don't all retry at once.
func retryAfterSeconds() int { return 1 + rand.IntN(3) }

func (h *Handler) writeProblem(w http.ResponseWriter, p *problemBody) {
	body, err := json.Marshal(p)
	if err != nil {
		panic(fmt.Sprintf("httpapi: a problem can't be encoded: %v", err))
	}
	header := w.Header()
	header.Set("Content-Type", "application/problem+json")
	header.Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(p.Status)
	_, _ = w.Write(body) // A write error means that the client has disconnected.
}

// logError logs an error response. Only internal errors are logged above debug level, so that a flood of bad
// requests doesn't flood the log.
func (h *Handler) logError(r *http.Request, k *problem.Kind, requestID string, err error) {
	level := slog.LevelDebug
	if k == problem.Internal {
		level = slog.LevelError
	}
	// Below status 500, log only the code, because the error's text may quote a body, header or query.
	text := k.Code
	if k.Status >= http.StatusInternalServerError {
		text = err.Error()
	}
	h.Logger.LogAttrs(r.Context(), level, "request refused",
		slog.String("method", r.Method), slog.String("path", r.URL.Path), slog.Int("status", k.Status),
		slog.String("requestId", requestID), slog.String("error", text))
}

// maxDiscardBytes is twice the largest body.
const maxDiscardBytes = 2 * maxTxnBytes

// discardBody reads the rest of a refused body. A client that is still sending when its
// connection closes may lose the reply, and then can't know that its write was rejected.
func discardBody(r *http.Request) {
	if r.ContentLength > maxDiscardBytes || r.Header.Get("Expect") != "" {
		return // The body is too large, or the client hasn't started to send it.
	}
	_, _ = io.CopyN(io.Discard, r.Body, maxDiscardBytes) // EOF is the expected error.
}

// addChallenge adds the cause and the WWW-Authenticate header to a 401 (RFC 6750, section 3).
func (p *problemBody) addChallenge(header http.Header, err error) {
	problemErr, ok := errors.AsType[*problem.Error](err)
	if !ok || problemErr.Cause == "" {
		return
	}
	value := `Bearer realm="conclave"`
	p.Cause = problemErr.Cause
	if p.Cause != problem.CauseMissing {
		value += `, error="invalid_token"`
	}
	header.Set("WWW-Authenticate", value)
}

// addRemedy appends the code's remedy to the detail. The header Conclave-Remedy repeats it, so that a program can put
// its own advice in that place. It is no field, because clients generated from the OpenAPI document may refuse unknown
// fields.
func (p *problemBody) addRemedy(header http.Header, k *problem.Kind, err error) {
	// The detail of an error with a cause, such as an expired token, already says what to do. Missing
	// credentials are the exception.
	if p.Cause != "" && p.Cause != problem.CauseMissing {
		return
	}
	var text string
	switch k {
	case problem.Malformed, problem.Unsupported, problem.Invalid, problem.UnsupportedMediaType,
		problem.FeatureLevel, problem.MemberDiskFull, problem.MemoryFull, problem.Paused:
		// These details name a more specific remedy.
	case problem.DiskFull:
		text = remedy.FreeDisk // The detail has it already.
	case problem.Internal:
		// The cause goes only to the log.
		text = remedy.ByCode[k.Code]
		p.Detail = text
	default:
		// The code's general remedy doesn't fit these two errors.
		if weak := (*weakTagError)(nil); !errors.As(err, &weak) && !errors.Is(err, config.ErrAccessFull) {
			text = remedy.ByCode[k.Code]
			p.Detail += ". " + text
		}
	}
	if text != "" {
		header.Set("Conclave-Remedy", text)
	}
	if problemErr, ok := errors.AsType[*problem.Error](err); ok && problemErr.Advice != "" {
		p.Detail += " " + problemErr.Advice
	}
}

// setShortfallHeader says by how much a rollout's release exceeds a quota, if err has the byte counts.
func setShortfallHeader(header http.Header, err error) {
	if s, ok := errors.AsType[*gate.ShortfallError](err); ok {
		header.Set("Conclave-Shortfall", fmt.Sprintf("missing=%d, unused=%d", s.MissingBytes, s.UnusedBytes))
	}
}
