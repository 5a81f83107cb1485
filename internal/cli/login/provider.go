package login

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/oauth2"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/trust/oidc"
)

const (
	// renewalMargin is how long before its expiry an ID token is renewed. It exceeds the minute for which a
	// client caches its token.
	renewalMargin = 90 * time.Second
	maxTokenBytes = 8 << 10
	// signInTimeout limits the wait for the user to sign in.
	signInTimeout = 15 * time.Minute
)

// ErrEnded means that the session can't be renewed, so the user must sign in again.
var ErrEnded = errors.New("your sign-in has ended")

// Tokens are the result of a sign-in or a refresh.
type Tokens struct {
	ID      string `json:"idToken,omitempty"`
	Refresh string `json:"refreshToken,omitempty"`
	// Renew is when to refresh the ID token, by this machine's clock.
	Renew time.Time `json:"renew,omitzero"`
	// Expires is when the ID token expires, by this machine's clock.
	Expires time.Time `json:"expires,omitzero"`
}

// Provider is an OpenID Connect provider whose endpoints have been discovered.
type Provider struct {
	config    oauth2.Config
	discovery *oidc.Discovery
	client    *http.Client
}

// Discover asks the issuer for its endpoints.
func Discover(ctx context.Context, c admin.OIDC) (*Provider, error) {
	if err := c.Check(); err != nil {
		return nil, err
	}
	client := oidc.NewClient(c.CA)
	d, err := oidc.Discover(ctx, client, c.Issuer)
	if err != nil {
		return nil, fmt.Errorf("reach the provider: %w", err)
	}
	return &Provider{client: client, discovery: d, config: oauth2.Config{
		ClientID: c.ClientID, Scopes: c.Scopes,
		Endpoint: oauth2.Endpoint{
			AuthURL:       d.Authorization,
			TokenURL:      d.Token,
			DeviceAuthURL: d.Device,
			AuthStyle:     oauth2.AuthStyleInParams,
		},
	}}, nil
}

// context returns a context that makes package oauth2 use the provider's HTTP client.
func (p *Provider) context(ctx context.Context) context.Context {
	return context.WithValue(ctx, oauth2.HTTPClient, p.client)
}

// Device signs in with the device flow. It calls show with the URL that the user must open and the code to
// enter.
func (p *Provider) Device(ctx context.Context, show func(address, code string)) (Tokens, error) {
	if p.discovery.Device == "" {
		return Tokens{}, errors.New("the provider offers no device flow; enable it there, or omit --device")
	}
	ctx, cancel := context.WithTimeout(p.context(ctx), signInTimeout)
	defer cancel()
	verifier := oauth2.GenerateVerifier() // An OAuth client that requires PKCE requires it in this flow too.
	grant, err := p.config.DeviceAuth(ctx, oauth2.S256ChallengeOption(verifier))
	if err != nil {
		return Tokens{}, redactError(err)
	}
	if grant.Interval < 0 || grant.Interval > int64(signInTimeout/time.Second) {
		return Tokens{}, fmt.Errorf("the provider asks for a polling interval of %d seconds; omit --device", grant.Interval)
	}
	show(grant.VerificationURI, grant.UserCode)
	reply, err := p.config.DeviceAccessToken(ctx, grant, oauth2.VerifierOption(verifier))
	if errors.Is(err, context.DeadlineExceeded) && !errors.As(err, new(*url.Error)) {
		return Tokens{}, errors.New("the code expired before it was entered; run the command again")
	}
	return p.tokensOf(reply, err, "")
}

// refresh exchanges a refresh token for new tokens. The error wraps ErrEnded if only a new sign-in helps.
func (p *Provider) refresh(ctx context.Context, refreshToken string) (Tokens, error) {
	reply, err := p.config.TokenSource(p.context(ctx), &oauth2.Token{RefreshToken: refreshToken}).Token()
	if failure, ok := errors.AsType[*oauth2.RetrieveError](err); ok && endsSignIn(failure) {
		return Tokens{}, fmt.Errorf("%w: %w", ErrEnded, redactError(err))
	}
	if err == nil && reply.Extra("id_token") == nil {
		return Tokens{}, fmt.Errorf("%w: the provider doesn't renew ID tokens", ErrEnded)
	}
	return p.tokensOf(reply, err, "")
}

// endsSignIn reports whether an error response means that the refresh token is no longer valid. Dex reports that
// as invalid_request with status 400, and uses the same code with status 500 for its own failures.
func endsSignIn(failure *oauth2.RetrieveError) bool {
	return failure.ErrorCode == "invalid_grant" ||
		(failure.ErrorCode == "invalid_request" && failure.Response.StatusCode == http.StatusBadRequest)
}

// Revoke asks the provider to invalidate the refresh token, if it offers that.
func (s *Session) Revoke(ctx context.Context) error {
	if s.Refresh == "" {
		return nil
	}
	p, err := Discover(ctx, s.Provider)
	if err != nil || p.discovery.Revocation == "" {
		return err
	}
	form := url.Values{"client_id": {p.config.ClientID}, "token": {s.Refresh}, "token_type_hint": {"refresh_token"}}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost,
		p.discovery.Revocation, strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	reply, err := p.client.Do(request)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusOK {
		return fmt.Errorf("the provider answered with status %d", reply.StatusCode)
	}
	return nil
}

// tokensOf validates the result of a request to the token endpoint, and returns its tokens. nonce is empty if
// the request had no nonce.
func (p *Provider) tokensOf(reply *oauth2.Token, err error, nonce string) (Tokens, error) {
	if err != nil {
		return Tokens{}, redactError(err)
	}
	id, _ := reply.Extra("id_token").(string)
	if len(id) > maxTokenBytes {
		return Tokens{}, fmt.Errorf("the ID token has %d bytes and the limit is %d; filter the groups at the provider",
			len(id), maxTokenBytes)
	}
	claims, ok := parseClaims(id)
	if !ok || claims.Exp <= claims.Iat {
		return Tokens{}, errors.New("the provider sent no signed ID token; enable OpenID Connect for the client, without token encryption")
	}
	hasWrongNonce := nonce != "" && claims.Nonce != nonce
	if claims.Iss != p.discovery.Issuer || hasWrongNonce {
		return Tokens{}, errors.New("the ID token belongs to another issuer or sign-in; run the command again")
	}
	// Cap the remaining time at the token's lifetime, in case the local clock is behind.
	now := time.Now()
	untilExpiry := time.Unix(int64(claims.Exp), 0).Sub(now)
	lifetime := time.Duration(claims.Exp-claims.Iat) * time.Second
	left := min(untilExpiry, lifetime)
	margin := min(renewalMargin, left/2)
	return Tokens{ID: id, Refresh: reply.RefreshToken, Renew: now.Add(left - margin), Expires: now.Add(left)}, nil
}

// idClaims holds the claims of an ID token that the command line needs.
type idClaims struct {
	Iss, Nonce string
	// Iat and Exp are the times of issue and expiry, in Unix seconds.
	Iat, Exp float64
}

// parseClaims decodes the second part of a JWT. It leaves the signature for the nodes to verify.
func parseClaims(token string) (claims idClaims, ok bool) {
	_, afterHeader, _ := strings.Cut(token, ".")
	encoded, _, _ := strings.Cut(afterHeader, ".")
	payload, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil {
		return idClaims{}, false
	}
	err = json.Unmarshal(payload, &claims)
	return claims, err == nil
}

// redactError rewords the error of a request to the provider. It drops the response body, which may hold tokens.
func redactError(err error) error {
	failure, ok := errors.AsType[*oauth2.RetrieveError](err)
	switch {
	case !ok:
		return fmt.Errorf("reach the provider: %w", err)
	case failure.ErrorCode == "":
		return fmt.Errorf("the provider answered with status %d; try again later", failure.Response.StatusCode)
	}
	return providerError(failure.ErrorCode, failure.ErrorDescription)
}

// providerError returns the error for an OAuth error code, with a remedy if one is known.
func providerError(code, description string) error {
	remedy := ""
	switch code {
	case "invalid_client", "unauthorized_client":
		remedy = "; an admin must register a public client, without a secret, that allows this flow"
	case "invalid_scope":
		remedy = "; an admin must allow the scopes for the client, or change the cluster's scopes"
	}
	return fmt.Errorf("the provider refused with %.80q: %.300q%s", code, description, remedy)
}
