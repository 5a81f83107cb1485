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

	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/oidc"
)

const (
	// renewalMargin exceeds the minute after which a client asks for its token again.
	renewalMargin = 90 * time.Second
	maxTokenBytes = 8 << 10
	// patience limits the wait for a person.
	patience = 15 * time.Minute
)

// ErrEnded means that only a new sign-in helps.
var ErrEnded = errors.New("your sign-in has ended")

// Tokens are the result of a sign-in or a refresh.
type Tokens struct {
	ID      string `json:"idToken,omitempty"`
	Refresh string `json:"refreshToken,omitempty"`
	// Renew and Expires are by this machine's clock.
	Renew   time.Time `json:"renew,omitzero"`
	Expires time.Time `json:"expires,omitzero"`
}

// Provider is a provider whose endpoints are known.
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
		Endpoint: oauth2.Endpoint{AuthURL: d.Authorization, TokenURL: d.Token, DeviceAuthURL: d.Device, AuthStyle: oauth2.AuthStyleInParams},
	}}, nil
}

func (p *Provider) context(ctx context.Context) context.Context {
	return context.WithValue(ctx, oauth2.HTTPClient, p.client)
}

// Device signs in with the device flow. It calls show with what the person must open and enter.
func (p *Provider) Device(ctx context.Context, show func(address, code string)) (Tokens, error) {
	if p.discovery.Device == "" {
		return Tokens{}, errors.New("the provider offers no device flow; enable it there, or omit --device")
	}
	ctx, cancel := context.WithTimeout(p.context(ctx), patience)
	defer cancel()
	verifier := oauth2.GenerateVerifier() // A client that requires PKCE requires it here too.
	grant, err := p.config.DeviceAuth(ctx, oauth2.S256ChallengeOption(verifier))
	if err != nil {
		return Tokens{}, describe(err)
	}
	if grant.Interval < 0 || grant.Interval > int64(patience/time.Second) {
		return Tokens{}, fmt.Errorf("the provider asks for a polling interval of %d seconds; omit --device", grant.Interval)
	}
	show(grant.VerificationURI, grant.UserCode)
	reply, err := p.config.DeviceAccessToken(ctx, grant, oauth2.VerifierOption(verifier))
	if errors.Is(err, context.DeadlineExceeded) && !errors.As(err, new(*url.Error)) {
		return Tokens{}, errors.New("the code expired before it was entered; run the command again")
	}
	return p.tokensOf(reply, err, "")
}

func (p *Provider) refresh(ctx context.Context, refreshToken string) (Tokens, error) {
	reply, err := p.config.TokenSource(p.context(ctx), &oauth2.Token{RefreshToken: refreshToken}).Token()
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok && endsSignIn(refusal) {
		return Tokens{}, fmt.Errorf("%w: %w", ErrEnded, describe(err))
	}
	if err == nil && reply.Extra("id_token") == nil {
		return Tokens{}, fmt.Errorf("%w: the provider doesn't renew ID tokens", ErrEnded)
	}
	return p.tokensOf(reply, err, "")
}

// endsSignIn reports whether a refusal means that the refresh token is dead. Dex
// says that with invalid_request, which it also uses, with status 500, for its own failures.
func endsSignIn(refusal *oauth2.RetrieveError) bool {
	return refusal.ErrorCode == "invalid_grant" || refusal.ErrorCode == "invalid_request" && refusal.Response.StatusCode == http.StatusBadRequest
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
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, p.discovery.Revocation, strings.NewReader(form.Encode()))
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

// tokensOf checks the outcome of a request to the token endpoint. nonce is empty if none was sent.
func (p *Provider) tokensOf(reply *oauth2.Token, err error, nonce string) (Tokens, error) {
	if err != nil {
		return Tokens{}, describe(err)
	}
	id, _ := reply.Extra("id_token").(string)
	if len(id) > maxTokenBytes {
		return Tokens{}, fmt.Errorf("the ID token has %d bytes and the limit is %d; filter the groups at the provider", len(id), maxTokenBytes)
	}
	var claims struct {
		Iss, Nonce string
		Iat, Exp   float64
	}
	payload, err := base64.RawURLEncoding.DecodeString(strings.Split(id+".", ".")[1])
	switch {
	case err != nil || json.Unmarshal(payload, &claims) != nil || claims.Exp <= claims.Iat:
		return Tokens{}, errors.New("the provider sent no signed ID token; enable OpenID Connect for the client, without token encryption")
	case claims.Iss != p.discovery.Issuer || nonce != "" && claims.Nonce != nonce:
		return Tokens{}, errors.New("the ID token belongs to another issuer or sign-in; run the command again")
	}
	// The lifetime corrects for a local clock that is behind.
	now := time.Now()
	left := min(time.Unix(int64(claims.Exp), 0).Sub(now), time.Duration(claims.Exp-claims.Iat)*time.Second)
	return Tokens{ID: id, Refresh: reply.RefreshToken, Renew: now.Add(left - min(renewalMargin, left/2)), Expires: now.Add(left)}, nil
}

// describe drops the reply's body from an error, because it may hold tokens.
func describe(err error) error {
	refusal, ok := errors.AsType[*oauth2.RetrieveError](err)
	switch {
	case !ok:
		return fmt.Errorf("reach the provider: %w", err)
	case refusal.ErrorCode == "":
		return fmt.Errorf("the provider answered with status %d; try again later", refusal.Response.StatusCode)
	}
	return refused(refusal.ErrorCode, refusal.ErrorDescription)
}

func refused(code, description string) error {
	remedy := ""
	switch code {
	case "invalid_client", "unauthorized_client":
		remedy = "; an admin must register a public client, without a secret, that allows this flow"
	case "invalid_scope":
		remedy = "; an admin must allow the scopes for the client, or change the cluster's scopes"
	}
	return fmt.Errorf("the provider refused with %.80q: %.300q%s", code, description, remedy)
}
