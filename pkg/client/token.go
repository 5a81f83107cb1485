package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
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
	// loading is a lock that a context can interrupt.
	loading chan struct{}
	current atomic.Pointer[loadedToken]
}

type loadedToken struct {
	text string
	// next is when to load again.
	next time.Time
}

func (s *tokenSource) init(o Options) (err error) {
	s.load, s.loading = o.TokenFunc, make(chan struct{}, 1)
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

// get returns the token, and reloads it if that is due.
func (s *tokenSource) get(ctx context.Context) (*loadedToken, error) {
	token := s.current.Load()
	if s.load == nil || time.Now().Before(token.next) || token.text != "" && len(s.loading) > 0 {
		return token, nil
	}
	return s.reload(ctx, token)
}

// reload replaces stale, unless another call already has. A failure keeps the previous token.
func (s *tokenSource) reload(ctx context.Context, stale *loadedToken) (*loadedToken, error) {
	select {
	case s.loading <- struct{}{}:
		defer func() { <-s.loading }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if token := s.current.Load(); token != stale {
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
	token := &loadedToken{text, time.Now().Add(tokenReloadInterval)}
	s.current.Store(token)
	return token, nil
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
	if text == "" || len(text) > tokenBytesMax || strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", fmt.Errorf(`expected a token of 1 to %d ASCII characters, without spaces or "Bearer"`, tokenBytesMax)
	}
	return text, nil
}

// open sends a call to one endpoint and returns a successful response, whose body the
// caller closes. After a 401, it reloads the token and tries once more with a new one.
func (c *Client) open(ctx context.Context, endpoint string, call call) (*http.Response, error) {
	token, err := c.tokens.get(ctx)
	if err != nil {
		return nil, &Error{Op: call.describe(), Endpoint: endpoint, Outcome: Rejected, Err: fmt.Errorf("get the token: %w", err)}
	}
	response, err := c.send(ctx, endpoint, call, token.text)
	failure, failed := errors.AsType[*Error](err)
	if !failed || failure.Status != http.StatusUnauthorized || c.tokens.load == nil {
		return response, err
	}
	if fresh, err := c.tokens.reload(ctx, token); err == nil && fresh.text != token.text && failure.Outcome == Rejected {
		return c.send(ctx, endpoint, call, fresh.text)
	}
	return nil, failure
}

// mayRecover reports whether a 401 with this cause can end without an admin's action.
func (s *tokenSource) mayRecover(cause string) bool {
	return cause == "expired" && s.load != nil || cause == "not_yet_valid" || cause == "no_keys"
}
