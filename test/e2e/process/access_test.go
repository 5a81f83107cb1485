//go:build linux

package process

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
)

// secretValue is part of every value that the access tests write.
const secretValue = "value-that-no-log-may-show"

// An apiCall is a request with an optional token. Its line is like "GET /v1/kv/a/b".
type apiCall struct {
	token, line, body string
	header            map[string]string
}

func (c *cluster) open(ctx context.Context, n *node, call apiCall) (*http.Response, error) {
	return openAt(ctx, c.http, "http://"+n.http, call)
}

// openAt sends a request to a base URL. The caller closes the body.
func openAt(ctx context.Context, client *http.Client, base string, call apiCall) (*http.Response, error) {
	method, path, _ := strings.Cut(call.line, " ")
	r, err := http.NewRequestWithContext(ctx, method, base+path, strings.NewReader(call.body))
	if err != nil {
		return nil, err
	}
	if call.token != "" {
		r.Header.Set("Authorization", "Bearer "+call.token)
	}
	if strings.HasPrefix(call.body, "{") {
		r.Header.Set("Content-Type", "application/json")
	}
	for name, value := range call.header {
		r.Header.Set(name, value)
	}
	return client.Do(r)
}

func (c *cluster) call(n *node, call apiCall) apiResponse {
	return send(c.http, "http://"+n.http, requestTimeout, call)
}

// send sends a request to a base URL, and reads the whole response.
func send(client *http.Client, base string, timeout time.Duration, call apiCall) apiResponse {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	reply, err := openAt(ctx, client, base, call)
	if err != nil {
		return apiResponse{err: err}
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if err != nil {
		return apiResponse{err: err}
	}
	return parseResponse(reply, body)
}

func (a apiResponse) served() bool { return a.status/100 == 2 }
func (a apiResponse) denied() bool {
	return a.status == http.StatusUnauthorized || a.status == http.StatusForbidden
}

// awaitCall retries at any member until the status is below 500.
func (c *cluster) awaitCall(call apiCall) (a apiResponse) {
	c.t.Helper()
	await(c.t, call.line, func() error {
		if a = c.call(c.random(), call); a.status == 0 || a.status >= 500 {
			return errors.New(a.String())
		}
		return nil
	})
	return a
}

// setAccess replaces a document exactly once, despite retries, and returns that revision.
func (c *cluster) setAccess(path string, d *access.Document) uint64 {
	c.t.Helper()
	body, err := json.Marshal(d)
	if err != nil {
		c.t.Fatal(err)
	}
	read := apiCall{token: adminToken, line: "GET " + path}
	condition := map[string]string{"If-Match": fmt.Sprintf(`"%d"`, c.awaitCall(read).etag)}
	a := c.awaitCall(apiCall{adminToken, "PUT " + path, string(body), condition})
	if a.status == http.StatusPreconditionFailed { // An attempt without an answer was applied.
		a = c.awaitCall(read)
	}
	if !a.served() || a.etag == 0 {
		c.t.Fatalf("PUT %s: %v", path, a)
	}
	return a.etag
}

type authoredEvent struct {
	Event, Reason string
	Revision      uint64
	Changes       []struct{ Text, By string }
}

// watchAs passes on the events after a revision until take returns false or the stream ends.
func (c *cluster) watchAs(ctx context.Context, token string, after uint64, take func(authoredEvent) bool) apiResponse {
	reply, err := c.open(ctx, c.random(), apiCall{
		token: token, line: fmt.Sprintf("GET /v1/watch/%s?from=%d", namespace, after),
		header: map[string]string{"Accept": "application/x-ndjson"},
	})
	if err != nil {
		return apiResponse{err: err}
	}
	defer reply.Body.Close()
	for lines := bufio.NewScanner(reply.Body); reply.StatusCode == http.StatusOK && lines.Scan(); {
		var e authoredEvent
		if json.Unmarshal(lines.Bytes(), &e) != nil || !take(e) {
			break
		}
	}
	return apiResponse{status: reply.StatusCode}
}

// logs returns both output streams of all nodes.
func (c *cluster) logs() string {
	c.t.Helper()
	var all []byte
	for _, n := range c.nodes {
		text, err := os.ReadFile(n.log)
		if err != nil {
			c.t.Fatal(err)
		}
		all = append(all, text...)
	}
	return string(all)
}

// expectNoSecretsInLogs stops the nodes, which flushes their audit logs.
func (c *cluster) expectNoSecretsInLogs(tokens ...string) {
	c.t.Helper()
	c.http.CloseIdleConnections()
	each(c.nodes, (*node).stop)
	logs := c.logs()
	if !strings.Contains(logs, `"decision":"refused"`) {
		c.t.Error("the logs have no refusal")
	}
	for _, secret := range append(tokens, adminToken, secretValue) {
		for part := range strings.SplitSeq(secret, ".") {
			if strings.Contains(logs, part) {
				c.t.Errorf("a log contains %q", part)
			}
		}
	}
}

// A loopGroup repeats steps in goroutines until it is stopped.
type loopGroup struct {
	cancels []context.CancelFunc
	all     sync.WaitGroup
}

// repeat calls step until it returns false.
func (c *loopGroup) repeat(step func(context.Context) bool) {
	ctx, cancel := context.WithCancel(context.Background())
	c.cancels = append(c.cancels, cancel)
	c.all.Go(func() {
		for ctx.Err() == nil && step(ctx) {
			time.Sleep(pollInterval)
		}
	})
}

func (c *loopGroup) stop() {
	for _, cancel := range c.cancels {
		cancel()
	}
	c.all.Wait()
}

func (c *cluster) awaitCount(what string, count func() int64, want int) {
	c.t.Helper()
	await(c.t, what, func() error {
		if got := count(); got < int64(want) {
			return fmt.Errorf("%d of %d", got, want)
		}
		return nil
	})
}
