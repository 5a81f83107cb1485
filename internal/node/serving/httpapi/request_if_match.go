package httpapi

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/pkg/config"
)

// serveIfMatch serves a request that has If-Match. The store evaluates the condition
// of a write. The condition of a read is evaluated here, against the reply's tag.
func (h *Handler) serveIfMatch(row *route, w http.ResponseWriter, r *http.Request, to target) error {
	match, err := readTags(r.Header, "If-Match")
	if err != nil {
		return err
	}
	if !slices.Contains(readMethods, r.Method) {
		return match.explainWeakTag(row.serve(h, w, r, to))
	}
	if to.query.Has("wait") {
		return problem.Unsupported.Because("If-Match is not supported with wait; use If-None-Match")
	}
	r = r.Clone(r.Context())
	r.Header.Del("Prefer") // Prefer: wait=N would start a long poll too.
	reply := &filteredReply{ResponseWriter: w, accepts: match.matchesStrongly}
	if err := row.serve(h, reply, r, to); err != nil || reply.isAccepted() {
		return err
	}
	// The condition failed, and the body was discarded. Remove its headers before the error is sent.
	current := w.Header().Get("Etag")
	for _, name := range []string{
		"Etag", "Vary", "Content-Encoding", "Conclave-Keys", "Conclave-Release",
		"Conclave-Channel", "Conclave-Layers", "Conclave-Sources", "Conclave-Warning", "Conclave-Warning-Code",
	} {
		w.Header().Del(name)
	}
	return match.explainWeakTag(&mismatchError{current})
}

// mismatchError is a failed If-Match of a read.
type mismatchError struct{ current string }

func (e *mismatchError) Error() string {
	return "If-Match doesn't name the current entity tag, " + e.current
}

func (e *mismatchError) Unwrap() error { return config.ErrConflict }

// matchesStrongly reports whether a response's ETag satisfies If-Match. A weak tag never does (RFC 9110, section
// 13.1.1), but the tags of a document's plain and gzip forms count as equal.
func (l *tagList) matchesStrongly(tag string) bool {
	return l.any || slices.ContainsFunc(l.tags, func(t entityTag) bool {
		return !t.weak && rendercache.SameContent(t.opaque, tag)
	})
}

// explainWeakTag wraps the error of a failed If-Match if the list has a weak ETag. It returns other errors
// unchanged.
func (l *tagList) explainWeakTag(err error) error {
	weak := slices.IndexFunc(l.tags, func(t entityTag) bool { return t.weak })
	if weak < 0 || !errors.Is(err, config.ErrConflict) {
		return err
	}
	return &weakTagError{tag: l.tags[weak].opaque, cause: err}
}

// weakTagError is an If-Match that failed because its tag is weak.
type weakTagError struct {
	tag   string
	cause error
}

func (e *weakTagError) Error() string {
	return fmt.Sprintf("If-Match has the weak entity tag W/%.80[1]s, which never matches. "+
		"A proxy that compresses replies adds the W/. Send %.80[1]s instead", e.tag)
}

func (e *weakTagError) Unwrap() error { return e.cause }

// describeMismatch adds the cause of a failed If-Match to a problem.
func (p *problemBody) describeMismatch(r *http.Request, err error) {
	if conflict, ok := errors.AsType[*config.ConflictError](err); ok {
		if text := describeFailedCondition(r, conflict.Current); text != "" {
			p.Detail = strings.Replace(p.Detail, conflict.Error(), text, 1)
		}
	}
	if mismatch, ok := errors.AsType[*mismatchError](err); ok {
		p.CurrentETag = mismatch.current
	}
	if weak := (*weakTagError)(nil); errors.As(err, &weak) {
		p.Title = "A weak entity tag never matches"
	}
}

// describeFailedCondition says how a write's condition header differs from the current revision. It returns ""
// if the condition is in the body.
func describeFailedCondition(r *http.Request, current uint64) string {
	subject := "the resource"
	if strings.HasPrefix(r.URL.Path, "/v1/kv/") {
		subject = "the key"
	}
	found := fmt.Sprintf("%s is at revision %d", subject, current)
	// Revision 0 means absent, except for the store's settings, which always exist.
	if current == 0 && r.URL.Path != "/v1/settings" {
		found = subject + " does not exist"
	}
	match := r.Header.Get("If-Match")
	switch revision := (entityTag{opaque: match}).revision(); {
	case revision != neverRevision:
		return fmt.Sprintf("If-Match is revision %d, but %s", revision, found)
	case match != "":
		return fmt.Sprintf("If-Match is %.80s, but %s", match, found)
	case r.Header.Get("If-None-Match") != "":
		return "If-None-Match is *, but " + found
	}
	return ""
}
