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
	config := p.config
	config.RedirectURL = "http://" + listener.Addr().String() + "/callback"
	state, nonce, verifier := rand.Text(), rand.Text(), oauth2.GenerateVerifier()
	answers := make(chan url.Values, 1)
	server := &http.Server{Handler: callback(state, answers), ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = server.Serve(listener) }()
	defer func() {
		// The browser gets its reply, but its spare connections don't delay the command.
		ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		_ = server.Shutdown(ctx)
		_ = server.Close()
	}()
	open(config.AuthCodeURL(state, oauth2.S256ChallengeOption(verifier), oauth2.SetAuthURLParam("nonce", nonce)))
	select {
	case <-ctx.Done():
		return Tokens{}, ctx.Err()
	case <-time.After(patience):
		return Tokens{}, fmt.Errorf("no browser came back to %s within %v; check that the provider allows that redirect URI, or use --device", config.RedirectURL, patience)
	case answer := <-answers:
		if answer.Has("iss") && answer.Get("iss") != p.discovery.Issuer {
			return Tokens{}, fmt.Errorf("the answer came from the issuer %.200q; run the command again", answer.Get("iss"))
		}
		if answer.Has("error") {
			return Tokens{}, refused(answer.Get("error"), answer.Get("error_description"))
		}
		reply, err := config.Exchange(p.context(ctx), answer.Get("code"), oauth2.VerifierOption(verifier))
		return p.tokensOf(reply, err, nonce)
	}
}

// callback passes on the first answer that has the state. Other requests, such as an old tab's, don't end the wait.
func callback(state string, answers chan<- url.Values) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		answer := r.URL.Query()
		if subtle.ConstantTimeCompare([]byte(answer.Get("state")), []byte(state)) != 1 {
			http.Error(w, "This page belongs to another sign-in. Open the address that conclave login printed.", http.StatusBadRequest)
			return
		}
		w.Header().Set("Cache-Control", "no-store")
		_, _ = io.WriteString(w, "You can close this tab. Your terminal shows the result.\n")
		select {
		case answers <- answer:
		default:
		}
	}
}
