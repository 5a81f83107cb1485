package httpapi

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

// With Cache-Control: stale-if-error=SECONDS, a linearizable read that can't finish in time falls back on this
// member's local value. The member's staleness, the time since it last proved to be up to date, must be within
// that limit.
//
// A fallback must never be worse than the error that it replaces. So it closes the connection whenever that error
// would, never takes a client back to an older value, and never turns a retryable error into a final one.

var errMayBeOlder = errors.New("this member's value may be older than the one that If-None-Match names")

// readStaleIfError returns the staleness that a request's Cache-Control accepts (RFC 5861), or 0.
func readStaleIfError(header http.Header) (time.Duration, error) {
	for _, line := range header["Cache-Control"] {
		for directive := range strings.SplitSeq(line, ",") {
			name, value, _ := strings.Cut(directive, "=")
			if !strings.EqualFold(strings.TrimSpace(name), "stale-if-error") {
				continue
			}
			// After an overflow, ParseUint returns its maximum, as RFC 9111 asks in section 1.2.2.
			seconds, err := strconv.ParseUint(strings.Trim(value, " \t\""), 10, 31)
			if errors.Is(err, strconv.ErrSyntax) {
				return 0, problem.Malformed.Because(
					"Cache-Control: stale-if-error is %.80q; give whole seconds, such as stale-if-error=3600", value)
			}
			return time.Duration(seconds) * time.Second, nil
		}
	}
	return 0, nil
}

// checkFallback returns an error unless a member's staleness is within the limit of stale-if-error.
func checkFallback(staleness, limit time.Duration) error {
	if staleness == config.NeverFresh {
		return errors.New("stale-if-error doesn't apply, because this member has had no quorum since its start")
	}
	if staleness > limit {
		return fmt.Errorf("stale-if-error allows %v, but this member was last current %v ago",
			limit, staleness.Round(time.Millisecond))
	}
	return nil
}

// serveFallback serves a read from the local state. If the result would harm the client, it waits for a read
// barrier once more instead.
func (h *Handler) serveFallback(row *route, w http.ResponseWriter, r *http.Request, to target) error {
	header := w.Header()
	original := header.Clone()
	// Round up, so that the value never looks newer than it is.
	age := (h.gate.Standing().Staleness + time.Second - 1) / time.Second
	header.Set("Age", strconv.FormatInt(int64(age), 10))
	if h.Staleness.Phase().MayBeCutOff() {
		header["Connection"] = closeConnection
	}
	err := h.serveLocalValue(row, w, r, to)
	_, isAbsent := errors.AsType[*absentError](err)
	if err == nil || isAbsent {
		return err
	}

	// Any other error may stem from the old state, such as a release that this member doesn't have yet.
	clear(header)
	maps.Copy(header, original)
	to.hedge.maxStaleness = 0
	// The local error is only text here, because it must not decide the response's status.
	to.hedge.fallbackErr = errors.New("stale-if-error doesn't apply: " + err.Error())
	return h.serveRoute(row, w, r, to)
}

// serveLocalValue serves a read with local consistency. It returns errMayBeOlder, and has written nothing, if the
// client already has a value that may be newer.
func (h *Handler) serveLocalValue(row *route, w http.ResponseWriter, r *http.Request, to target) error {
	known, err := readTags(r.Header, "If-None-Match")
	if err != nil {
		return err
	}
	to = withLocalConsistency(to)
	if known == nil || known.any {
		return h.serveRoute(row, w, r, to)
	}
	reply := &filteredReply{ResponseWriter: w, accepts: known.isNotNewerThan}
	err = h.serveRoute(row, reply, r, to)
	_, isAbsent := errors.AsType[*absentError](err)
	isDiscarded := err == nil && !reply.isAccepted()
	if isAbsent || isDiscarded {
		return errMayBeOlder
	}
	return err
}

// isNotNewerThan reports whether a response with this ETag can't take a client that has the list's ETags back in
// time. Only the ETags of a key's values have an order. The ETags of a render or an absent key don't.
func (l *tagList) isNotNewerThan(tag string) bool {
	if l.includes(tag, true) {
		return true
	}
	revision := entityTag{opaque: tag}.revision()
	if revision == neverRevision {
		return false
	}
	for _, known := range l.tags {
		isAbsent := known.revision() == 0
		if isAbsent || known.revision() > revision {
			return false
		}
	}
	return true
}

// withLocalConsistency returns the target of the same read with consistency=local.
func withLocalConsistency(to target) target {
	query := url.Values{}
	maps.Copy(query, to.query)
	query.Set("consistency", "local")
	to.query = query
	return to
}
