//go:build linux

package main

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

var (
	base64ValuePattern  = regexp.MustCompile(`"[vV]alue": ?"([^"]+)"`)
	etcdRevisionPattern = regexp.MustCompile(`"mod_revision":"(\d+)"`)
	etcdMemberPattern   = regexp.MustCompile(`"member_id":"(\d+)"`)
)

func toBase64(text string) string {
	return base64.StdEncoding.EncodeToString([]byte(text))
}

// parseBase64Value returns the last value in a response of etcd or Consul, or 0.
func parseBase64Value(body string) int64 {
	text, _ := base64.StdEncoding.DecodeString(lastMatch(base64ValuePattern, body))
	return parseNumber(string(text))
}

// etcd implements system for etcd servers with default timeouts, read through their HTTP gateway.
type etcd struct{ lab *lab }

func (s etcd) command(m *member) []string {
	var peers []string
	for _, peer := range s.lab.members {
		peers = append(peers, peer.name+"="+peer.url(peerPort))
	}
	clientURLs := m.url(clientPort)
	if s.lab.trial.Scene != nil {
		clientURLs += ",https://" + m.address(tlsPort)
	}
	command := []string{
		m.program,
		"--name", m.name,
		"--data-dir", filepath.Join(m.volume, "data"),
		"--listen-client-urls", clientURLs,
		"--advertise-client-urls", m.url(clientPort),
		"--listen-peer-urls", m.url(peerPort),
		"--initial-advertise-peer-urls", m.url(peerPort),
		"--initial-cluster", strings.Join(peers, ","),
	}
	if s.lab.trial.Scene != nil {
		command = append(command, s.sceneFlags(m)...)
	}
	return command
}

// isLive probes /version, which needs neither a quorum nor the disk.
func (etcd) isLive(ctx context.Context, c *http.Client, m *member) bool {
	_, err := get(ctx, c, m.url(clientPort)+"/version")
	return err == nil
}

func (etcd) isReady(ctx context.Context, c *http.Client, m *member) bool {
	_, err := get(ctx, c, m.url(clientPort)+"/readyz")
	return err == nil
}

// isLeader reports whether the member's status names its own ID as the leader.
func (etcd) isLeader(ctx context.Context, c *http.Client, m *member) bool {
	status := request{method: http.MethodPost, url: m.url(clientPort) + "/v3/maintenance/status", body: "{}"}
	got, err := status.send(ctx, c)
	return err == nil && strings.Contains(got.body, `"leader":"`+lastMatch(etcdMemberPattern, got.body)+`"`)
}

func (etcd) put(ctx context.Context, c *http.Client, baseURL, key, value string) error {
	body := fmt.Sprintf(`{"key":%q,"value":%q}`, toBase64(key), toBase64(value))
	_, err := request{method: http.MethodPost, url: baseURL + "/v3/kv/put", body: body}.send(ctx, c)
	return err
}

func (s etcd) readers(context.Context) ([]*reader, error) {
	linearizable := fmt.Sprintf(`{"key":%q}`, toBase64(referenceKey))
	serializable := fmt.Sprintf(`{"key":%q,"serializable":true}`, toBase64(referenceKey))
	// With this header, a member that has no leader fails the request.
	requireLeader := http.Header{"Grpc-Metadata-Hasleader": {"true"}}
	return []*reader{
		newOneShotReader(plainReader, plainPeriod, etcdRange(linearizable, nil)),
		newKeepAliveReader(keepAliveReader, etcdRange(linearizable, nil)),
		newOneShotReader("GET that requires a leader", time.Second, etcdRange(linearizable, requireLeader)),
		newOneShotReader(localReader, time.Second, etcdRange(serializable, nil)),
		newKeepAliveReader("local keep-alive GET", etcdRange(serializable, nil)),
		newWatchReader(watchReader, &etcdWatch{}),
		newWatchReader(leaderWatchReader, &etcdWatch{header: requireLeader}),
		newWriter(s),
	}, nil
}

func etcdRange(body string, header http.Header) readFunc {
	r := request{method: http.MethodPost, url: serviceURL + "/v3/kv/range", header: header, body: body}
	return func(ctx context.Context, c *http.Client) (observation, error) {
		got, err := r.send(ctx, c)
		return observation{value: parseBase64Value(got.body)}, err
	}
}

// An etcdWatch resumes after the last revision that it has seen.
type etcdWatch struct {
	header       http.Header
	nextRevision int64
}

func (w *etcdWatch) request() request {
	body := fmt.Sprintf(`{"create_request":{"key":%q,"start_revision":%d}}`, toBase64(referenceKey), w.nextRevision)
	return request{method: http.MethodPost, url: serviceURL + "/v3/watch", header: w.header, body: body}
}

// consume parses one JSON line of the stream. It reports false for a line without a result, such as an error.
func (w *etcdWatch) consume(line string) (observation, bool) {
	if revision := parseNumber(lastMatch(etcdRevisionPattern, line)); revision != 0 {
		w.nextRevision = revision + 1
	}
	return observation{value: parseBase64Value(line)}, strings.HasPrefix(line, `{"result"`)
}
