package cli

import (
	"cmp"
	"crypto/subtle"
	"net/http"

	"github.com/conclave-dev/conclave/internal/cli/command"
)

// sessionTransport replaces the random secret that the console page sends as its bearer token with the user's
// current ID token. The page therefore keeps working when an ID token expires, and the secret is useless once
// the command ends.
type sessionTransport struct {
	login  *command.Credentials
	secret string
	next   http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t *sessionTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+t.secret)) == 1 {
		// CurrentToken prints a failed renewal on the terminal. The request then uses the initial token, and the
		// node reports to the page if that token has expired.
		token, _ := t.login.CurrentToken(r.Context())
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+cmp.Or(token, t.login.Token))
	}
	return t.next.RoundTrip(r)
}
