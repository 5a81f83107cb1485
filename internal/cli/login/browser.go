package login

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"golang.org/x/oauth2"
)

// Browser signs in with the authorization code flow. It listens on the given port of 127.0.0.1, or on a free
// port if port is 0. It calls open with the URL that the user must visit.
func (p *Provider) Browser(ctx context.Context, port uint16, open func(address string)) (Tokens, error) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(port)})
	if err != nil {
		return Tokens{}, fmt.Errorf("%w; choose another --port, or use --device", err)
	}
	flow := &codeFlow{provider: p, config: p.config, state: rand.Text(), done: make(chan signInResult, 1)}
	flow.config.RedirectURL = "http://" + listener.Addr().String() + "/callback"
	address := flow.nextAuthURL()
	server := &http.Server{Handler: flow, ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = server.Serve(listener) }()
	defer func() {
		// Let the last response reach the browser, but don't wait for the browser's unused connections.
		ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		_ = server.Shutdown(ctx)
		_ = server.Close()
	}()
	open(address)
	select {
	case <-ctx.Done():
		return Tokens{}, ctx.Err()
	case <-time.After(signInTimeout):
		return Tokens{}, fmt.Errorf("no browser came back to %s within %v; check that the provider allows that redirect URI, or use --device",
			flow.config.RedirectURL, signInTimeout)
	case result := <-flow.done:
		return result.tokens, result.err
	}
}

// codeFlow serves the redirect URI of one sign-in.
//
// Strict providers ignore offline_access without prompt=consent, while Entra refuses that prompt to
// users who may not consent. So only a round that gives no refresh token is repeated with the prompt.
type codeFlow struct {
	provider *Provider
	config   oauth2.Config
	// state is the OAuth state parameter, which ties a redirect to this sign-in.
	state string
	done  chan signInResult

	// mu serializes the redirects, and guards the fields below.
	mu              sync.Mutex
	nonce, verifier string
	// first holds the tokens of the first round while the second round runs.
	first *Tokens
}

type signInResult struct {
	tokens Tokens
	err    error
}

// nextAuthURL starts a round with a new nonce and PKCE verifier, and returns its authorization URL.
func (f *codeFlow) nextAuthURL(options ...oauth2.AuthCodeOption) string {
	f.nonce, f.verifier = rand.Text(), oauth2.GenerateVerifier()
	return f.config.AuthCodeURL(f.state,
		append(options, oauth2.S256ChallengeOption(f.verifier), oauth2.SetAuthURLParam("nonce", f.nonce))...)
}

// ServeHTTP handles the provider's redirect, and exchanges its code for tokens. A request with the wrong state
// parameter, such as from an old tab, is rejected and doesn't end the wait.
func (f *codeFlow) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	if subtle.ConstantTimeCompare([]byte(query.Get("state")), []byte(f.state)) != 1 {
		http.Error(w, "This page belongs to another sign-in. Open the address that conclave login printed.",
			http.StatusBadRequest)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	f.mu.Lock()
	defer f.mu.Unlock()
	// Finish even if the user closes the tab.
	tokens, err := f.exchangeCode(context.WithoutCancel(r.Context()), query)
	isConsentRound := f.first != nil
	lacksRefreshToken := tokens.Refresh == "" && slices.Contains(f.config.Scopes, "offline_access")
	switch {
	case isConsentRound && err != nil: // A person who doesn't consent is signed in until the ID token expires.
		tokens, err = *f.first, nil
	case !isConsentRound && err == nil && lacksRefreshToken:
		f.first = &tokens
		http.Redirect(w, r, f.nextAuthURL(oauth2.SetAuthURLParam("prompt", "consent")), http.StatusSeeOther)
		return
	}
	_, _ = io.WriteString(w, "You can close this tab. Your terminal shows the result.\n")
	select {
	case f.done <- signInResult{tokens: tokens, err: err}:
	default:
	}
}

func (f *codeFlow) exchangeCode(ctx context.Context, query url.Values) (Tokens, error) {
	if query.Has("iss") && query.Get("iss") != f.provider.discovery.Issuer {
		return Tokens{}, fmt.Errorf("the answer came from the issuer %.200q; run the command again", query.Get("iss"))
	}
	if query.Has("error") {
		return Tokens{}, providerError(query.Get("error"), query.Get("error_description"))
	}
	reply, err := f.config.Exchange(f.provider.context(ctx), query.Get("code"), oauth2.VerifierOption(f.verifier))
	return f.provider.tokensOf(reply, err, f.nonce)
}
