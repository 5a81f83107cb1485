package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const (
	tokenBytesMax       = 8 << 10
	tokenReloadInterval = time.Minute
	// tokenReloadTimeout bounds the wait for a new token while there is a previous one.
	tokenReloadTimeout = 5 * time.Second
)

// tokenSource holds the bearer token of a client.
type tokenSource struct {
	// load is nil if the token is fixed or absent.
	load func(context.Context) (string, error)
	// loading is a lock that a context can interrupt. It holds one element while a call loads the token.
	loading chan struct{}
	current atomic.Pointer[loadedToken]
	// reportedExpiry is the last Conclave-Token-Expires that OnWarning got, as a string.
	reportedExpiry atomic.Value
}

type loadedToken struct {
	text string
	// reloadAt is when the token is due to be loaded again. tokenSource.expire sets it to zero.
	reloadAt time.Time
}

func (s *tokenSource) init(o Options) (err error) {
	s.load = o.TokenFunc
	s.loading = make(chan struct{}, 1)
	first := new(loadedToken)
	s.current.Store(first)
	switch {
	case o.Token != "":
		first.text, err = cleanToken(o.Token)
	case o.TokenFile != "":
		s.load = func(context.Context) (string, error) { return readTokenFile(o.TokenFile) }
		_, err = s.get(context.Background())
	}
	return err
}

// get returns the token, and reloads it if a reload is due. While another call is reloading, get returns the
// previous token, if there is one, instead of waiting.
func (s *tokenSource) get(ctx context.Context) (*loadedToken, error) {
	token := s.current.Load()
	if s.load == nil || time.Now().Before(token.reloadAt) {
		return token, nil
	}
	anotherCallIsLoading := len(s.loading) > 0
	if anotherCallIsLoading && token.text != "" {
		return token, nil
	}
	return s.reload(ctx, token)
}

// reload loads a token to replace stale, unless another call already has. A failure keeps the previous token.
func (s *tokenSource) reload(ctx context.Context, stale *loadedToken) (*loadedToken, error) {
	select {
	case s.loading <- struct{}{}:
		defer func() { <-s.loading }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	// Another call may have loaded a token while this one waited for the lock. expire also replaces s.current,
	// but with the old text and a zero reloadAt, so that doesn't count.
	if token := s.current.Load(); token != stale && !token.reloadAt.IsZero() {
		return token, nil
	}
	if stale.text != "" {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, tokenReloadTimeout)
		defer cancel()
	}
	text, err := s.load(ctx)
	if err == nil {
		text, err = cleanToken(text)
	}
	if err != nil {
		text = stale.text
		if text == "" {
			return nil, err
		}
	}
	token := &loadedToken{text: text, reloadAt: time.Now().Add(tokenReloadInterval)}
	s.current.Store(token)
	return token, nil
}

// replacement returns a token other than the one that a node has rejected, or "" if there is none.
func (s *tokenSource) replacement(ctx context.Context, rejected string) string {
	if s.load == nil {
		return ""
	}
	token := s.current.Load()
	if token.text != rejected {
		return token.text
	}
	token, err := s.reload(ctx, token)
	if err != nil || token.text == rejected {
		return ""
	}
	return token.text
}

// expire makes the next request reload the token.
func (s *tokenSource) expire() {
	token := s.current.Load()
	s.current.CompareAndSwap(token, &loadedToken{text: token.text})
}

func readTokenFile(name string) (string, error) {
	file, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, 2*tokenBytesMax))
	if err != nil {
		return "", err
	}
	token, err := cleanToken(string(data))
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return token, nil
}

// cleanToken returns the first line of text. Its error never quotes the text.
func cleanToken(text string) (string, error) {
	text, _, _ = strings.Cut(strings.TrimSpace(strings.TrimPrefix(text, "\ufeff")), "\n")
	text = strings.TrimSpace(text)
	if text == "" || len(text) > tokenBytesMax ||
		strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", fmt.Errorf(`expected a token of 1 to %d ASCII characters, without spaces or "Bearer"`, tokenBytesMax)
	}
	return text, nil
}

// open sends a call to one endpoint. It returns a successful response, whose body the caller
// closes, and the token that it sent. After a 401, it tries once more with a renewed credential.
func (c *Client) open(ctx context.Context, endpoint string, call call) (*http.Response, string, error) {
	token, err := c.tokens.get(ctx)
	if err != nil {
		err = fmt.Errorf("get the token: %w", err)
		return nil, "", &Error{Op: call.describe(), Endpoint: endpoint, Outcome: Rejected, Err: err}
	}
	if err := c.checkBeforeWrite(ctx, endpoint, call, token.text); err != nil {
		return nil, "", err
	}
	response, err := c.send(ctx, endpoint, call, token.text)
	failure, failed := errors.AsType[*Error](err)
	if !failed || failure.Status != http.StatusUnauthorized {
		return response, token.text, err
	}
	renewed := c.tokens.replacement(ctx, token.text)
	mayHaveNewCertificate := token.text == "" && failure.mayConcernCertificate()
	// Try again only if the request certainly had no effect, and the credential may be a different one now.
	if failure.Outcome != Rejected || (renewed == "" && !mayHaveNewCertificate) {
		return nil, "", failure
	}
	response, err = c.send(ctx, endpoint, call, renewed)
	return response, renewed, err
}

// mayConcernCertificate reports whether a renewed client certificate could fix this 401.
func (e *Error) mayConcernCertificate() bool {
	causes := []string{"expired", "not_yet_valid", "revoked", "issuer"}
	return strings.HasPrefix(e.Endpoint, "https:") && slices.Contains(causes, e.Cause)
}

// handleUnauthenticated prepares for a renewed credential after a 401, whose body has been read.
// It marks the failure as retryable if a running watch should wait for the renewal.
func (c *Client) handleUnauthenticated(call call, response *http.Response, failure *Error) {
	// The request is the one that left the transport, which may have added a token.
	sentNoToken := response.Request != nil && response.Request.Header.Get("Authorization") == ""
	certificateRejected := sentNoToken && failure.mayConcernCertificate()
	if certificateRejected {
		c.http.CloseIdleConnections() // The idle connections use the rejected certificate too.
	}
	awaitsRenewal := failure.Cause == "expired" && (certificateRejected || c.tokens.load != nil)
	// call.reconnects marks a watch that has been connected before. Besides an expiry, it waits out two causes
	// that may pass by themselves: the credential isn't valid yet, or the node has no keys to verify it.
	temporary := failure.Cause == "not_yet_valid" || failure.Cause == "no_keys"
	if call.reconnects && (awaitsRenewal || temporary) {
		failure.Retryable = true
	}
}

// warnOfTokenExpiry calls OnWarning once for each store token that is about to expire.
func (c *Client) warnOfTokenExpiry(header http.Header) {
	expiry := header.Get("Conclave-Token-Expires")
	if expiry == "" || c.options.OnWarning == nil {
		return
	}
	previous := c.tokens.reportedExpiry.Swap(expiry)
	if previous != expiry {
		c.options.OnWarning(fmt.Sprintf(
			"the token expires at %.40s; an admin can replace it with: conclave access token create", expiry))
	}
}
