package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
)

// namespace holds all keys of the benchmarks.
const namespace = "bench"

// httpClient is the standard library's HTTP/1.1 client, limited to one connection and one request at a time.
type httpClient struct {
	base      string
	transport *http.Transport
	client    http.Client
	body      bytes.Buffer
	// gzip sends Accept-Encoding. The body stays compressed.
	gzip bool
	// token, if set, is sent as a bearer token.
	token string
	// status is the status code of the last response, or 0 if the request got none.
	status int
	// header holds the headers of the last response.
	header http.Header
}

func newHTTPClient(base string) *httpClient {
	transport := &http.Transport{MaxConnsPerHost: 1, MaxIdleConnsPerHost: 1, DisableCompression: true}
	return &httpClient{base: base, transport: transport, client: http.Client{Transport: transport}}
}

// newReader returns a client that connects only once, so net/http can't hide a lost connection
// with a retry. config is nil for plain HTTP. semaphore, if not nil, limits concurrent handshakes.
func newReader(address string, config *tls.Config, semaphore chan struct{}) *httpClient {
	c := newHTTPClient("http://" + address)
	dial := new(net.Dialer).DialContext
	if config != nil {
		c.base = "https://" + address
		dial = (&tls.Dialer{Config: config}).DialContext
	}
	var first sync.Once
	c.transport.DialContext = func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		// Only the first call replaces this error with the result of a real dial.
		err = errors.New("the reader lost its connection")
		first.Do(func() {
			if semaphore != nil {
				semaphore <- struct{}{}
				defer func() { <-semaphore }()
			}
			conn, err = dial(ctx, network, address)
		})
		return conn, err
	}
	c.transport.DialTLSContext = c.transport.DialContext
	return c
}

func (c *httpClient) close() { c.transport.CloseIdleConnections() }

func (c *httpClient) url(key string) string { return c.base + "/v1/kv/" + namespace + "/" + key }

func (c *httpClient) send(request *http.Request) (*http.Response, error) {
	if c.token != "" {
		request.Header.Set("Authorization", "Bearer "+c.token)
	}
	return c.client.Do(request)
}

// do sends one request and reads its reply to the end. etag, unless empty, is sent as If-None-Match. do returns
// the reply's ETag, and leaves its body in c.body. A status of 400 or above is an error.
func (c *httpClient) do(
	ctx context.Context, method, url, contentType string, body []byte, etag string,
) (string, error) {
	c.status = 0
	var reader io.Reader
	if body != nil {
		reader = bytes.NewReader(body)
	}
	request, err := http.NewRequestWithContext(ctx, method, url, reader)
	if err != nil {
		return "", err
	}
	if contentType != "" {
		request.Header.Set("Content-Type", contentType)
	}
	if c.gzip {
		request.Header.Set("Accept-Encoding", "gzip")
	}
	if etag != "" {
		request.Header.Set("If-None-Match", etag)
	}
	response, err := c.send(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	c.header = response.Header
	c.body.Reset()
	if _, err := c.body.ReadFrom(response.Body); err != nil {
		return "", err
	}
	c.status = response.StatusCode
	if c.status >= http.StatusBadRequest {
		return "", fmt.Errorf("%s %s: %s: %.200s", method, url, response.Status, c.body.Bytes())
	}
	return response.Header.Get("Etag"), nil
}

func (c *httpClient) put(ctx context.Context, key string, value []byte) error {
	_, err := c.do(ctx, http.MethodPut, c.url(key), "text/plain", value, "")
	return err
}

// get returns a key's value, which is valid until the next request, or nil if the key doesn't exist.
func (c *httpClient) get(ctx context.Context, key string, linearizable bool) ([]byte, error) {
	url := c.url(key)
	if !linearizable {
		url += "?consistency=local"
	}
	_, err := c.do(ctx, http.MethodGet, url, "", nil, "")
	if c.status == http.StatusNotFound {
		return nil, nil
	}
	return c.body.Bytes(), err
}

// putOperation is an operation of a transaction.
type putOperation struct {
	Op   string `json:"op"`
	Key  string `json:"key"`
	Type string `json:"type"`
	Text string `json:"text"`
}

func (c *httpClient) putAll(ctx context.Context, pairs []pair) error {
	operations := make([]putOperation, len(pairs))
	for i, p := range pairs {
		operations[i] = putOperation{Op: "put", Key: p.Key, Type: "text/plain", Text: p.Text}
	}
	body, err := json.Marshal(map[string]any{"namespace": namespace, "then": operations})
	if err != nil {
		return err
	}
	_, err = c.do(ctx, http.MethodPost, c.base+"/v1/txn", "application/json", body, "")
	return err
}

// textFieldPrefix precedes the value in a change event.
var textFieldPrefix = []byte(`"text":"`)

// watch scans the event stream without decoding its JSON. Thousands of watchers share this process, and their
// CPU use would distort the server's result.
func (c *httpClient) watch(ctx context.Context, prefix string, ready func(), changed func([]byte)) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base+"/v1/watch/"+namespace+"?prefix="+prefix, nil)
	if err != nil {
		return err
	}
	response, err := c.send(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("watch: %s", response.Status)
	}
	ready()
	reader := bufio.NewReaderSize(response.Body, 4<<10)
	for {
		line, err := reader.ReadSlice('\n')
		if err != nil {
			return err
		}
		if at := bytes.Index(line, textFieldPrefix); at >= 0 && bytes.HasPrefix(line, []byte("data:")) {
			// The slice starts with the value, and also includes the rest of the line.
			changed(line[at+len(textFieldPrefix):])
		}
	}
}
