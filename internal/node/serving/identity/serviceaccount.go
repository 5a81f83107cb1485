package identity

import (
	"cmp"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/access"
)

// maxClaimBytes limits each claim that the cache keeps.
const maxClaimBytes = 253

// claims holds a JWT's standard claims, and those that Kubernetes adds to a ServiceAccount token.
type claims struct {
	jwt.Claims
	Kubernetes struct {
		Namespace string `json:"namespace"`
		Account   object `json:"serviceaccount"`
		Pod       object `json:"pod"`
	} `json:"kubernetes.io"`
}

type object struct {
	Name string `json:"name"`
	UID  string `json:"uid"`
}

// identifyServiceAccount verifies and caches a token. The costly signature check comes last.
func (a *Authenticator) identifyServiceAccount(
	keys *loadedFile, token *signedToken, now time.Time,
) (access.Caller, *Error) {
	if len(keys.byID) == 0 {
		return anonymous, noAccountKeys()
	}
	caller, authErr := token.claims.check(&keys.file, now)
	if authErr != nil {
		return anonymous, authErr
	}
	key := keys.byID[token.keyID()]
	if key == nil {
		a.lastUnknownKeyTime.Store(&now)
		return anonymous, fail(UnknownKey, "this node lacks the signing key %.80q; retry if the key is new, or get a new token", token.keyID())
	}
	if !keys.signsFor(token.keyID(), token.claims.Issuer) {
		return anonymous, wrongIssuerKeyError(token)
	}
	if authErr := a.verify(token, key); authErr != nil {
		return anonymous, authErr
	}
	// A token without an ID of its own is identified by the start of its hash.
	caller.TokenID = cmp.Or(caller.TokenID, hex.EncodeToString(token.sum[:6]))
	keys.cache.put(token.sum, &caller, a.options.CachedTokens)
	return caller, nil
}

func noAccountKeys() *Error {
	return fail(NoKeys, "this node has no keys for ServiceAccount tokens; "+
		"an admin must check the RaftCluster's condition IdentityReady or the node's --identity-file")
}

// check validates the claims, but not the signature, and returns the caller that they describe. A former issuer
// is accepted only until Issuer.Until, so the caller expires then at the latest.
func (c *claims) check(f *admin.IdentityFile, now time.Time) (access.Caller, *Error) {
	if !c.Audience.Contains(f.Audience) {
		return anonymous, fail(Audience, "the token's audience is %.200q; request one with the audience %q",
			strings.Join(c.Audience, ","), f.Audience)
	}
	at := slices.IndexFunc(f.Issuers, func(i admin.Issuer) bool {
		return i.Name == c.Issuer && (i.Until.IsZero() || now.Before(i.Until))
	})
	if at < 0 {
		return anonymous, fail(Issuer, "the issuer %.200q is not accepted; get a new token from the Kubernetes cluster that runs this store", c.Issuer)
	}
	if err := c.checkTimes(f.TokenLifetimeMaxSeconds, now); err != nil {
		return anonymous, err
	}
	k := &c.Kubernetes
	caller := access.Caller{
		Name:    "serviceaccount:" + k.Namespace + "/" + k.Account.Name,
		TokenID: c.ID,
		UID:     k.Account.UID,
		Pod:     k.Pod.Name,
		PodUID:  k.Pod.UID,
		Issued:  c.IssuedAt.Time().UTC(),
		Expires: c.Expiry.Time().Add(leeway).UTC(),
	}
	subjectMatches := c.Subject == "system:serviceaccount:"+k.Namespace+":"+k.Account.Name
	longestClaim := max(len(c.ID), len(caller.UID), len(caller.Pod), len(caller.PodUID))
	if !subjectMatches || access.CheckSubject(caller.Name) != nil || longestClaim > maxClaimBytes {
		return anonymous, fail(Malformed, "the token's claims don't describe a ServiceAccount; send a projected ServiceAccount token")
	}
	if until := f.Issuers[at].Until; !until.IsZero() && until.Before(caller.Expires) {
		caller.Expires = until
	}
	return caller, nil
}

// checkTimes returns an error if the token isn't valid now, with leeway for clock skew, or if its lifetime
// exceeds maxSeconds.
func (c *claims) checkTimes(maxSeconds int64, now time.Time) *Error {
	if c.Expiry == nil || c.IssuedAt == nil || c.NotBefore == nil {
		return fail(Malformed, "the token lacks exp, iat or nbf; send a projected ServiceAccount token")
	}
	// The token is valid from the later of nbf (not before) and iat (issued at). Revocations and the lifetime
	// limit both go by iat, so a token with a future iat would escape them.
	start := max(*c.NotBefore, *c.IssuedAt)
	switch lifetime := int64(*c.Expiry - *c.IssuedAt); {
	case lifetime > maxSeconds:
		return fail(Lifetime, "the token's lifetime is %d seconds and the limit is %d; lower expirationSeconds",
			lifetime, maxSeconds)
	case now.Add(leeway).Before(start.Time()):
		return notYetValid(start.Time(), now)
	case !now.Add(-leeway).Before(c.Expiry.Time()):
		return expired(c.Expiry.Time(), now)
	}
	return nil
}
