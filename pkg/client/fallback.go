package client

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// With stale-if-error (ReadOptions.StaleIfError), a member that reaches no quorum answers from its own, possibly
// old state. Such a fallback replaces an error, after which a program would have kept its values. So the client
// refuses a fallback that could take the program back, and continues as after that error.

const (
	// fallbackWait is how long a node tries a linearizable read before stale-if-error applies.
	fallbackWait = time.Second
	// fallbackHedgeDelay is how long a read with stale-if-error waits at most before it also asks another
	// member. It is below fallbackWait, so that member can give a current value before the first falls back to
	// an old one.
	fallbackHedgeDelay = 600 * time.Millisecond
)

// errLocalState marks a key that a node found missing after stale-if-error applied.
var errLocalState = errors.New("the member answered from its local state, which may be old")

// mayFallBack reports whether the call is a linearizable read with stale-if-error.
func (c call) mayFallBack() bool {
	if c.staleIfError <= 0 {
		return false
	}
	level := Consistency(c.query.Get("consistency"))
	return level == "" || level == Linear
}

// isPinned reports whether the call chooses the state that it reads: a release, a past revision, or the revision
// of a listing's first page. The response then has the revision of that state, and not the member's. A channel
// isn't pinned, because it moves from one release to another.
func (c call) isPinned() bool {
	return c.query.Has("release") || c.query.Has("revision") || c.query.Has("cursor")
}

// A fallbackGuard checks the response to one request. Its zero value accepts every response.
type fallbackGuard struct {
	// sentAt is zero unless the request may fall back.
	sentAt time.Time
	// seenCluster and seenRevision are the client's cluster and its newest known revision when the request was sent.
	seenCluster  string
	seenRevision uint64
	// pinned is set if the request chooses the state that it reads.
	pinned bool
	// hasDocument is set if the caller already has a document, whose revision the client may not know.
	hasDocument bool
}

func (c *Client) newFallbackGuard(call call) fallbackGuard {
	if !call.mayFallBack() {
		return fallbackGuard{}
	}
	cluster, revision := c.identity.newestSeen()
	return fallbackGuard{
		sentAt:       time.Now(),
		seenCluster:  cluster,
		seenRevision: revision,
		pinned:       call.isPinned(),
		hasDocument:  call.header.Get("If-None-Match") != "",
	}
}

// isFallback reports whether a response comes from the member's own state.
func (g fallbackGuard) isFallback(response *http.Response) bool {
	switch {
	case g.sentAt.IsZero(), readConsistency(response.Header) != Local:
		return false
	case response.StatusCode >= http.StatusInternalServerError:
		return false
	case response.StatusCode >= http.StatusBadRequest:
		// Every error, such as a missing key, has the consistency local. Only a late one can be a fallback.
		return time.Since(g.sentAt) >= fallbackWait
	}
	return true
}

// objection returns why the caller must not get a response, or "" if it may.
func (g fallbackGuard) objection(response *http.Response) string {
	if !g.isFallback(response) {
		return ""
	}
	// A pinned read is old on purpose. Any response from another cluster is compared, because a node that a
	// recovery left behind falls back too.
	mayBeOld := g.pinned && response.Header.Get(clusterIDHeader) == g.seenCluster
	if revision, err := readRevision(response.Header); err == nil && revision < g.seenRevision && !mayBeOld {
		return fmt.Sprintf("it has revision %d, and this client has seen revision %d", revision, g.seenRevision)
	}
	if _, candidate := readRelease(response.Header); candidate {
		return "it offers a candidate, which may have been withdrawn since"
	}
	if g.hasDocument && response.StatusCode == http.StatusOK {
		return "its document may be older than the caller's"
	}
	return ""
}

// refusedFallback returns the error that takes the place of a fallback. Like a node's own too_stale, it makes the
// client try another member.
func refusedFallback(endpoint string, call call, objection string) *Error {
	return &Error{
		Op: call.describe(), Endpoint: endpoint, Status: http.StatusServiceUnavailable,
		Code: CodeTooStale, Outcome: Rejected, Retryable: true,
		Title:  "No quorum answered, and stale-if-error can't use the member's own state",
		Detail: objection + "; keep the current values, and check that a majority of the members run",
	}
}

// readRelease returns the release that a channel chose. The header is "NAME", or "NAME; candidate".
func readRelease(header http.Header) (name string, candidate bool) {
	name, mark, _ := strings.Cut(header.Get("Conclave-Release"), ";")
	return name, strings.TrimSpace(mark) == "candidate"
}
