package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// replyBytesMax bounds a reply, as the nodes do.
const replyBytesMax = 16 << 20

// endpointsMax bounds the endpoints of one client: no cluster has more members.
const endpointsMax = 64

// idleConnectionsMax bounds the idle connections that the default transport keeps.
const idleConnectionsMax = 256

// Options configure a Client. Only Endpoints is required.
type Options struct {
	// Endpoints are 1 to 64 URLs of the nodes' client ports or of their Service, such as
	// http://127.0.0.1:8400. Behind a proxy, a URL may have a path, such as
	// https://example.com/conclave. The client tries first the one that answered last.
	Endpoints []string
	// HTTPClient sends the requests. The default has the settings of http.DefaultTransport,
	// the dialer of NewDialer and up to 256 idle connections. Deadlines come from each call's
	// context. The client sends pings (see the package comment) only if Transport is nil or
	// an *http.Transport.
	HTTPClient *http.Client
	// TLS names the CA and the client certificate for https endpoints. It can't be combined
	// with HTTPClient; see TLSFiles.Secure.
	TLS TLSFiles
	// Attempts limits how often a call is sent, counted over all endpoints. The default is
	// 10, and 1 disables retries. The package comment says which calls are retried.
	Attempts int
	// PauseMax is the maximum backoff after every endpoint has failed, even if Retry-After asks for more. The
	// default is 5 s.
	PauseMax time.Duration
	// AttemptTimeout limits the silence in one attempt of a read, or of a write with an idempotency key.
	// An upload or download that keeps moving may take up to 2 min longer, but a node itself
	// allows an upload 30 s, and a response a minute.
	// The default, 15 s, exceeds the nodes' own timeouts. Other writes get 2 min. The client
	// may try the next endpoint sooner; see the package comment. ReadOptions.StaleIfError adds 1 s.
	AttemptTimeout time.Duration
	// OnRetry, if not nil, is called before each retry with the failure and the backoff. It must not block.
	OnRetry func(failure *Error, pause time.Duration)
	// OnWarning, if not nil, gets each Conclave-Warning header of a successful response, such as the notice that
	// a ConfigSet will revert a write. It is also called once each for a proxy that removes ETags, a store token
	// that expires soon, and an endpoint of another cluster. Settings returns its warning in Settings.Warning
	// instead. Calls may overlap and must not block.
	OnWarning func(warning string)
	// OnWarningCode, if not nil, gets the code of each such warning that has one. Calls may overlap and must not block.
	OnWarningCode func(WarningCode)
	// OnPending, if not nil, is called after a write for each channel whose readers won't see the write until a
	// rollout. Nodes report only the channels that the caller may read. Calls may overlap and must not block.
	OnPending func(namespace, channel, prefix string)
	// Token, TokenFile or TokenFunc gives the bearer token; set at most one. The client
	// sends it only to Endpoints, and follows no redirect.
	Token string
	// TokenFile has the token on its first line, like a projected ServiceAccount token.
	// The client reads it again after a minute and after a 401. If that fails, the
	// previous token stays in use.
	TokenFile string
	// TokenFunc is called for the first request, then whenever TokenFile would be read.
	// Calls never overlap. Each call but the first has 5 s.
	TokenFunc func(context.Context) (string, error)
}

// Validate returns an error for the first invalid option.
func (o Options) Validate() error {
	if n := len(o.Endpoints); n == 0 || n > endpointsMax {
		return fmt.Errorf("client: there are %d endpoints, want 1 to %d", n, endpointsMax)
	}
	for _, endpoint := range o.Endpoints {
		if err := checkEndpoint(endpoint); err != nil {
			return err
		}
	}
	if o.HTTPClient != nil && o.TLS != (TLSFiles{}) {
		return errors.New("client: set HTTPClient or TLS, not both; TLSFiles.Secure adds TLS to your own transport")
	}
	if countTrue(o.Token != "", o.TokenFile != "", o.TokenFunc != nil) > 1 {
		return errors.New("client: set only one of Token, TokenFile and TokenFunc")
	}
	if o.Attempts < 0 || o.PauseMax < 0 || o.AttemptTimeout < 0 {
		return fmt.Errorf("client: attempts %d, longest pause %v, attempt timeout %v: none may be negative",
			o.Attempts, o.PauseMax, o.AttemptTimeout)
	}
	return nil
}

func checkEndpoint(endpoint string) error {
	shown := fmt.Sprintf("%q", endpoint)
	if strings.ContainsAny(endpoint, "@?#") {
		shown = "with a user or a query" // Either may hold a credential, and programs log this error.
	}
	// An address without a scheme doesn't parse, and the parser's error wouldn't name that cause.
	if u, err := url.Parse(endpoint); err == nil && isHTTPURL(u) {
		base := strings.TrimSuffix(u.Path, "/")
		if path.Base(base) == "v1" || base == "/console" {
			return fmt.Errorf("client: endpoint %s: remove %s, because the client adds the API's paths itself",
				shown, "/"+path.Base(base))
		}
		// Accept only a scheme, a host and a clean path: no user, query, fragment, ".." or double slash.
		bare := url.URL{Scheme: u.Scheme, Host: u.Host, Path: base}
		isBare := strings.TrimSuffix(endpoint, "/") == bare.String()
		hasCleanPath := base == "" || (base != "/" && base == path.Clean(base))
		if isBare && hasCleanPath {
			return nil
		}
	}
	return fmt.Errorf("client: endpoint %s: want scheme, host and port, such as http://127.0.0.1:8400", shown)
}

func isHTTPURL(u *url.URL) bool { return (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" }

func countTrue(conditions ...bool) int {
	count := 0
	for _, condition := range conditions {
		if condition {
			count++
		}
	}
	return count
}

// A Client sends requests to one cluster. It is safe for concurrent use.
type Client struct {
	options Options
	http    http.Client
	// preferred is the index of the endpoint that answered last.
	preferred atomic.Int64
	// lostMember is set from a TLS connection that its member ended without a response, until the next response.
	lostMember atomic.Bool
	// pings decides which attempts first check that the endpoint responds.
	pings  pingLimiter
	tokens tokenSource
	// etags records whether a proxy removes ETags.
	etags etagState
	// identity records the cluster that has responded so far, to detect an endpoint of another one.
	identity clusterIdentity
}

// New returns a Client without connecting. It fails if Options.Validate does, or if it can't
// read the files in Options.TLS or Options.TokenFile.
func New(o Options) (*Client, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	o.Endpoints = slices.Clone(o.Endpoints)
	for i, endpoint := range o.Endpoints {
		o.Endpoints[i] = strings.TrimSuffix(endpoint, "/")
	}
	o.Attempts = cmp.Or(o.Attempts, 10)
	o.PauseMax = cmp.Or(o.PauseMax, 5*time.Second)
	o.AttemptTimeout = cmp.Or(o.AttemptTimeout, 15*time.Second)
	c := &Client{options: o}
	if err := c.tokens.init(o); err != nil {
		return nil, fmt.Errorf("client: token: %w", err)
	}
	if o.HTTPClient != nil {
		c.http = *o.HTTPClient
	} else {
		transport := http.DefaultTransport.(*http.Transport).Clone()
		transport.DialContext = NewDialer().DialContext
		transport.MaxIdleConns, transport.MaxIdleConnsPerHost = idleConnectionsMax, idleConnectionsMax
		if err := o.TLS.Secure(transport); err != nil {
			return nil, fmt.Errorf("client: TLS: %w", err)
		}
		c.http.Transport = transport
	}
	// Another RoundTripper may sign, record or fake requests, and doesn't expect a ping.
	_, standard := cmp.Or(c.http.Transport, http.DefaultTransport).(*http.Transport)
	c.pings.enabled = standard && o.Attempts > 1
	c.pings.setEndpoints(o.Endpoints)
	c.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return c, nil
}

// Close closes the idle connections. Running calls continue, and later calls open new
// connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }
