package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/http/httptrace"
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
	// AttemptTimeout limits one attempt of a read, or of a write with an idempotency key.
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
	// OnPending, if not nil, is called after a write for each channel whose readers won't see the write until a
	// rollout. Nodes from 0.4.0 on report the channels that the caller may read. Calls may overlap and must not
	// block.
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
	if (o.Token != "" && o.TokenFile != "") || (o.TokenFunc != nil && o.Token+o.TokenFile != "") {
		return errors.New("client: set only one of Token, TokenFile and TokenFunc")
	}
	if o.Attempts < 0 || o.PauseMax < 0 || o.AttemptTimeout < 0 {
		return fmt.Errorf("client: attempts %d, longest pause %v, attempt timeout %v: none may be negative",
			o.Attempts, o.PauseMax, o.AttemptTimeout)
	}
	return nil
}

func checkEndpoint(endpoint string) error {
	// An address without a scheme doesn't parse, and the parser's error wouldn't name that cause.
	if u, err := url.Parse(endpoint); err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" {
		base := strings.TrimSuffix(u.Path, "/")
		if path.Base(base) == "v1" || base == "/console" {
			return fmt.Errorf("client: endpoint %q: remove %s, because the client adds the API's paths itself",
				endpoint, "/"+path.Base(base))
		}
		// Accept only a scheme, a host and a clean path: no user, query, fragment, ".." or double slash.
		bare := url.URL{Scheme: u.Scheme, Host: u.Host, Path: base}
		if strings.TrimSuffix(endpoint, "/") == bare.String() && (base == "" || (base != "/" && base == path.Clean(base))) {
			return nil
		}
	}
	return fmt.Errorf("client: endpoint %q: want scheme, host and port, such as http://127.0.0.1:8400", endpoint)
}

// A Client sends requests to one cluster. It is safe for concurrent use.
type Client struct {
	options Options
	http    http.Client
	// preferred is the index of the endpoint that answered last.
	preferred atomic.Int64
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
	c.http.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return c, nil
}

// Close closes the idle connections. Running calls continue, and later calls open new
// connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// A call is one API request, which the client may send in several attempts.
type call struct {
	method string
	// path is percent-encoded, query may be nil.
	path   string
	query  url.Values
	header http.Header
	body   []byte
	// readOnly is set for a call that changes nothing, whatever its method.
	readOnly bool
	// longPollWait is how long the node may wait before it responds.
	longPollWait time.Duration
	// staleIfError is ReadOptions.StaleIfError, for the reads to which it applies.
	staleIfError time.Duration
	// revisionMustExist is set if the call names a revision that the store must already have. A retry
	// could otherwise find a later write under that number.
	revisionMustExist bool
	// reconnects is set for a watch that has reached a node before. Such a watch also retries if a proxy
	// responds with its own page, and while it waits for a new token.
	reconnects bool
	// rendersFiles is set for a render that members of 0.2.0 refuse. Another member may serve it.
	rendersFiles bool
	// needsETag is set if the caller needs the reply's ETag.
	needsETag bool
	// unchangedOK is set if 304 is a success.
	unchangedOK bool
	// returnsWarning is set if the caller gets the warning in the result, not through OnWarning.
	returnsWarning bool
}

// writes reports whether the call may change the store.
func (c call) writes() bool { return !c.readOnly && c.method != http.MethodGet }

// repeatable reports whether the call is safe to send again after any outcome: it is a read,
// or a write with an idempotency key.
func (c call) repeatable() bool { return !c.writes() || c.header.Get(idempotencyHeader) != "" }

// describe names the call in errors.
func (c call) describe() string { return c.method + " " + c.path }

// A reply is a successful response whose body has been read.
type reply struct {
	status   int
	header   http.Header
	body     []byte
	endpoint string
}

// writeTimeout is how long an endpoint may take to answer a write that can't be sent again. It
// exceeds the nodes' own limits: 30 s to read a request, and a minute to answer it.
const writeTimeout = 2 * time.Minute

// do sends a call, to several endpoints if need be, and returns a success or an
// *Error.
func (c *Client) do(ctx context.Context, call call) (*reply, error) {
	call.addReason(ctx)
	f := &failover[*reply]{client: c, call: call}
	f.send = func(ctx context.Context, endpoint string) (*reply, error) {
		ctx, cancel := context.WithTimeout(ctx, c.attemptTimeout(call))
		defer cancel()
		return c.roundTrip(ctx, endpoint, call, &f.receiving)
	}
	result, err := f.run(ctx)
	// A member that had to ask a peer shouldn't get the next call. send has already moved on from it, but the
	// success has made it the preferred endpoint again.
	if err == nil && wasForwarded(result.header) {
		c.avoid(result.endpoint)
	}
	return result, err
}

// attemptTimeout returns how long one endpoint may take to answer a call.
func (c *Client) attemptTimeout(call call) time.Duration {
	switch {
	case !call.repeatable():
		return writeTimeout
	case call.staleIfError > 0:
		return c.options.AttemptTimeout + fallbackWait
	}
	return c.options.AttemptTimeout + call.longPollWait
}

// progressReader sets a flag whenever a read returns.
type progressReader struct {
	from     io.Reader
	progress *atomic.Bool
}

func (r progressReader) Read(p []byte) (int, error) {
	defer r.progress.Store(true)
	return r.from.Read(p)
}

// connTrace counts the connections that a request asked for and got. Both counts stay 0 with a transport that
// doesn't report them.
type connTrace struct{ wanted, got atomic.Int32 }

func (c *connTrace) observe(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { c.wanted.Add(1) },
		GotConn: func(httptrace.GotConnInfo) { c.got.Add(1) },
	})
}

// roundTrip sends a call to one endpoint and reads the whole response. It sets receiving whenever a part of the
// body arrives.
func (c *Client) roundTrip(ctx context.Context, endpoint string, call call, receiving *atomic.Bool) (*reply, error) {
	response, err := c.openWithETag(ctx, endpoint, call)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := readBody(progressReader{response.Body, receiving})
	if err != nil {
		outcome := outcomeWithoutResponse(call)
		return nil, &Error{Op: call.describe(), Endpoint: endpoint, Status: response.StatusCode, Outcome: outcome,
			Retryable: outcome == Rejected, Err: err}
	}
	return &reply{response.StatusCode, response.Header, body, endpoint}, nil
}

// setHeaders adds the call's headers and the token, if any, to a request.
func (c call) setHeaders(request *http.Request, token string) {
	for name, values := range c.header {
		request.Header[name] = values
	}
	if c.staleIfError > 0 {
		request.Header.Set("Cache-Control", fmt.Sprintf("stale-if-error=%d", c.staleIfError/time.Second))
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
}

// send makes one HTTP request. It returns a successful response, whose body the caller closes, or an *Error.
func (c *Client) send(ctx context.Context, endpoint string, call call, token string) (*http.Response, error) {
	failure := &Error{Op: call.describe(), Endpoint: endpoint, Outcome: Rejected}
	failure.Err = ctx.Err()
	if failure.Err != nil {
		return nil, failure
	}
	target := endpoint + call.path
	if len(call.query) > 0 {
		target += "?" + call.query.Encode()
	}
	var trace connTrace
	request, err := http.NewRequestWithContext(trace.observe(ctx), call.method, target, bytes.NewReader(call.body))
	if err != nil {
		failure.Err = err
		return nil, failure
	}
	call.setHeaders(request, token)
	response, err := c.http.Do(request)
	if err != nil {
		// The request was certainly not sent only if the transport asked for a connection and got none.
		if trace.wanted.Load() == 0 || trace.got.Load() > 0 {
			failure.Outcome = outcomeWithoutResponse(call)
		}
		failure.Retryable, failure.Err = failure.Outcome == Rejected, withoutURL(err)
		return nil, failure
	}
	if err := c.checkCluster(endpoint, call, response); err != nil {
		_ = response.Body.Close()
		return nil, err
	}
	noteSensitive(ctx, response.Header)
	if wasForwarded(response.Header) {
		c.avoid(endpoint)
	}
	if (response.StatusCode >= 200 && response.StatusCode <= 299) ||
		(response.StatusCode == http.StatusNotModified && call.unchangedOK) {
		c.reportWarnings(call, response.Header)
		return response, nil
	}
	if response.StatusCode == http.StatusUnprocessableEntity { // A dry run names the lines of schema violations.
		c.reportWarnings(call, response.Header)
	}
	defer response.Body.Close()
	body, err := readBody(response.Body)
	failure.Status, failure.Outcome, failure.Err = response.StatusCode, outcomeWithoutResponse(call), err
	if err == nil {
		failure.parseResponse(response.Header, body)
	}
	// Mark a missing key that the node found in its local state, after stale-if-error applied. Other errors
	// always have the consistency local, so the header says nothing about them.
	if call.staleIfError > 0 && failure.Code == CodeNotFound && readConsistency(response.Header) == Local {
		failure.Err = errLocalState
	}
	if call.rendersFiles && failure.lacksFileRenders() {
		failure.Retryable, failure.Err = true, errNoFileRenders
	}
	if response.StatusCode == http.StatusUnauthorized {
		c.handleUnauthenticated(call, response, failure)
	}
	if call.writes() && call.repeatable() && trace.got.Load() > 1 {
		// net/http resends a request with Idempotency-Key when a reused connection dies. This error response
		// covers only the last copy, and an earlier copy may have been applied.
		failure.markUnknown()
	}
	if response.Close {
		// The next attempt opens a new connection, which may reach another node behind the same name.
		// Retry-After applies only to the node that sent it.
		failure.RetryAfter = 0
	}
	return nil, failure
}

// reportWarnings passes the headers of a reply to OnPending and OnWarning.
func (c *Client) reportWarnings(call call, header http.Header) {
	c.warnOfTokenExpiry(header)
	// Each value is NAMESPACE/CHANNEL/PREFIX.
	for _, value := range header["Conclave-Pending"] {
		if parts := strings.Split(value, "/"); len(parts) == 3 && c.options.OnPending != nil {
			prefix, _ := url.PathUnescape(parts[2]) // A node escaped it.
			c.options.OnPending(parts[0], parts[1], prefix)
		}
	}
	if c.options.OnWarning == nil || call.returnsWarning {
		return
	}
	for _, warning := range header.Values("Conclave-Warning") {
		c.options.OnWarning(warning)
	}
}

// readBody reads a body of bounded length.
func readBody(from io.Reader) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(from, replyBytesMax+1))
	if err == nil && len(body) > replyBytesMax {
		err = fmt.Errorf("the reply is longer than %d bytes", replyBytesMax)
	}
	return body, err
}

// decode reads the JSON of a reply.
func (r *reply) decode(call call, value any) error {
	mediaType, _, _ := mime.ParseMediaType(r.header.Get("Content-Type"))
	err := errors.New("expected JSON, got " + mediaType)
	if mediaType == "application/json" || strings.HasSuffix(mediaType, "+json") {
		err = json.Unmarshal(r.body, value)
	}
	if err != nil {
		if originErr := checkOrigin(r.header); originErr != nil {
			err = fmt.Errorf("%w; %w", err, originErr)
		}
		return r.decodeError(call, fmt.Errorf("decode the reply: %w", err))
	}
	if err := r.checkJSONOrigin(value); err != nil {
		return r.decodeError(call, err)
	}
	return nil
}
