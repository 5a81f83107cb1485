package httpapi

import (
	"net/http"
	"net/url"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

// readIdempotencyKey returns the header Idempotency-Key verbatim, including any quotes, or "" if it is absent.
func readIdempotencyKey(header http.Header) (string, error) {
	lines := header["Idempotency-Key"]
	switch len(lines) {
	case 0:
		return "", nil
	case 1:
		return lines[0], config.CheckIdempotencyKey(lines[0])
	default:
		return "", problem.Malformed.Because("Idempotency-Key is given %d times", len(lines))
	}
}

// checkDryRun refuses a dry run with an idempotency key, because a dry run stores no result.
func checkDryRun(dryRun bool, idempotency string) error {
	if dryRun && idempotency != "" {
		return problem.Unsupported.Because("Idempotency-Key is not supported with dry-run")
	}
	return nil
}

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
