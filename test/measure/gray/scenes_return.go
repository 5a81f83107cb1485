//go:build linux

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// renderedPrefix holds the keys of the document that the Go clients read.
const renderedPrefix = "doc/"

var waitingReadersPattern = regexp.MustCompile(`(?m)^conclave_http_watches (\d+)`)

// runReturn connects many Go clients at once to one throttled member. It measures the pkg/client that this
// program was built with, whichever node runs.
func runReturn(ctx context.Context, s *stage) (counts, error) {
	const (
		readers    = 400
		keys       = 200
		millicores = 45
		timeout    = 60 * time.Second
	)
	m := s.members[0]
	plain := newKeepAliveClient(kubeletIP, sceneRequestTimeout)
	for i := range keys {
		key := fmt.Sprint(renderedPrefix, "key", i)
		if err := s.store.put(ctx, plain, m.url(clientPort), key, strings.Repeat("x", 40)); err != nil {
			return nil, fmt.Errorf("%w: write %s: %w", errSetup, key, err)
		}
	}
	if err := s.begin(ctx, millicores); err != nil {
		return nil, err
	}
	// A reader counts as open once it has the document.
	served := &s.fleet.at[m].open
	for range readers {
		goClient, err := s.newGoClient(m)
		if err != nil {
			return nil, err
		}
		go followRender(ctx, goClient, served)
	}
	// Metrics cost the member CPU time too, so they are read only at the end, and once a second.
	var lastAsked time.Time
	allPolling := secondsUntil(ctx, timeout, func() bool {
		if served.Load() < readers || time.Since(lastAsked) < time.Second {
			return false
		}
		metrics, _ := get(ctx, plain, m.url(opsPort)+"/metrics") // Without a response, no reader counts.
		lastAsked = time.Now()
		return parseNumber(lastMatch(waitingReadersPattern, metrics.body)) >= readers
	})
	return counts{
		unservedCount:      readers - served.Load(),
		allPollingSeconds:  allPolling,
		dialsPerReaderMean: (s.fleet.dials.Load() + readers/2) / readers,
	}, nil
}

// newGoClient returns a client with its own connections, as in a pod. Its transport counts the dials.
func (s *stage) newGoClient(m *member) (*client.Client, error) {
	transport := &http.Transport{
		MaxIdleConnsPerHost: 256, // This is the client's default.
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			s.fleet.dials.Add(1)
			return client.NewDialer().DialContext(ctx, network, address)
		},
	}
	if err := (client.TLSFiles{CA: s.caFile()}).Secure(transport); err != nil {
		return nil, err
	}
	return client.New(client.Options{Endpoints: []string{m.tlsURL()}, HTTPClient: &http.Client{Transport: transport}})
}

// followRender reads a document and then waits for changes, with the agent's backoff after a failure.
func followRender(ctx context.Context, c *client.Client, served *atomic.Int64) {
	const (
		minBackoff = 200 * time.Millisecond
		maxBackoff = 5 * time.Second
	)
	etag := ""
	backoff := minBackoff
	for ctx.Err() == nil {
		document, err := c.WaitRender(ctx, storeNamespace, client.RenderOptions{Prefix: renderedPrefix}, etag)
		if err != nil {
			sleep(ctx, backoff/2+rand.N(backoff/2))
			backoff = min(2*backoff, maxBackoff)
			continue
		}
		if etag == "" {
			served.Add(1)
		}
		etag = document.ETag
		backoff = minBackoff
	}
}
