//go:build linux

package main

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"time"
)

// A reader is a client that follows a counter while the cluster has a fault, and records its failures and how
// stale its value gets. The kinds differ in how they use connections, which decides whether they stay on a
// broken member.

// The names of the readers that the summary or the tests use.
const (
	plainReader        = "GET"
	keepAliveReader    = "keep-alive GET"
	localReader        = "local GET"
	staleIfErrorReader = "stale-if-error"
	watchReader        = "watch"
	leaderWatchReader  = "watch that requires a leader"
	longPollReader     = "long poll"
	goGetReader        = "Go Get"
	goCacheReader      = "Go Cache"
	agentReader        = "agent"
	adapterReader      = "Consul adapter"
	writerName         = "write"
)

const (
	// plainPeriod is the time between the plain reader's requests.
	plainPeriod = time.Second / 3
	// pollWait is how long a long poll asks to be held.
	pollWait = 30 * time.Second
	// retryDelay is the delay after a failed long poll, and after the end of a stream.
	retryDelay = time.Second
)

// newOneShotReader makes each request on a new connection, like curl. A slow request doesn't delay the next.
func newOneShotReader(name string, period time.Duration, read readFunc) *reader {
	r := &reader{name: name}
	r.run = func(ctx context.Context) {
		client := newClient(clientIP, requestTimeout)
		every(ctx, period, func() { go r.measure(ctx, client, read) })
	}
	return r
}

// newKeepAliveReader makes one request a second, and keeps its connection until the connection is closed or times out.
func newKeepAliveReader(name string, read readFunc) *reader {
	r := &reader{name: name}
	r.run = func(ctx context.Context) {
		client := newKeepAliveClient(clientIP, requestTimeout)
		every(ctx, time.Second, func() { r.measure(ctx, client, read) })
	}
	return r
}

// newLongPollReader repeats a long poll on one connection.
func newLongPollReader(name string, poll readFunc) *reader {
	r := &reader{name: name, waits: true}
	r.run = func(ctx context.Context) {
		client := newKeepAliveClient(clientIP, pollWait+requestTimeout)
		every(ctx, 100*time.Millisecond, func() {
			succeeded := r.measure(ctx, client, poll)
			if !succeeded {
				sleep(ctx, retryDelay)
			}
		})
	}
	return r
}

// A watchStream holds the protocol and the position of a watch.
type watchStream interface {
	// request returns the request that starts or resumes the watch.
	request() request
	// consume advances the position by a line. It reports false if the line says nothing about the key.
	consume(line string) (observation, bool)
}

// newWatchReader reads a stream like curl -N in a loop. It has no timeout.
func newWatchReader(name string, stream watchStream) *reader {
	r := &reader{name: name, waits: true}
	r.run = func(ctx context.Context) {
		client := newClient(clientIP, 0)
		for ctx.Err() == nil {
			err := r.readStream(ctx, client, stream)
			r.record(time.Now(), observation{}, err)
			sleep(ctx, retryDelay)
		}
	}
	return r
}

// readStream reads one connection's events, and returns why they ended.
func (r *reader) readStream(ctx context.Context, c *http.Client, stream watchStream) error {
	incoming, err := stream.request().open(ctx, c)
	if err != nil {
		return err
	}
	defer incoming.Body.Close()
	lines := bufio.NewScanner(incoming.Body)
	for lines.Scan() {
		seen, ok := stream.consume(lines.Text())
		if ok {
			r.record(time.Now(), seen, nil)
		}
	}
	if err := lines.Err(); err != nil {
		return err
	}
	return fmt.Errorf("%d, end of stream", incoming.StatusCode)
}

// newCopyReader returns a reader that inspects the local copy of a cache or an agent twice a second.
func newCopyReader(name string, inspect func() observation) *reader {
	r := &reader{name: name, waits: true}
	r.run = func(ctx context.Context) {
		every(ctx, 500*time.Millisecond, func() { r.record(time.Now(), inspect(), nil) })
	}
	return r
}

// newWriter measures writes through the Service, on new connections.
func newWriter(s system) *reader {
	r := newOneShotReader(writerName, 2*time.Second, func(ctx context.Context, c *http.Client) (observation, error) {
		return observation{}, s.put(ctx, c, serviceURL, writerKey, time.Now().Format(time.RFC3339Nano))
	})
	r.writes = true
	return r
}
