package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/conclave-dev/conclave/pkg/client"
)

// Message returns the text of err for people. A node's error has a status, a code, a title
// and a detail that all say the same, so only the detail and the code remain.
func Message(err error) string {
	message := explainExclusion(err)
	failure, ok := errors.AsType[*client.Error](err)
	if !ok || failure.Code == "" {
		return message
	}
	text := fmt.Sprintf("%s (%s)", escapeLine(errorDetail(failure)), failure.Code)
	// The end of --timeout or an interrupt adds nothing to a node's error.
	ended := errors.Is(failure.Err, context.DeadlineExceeded) || errors.Is(failure.Err, context.Canceled)
	if failure.Err != nil && !ended {
		text += ": " + failure.Err.Error()
	}
	if failure.Outcome == client.Unknown {
		text += " (the write may have been applied)"
	}
	return strings.Replace(message, failure.Error(), text, 1)
}

// errorDetail returns a node's detail without the parts that Advice prints: the remedy, which is
// in terms of HTTP, the first schema violation, and the harms.
func errorDetail(failure *client.Error) string {
	if len(failure.Harms) > 0 {
		return "the store refuses the change, because it would harm readers"
	}
	detail := failure.Detail
	if before, after, found := strings.Cut(detail, failure.Remedy); found && failure.Remedy != "" {
		detail = strings.TrimSuffix(strings.TrimSuffix(before, ". "), "; ") + after
	}
	if list := failure.Violations; len(list) > 0 {
		first := fmt.Sprintf(": at %q: %s", list[0].Pointer, list[0].Message)
		if len(list) > 1 {
			first += fmt.Sprintf(" (and %d more)", len(list)-1)
		}
		detail = strings.Replace(detail, first, "", 1)
	}
	// Add the missing key's name from the operation, which has the form "GET /v1/kv/NAMESPACE/KEY".
	if path := strings.SplitN(failure.Op, "/", 4); detail == "no such key" && len(path) == 4 {
		key, _ := url.PathUnescape(path[3]) // the client escaped it
		return detail + ": " + key
	}
	return cmp.Or(detail, failure.Title, failure.Op+" failed")
}
