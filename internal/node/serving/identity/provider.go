package identity

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/trust/oidc"
)

const (
	// A node fetches the provider's keys every keysInterval, and every retryInterval while that
	// fails. Requests cause at most one more fetch per retryInterval.
	keysInterval  = time.Hour
	retryInterval = 10 * time.Second
	// At most maxFetchWaiters requests wait for a fetch, each for at most fetchWaitTimeout.
	maxFetchWaiters  = 64
	fetchWaitTimeout = 3 * time.Second
)

// provider is the OpenID Connect provider of an identity file. Its keys never verify another issuer's tokens.
type provider struct {
	config admin.OIDC
	client *http.Client
	logger *slog.Logger
	// notifyChanged notifies long requests that the keys changed.
	notifyChanged func()
	// ctx is canceled by stop, which ends the running fetch.
	ctx  context.Context // Fetches belong to no request.
	stop context.CancelFunc

	state   atomic.Pointer[providerState]
	waiters atomic.Int64

	mu sync.Mutex
	// fetching is closed when the running fetch ends. It is nil if none runs.
	fetching                     chan struct{}
	lastFetch, lastOnDemandFetch time.Time
}

// providerState is the result of the last good fetch, and the error of a later one.
type providerState struct {
	// discovery is nil before the first good fetch.
	discovery *oidc.Discovery
	keys      *providerKeys
	err       string
}

// providerKeys holds the provider's signing keys, and the tokens that they have verified. A fetch may remove a
// key while a token is being verified with it. New keys get a new cache, so that token lands in the old cache,
// and is forgotten.
type providerKeys struct {
	raw   []json.RawMessage
	byID  map[string]publicKey
	cache cache
}

func (a *Authenticator) newProvider(config *admin.OIDC) *provider {
	p := &provider{
		config:        *config,
		client:        oidc.NewClient(config.CA),
		logger:        a.options.Logger,
		notifyChanged: a.notifyChanged,
	}
	p.ctx, p.stop = context.WithCancel(context.Background())
	p.state.Store(&providerState{keys: new(providerKeys)})
	return p
}

// refreshIfDue starts the periodic fetch.
func (p *provider) refreshIfDue(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	interval := keysInterval
	if p.state.Load().err != "" {
		interval = retryInterval
	}
	if p.fetching == nil && now.Sub(p.lastFetch) >= interval {
		p.startFetch(now)
	}
}

// fetchOnDemand starts a fetch for a request, if the rate limit allows it. It waits briefly for a running fetch,
// and returns the newest state.
func (p *provider) fetchOnDemand(now time.Time) *providerState {
	p.mu.Lock()
	if p.fetching == nil && now.Sub(p.lastOnDemandFetch) >= retryInterval {
		p.lastOnDemandFetch = now
		p.startFetch(now)
	}
	fetching := p.fetching
	p.mu.Unlock()
	waiters := p.waiters.Add(1)
	defer p.waiters.Add(-1)
	if waiters <= maxFetchWaiters && fetching != nil {
		select {
		case <-fetching:
		case <-time.After(fetchWaitTimeout):
		}
	}
	return p.state.Load()
}

// startFetch runs refresh in the background. The caller must hold mu.
func (p *provider) startFetch(now time.Time) {
	done := make(chan struct{})
	p.fetching = done
	p.lastFetch = now
	go func() {
		p.refresh()
		p.mu.Lock()
		defer p.mu.Unlock()
		p.fetching = nil
		close(done)
	}()
}

// refresh fetches the provider's keys and publishes the new state. It keeps the current keys if the fetch fails.
func (p *provider) refresh() {
	old := p.state.Load()
	next, err := p.fetch(old.keys)
	switch {
	case p.ctx.Err() != nil:
		return
	case err != nil:
		next = &providerState{discovery: old.discovery, keys: old.keys, err: fmt.Sprintf("%.500v", err)}
	}
	p.state.Store(next)
	if next.err != "" && old.err == "" {
		p.logger.Warn("can't fetch the sign-in provider's keys; retrying", "issuer", p.config.Issuer,
			"error", next.err, "keys", len(next.keys.byID))
	} else if next.err == "" && (old.err != "" || next.keys != old.keys) {
		p.logger.Info("fetched the sign-in provider's keys", "issuer", p.config.Issuer, "keys", len(next.keys.byID))
	}
	if next.keys != old.keys {
		p.notifyChanged()
	}
}

// fetch downloads the discovery document and the keys. It reuses current, with its cache, if the keys are
// unchanged. A list without a usable key is accepted, and removes all keys.
func (p *provider) fetch(current *providerKeys) (*providerState, error) {
	discovery, err := oidc.Discover(p.ctx, p.client, p.config.Issuer)
	if err != nil {
		return nil, err
	}
	raw, err := discovery.FetchKeys(p.ctx, p.client)
	if err != nil {
		return nil, err
	}
	if len(raw) > maxKeys {
		return nil, fmt.Errorf("%s lists %d keys; the limit is %d", discovery.Keys, len(raw), maxKeys)
	}
	next := &providerState{discovery: discovery, keys: current}
	if !slices.EqualFunc(raw, current.raw, func(a, b json.RawMessage) bool { return bytes.Equal(a, b) }) {
		next.keys = &providerKeys{raw: raw}
		if next.keys.byID, _, err = indexKeys(raw); err != nil {
			return nil, fmt.Errorf("%s: %w", discovery.Keys, err)
		}
	}
	if len(next.keys.byID) == 0 {
		next.err = discovery.Keys + " lists no usable key; the provider needs an ECDSA key, or an RSA key of at least 2048 bits, with a kid"
	}
	return next, nil
}

// Login describes how people sign in. Without a provider, it is zero.
type Login struct {
	Issuer   string   `json:"issuer,omitempty"`
	ClientID string   `json:"clientID,omitempty"`
	Scopes   []string `json:"scopes,omitempty"`
	// The endpoints are empty until the node has reached the provider.
	AuthorizationEndpoint string `json:"authorizationEndpoint,omitempty"`
	TokenEndpoint         string `json:"tokenEndpoint,omitempty"`
}

// Login describes the provider. It may wait for the node's first fetch.
func (a *Authenticator) Login() Login {
	p := a.trust.Load().provider
	if p == nil {
		return Login{}
	}
	d := p.state.Load().discovery
	if d == nil {
		d = p.fetchOnDemand(a.options.Now()).discovery
	}
	if d == nil {
		d = new(oidc.Discovery)
	}
	scopes := slices.Clone(p.config.Scopes)
	if len(scopes) == 0 {
		scopes = defaultScopes(d.Scopes)
	}
	if !slices.Contains(scopes, "openid") {
		scopes = slices.Insert(scopes, 0, "openid")
	}
	return Login{
		Issuer:                p.config.Issuer,
		ClientID:              p.config.ClientID,
		Scopes:                scopes,
		AuthorizationEndpoint: d.Authorization,
		TokenEndpoint:         d.Token,
	}
}

// defaultScopes returns the scopes that clients request if the identity file names none. supported is the
// provider's own list.
func defaultScopes(supported []string) []string {
	if len(supported) == 0 {
		return []string{"email", "profile", "offline_access"} // groups isn't a standard scope.
	}
	wanted := []string{"email", "profile", "groups", "offline_access"}
	return slices.DeleteFunc(wanted, func(scope string) bool { return !slices.Contains(supported, scope) })
}

// TokenOrigin returns the origin at which a browser gets tokens, or "" without a provider. It never waits.
func (a *Authenticator) TokenOrigin() string {
	p := a.trust.Load().provider
	if p == nil {
		return ""
	}
	endpoint := p.config.Issuer
	if d := p.state.Load().discovery; d != nil {
		endpoint = d.Token
	}
	u, _ := url.Parse(endpoint) // Both passed admin.CheckProviderURL.
	return u.Scheme + "://" + u.Host
}
