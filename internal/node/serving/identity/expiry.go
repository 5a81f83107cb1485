package identity

import (
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
)

const (
	// maxExpiryNotice is the longest time for which a store token counts as expiring.
	maxExpiryNotice = 14 * 24 * time.Hour
	// temporaryLifetime is the longest lifetime of a temporary token, whose expiry needs no alert.
	temporaryLifetime = 24 * time.Hour
)

// TokenExpiresSoon reports whether the caller has a store token (one listed in the store's access document) that
// is in the last quarter of its lifetime, and expires within 14 days.
func TokenExpiresSoon(caller *access.Caller) bool {
	if !strings.HasPrefix(caller.Name, "token:") {
		return false
	}
	left := time.Until(caller.Expires)
	return left > 0 && left < min(caller.Expires.Sub(caller.Issued)/4, maxExpiryNotice)
}

// CountExpiringTokens returns the number of valid store tokens that expire soon. It ignores those
// that were issued for a day or less.
func CountExpiringTokens(policy *access.Policy) int {
	document := policy.Document("")
	if document == nil {
		return 0
	}
	count := 0
	for _, token := range document.Tokens {
		caller := token.Caller()
		isTemporary := token.Expires.Sub(token.Issued) <= temporaryLifetime
		if !isTemporary && TokenExpiresSoon(&caller) && !policy.Revoked(caller) {
			count++
		}
	}
	return count
}
