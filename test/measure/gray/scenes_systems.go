//go:build linux

package main

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/trust/pki"
)

// A sceneSystem is a store that can run the scenes with a fleet.
type sceneSystem interface {
	system
	// getRequest returns a default read of a key.
	getRequest(baseURL, key string) request
	newFleetStream() fleetStream
	// hasApplied reports whether a member's own state has a key.
	hasApplied(ctx context.Context, c *http.Client, m *member, key string) bool
}

// A fleetStream holds the protocol and the position of one watch of the fleet. Unlike a watchStream, it parses no
// value, because the fleet shares the machine with the members.
type fleetStream interface {
	// request returns the request that starts or resumes the watch.
	request() request
	// consume advances the position by a line. It reports true if the line sets the delay before a reconnection.
	consume(line string) (retry time.Duration, ok bool)
}

func (m *member) tlsURL() string {
	return "https://" + m.address(tlsPort)
}

func (s conclave) sceneFlags(m *member) []string {
	flags := []string{"--https", m.address(tlsPort), "--client-tls", m.clientTLSDir(), "--memory-limit", "512MiB"}
	if s.lab.trial.Scene.PeerTLS {
		flags = append(flags, "--cluster-id", sceneClusterID, "--peer-tls", m.peerTLSDir())
	}
	return flags
}

func (conclave) getRequest(baseURL, key string) request {
	return request{url: conclaveKeyURL(baseURL, key)}
}

func (conclave) hasApplied(ctx context.Context, c *http.Client, m *member, key string) bool {
	_, err := get(ctx, c, conclaveKeyURL(m.url(clientPort), key)+"?consistency=local")
	return err == nil
}

func (conclave) newFleetStream() fleetStream {
	return &eventSource{}
}

// An eventSource behaves like a browser's EventSource: it resumes after the last id, and obeys retry.
type eventSource struct {
	lastID string
}

func (e *eventSource) request() request {
	header := http.Header{"Accept": {"text/event-stream"}}
	if e.lastID != "" {
		header.Set("Last-Event-ID", e.lastID)
	}
	return request{url: fleetURL + "/v1/watch/" + storeNamespace + "?prefix=" + watchedPrefix, header: header}
}

func (e *eventSource) consume(line string) (time.Duration, bool) {
	field, content, _ := strings.Cut(line, ": ")
	switch field {
	case "id":
		e.lastID = content
	case "retry":
		return time.Duration(parseNumber(content)) * time.Millisecond, true
	}
	return 0, false
}

func (etcd) sceneFlags(m *member) []string {
	return []string{
		"--cert-file", filepath.Join(m.clientTLSDir(), pki.FileCertificate),
		"--key-file", filepath.Join(m.clientTLSDir(), pki.FileKey),
	}
}

func (etcd) getRequest(baseURL, key string) request {
	return request{method: http.MethodPost, url: baseURL + "/v3/kv/range", body: fmt.Sprintf(`{"key":%q}`, toBase64(key))}
}

func (etcd) hasApplied(ctx context.Context, c *http.Client, m *member, key string) bool {
	body := fmt.Sprintf(`{"key":%q,"serializable":true}`, toBase64(key))
	got, err := request{method: http.MethodPost, url: m.url(clientPort) + "/v3/kv/range", body: body}.send(ctx, c)
	return err == nil && etcdRevisionPattern.MatchString(got.body)
}

func (etcd) newFleetStream() fleetStream {
	return &etcdPrefixWatch{}
}

// An etcdPrefixWatch resumes after the last revision that it has seen. It requires a leader, because it would
// otherwise never leave a member that is cut off.
type etcdPrefixWatch struct {
	nextRevision int64
}

func (w *etcdPrefixWatch) request() request {
	// "0" follows "/", so this is the first key after the prefix.
	rangeEnd := strings.TrimSuffix(watchedPrefix, "/") + "0"
	return request{
		method: http.MethodPost,
		url:    fleetURL + "/v3/watch",
		header: http.Header{"Grpc-Metadata-Hasleader": {"true"}},
		body: fmt.Sprintf(`{"create_request":{"key":%q,"range_end":%q,"start_revision":%d}}`,
			toBase64(watchedPrefix), toBase64(rangeEnd), w.nextRevision),
	}
}

func (w *etcdPrefixWatch) consume(line string) (time.Duration, bool) {
	const field = `"mod_revision":"`
	if last := strings.LastIndex(line, field); last >= 0 {
		revision, _, _ := strings.Cut(line[last+len(field):], `"`)
		w.nextRevision = parseNumber(revision) + 1
	}
	return 0, false
}
