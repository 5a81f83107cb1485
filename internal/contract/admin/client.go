package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strings"

	"github.com/conclave-dev/conclave/internal/system/bounded"
)

// replyBytesMax bounds how much of a reply is read. The status of the largest
// cluster is a few KiB.
const replyBytesMax = 1 << 20

// Client calls the admin API of one node. It needs only BaseURL and a credential. It is safe for concurrent use
// as long as its fields don't change.
type Client struct {
	// BaseURL is scheme, host and port: http://cfg-0.cfg-peers.prod.svc:8402.
	BaseURL string
	// Token is the bearer token. The admin API requires a token or a TLS client certificate. If a request has
	// both, only the token counts.
	Token string
	// HTTPClient sends the requests; default http.DefaultClient. Deadlines come from each call's context. Its
	// redirect policy is ignored: Client follows no redirect, so that the token reaches no other server.
	HTTPClient *http.Client
}

// Status returns the node's status. An error response from the node is a *Problem. Any other error means that no
// valid response arrived.
func (c *Client) Status(ctx context.Context) (*Status, error) {
	status := new(Status)
	if err := c.send(ctx, request{method: http.MethodGet, path: "/admin/v1/status"}, status); err != nil {
		return nil, fmt.Errorf("read the status of %s: %w", c.BaseURL, err)
	}
	return status, nil
}

// request describes one call of the admin API.
type request struct {
	method string
	path   string
	// body is sent as JSON unless it is nil.
	body any
	// ifMatch, unless 0, is the index of the membership that the request is for.
	ifMatch uint64
	// onRead, unless nil, is called after each read of the response's body.
	onRead func()
}

// send sends a request and decodes the response into result.
func (c *Client) send(ctx context.Context, r request, result any) error {
	target, err := c.urlFor(r.path)
	if err != nil {
		return err
	}
	var body io.Reader
	if r.body != nil {
		encoded, err := json.Marshal(r.body)
		if err != nil {
			return err
		}
		body = bytes.NewReader(encoded)
	}
	request, err := http.NewRequestWithContext(ctx, r.method, target, body)
	if err != nil {
		return err
	}
	if c.Token != "" {
		request.Header.Set("Authorization", "Bearer "+c.Token)
	}
	request.Header.Set("Accept", "application/json, "+ProblemType)
	if r.body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	if r.ifMatch != 0 {
		request.Header.Set("If-Match", quoteIndex(r.ifMatch))
	}
	response, err := c.client().Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if r.onRead != nil {
		response.Body = notifyingBody{response.Body, r.onRead}
	}
	return decodeResponse(response, result)
}

// Check validates BaseURL. It sends no request.
func (c *Client) Check() error {
	_, err := c.urlFor("")
	return err
}

// urlFor returns the URL of path. It fails unless BaseURL has only a scheme, a host and an optional port.
func (c *Client) urlFor(path string) (string, error) {
	base, err := url.Parse(c.BaseURL)
	if err != nil {
		return "", err
	}
	bare := url.URL{Scheme: base.Scheme, Host: base.Host}
	isHTTP := base.Scheme == "http" || base.Scheme == "https"
	hasOtherParts := strings.TrimSuffix(c.BaseURL, "/") != bare.String()
	if !isHTTP || base.Host == "" || hasOtherParts {
		return "", errors.New("want a base URL of scheme, host and port, such as http://127.0.0.1:8402")
	}
	return bare.String() + path, nil
}

// client returns a copy of HTTPClient that follows no redirect.
func (c *Client) client() *http.Client {
	client := http.Client{}
	if c.HTTPClient != nil {
		client = *c.HTTPClient
	}
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &client
}

// decodeResponse decodes a successful response into result. It returns a node's error response as a *Problem.
func decodeResponse(response *http.Response, result any) error {
	body, err := bounded.Read(response.Body, replyBytesMax)
	if errors.Is(err, bounded.ErrTooLong) {
		return fmt.Errorf("the reply is %w", err)
	}
	if err != nil {
		return fmt.Errorf("read the reply: %w", err)
	}
	mediaType, _, _ := mime.ParseMediaType(response.Header.Get("Content-Type"))
	target, _, _ := strings.Cut(response.Header.Get("Location"), "?") // The query may hold a login's secrets.
	switch {
	case mediaType == ProblemType:
		problem := new(Problem)
		if err := json.Unmarshal(body, problem); err != nil {
			return fmt.Errorf("HTTP %d with an unreadable error body: %w", response.StatusCode, err)
		}
		problem.Status = response.StatusCode
		return problem
	// Go's HTTP server sends this text when a TLS port gets plain HTTP.
	case response.StatusCode == http.StatusBadRequest &&
		bytes.HasPrefix(body, []byte("Client sent an HTTP request to an HTTPS server")):
		return errors.New("the operations port uses TLS; use https://")
	case response.StatusCode/100 == 3 && target != "":
		return fmt.Errorf("a proxy redirects to %.200q, and the client follows no redirect; "+
			"use that scheme and host, or exempt the operations port from the proxy's login", target)
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("HTTP %d without a Conclave error body: this is not the operations port of a node",
			response.StatusCode)
	case mediaType != "application/json":
		return fmt.Errorf("the reply is %q, not JSON: this is not the operations port of a node", mediaType)
	}
	if err := json.Unmarshal(body, result); err != nil {
		return fmt.Errorf("decode the reply: %w", err)
	}
	return nil
}
