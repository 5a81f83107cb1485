//go:build linux

package process

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness"
)

// readerSet is a watch, a Cache, an agent and a Consul adapter that share one credential.
type readerSet struct {
	t                     *testing.T
	watch, agent, adapter *node
	cache                 *client.Cache
	// consulKey and consulPrefix hold the last responses to two blocking queries.
	consulKey, consulPrefix atomic.Value
}

// startCommand runs conclave until the test ends.
func startCommand(t *testing.T, env []string, args ...string) *node {
	n := &node{t: t, name: args[0], program: harness.Program(t, "conclave"), env: env, args: args}
	n.log = filepath.Join(t.TempDir(), "log")
	n.start()
	t.Cleanup(func() {
		n.discard()
		if t.Failed() {
			t.Log(env, n.logTail())
		}
	})
	return n
}

// startReaderSet starts readers of the prefix app/ with a client's endpoints and files.
func startReaderSet(t *testing.T, o client.Options) *readerSet {
	env := []string{
		"CONCLAVE_ENDPOINT=" + strings.Join(o.Endpoints, ","), "CONCLAVE_CLIENT_TOKEN_FILE=" + o.TokenFile,
		"CONCLAVE_CA=" + o.TLS.CA, "CONCLAVE_CERT=" + o.TLS.Certificate, "CONCLAVE_CERT_KEY=" + o.TLS.Key,
	}
	store, err := client.New(o)
	mustSucceed(t, err)
	t.Cleanup(store.Close)
	dir, consul := t.TempDir(), harness.AddressOn(t, harness.RandomLoopback())
	s := &readerSet{
		t: t, cache: store.NewCache(namespace, "app/"),
		watch:   startCommand(t, env, "watch", namespace, "--initial", "--output=json"),
		agent:   startCommand(t, env, "agent", namespace, "--prefix=app/", "--wait=1m", "--to", dir+"/out"),
		adapter: startCommand(t, env, "consul", "--listen", consul),
	}
	s.agent.dir = dir
	s.adapter.awaitLogged("serving the Consul KV API")
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	run := func(name string, read func(context.Context) error) {
		running.Go(func() {
			if err := read(t.Context()); t.Context().Err() == nil {
				t.Errorf("%s with %v ended: %v", name, env, err)
			}
		})
	}
	prefix := "http://" + consul + "/v1/kv/" + namespace + "/app/"
	run("Cache", s.cache.Run)
	run("query of a key", func(ctx context.Context) error { return followConsul(ctx, prefix+"k?raw", &s.consulKey) })
	run("query of a prefix", func(ctx context.Context) error {
		return followConsul(ctx, prefix+"?keys", &s.consulPrefix)
	})
	return s
}

// followConsul repeats a blocking query until it first fails.
func followConsul(ctx context.Context, url string, last *atomic.Value) error {
	httpClient := newHTTPClient()
	defer httpClient.CloseIdleConnections()
	for index := "0"; ; {
		response, err := openAt(ctx, httpClient, url, apiCall{line: "GET &index=" + index})
		if err != nil {
			return err
		}
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil || response.StatusCode != http.StatusOK {
			return fmt.Errorf("got %d %s, %v, want 200", response.StatusCode, body, err)
		}
		last.Store(string(body))
		index = response.Header.Get("X-Consul-Index")
	}
}

// awaitValue waits until every reader has a value, and fails if one has logged a denial.
func (s *readerSet) awaitValue(value string) {
	s.t.Helper()
	await(s.t, "all readers have "+value, func() error {
		for _, n := range []*node{s.watch, s.agent, s.adapter} {
			mustSucceed(s.t, n.alive())
			if log := n.logSince(0); strings.Contains(log, "HTTP 401") || strings.Contains(log, "HTTP 403") {
				s.t.Fatalf("%s logged a denial, want none", n.name)
			}
		}
		file, _ := os.ReadFile(s.agent.dir + "/out")
		for reader, got := range map[string]any{
			"watch": s.watch.logSince(0), "agent": string(file),
			"Consul key": s.consulKey.Load(), "Consul prefix": s.consulPrefix.Load(),
		} {
			if !strings.Contains(fmt.Sprint(got), value) {
				return fmt.Errorf("%s has %q", reader, got)
			}
		}
		if entry, ok := s.cache.Get("app/k"); !ok || string(entry.Value) != value {
			return fmt.Errorf("the cache has %+v", entry)
		}
		return nil
	})
}

// awaitLogged waits until the process has printed a text.
func (n *node) awaitLogged(text string) {
	n.t.Helper()
	harness.Until(n.t, n.name+" logs "+text, func() bool { return strings.Contains(n.logSince(0), text) })
}
