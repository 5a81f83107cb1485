package httpapi

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

// With Cache-Control: stale-if-error=SECONDS, a linearizable read that can't finish in time falls back on this
// member's local value. The member's staleness, the time since it last proved to be up to date, must be within
// that limit.

// readStaleIfError returns the staleness that a request's Cache-Control accepts (RFC 5861), or 0.
func readStaleIfError(header http.Header) (time.Duration, error) {
	for _, line := range header["Cache-Control"] {
		for directive := range strings.SplitSeq(line, ",") {
			name, value, _ := strings.Cut(directive, "=")
			if !strings.EqualFold(strings.TrimSpace(name), "stale-if-error") {
				continue
			}
			// After an overflow, ParseUint returns its maximum, as RFC 9111 asks in section 1.2.2.
			seconds, err := strconv.ParseUint(strings.Trim(value, " \t\""), 10, 31)
			if errors.Is(err, strconv.ErrSyntax) {
				return 0, problem.Malformed.Because(
					"Cache-Control: stale-if-error is %.80q; give whole seconds, such as stale-if-error=3600", value)
			}
			return time.Duration(seconds) * time.Second, nil
		}
	}
	return 0, nil
}

// checkFallback returns an error unless a member's staleness is within the limit of stale-if-error.
func checkFallback(staleness, limit time.Duration) error {
	if staleness == config.NeverFresh {
		return errors.New("stale-if-error doesn't apply, because this member has had no quorum since its start")
	}
	if staleness > limit {
		return fmt.Errorf("stale-if-error allows %v, but this member was last current %v ago",
			limit, staleness.Round(time.Millisecond))
	}
	return nil
}

// withLocalConsistency returns the target of the same read with consistency=local.
func withLocalConsistency(to target) target {
	query := url.Values{}
	maps.Copy(query, to.query)
	query.Set("consistency", "local")
	to.query = query
	return to
}
