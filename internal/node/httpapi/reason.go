package httpapi

import (
	"net/http"
	"net/url"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

// readReason reads the header Conclave-Reason, which is percent-encoded UTF-8.
func readReason(header http.Header) (string, error) {
	lines := header["Conclave-Reason"]
	if len(lines) == 0 {
		return "", nil
	}
	if len(lines) > 1 {
		return "", problem.Malformed.Because("Conclave-Reason appears %d times; send it once", len(lines))
	}
	reason, err := url.PathUnescape(lines[0])
	if err != nil {
		return "", problem.Malformed.Because("Conclave-Reason: %v; percent-encode the text, with %%25 for %%", err)
	}
	if err := config.CheckReason(reason); err != nil {
		return "", problem.Malformed.Because("Conclave-Reason: %v; send one short line of UTF-8", err)
	}
	return reason, nil
}
