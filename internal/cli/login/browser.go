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

// Browser signs in with the authorization code flow. It listens on a port of 127.0.0.1,
// which is a free one for 0, and calls open with the address that the person must visit.
func (p *Provider) Browser(ctx context.Context, port uint16, open func(address string)) (Tokens, error) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(port)})
	if err != nil {
		return Tokens{}, fmt.Errorf("%w; choose another --port, or use --device", err)
	}
	flow := &codeFlow{provider: p, config: p.config, state: rand.Text(), done: make(chan outcome, 1)}
	flow.config.RedirectURL = "http://" + listener.Addr().String() + "/callback"
	address := flow.nextAddress()
	server := &http.Server{Handler: flow, ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = server.Serve(listener) }()
	defer func() {
		// The browser gets its reply, but its spare connections don't delay the command.
		ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		_ = server.Shutdown(ctx)
		_ = server.Close()
	}()
	open(address)
	select {
	case <-ctx.Done():
		return Tokens{}, ctx.Err()
	case <-time.After(patience):
		return Tokens{}, fmt.Errorf("no browser came back to %s within %v; check that the provider allows that redirect URI, or use --device", flow.config.RedirectURL, patience)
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
	state    string
	done     chan outcome

	mu              sync.Mutex
	nonce, verifier string
	// first is the result of the first round, during the second.
	first *Tokens
}

type outcome struct {
	tokens Tokens
	err    error
}

// nextAddress starts a round.
func (f *codeFlow) nextAddress(options ...oauth2.AuthCodeOption) string {
	f.nonce, f.verifier = rand.Text(), oauth2.GenerateVerifier()
	return f.config.AuthCodeURL(f.state, append(options, oauth2.S256ChallengeOption(f.verifier), oauth2.SetAuthURLParam("nonce", f.nonce))...)
}

// ServeHTTP redeems an answer that has the state. Other requests, such as an old tab's, don't end the wait.
func (f *codeFlow) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	answer := r.URL.Query()
	if subtle.ConstantTimeCompare([]byte(answer.Get("state")), []byte(f.state)) != 1 {
		http.Error(w, "This page belongs to another sign-in. Open the address that conclave login printed.", http.StatusBadRequest)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	f.mu.Lock()
	defer f.mu.Unlock()
	tokens, err := f.redeem(context.WithoutCancel(r.Context()), answer) // The person may close the tab.
	switch {
	case f.first != nil && err != nil: // A person who doesn't consent is signed in until the ID token expires.
		tokens, err = *f.first, nil
	case f.first == nil && err == nil && tokens.Refresh == "" && slices.Contains(f.config.Scopes, "offline_access"):
		f.first = &tokens
		http.Redirect(w, r, f.nextAddress(oauth2.SetAuthURLParam("prompt", "consent")), http.StatusSeeOther)
		return
	}
	_, _ = io.WriteString(w, "You can close this tab. Your terminal shows the result.\n")
	select {
	case f.done <- outcome{tokens, err}:
	default:
	}
}

func (f *codeFlow) redeem(ctx context.Context, answer url.Values) (Tokens, error) {
	if answer.Has("iss") && answer.Get("iss") != f.provider.discovery.Issuer {
		return Tokens{}, fmt.Errorf("the answer came from the issuer %.200q; run the command again", answer.Get("iss"))
	}
	if answer.Has("error") {
		return Tokens{}, refused(answer.Get("error"), answer.Get("error_description"))
	}
	reply, err := f.config.Exchange(f.provider.context(ctx), answer.Get("code"), oauth2.VerifierOption(f.verifier))
	return f.provider.tokensOf(reply, err, f.nonce)
}
