//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// requestTimeout is longer than each system's own timeouts.
const requestTimeout = 15 * time.Second

// newClient returns a client that opens a new connection for each request.
func newClient(sourceIP string, timeout time.Duration) *http.Client {
	transport := newTransport(sourceIP)
	transport.DisableKeepAlives = true
	return &http.Client{Timeout: timeout, Transport: transport}
}

// newKeepAliveClient returns a client that reuses its connections.
func newKeepAliveClient(sourceIP string, timeout time.Duration) *http.Client {
	return &http.Client{Timeout: timeout, Transport: newTransport(sourceIP)}
}

func newTransport(sourceIP string) *http.Transport {
	dialer := &net.Dialer{
		LocalAddr: &net.TCPAddr{IP: net.ParseIP(sourceIP)},
		// This is curl's default.
		KeepAlive: time.Minute,
		// A dial would otherwise outlive its request, and hand its connection to a later request.
		Timeout: requestTimeout,
	}
	return &http.Transport{DialContext: dialer.DialContext}
}

// A request is an HTTP request. Without a method, it is a GET.
type request struct {
	method string
	url    string
	header http.Header
	body   string
}

// A response is a complete HTTP response.
type response struct {
	status int
	header http.Header
	body   string
}

// open sends the request, and returns the response with its body unread.
func (r request) open(ctx context.Context, c *http.Client) (*http.Response, error) {
	outgoing, err := http.NewRequestWithContext(ctx, r.method, r.url, strings.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	if r.header != nil {
		outgoing.Header = r.header.Clone()
	}
	return c.Do(outgoing)
}

var errorCodePattern = regexp.MustCompile(`"code":"(\w+)"`)

// send returns the complete response. For a status from 400 on, it also returns an error.
func (r request) send(ctx context.Context, c *http.Client) (response, error) {
	incoming, err := r.open(ctx, c)
	if err != nil {
		return response{}, err
	}
	defer incoming.Body.Close()
	body, err := io.ReadAll(incoming.Body)
	if err != nil {
		return response{}, err
	}
	got := response{status: incoming.StatusCode, header: incoming.Header, body: string(body)}
	if got.status < http.StatusBadRequest {
		return got, nil
	}
	if code := lastMatch(errorCodePattern, got.body); code != "" {
		return got, fmt.Errorf("%d %s", got.status, code)
	}
	return got, fmt.Errorf("%d %s", got.status, strings.TrimSpace(got.body))
}

func get(ctx context.Context, c *http.Client, url string) (response, error) {
	return request{url: url}.send(ctx, c)
}

// errorKind shortens an error, so that errors of one kind can be counted together.
func errorKind(err error) string {
	if netErr, ok := errors.AsType[net.Error](err); ok && netErr.Timeout() {
		return "timeout"
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno.Error()
	}
	return fmt.Sprintf("%.120s", err)
}

// lastMatch returns the first group of a pattern's last match, or "".
func lastMatch(pattern *regexp.Regexp, text string) string {
	matches := pattern.FindAllStringSubmatch(text, -1)
	if matches == nil {
		return ""
	}
	return matches[len(matches)-1][1]
}

// parseNumber returns the value of an integer that may be quoted, or 0 for any other text.
func parseNumber(text string) int64 {
	number, _ := strconv.ParseInt(strings.Trim(text, "\" \n"), 10, 64)
	return number
}
