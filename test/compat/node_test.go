package compat

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness"
)

const (
	adminToken = "token-of-the-compatibility-tests"
	// timeout bounds every wait.
	timeout = time.Minute
)

// A node is the process of one member.
type node struct {
	*harness.Node
	t *testing.T
	// client and ops are the base URLs of its ports.
	client, ops string
}

// newNodes configures a cluster with the admin token, and starts no member.
func newNodes(t *testing.T, path string, count int, flags ...string) []*node {
	t.Helper()
	token := filepath.Join(t.TempDir(), "token")
	writeFile(t, token, adminToken)
	var nodes []*node
	for _, member := range harness.NewNodes(t, path, count, flags...) {
		member.Flags = append(member.Flags, "--admin-token-file", token)
		nodes = append(nodes, &node{Node: member, t: t, client: "http://" + member.HTTP, ops: "http://" + member.Ops})
	}
	return nodes
}

// startNode starts a node on a data directory and waits until it is ready.
func startNode(t *testing.T, dir string, flags ...string) *node {
	t.Helper()
	return startNodeWith(t, program(t, "node"), dir, func(peer string) []string {
		return append(singleMemberFlags(peer), flags...)
	})
}

// singleMemberFlags returns the flags that form a cluster of one member.
func singleMemberFlags(peer string) []string {
	return []string{"--cluster-id", strings.Repeat("c0", 16), "--initial-peers", "a=" + peer}
}

// startNodeWith starts a program with the flags that bootstrap returns for its peer address.
func startNodeWith(t *testing.T, path, dir string, bootstrap func(peer string) []string) *node {
	t.Helper()
	n := newNodes(t, path, 1)[0]
	n.Dir = dir
	n.InitialPeers = ""
	n.Flags = append(n.Flags, bootstrap(n.Peer)...)
	harness.StartAll(n.Node)
	return n
}

// stop sends a signal and waits for the process to exit.
func (n *node) stop(signal os.Signal) { n.Stop(n.t, signal) }

var httpClient = &http.Client{Timeout: timeout}

type headers = map[string]string

type request struct {
	Method, Path string
	Header       headers `json:",omitempty"`
	Body         string  `json:",omitempty"`
}

// A stableResponse is the part of a response that must not change between releases.
type stableResponse struct {
	Status int
	Header headers
	// Document is a JSON body that the node composed. It may gain fields.
	Document any `json:",omitempty"`
	// Bytes is any other body.
	Bytes []byte `json:",omitempty"`
}

// send sends a request to one of the node's ports.
func (n *node) send(base string, r request) stableResponse {
	n.t.Helper()
	sent, err := http.NewRequest(r.Method, base+r.Path, strings.NewReader(r.Body))
	check(n.t, err)
	if base == n.ops {
		sent.Header.Set("Authorization", "Bearer "+adminToken)
	}
	if r.Body != "" {
		sent.Header.Set("Content-Type", "application/json")
	}
	for name, value := range r.Header {
		sent.Header.Set(name, value)
	}
	reply, err := httpClient.Do(sent)
	check(n.t, err)
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	check(n.t, err)
	a := stableResponse{Status: reply.StatusCode, Header: headers{}}
	for _, name := range []string{
		"Allow", "Conclave-Author", "Conclave-Revision", "Conclave-Sensitive", "Content-Type", "ETag",
	} {
		if value := reply.Header.Get(name); value != "" {
			a.Header[name] = value
		}
	}
	verbatim := a.Status == http.StatusOK &&
		(strings.HasPrefix(r.Path, "/v1/kv/") || strings.HasPrefix(r.Path, "/v1/render/"))
	if verbatim || json.Unmarshal(body, &a.Document) != nil {
		a.Bytes = body
	}
	return a
}

// expect sends a request to the client port and requires a status.
func (n *node) expect(status int, r request) stableResponse {
	n.t.Helper()
	a := n.send(n.client, r)
	if a.Status != status {
		n.t.Fatalf("%s %s: got %+v, want status %d", r.Method, r.Path, a, status)
	}
	return a
}
