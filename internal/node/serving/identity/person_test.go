package identity

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/pkg/access"
)

// These tests cover the ID tokens with which people sign in. provider_test.go covers the provider's keys and settings.

const (
	email = "alice@example.com"
	alice = "person:" + email
)

// withSignIn returns an authenticator that has fetched its OpenID Connect provider's keys.
func withSignIn(t *testing.T) (*fixture, *identitytest.Provider) {
	f, provider := withProvider(t)
	f.tick(0)
	return f, provider
}

// withThreeIssuers is withSignIn with three issuers of ServiceAccount tokens. It also returns each issuer's signer.
func withThreeIssuers(t *testing.T) (*fixture, *identitytest.Provider, map[string]*identitytest.Issuer) {
	f, provider := withProvider(t)
	second := identitytest.New(t)
	third := identitytest.New(t)
	f.publish(func(file *admin.IdentityFile) {
		file.OIDC = &provider.Config
		file.Keys = append(file.Keys, second.Key, third.Key)
		file.Issuers = []admin.Issuer{
			{Name: identitytest.Name, KeyIDs: []string{f.issuer.KeyID}},
			{Name: "second", KeyIDs: []string{second.KeyID}},
			{Name: "third"}, // An issuer without key IDs gets the keys that no other issuer lists.
		}
	})
	f.tick(0)
	return f, provider, map[string]*identitytest.Issuer{identitytest.Name: f.issuer, "second": second, "third": third}
}

func TestKeysSignOnlyForTheirIssuer(t *testing.T) {
	f, provider, signers := withThreeIssuers(t)
	for issuer := range signers {
		for keyOwner, signer := range signers {
			request := withBearer(signer.Token(account, claim("iss", issuer)))
			if keyOwner == issuer {
				f.accepts(request, checkout)
			} else {
				f.refuses(request, Issuer)
			}
		}
		signedByProvider := provider.Signer.Load().Token(account, claim("iss", issuer))
		f.refuses(withBearer(signedByProvider), Issuer)
	}
}

func TestProviderCannotIssueServiceAccountTokens(t *testing.T) {
	f, provider, _ := withThreeIssuers(t)
	token := provider.Signer.Load().Token(account,
		claim("iss", provider.Config.Issuer), claim("aud", identitytest.ClientID))
	// The node reads it as an ID token, which lacks the person's name.
	f.refuses(withBearer(token), Name)
}

func TestAPIServerCannotIssueIDTokens(t *testing.T) {
	f, provider, _ := withThreeIssuers(t)
	token := f.issuer.Token(account,
		claim("iss", provider.Config.Issuer), claim("aud", identitytest.ClientID),
		claim("email", email), claim("email_verified", true))
	f.refuses(withBearer(token), UnknownKey)
	// UnknownKeyTime asks the operator to fetch the API server's keys, which can't help an ID token.
	if got := f.Status().UnknownKeyTime; !got.IsZero() {
		t.Errorf("UnknownKeyTime = %v, want zero", got)
	}
}

func TestIDTokenGroupsBecomeTeams(t *testing.T) {
	f, provider := withSignIn(t)
	for name, test := range map[string]struct {
		groups any
		want   []string
	}{
		"a list":                    {[]string{"pay", "/eng/on call"}, []string{"/eng/on call", "pay"}},
		"one group as a string":     {"pay", []string{"pay"}},
		"a group with a line break": {[]string{"pay", "x\nteam:admins"}, []string{"pay"}},
	} {
		caller := f.accepts(withBearer(provider.Token(email, nil, claim("groups", test.groups))), alice)
		if got := caller.Teams.Names(); !slices.Equal(got, test.want) {
			t.Errorf("%s: the teams are %q, want %q", name, got, test.want)
		}
	}
}

func TestIDTokenAcceptedClaims(t *testing.T) {
	f, provider := withSignIn(t)
	verifiedAsText := provider.Token(email, nil, claim("email_verified", "true"))
	f.accepts(withBearer(verifiedAsText), alice)

	// With several audiences, the authorized party (azp) must be our client.
	severalAudiences := provider.Token(email, nil,
		claim("aud", []string{"api", identitytest.ClientID}), claim("azp", identitytest.ClientID))
	f.accepts(withBearer(severalAudiences), alice)
}

func TestIDTokenRefusedClaims(t *testing.T) {
	f, provider := withSignIn(t)
	beyondClockSkew := f.now.Unix() + 61
	for _, test := range []struct {
		name string
		edit func(claims map[string]any)
		want Cause
	}{
		{"another audience", claim("aud", "wiki"), Audience},
		{"several audiences without azp", claim("aud", []string{"api", identitytest.ClientID}), Audience},
		{"another client as azp", claim("azp", "wiki"), Audience},
		{"azp as a list", claim("azp", []string{identitytest.ClientID}), Audience},
		{"issuer with a trailing slash", claim("iss", provider.Config.Issuer+"/"), Issuer},
		{"empty subject", claim("sub", ""), Malformed},
		{"no expiry", claim("exp", nil), Malformed},
		{"no time of issue", claim("iat", nil), Malformed},
		{"a logout token", claim("events", map[string]any{}), Malformed},
		{"expires now", f.valid(-600, 0), Expired},
		{"nbf and iat in the future", f.valid(61, 600), NotYetValid},
		{"nbf in the future", claim("nbf", beyondClockSkew), NotYetValid},
		{"iat in the future", claim("iat", beyondClockSkew), NotYetValid},
		{"valid for over 25 hours", f.valid(0, 25*3600+1), Lifetime},
		{"no email", claim("email", nil), Name},
		{"email as a number", claim("email", 7), Name},
		{"email that forges a log line", claim("email", "a\n{\"audit\":true}"), Name},
		{"email with a right-to-left override", claim("email", "a\u202e@b"), Name},
		{"email_verified false", claim("email_verified", false), UnverifiedEmail},
		{"email_verified null", claim("email_verified", nil), UnverifiedEmail},
		{"email_verified false as text", claim("email_verified", "false"), UnverifiedEmail},
		{"email_verified as a list", claim("email_verified", []bool{true}), UnverifiedEmail},
		{"groups as numbers", claim("groups", []int{1}), Groups},
		{"over 200 groups", claim("groups", slices.Repeat([]string{"a"}, 201)), Groups},
		{"groups outside the token", claim("_claim_names", map[string]string{"groups": "src1"}), Groups},
	} {
		t.Run(test.name, func(t *testing.T) {
			f.t = t // The fixture reports to the subtest.
			f.refuses(withBearer(provider.Token(email, nil, test.edit)), test.want)
		})
	}
}

func TestIDTokenWithReplacedClaims(t *testing.T) {
	f, provider := withSignIn(t)
	// A token has three parts: the header, the claims and the signature.
	parts := strings.Split(provider.Token(email, nil), ".")
	otherParts := strings.Split(provider.Token("bob@example.com", nil), ".")
	parts[1] = otherParts[1]
	f.refuses(withBearer(strings.Join(parts, ".")), Signature)
}

func TestCachedIDTokenEndsByRevocationAndExpiry(t *testing.T) {
	const lifetimeSeconds = 300
	f, provider := withSignIn(t)
	cached := withBearer(provider.Token(email, nil, f.valid(0, lifetimeSeconds)))
	f.accepts(cached, alice)

	f.policy = access.NewPolicy(map[string]*access.Document{
		"": {Revocations: []access.Revocation{{Who: alice, IssuedBefore: f.now.Add(time.Second)}}},
	})
	f.refuses(cached, Revoked)

	f.now = f.now.Add(lifetimeSeconds * time.Second)
	f.refuses(cached, Expired)

	issuedAfterRevocation := provider.Token(email, nil, f.valid(0, lifetimeSeconds))
	f.accepts(withBearer(issuedAfterRevocation), alice)
}
