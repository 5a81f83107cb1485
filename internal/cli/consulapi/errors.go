package consulapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/conclave-dev/conclave/pkg/client"
)

// httpError is an error reply. Its text is never empty, because Spring Cloud Consul takes an empty body for "no
// keys".
type httpError struct {
	status int
	text   string
}

func (e *httpError) Error() string { return e.text }

func refuse(status int, format string, args ...any) error {
	return &httpError{status, fmt.Sprintf(format, args...)}
}

func invalid(format string, args ...any) error { return refuse(http.StatusBadRequest, format, args...) }

// toHTTPError turns a request's error into a reply. Every error that may be temporary and has no status of its
// own becomes 503: a 404 would empty a client's configuration, and a 400 ends a Node.js watch permanently.
func toHTTPError(ctx context.Context, err error) *httpError {
	if errors.Is(err, client.ErrOutcomeUnknown) {
		return &httpError{
			http.StatusGatewayTimeout, "the write may have been applied or may still be; read the key before you retry: " + err.Error(),
		}
	}
	// The context's cause comes first: a request over the memory limit is cancelled with its reply as the cause.
	if refused, ok := errors.AsType[*httpError](errors.Join(context.Cause(ctx), err)); ok {
		return refused
	}
	// Without a code, the response came from a proxy, or there was no response.
	if failure, ok := errors.AsType[*client.Error](err); ok && failure.Code != "" {
		detail := detailOf(failure)
		switch {
		case failure.Code == client.CodeUnauthenticated, failure.Code == client.CodeForbidden:
			return &httpError{http.StatusForbidden, "Permission denied: " + detail}
		case failure.Code == client.CodeSchema, failure.Code == client.CodeHarmful:
			return &httpError{http.StatusBadRequest, detail + violations(failure)}
		case failure.Status == http.StatusBadRequest, failure.Code == client.CodeNoRelease:
			return &httpError{http.StatusBadRequest, detail}
		case failure.Status == http.StatusRequestEntityTooLarge, failure.Status == http.StatusTooManyRequests,
			failure.Status == http.StatusInsufficientStorage:
			return &httpError{failure.Status, detail}
		}
	}
	return &httpError{http.StatusServiceUnavailable, "the store is unavailable: " + err.Error()}
}

// springAgents are the HTTP libraries that Spring's RestClient chooses from.
var springAgents = regexp.MustCompile(`^(Java-http-client/|Java/|Apache-HttpClient/5|ReactorNetty/|Jetty/)`)

// statusFor turns 503 into 429 for a read that may come from Spring Cloud Consul 5. That client takes
// every 5xx for "no keys", and would start or refresh without its configuration. A 4xx with a text is an error to it.
func (e *httpError) statusFor(request *http.Request) int {
	readsKeys := request.Method == http.MethodGet && strings.HasPrefix(request.URL.Path, "/v1/kv/")
	if e.status == http.StatusServiceUnavailable && readsKeys && springAgents.MatchString(request.UserAgent()) {
		return http.StatusTooManyRequests
	}
	return e.status
}

// adapterRemedies replaces the nodes' remedies, which name routes and headers that a Consul client can't use.
var adapterRemedies = map[client.Code]string{
	client.CodeUnauthenticated: "Start the adapter with --client-token-file, or with --forward-tokens and send X-Consul-Token.",
	client.CodeForbidden:       "Ask an admin to add a rule with conclave access.",
	client.CodeNoRelease:       "List the releases with conclave release list. A dot in a path's first segment names a release. " + useRoot,
	client.CodeHarmful:         "If you mean the change, send Conclave-Force: true, or write it with conclave put --force.",
	client.CodeSchema:          "Fix the value, or change the schema with conclave schema set.",
}

// detailOf returns the text of a node's error, with the adapter's remedy if it has one.
func detailOf(failure *client.Error) string {
	detail := cmp.Or(failure.Detail, failure.Title, string(failure.Code))
	if own, ok := adapterRemedies[failure.Code]; ok && failure.Remedy != "" {
		return strings.Replace(detail, failure.Remedy, own, 1)
	}
	return detail
}

func violations(failure *client.Error) string {
	var text strings.Builder
	for _, v := range failure.Violations {
		fmt.Fprintf(&text, "\nat %q: %s", v.Pointer, v.Message)
	}
	return text.String()
}
