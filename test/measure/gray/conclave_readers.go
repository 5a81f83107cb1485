//go:build linux

package main

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// This file defines the clients that read Conclave during a fault. All follow the reference key, a counter that
// the harness increments every second. Each read gives an observation: the counter's value, and whether the
// client was warned that the value may be stale.

// The sidecars listen in the clients' namespace.
const (
	agentAddress   = "127.0.0.1:32200"
	adapterAddress = "127.0.0.1:32201"
)

// normalCacheStaleness is the documented maximum of Cache.Staleness on an up-to-date member.
const normalCacheStaleness = 12 * time.Second

// These patterns capture a number from a render, a watch event, a watch bookmark and the agent's metrics.
var (
	renderedValuePattern     = regexp.MustCompile(`"n": ?"(\d+)"`)
	watchedValuePattern      = regexp.MustCompile(`"text":"(\d+)"`)
	bookmarkStalenessPattern = regexp.MustCompile(`"stalenessMillis":(\d+)`)
	agentStalenessPattern    = regexp.MustCompile(`(?m)^conclave_agent_stale_seconds (\S+)$`)
)

// readers returns a reader for each way to read Conclave, and one writer.
func (s conclave) readers(ctx context.Context) ([]*reader, error) {
	goGet, goGetErr := newGoGetReader()
	goCache, goCacheErr := startGoCache(ctx)
	agent, agentErr := s.startAgent(ctx)
	adapter, adapterErr := s.startAdapter()
	if err := errors.Join(goGetErr, goCacheErr, agentErr, adapterErr); err != nil {
		return nil, err
	}
	key := conclaveKeyURL(serviceURL, referenceKey)
	plain := conclaveRead(request{url: key})
	local := conclaveRead(request{url: key + "?consistency=local"})
	bounded := conclaveRead(request{url: key + "?consistency=bounded&max-staleness=10s"})
	render := conclaveRead(request{url: serviceURL + "/v1/render/" + storeNamespace + "?prefix=" + referencePrefix})
	staleIfError := conclaveRead(request{url: key, header: http.Header{"Cache-Control": {"stale-if-error=86400"}}})
	return []*reader{
		newOneShotReader(plainReader, plainPeriod, plain),
		newKeepAliveReader(keepAliveReader, plain),
		newOneShotReader("render", time.Second, render),
		newOneShotReader(localReader, time.Second, local),
		newKeepAliveReader("local keep-alive GET", local),
		newOneShotReader("GET bounded by 10 s", time.Second, bounded),
		newOneShotReader(staleIfErrorReader, time.Second, staleIfError),
		newLongPollReader(longPollReader, conclaveLongPoll(key)),
		newWatchReader(watchReader, &conclaveWatch{position: "initial=1"}),
		goGet,
		goCache,
		agent,
		adapter,
		newWriter(s),
	}, nil
}

func conclaveRead(r request) readFunc {
	return func(ctx context.Context, c *http.Client) (observation, error) {
		got, err := r.send(ctx, c)
		return conclaveObservation(got), err
	}
}

// conclaveLongPoll returns a read that waits for the key to differ from the previous response.
func conclaveLongPoll(keyURL string) readFunc {
	poll := request{url: keyURL} // The first request only fetches an ETag.
	return func(ctx context.Context, c *http.Client) (observation, error) {
		got, err := poll.send(ctx, c)
		if got.status == http.StatusOK {
			poll.url = keyURL + "?wait=" + pollWait.String()
			poll.header = http.Header{"If-None-Match": {got.header.Get("ETag")}}
		}
		return conclaveObservation(got), err
	}
}

// conclaveObservation parses the response for a key or a render.
func conclaveObservation(got response) observation {
	value := parseNumber(got.body)
	if value == 0 {
		value = parseNumber(lastMatch(renderedValuePattern, got.body))
	}
	staleness := got.header.Get("Conclave-Staleness-Ms")
	warned := staleness == "unknown" || parseNumber(staleness) >= warningThreshold.Milliseconds()
	return observation{value: value, warned: warned}
}

// A conclaveWatch resumes after the last event's id, as a browser's EventSource does.
type conclaveWatch struct {
	// position is the query parameter that says where to start.
	position string
	// event is the type of the event that is being read.
	event string
}

func (w *conclaveWatch) request() request {
	return request{url: serviceURL + "/v1/watch/" + storeNamespace + "?prefix=" + referencePrefix + "&" + w.position}
}

// consume parses one line of Server-Sent Events. A bookmark has no value, but reports the member's staleness.
func (w *conclaveWatch) consume(line string) (observation, bool) {
	field, content, _ := strings.Cut(line, ": ")
	switch field {
	case "id":
		w.position = "from=" + content
	case "event":
		w.event = content
	case "data":
		if w.event == "bookmark" {
			staleness := parseNumber(lastMatch(bookmarkStalenessPattern, content))
			return observation{warned: staleness >= warningThreshold.Milliseconds()}, true
		}
		value := parseNumber(lastMatch(watchedValuePattern, content))
		return observation{value: value}, value != 0
	}
	return observation{}, false
}

func newGoGetReader() (*reader, error) {
	goClient, err := client.New(client.Options{Endpoints: []string{serviceURL}})
	if err != nil {
		return nil, err
	}
	read := func(ctx context.Context, _ *http.Client) (observation, error) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		entry, err := goClient.Get(ctx, storeNamespace, referenceKey, client.ReadOptions{})
		if err != nil {
			return observation{}, err
		}
		return observation{value: parseNumber(string(entry.Value))}, nil
	}
	return newKeepAliveReader(goGetReader, read), nil
}

// startGoCache starts a client.Cache and returns its reader. A Staleness above normal counts as a staleness
// warning.
func startGoCache(ctx context.Context) (*reader, error) {
	goClient, err := client.New(client.Options{Endpoints: []string{serviceURL}})
	if err != nil {
		return nil, err
	}
	cache := goClient.NewCache(storeNamespace, referencePrefix)
	go func() { _ = cache.Run(ctx) }() // If the cache stops, the age of its value shows that.
	inspect := func() observation {
		seen := observation{warned: cache.Staleness() > normalCacheStaleness}
		if entry, found := cache.Get(referenceKey); found {
			seen.value = parseNumber(string(entry.Value))
		}
		return seen
	}
	return newCopyReader(goCacheReader, inspect), nil
}

// startAgent starts an agent and returns a reader of its file. A nonzero conclave_agent_stale_seconds counts as
// a staleness warning.
func (s conclave) startAgent(ctx context.Context) (*reader, error) {
	file := filepath.Join(s.lab.dataDir, "agent.json")
	_, err := s.lab.start("agent", s.cli(), "agent", storeNamespace, "--wait", setupTimeout.String(),
		"--prefix", referencePrefix, "--to", file, "--status", agentAddress, "--endpoint", serviceURL)
	if err != nil {
		return nil, err
	}
	metricsClient := newKeepAliveClient("127.0.0.1", time.Second)
	inspect := func() observation {
		// Errors are ignored: a missing metric counts as no warning, and a missing file as an unchanged value.
		metrics, _ := get(ctx, metricsClient, "http://"+agentAddress+"/metrics")
		staleness, _ := strconv.ParseFloat(lastMatch(agentStalenessPattern, metrics.body), 64)
		document, _ := os.ReadFile(file)
		return observation{value: parseNumber(lastMatch(renderedValuePattern, string(document))), warned: staleness > 0}
	}
	return newCopyReader(agentReader, inspect), nil
}

// startAdapter starts a Consul adapter as a sidecar, and returns a reader that sends it blocking queries for a
// prefix.
func (s conclave) startAdapter() (*reader, error) {
	_, err := s.lab.start("adapter", s.cli(), "consul", "--listen", adapterAddress, "--endpoint", serviceURL)
	if err != nil {
		return nil, err
	}
	url := "http://" + adapterAddress + "/v1/kv/" + storeNamespace + "/" + referencePrefix + "?recurse"
	return newLongPollReader(adapterReader, blockingQuery(url)), nil
}
