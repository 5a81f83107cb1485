//go:build linux

package main

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"time"
)

const consulLeaderPath = "/v1/status/leader"

// consul implements system for three Consul servers with production Raft timing, read without a client agent.
type consul struct{ lab *lab }

func (s consul) command(m *member) []string {
	command := []string{
		s.lab.trial.Program, "agent", "-server",
		"-bootstrap-expect", "3",
		"-node", m.name,
		"-data-dir", filepath.Join(m.volume, "data"),
		"-bind", m.ip,
		"-client", m.ip,
		"-http-port", clientPort,
		"-server-port", peerPort,
		"-serf-lan-port", gossipPort,
		"-serf-wan-port", "-1",
		"-dns-port", "-1",
		"-retry-interval", "1s",
		"-hcl", "disable_update_check = true",
		"-hcl", "performance { raft_multiplier = 1 }",
	}
	for _, peer := range s.lab.peersOf(m) {
		command = append(command, "-retry-join", peer.address(gossipPort))
	}
	return command
}

func (consul) isLive(ctx context.Context, c *http.Client, m *member) bool {
	_, err := get(ctx, c, m.url(clientPort)+consulLeaderPath)
	return err == nil
}

// isReady reports whether the member knows a leader, like the probe of Consul's Helm chart.
func (consul) isReady(ctx context.Context, c *http.Client, m *member) bool {
	got, err := get(ctx, c, m.url(clientPort)+consulLeaderPath)
	return err == nil && strings.Contains(got.body, ":"+peerPort)
}

func (consul) isLeader(ctx context.Context, c *http.Client, m *member) bool {
	got, err := get(ctx, c, m.url(clientPort)+consulLeaderPath)
	return err == nil && strings.Contains(got.body, m.address(peerPort))
}

func (consul) put(ctx context.Context, c *http.Client, baseURL, key, value string) error {
	_, err := request{method: http.MethodPut, url: baseURL + "/v1/kv/" + key, body: value}.send(ctx, c)
	return err
}

func (s consul) readers(context.Context) ([]*reader, error) {
	const key = serviceURL + "/v1/kv/" + referenceKey
	return []*reader{
		newOneShotReader(plainReader, plainPeriod, consulRead(key)),
		newKeepAliveReader(keepAliveReader, consulRead(key)),
		newOneShotReader("consistent GET", time.Second, consulRead(key+"?consistent")),
		newOneShotReader(localReader, time.Second, consulRead(key+"?stale")),
		newKeepAliveReader("local keep-alive GET", consulRead(key+"?stale")),
		newLongPollReader(longPollReader, blockingQuery(key+"?")),
		newWriter(s),
	}, nil
}

func consulRead(url string) readFunc {
	return func(ctx context.Context, c *http.Client) (observation, error) {
		got, err := get(ctx, c, url)
		return consulObservation(got), err
	}
}

// blockingQuery returns a read that waits for a change since the previous response. url must already contain
// "?".
func blockingQuery(url string) readFunc {
	var index int64
	return func(ctx context.Context, c *http.Client) (observation, error) {
		got, err := get(ctx, c, fmt.Sprintf("%s&wait=%v&index=%d", url, pollWait, index))
		if err == nil {
			index = parseNumber(got.header.Get("X-Consul-Index"))
		}
		return consulObservation(got), err
	}
}

// consulObservation parses a response. A server without a leader, or without recent contact with it, counts as
// having warned the reader that the value may be stale.
func consulObservation(got response) observation {
	noLeader := got.header.Get("X-Consul-Knownleader") == "false"
	noContact := parseNumber(got.header.Get("X-Consul-Lastcontact")) >= warningThreshold.Milliseconds()
	return observation{value: parseBase64Value(got.body), warned: noLeader || noContact}
}
