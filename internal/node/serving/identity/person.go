package identity

import (
	"cmp"
	"encoding/hex"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/pkg/access"
)

const (
	// maxIDTokenSeconds limits an ID token's lifetime. It is 25 hours, because some providers issue tokens for a
	// day.
	maxIDTokenSeconds = 90_000
	// personWeight is the memory of a cached person with teams, as a multiple of a cached ServiceAccount's.
	personWeight = 16
	signInAgain  = "sign in again with conclave login"
)

// identifyPerson verifies and caches an OpenID Connect ID token, with which people sign in. The costly steps,
// fetching an unknown key and checking the signature, come last.
//
// A node verifies the token by itself. Keeping sessions in the store would make every sign-in need a quorum.
//
// The provider's signing keys are kept apart from the keys that verify ServiceAccount tokens, and people's subjects
// have their own prefix. Otherwise the provider could sign a token that gets a pod's permissions.
func (a *Authenticator) identifyPerson(p *provider, token *signedToken, now time.Time) (access.Caller, *Error) {
	caller, authErr := checkIDToken(token, &p.config, now)
	if authErr != nil {
		return anonymous, authErr
	}
	state := p.state.Load()
	id := token.keyID()
	if state.keys.byID[id] == nil {
		state = p.fetchOnDemand(now)
	}
	key := state.keys.byID[id]
	switch {
	case len(state.keys.byID) == 0:
		return anonymous, fail(NoKeys, "this node has no signing keys of %s; check that it can reach the provider, and read its log", p.config.Issuer)
	case key == nil:
		return anonymous, fail(UnknownKey, "this node lacks the provider's signing key %.80q; retry if the key is new, or %s", id, signInAgain)
	}
	if authErr := a.verify(token, key); authErr != nil {
		return anonymous, authErr
	}
	state.keys.cache.put(token.sum, &caller, max(a.options.CachedTokens/personWeight, 1))
	return caller, nil
}

// checkIDToken validates a token's claims, but not its signature, and returns the caller that they describe.
// Clients renew an ID token, so its expiry has no leeway for clock skew.
func checkIDToken(token *signedToken, config *admin.OIDC, now time.Time) (access.Caller, *Error) {
	c := &token.claims
	var allClaims map[string]any
	err := token.parsed.UnsafeClaimsWithoutVerification(&allClaims)
	kind, _ := token.parsed.Headers[0].ExtraHeaders[jose.HeaderType].(string)

	// azp names the client to which the token was issued. It is required if there are several audiences.
	party, hasParty := allClaims["azp"]
	mustCheckParty := hasParty || len(c.Audience) > 1
	hasRequiredClaims := c.Subject != "" && c.Expiry != nil && c.IssuedAt != nil
	// The provider signs other JWTs too: a logout token has the claim events, and an access token may have a
	// type such as at+jwt.
	isOtherJWT := allClaims["events"] != nil || strings.HasSuffix(strings.ToLower(kind), "+jwt")
	switch {
	case !c.Audience.Contains(config.ClientID):
		return anonymous, fail(Audience, "the token's audience is %.200q; send an ID token for the client %q",
			strings.Join(c.Audience, ","), config.ClientID)
	case mustCheckParty && party != config.ClientID:
		return anonymous, fail(Audience, "the token's claim azp doesn't name the client %q; %s", config.ClientID, signInAgain)
	case err != nil || !hasRequiredClaims || isOtherJWT:
		return anonymous, fail(Malformed, "the token is not an ID token with sub, exp and iat; send the provider's id_token, not its access token")
	}
	issued, expires := c.IssuedAt.Time().UTC(), c.Expiry.Time().UTC()
	// The token is valid from the later of iat (issued at) and nbf (not before). Revocations and the lifetime
	// limit both go by iat, so a token with a future iat would escape them.
	start := issued
	if notBefore := c.NotBefore.Time(); notBefore.After(start) {
		start = notBefore
	}
	switch {
	case expires.Sub(issued) > maxIDTokenSeconds*time.Second:
		return anonymous, fail(Lifetime, "the ID token's lifetime is %.0f seconds and the limit is %d; shorten it at the provider",
			expires.Sub(issued).Seconds(), maxIDTokenSeconds)
	case now.Add(leeway).Before(start):
		return anonymous, notYetValid(start, now)
	case !now.Before(expires):
		return anonymous, fail(Expired, "the ID token expired at %s and the node's time is %s; %s",
			formatTime(expires), formatTime(now), signInAgain)
	}
	name, badName := personName(allClaims, cmp.Or(config.NameClaim, "email"))
	groupsClaim := cmp.Or(config.GroupsClaim, "groups")
	teams, badTeams := teamsOf(allClaims, groupsClaim)
	caller := access.Caller{
		Name:    name,
		Teams:   teams,
		TokenID: hex.EncodeToString(token.sum[:6]),
		Issued:  issued,
		Expires: expires,
	}
	if claimAt(allClaims, groupsClaim) == nil {
		caller.MissingClaim = groupsClaim
	}
	return caller, cmp.Or(badName, badTeams)
}
