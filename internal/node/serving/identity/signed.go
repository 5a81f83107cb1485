package identity

import (
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/conclave-dev/conclave/pkg/access"
)

const (
	// leeway is how far the clocks of the node and an issuer may differ.
	leeway = time.Minute
	// maxPending limits the verifications that run or wait.
	maxPending = 1024
)

// algorithms lists the Kubernetes API server's signature algorithms. Every OpenID Connect provider offers RS256.
var algorithms = []jose.SignatureAlgorithm{jose.RS256, jose.ES256, jose.ES384, jose.ES512}

// signedToken is a parsed JWT whose signature is not verified yet.
type signedToken struct {
	parsed *jwt.JSONWebToken
	claims claims
	// sum is the token's SHA-256, its key in the cache.
	sum [32]byte
}

func (t *signedToken) keyID() string { return t.parsed.Headers[0].KeyID }

// identifyJWT parses a JWT, and verifies it as a person's ID token if the OpenID Connect provider issued it, and
// otherwise as a ServiceAccount token.
func (a *Authenticator) identifyJWT(t *trust, text string, sum [32]byte, now time.Time) (access.Caller, *Error) {
	if len(t.keys.byID) == 0 && t.provider == nil {
		return anonymous, noAccountKeys()
	}
	defer a.pending.Add(-1)
	if a.pending.Add(1) > maxPending {
		return anonymous, fail(Overload, "%d new tokens are waiting for verification; retry", maxPending)
	}
	token := &signedToken{sum: sum}
	var err error
	// verifySlots is a semaphore that limits the CPUs that parse or verify tokens.
	a.verifySlots <- struct{}{}
	if token.parsed, err = jwt.ParseSigned(text, algorithms); err == nil {
		err = token.parsed.UnsafeClaimsWithoutVerification(&token.claims)
	}
	<-a.verifySlots
	switch p := t.provider; {
	case err != nil: // Don't pass err on, because the library's errors can quote the token.
		return anonymous, fail(Malformed, "the token is not a JWT signed with RS256, ES256, ES384 or ES512; send a projected ServiceAccount token or an ID token")
	// Without a provider, it can only be a ServiceAccount token.
	case p == nil:
	case token.claims.Issuer == p.config.Issuer:
		return a.identifyPerson(p, token, now)
	// The token comes from neither the provider nor Kubernetes.
	case token.claims.Kubernetes.Namespace == "":
		return anonymous, fail(Issuer, "the issuer %.200q is not accepted; sign in at %s with conclave login",
			token.claims.Issuer, p.config.Issuer)
	// The token claims to be a ServiceAccount's, but names one of the provider's keys.
	case t.keys.byID[token.keyID()] == nil && p.state.Load().keys.byID[token.keyID()] != nil:
		return anonymous, wrongIssuerKeyError(token)
	}
	return a.identifyServiceAccount(t.keys, token, now)
}

// verify checks the signature.
func (a *Authenticator) verify(token *signedToken, key publicKey) *Error {
	a.verifySlots <- struct{}{}
	defer func() { <-a.verifySlots }()
	a.verifications.Add(1)
	if token.parsed.Claims(key) != nil {
		return fail(Signature, "the token's signature is invalid; check that the token is complete")
	}
	return nil
}

func wrongIssuerKeyError(token *signedToken) *Error {
	return fail(Issuer, "the key %.80q doesn't sign for the issuer %.200q; get a new token from that issuer",
		token.keyID(), token.claims.Issuer)
}
