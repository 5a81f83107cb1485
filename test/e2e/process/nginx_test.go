//go:build linux

package process

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// startNginx runs nginx in front of a member, and returns its endpoint. readLog returns a line for each finished
// request, with its method and cache status.
func startNginx(t *testing.T, member *node, location, directives string) (endpoint string, readLog func() []byte) {
	dir := t.TempDir()
	proxy := &node{t: t, name: "nginx", program: needNginx(t), log: filepath.Join(dir, "log")}
	proxy.http = harness.AddressOn(t, harness.RandomLoopback())
	proxy.args = []string{"-e", "stderr", "-p", dir, "-c", "nginx.conf"}
	config := fmt.Sprintf(`daemon off; master_process off; pid nginx.pid; events {}
http {
  log_format brief '$request_method $upstream_cache_status';
  access_log access brief; proxy_cache_path cache keys_zone=shared:1m;
  client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
  server { listen %s; location %s { proxy_pass http://%s/; %s } }
}`, proxy.http, location, member.http, directives)
	mustSucceed(t, os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(config), 0o600))
	proxy.start()
	t.Cleanup(proxy.discard)
	await(t, "nginx to listen", func() error {
		mustSucceed(t, proxy.alive())
		conn, err := net.Dial("tcp", proxy.http)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return "http://" + proxy.http + location, func() []byte {
		text, err := os.ReadFile(filepath.Join(dir, "access"))
		mustSucceed(t, err)
		return text
	}
}

func TestWritesSkipFrozenMemberBehindNginx(t *testing.T) {
	tier.Long(t)
	c := startCluster(t, 3)
	leader := c.awaitLeader(c.nodes)
	frozen := c.without(leader.name)[0]
	callers := map[string]*client.Client{}
	for name, location := range map[string]string{"root": "/", "path": "/conclave/"} {
		first, _ := startNginx(t, frozen, location, "")
		second, _ := startNginx(t, leader, location, "")
		callers[name+"/used"] = newFrozenCaller(t, "put", "warm-up", first, second).Client
		unused, err := client.New(client.Options{Endpoints: []string{first, second}})
		mustSucceed(t, err)
		t.Cleanup(unused.Close)
		callers[name+"/new"] = unused
	}
	freeze(t, frozen)
	for key, caller := range callers {
		// The put has no idempotency key, so it can't succeed once the frozen member has received it.
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		if err := frozenCalls["put"](ctx, caller, key); err != nil {
			t.Errorf("Put(%s) = %v, want success at the second endpoint", key, err)
		}
		cancel()
	}
	frozen.signal(syscall.SIGCONT)
	c.awaitAgreement()
	for key, caller := range callers {
		if entry, err := caller.Get(t.Context(), "frozen", key, client.ReadOptions{}); err != nil || entry.Version != 1 {
			t.Errorf("Get(%s) after the member woke = %+v, %v; want version 1", key, entry, err)
		}
	}
}

func TestCacheKeepsTheFormsOfAPageApart(t *testing.T) {
	tier.Long(t)
	c := startCluster(t, 1)
	// A member's Cache-Control forbids a shared cache to store a page, so this nginx ignores that header.
	endpoint, readLog := startNginx(t, c.awaitLeader(c.nodes), "/",
		"proxy_cache shared; proxy_ignore_headers Cache-Control; proxy_cache_valid 200 1m;")
	store, err := client.New(client.Options{Endpoints: []string{endpoint}})
	mustSucceed(t, err)
	t.Cleanup(store.Close)
	const compact = "application/vnd.conclave.page.v1"
	// Only the larger page is compressed.
	for namespace, value := range map[string]string{"small": "v", "large": strings.Repeat("v", 5000)} {
		_, err := store.Put(t.Context(), namespace, "k", []byte(value), client.PutOptions{})
		mustSucceed(t, err)
		for _, form := range []string{compact, "application/json", compact, "application/json"} {
			request, err := http.NewRequest(http.MethodGet, endpoint+"v1/keys/"+namespace+"?values=1", nil)
			mustSucceed(t, err)
			request.Header.Set("Accept", form)
			request.Close = true
			response, err := http.DefaultClient.Do(request)
			mustSucceed(t, err)
			if got := response.Header.Get("Content-Type"); got != form {
				t.Errorf("the %s page with Accept: %s is %s", namespace, form, got)
			}
			io.Copy(io.Discard, response.Body)
			response.Body.Close()
		}
		page, err := store.List(t.Context(), namespace, client.ListOptions{Values: true})
		if err != nil || len(page.Entries) != 1 || string(page.Entries[0].Value) != value {
			t.Errorf("List(%s) = %+v, %v; want the key with its value", namespace, page, err)
		}
	}
	if hits := bytes.Count(readLog(), []byte("GET HIT")); hits < 4 {
		t.Errorf("nginx served %d pages from its cache, want at least 4:\n%s", hits, readLog())
	}
}
