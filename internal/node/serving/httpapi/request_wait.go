package httpapi

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/problem"
)

const (
	// maxWait is the longest that a request may wait for a change.
	maxWait = 10 * time.Minute
	// replyGrace is the time to write a reply after a wait.
	replyGrace = 30 * time.Second
)

// waitRequest says how long a request wants to wait for a change.
type waitRequest struct {
	// timeout is 0 for a request that doesn't wait.
	timeout time.Duration
	// preferenceApplied is the response's Preference-Applied header, if the wait came from Prefer.
	preferenceApplied string
}

// readWait parses the parameter wait, or else the header Prefer. An unusable parameter is an error, but an
// unusable preference is ignored or capped. hasVersion says whether the client named the version that it has.
// Without that, there is no change to wait for.
func readWait(r *http.Request, to target, hasVersion bool) (waitRequest, error) {
	if to.forwarded != nil {
		// A read that a peer has forwarded never waits, because it must free the peer connection at once.
		return waitRequest{}, nil
	}
	query := to.query
	if query.Has("wait") {
		timeout, err := time.ParseDuration(query.Get("wait"))
		switch {
		case err != nil:
			return waitRequest{}, problem.Malformed.Because("wait %.80q is not a duration such as 60s", query.Get("wait"))
		case timeout < 0 || timeout > maxWait:
			return waitRequest{}, problem.Unsupported.Because("wait is %v and must be between 0 and %v", timeout, maxWait)
		case !hasVersion:
			return waitRequest{}, problem.Malformed.Because("wait needs If-None-Match with the ETag of your last read")
		}
		return waitRequest{timeout: timeout}, nil
	}
	if !hasVersion {
		return waitRequest{}, nil
	}
	seconds, found := preferredWait(r.Header["Prefer"])
	if !found {
		return waitRequest{}, nil
	}
	seconds = min(seconds, uint64(maxWait/time.Second))
	return waitRequest{
		timeout:           time.Duration(seconds) * time.Second,
		preferenceApplied: "wait=" + strconv.FormatUint(seconds, 10),
	}, nil
}

// preferredWait finds wait=N in the Prefer header. It ignores invalid preferences, as RFC 7240 allows.
func preferredWait(lines []string) (seconds uint64, found bool) {
	for _, line := range lines {
		for preference := range strings.SplitSeq(line, ",") {
			name, value, _ := strings.Cut(preference, "=")
			if !strings.EqualFold(strings.TrimSpace(name), "wait") {
				continue
			}
			value = strings.Trim(value, " \t\"")
			if seconds, err := strconv.ParseUint(value, 10, 32); err == nil {
				return seconds, true
			}
		}
	}
	return 0, false
}

// extendWriteDeadline moves the connection's write deadline past a wait.
func (h *Handler) extendWriteDeadline(w http.ResponseWriter, timeout time.Duration) {
	// A writer without deadlines, as in a test, doesn't cut the wait short.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(timeout + h.ReadTimeout + replyGrace))
}
