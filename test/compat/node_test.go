package compat

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const (
	adminToken = "token-of-the-compatibility-tests"
	// timeout bounds every wait.
	timeout = time.Minute
)

// A node is the process of one member.
type node struct {
	t   *testing.T
	cmd *exec.Cmd
	// dir is its data directory.
	dir string
	// client and ops are the base URLs of its ports.
	client, ops string
	exited      chan struct{}
}

// portsPerNode counts a node's client, operations and peer ports.
const portsPerNode = 3

// freeAddresses returns count loopback addresses. Their ports are below the
// ephemeral range, so no outgoing connection takes one before the node listens.
func freeAddresses(t *testing.T, count int) (found []string) {
	t.Helper()
	for range 100 {
		listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", 10_000+rand.N(2_000)))
		if err != nil {
			continue
		}
		defer listener.Close()
		if found = append(found, listener.Addr().String()); len(found) == count {
			return found
		}
	}
	t.Fatalf("found no %d free ports from 10000 to 11999", count)
	return nil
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
	at := freeAddresses(t, portsPerNode)
	n := launchNode(t, path, dir, at, append(bootstrap(at[2]), "--name", "a"))
	n.awaitReady()
	return n
}

// launchNode starts a program and doesn't wait for it. at holds its client, operations and peer addresses.
func launchNode(t *testing.T, path, dir string, at, flags []string) *node {
	t.Helper()
	token := filepath.Join(t.TempDir(), "token")
	check(t, os.WriteFile(token, []byte(adminToken), 0o600))
	n := &node{t: t, dir: dir, client: "http://" + at[0], ops: "http://" + at[1], exited: make(chan struct{})}
	n.cmd = exec.Command(path, append(flags, "--data-dir", dir, "--admin-token-file", token,
		"--http", at[0], "--ops", at[1], "--peer", at[2])...)
	var log bytes.Buffer
	n.cmd.Stderr = &log
	check(t, n.cmd.Start())
	go func() {
		n.cmd.Wait()
		close(n.exited)
	}()
	t.Cleanup(func() {
		if n.stop(os.Kill); t.Failed() {
			t.Logf("log of the node:\n%s", &log)
		}
	})
	return n
}

// awaitReady waits until the node reports ready.
func (n *node) awaitReady() {
	t := n.t
	t.Helper()
	for deadline := time.After(timeout); ; {
		if reply, err := httpClient.Get(n.ops + "/readyz"); err == nil {
			if reply.Body.Close(); reply.StatusCode == http.StatusOK {
				return
			}
		}
		select {
		case <-n.exited:
			t.Fatalf("the node ended: %v", n.cmd.ProcessState)
		case <-deadline:
			t.Fatalf("the node isn't ready after %v", timeout)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// stop sends a signal and waits for the process to exit.
func (n *node) stop(signal os.Signal) {
	n.cmd.Process.Signal(signal)
	<-n.exited
}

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
