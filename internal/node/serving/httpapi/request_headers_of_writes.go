package httpapi

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/skipsyntax"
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

var validForce = regexp.MustCompile(`^(true|false|[0-9a-f]{12})$`)

// readForce reads the header Conclave-Force.
func readForce(header http.Header) (string, error) {
	force := strings.Join(header["Conclave-Force"], ",")
	if force != "" && !validForce.MatchString(force) {
		return "", problem.Malformed.Because("Conclave-Force is %.40q; send true, or the digest of a refusal", force)
	}
	return force, nil
}

// Limits of Conclave-Skip-Syntax, because each pattern is matched against each key of a transaction.
const (
	maxSkipPatterns     = 100
	maxSkipPatternBytes = 1024
)

// readSkipSyntax reads the header Conclave-Skip-Syntax, which lists percent-encoded patterns.
func readSkipSyntax(header http.Header) (skipsyntax.Patterns, error) {
	list := strings.Join(header["Conclave-Skip-Syntax"], ",")
	if list == "" {
		return nil, nil
	}
	var patterns skipsyntax.Patterns
	for _, item := range strings.Split(list, ",") {
		pattern, err := url.PathUnescape(strings.TrimSpace(item))
		if err == nil {
			err = patterns.Add(pattern)
		}
		if err != nil {
			return nil, problem.Malformed.Because("Conclave-Skip-Syntax has %.80q: %v", item, err)
		}
		if len(patterns) > maxSkipPatterns || len(pattern) > maxSkipPatternBytes {
			return nil, problem.Malformed.Because("Conclave-Skip-Syntax takes %d patterns of up to %d bytes; name their folder",
				maxSkipPatterns, maxSkipPatternBytes)
		}
	}
	return patterns, nil
}
