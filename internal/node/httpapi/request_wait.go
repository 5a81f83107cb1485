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

// wait is a request's wish to wait for a change.
type wait struct {
	// longest is 0 for a request that doesn't wait.
	longest time.Duration
	// applied is the preference of the client that was honoured, if it was one.
	applied string
}

// readWait reads the parameter wait, which is an order, and the header Prefer,
// which is a wish. conditional tells whether the client said what it knows;
// without that there is nothing to wait for.
func readWait(r *http.Request, to target, conditional bool) (wait, error) {
	if to.forwarded != nil {
		return wait{}, nil // A forwarded read must free its connection at once.
	}
	query := to.query
	if query.Has("wait") {
		longest, err := time.ParseDuration(query.Get("wait"))
		switch {
		case err != nil:
			return wait{}, problem.Malformed.Because("wait %.80q is not a duration such as 60s", query.Get("wait"))
		case longest < 0 || longest > maxWait:
			return wait{}, problem.Unsupported.Because("wait is %v and must be between 0 and %v", longest, maxWait)
		case !conditional:
			return wait{}, problem.Malformed.Because("wait needs If-None-Match with the ETag of your last read")
		}
		return wait{longest: longest}, nil
	}
	if !conditional {
		return wait{}, nil
	}
	seconds, wished := preferredWait(r.Header["Prefer"])
	if !wished {
		return wait{}, nil
	}
	seconds = min(seconds, uint64(maxWait/time.Second))
	return wait{
		longest: time.Duration(seconds) * time.Second,
		applied: "wait=" + strconv.FormatUint(seconds, 10),
	}, nil
}

// preferredWait finds wait=N among preferences (RFC 7240). What can't be read
// is passed over, as a preference may be.
func preferredWait(lines []string) (seconds uint64, wished bool) {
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

// allowWait moves the connection's write deadline past a wait.
func (h *Handler) allowWait(w http.ResponseWriter, longest time.Duration) {
	// A writer without deadlines, as in a test, doesn't cut the wait short.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(longest + h.ReadTimeout + replyGrace))
}
