package identity

import (
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
)

// The store's access document holds a limited number of tokens and revocations. This file finds the dead ones,
// which decide no request any more.

const (
	// minAccountRevocationAge is the largest tokenLifetimeMaxSeconds of a RaftCluster. The current setting alone
	// proves nothing: raising it would make a revoked token valid again, if that token has a longer lifetime.
	minAccountRevocationAge = 365 * 24 * time.Hour
	// minTokenRevocationAge covers a deleted store token, which a saved copy of the document can bring back. A node
	// no longer knows that token's expiry.
	minTokenRevocationAge = 365 * 24 * time.Hour
	// revocationMargin allows for the leeway of a token's expiry, and for members whose clocks are behind.
	revocationMargin = time.Hour
)

// WithoutDead returns a copy of the store's access document without its expired tokens, and without the revocations
// that can no longer match a valid credential. A nil Authenticator returns d.
func (a *Authenticator) WithoutDead(d *access.Document) *access.Document {
	if a == nil {
		return d
	}
	now := a.options.Now()
	live := *d
	live.Tokens = slices.DeleteFunc(slices.Clone(d.Tokens), func(token access.Token) bool {
		// A token without an expiry is invalid, and must stay for Check to report.
		return !token.Expires.IsZero() && !now.Before(token.Expires)
	})
	firstIssued := map[string]time.Time{}
	for _, token := range live.Tokens {
		who := token.Caller().Name
		if first, seen := firstIssued[who]; !seen || token.Issued.Before(first) {
			firstIssued[who] = token.Issued
		}
	}
	live.Revocations = slices.DeleteFunc(slices.Clone(d.Revocations), func(r access.Revocation) bool {
		return a.isDead(r, now, firstIssued)
	})
	return &live
}

// isDead reports whether every credential that a revocation matches has expired. firstIssued has, by holder, the
// issue time of the oldest unexpired store token.
func (a *Authenticator) isDead(r access.Revocation, now time.Time, firstIssued map[string]time.Time) bool {
	if r.IssuedBefore.IsZero() {
		return false // It also matches the future tokens of a pod, and a node can't determine whether that pod exists.
	}
	age := now.Sub(r.IssuedBefore) - revocationMargin
	switch kind, _, _ := strings.Cut(r.Who, ":"); kind {
	case "token":
		first, hasTokens := firstIssued[r.Who]
		matchesToken := hasTokens && first.Before(r.IssuedBefore)
		return !matchesToken && age > minTokenRevocationAge
	case "person", "team":
		return age > maxIDTokenSeconds*time.Second
	case "serviceaccount", "serviceaccounts", "": // Without Who, the revocation names a pod.
		t := a.trust.Load()
		knowsLifetime := t.keysError == ""
		return knowsLifetime && age > minAccountRevocationAge && age.Seconds() > float64(t.keys.file.TokenLifetimeMaxSeconds)
	}
	// A user's certificate may have any lifetime. The operator's resources have no issue time, so their
	// revocations hold forever.
	return false
}
