package client

import (
	"context"
	"maps"
	"net/http"
	"net/url"
)

// MaxReasonBytes is the length of the longest reason.
const MaxReasonBytes = 1024

type reasonKey struct{}

// WithReason returns a context under which every write records a reason in history, like a commit message. A
// reason is one line of UTF-8. An empty reason isn't recorded.
func WithReason(ctx context.Context, reason string) context.Context {
	return context.WithValue(ctx, reasonKey{}, reason)
}

// addReason adds the context's reason to a write or a dry run.
func (c *call) addReason(ctx context.Context) {
	reason, _ := ctx.Value(reasonKey{}).(string)
	if reason == "" || c.method == http.MethodGet || c.method == http.MethodHead {
		return
	}
	header := http.Header{"Conclave-Reason": {url.PathEscape(reason)}}
	maps.Copy(header, c.header)
	c.header = header
}
