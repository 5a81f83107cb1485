//go:build linux

package consul

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// observer is a proxy between a client and the adapter. It records which blocking queries were woken.
type observer struct {
	*store
	adapter *adapter
	address string
	mu      sync.Mutex
	wakes   []string
}

func observe(t *testing.T) *observer {
	o := &observer{store: startStore(t, 1)}
	o.adapter = o.startAdapter()
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: o.adapter.address})
	proxy.Transport = direct.Transport
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		began, asked := time.Now(), r.URL.Query().Get("index")
		proxy.ServeHTTP(w, r)
		wait, _ := time.ParseDuration(r.URL.Query().Get("wait"))
		got := w.Header().Get("X-Consul-Index")
		if timedOut := got == asked && time.Since(began) > cmp.Or(wait, time.Minute)/2; cmp.Or(asked, "0") != "0" &&
			got != "" && !timedOut {
			o.mu.Lock()
			defer o.mu.Unlock()
			o.wakes = append(o.wakes, got)
		}
	}))
	t.Cleanup(server.Close)
	o.address = server.Listener.Addr().String()
	return o
}

// addresses returns pairs of old and new text that point the manual's snippets at the proxy.
func (o *observer) addresses() []string {
	_, port, _ := strings.Cut(o.address, ":")
	return []string{"127.0.0.1:8500", "localhost:" + port, "127.0.0.1", "localhost", "8500", port}
}

// follow changes a key and then deletes it, each after writes elsewhere. The client must show
// the three states, and be woken only by those two writes.
func (o *observer) follow(path, value string, read func() string, first, changed, deleted string) {
	o.t.Helper()
	awaitText(o.t, read, first)
	var want []string
	for i, write := range []func() uint64{
		func() uint64 { return o.put(path, value) }, func() uint64 { return o.remove(path) },
	} {
		o.adapter.awaitWaiting(1)
		for _, elsewhere := range []string{"pay/api/url", "pay2/db/url", "traefik2/http/key", "shop/db/url"} {
			o.put(elsewhere, strconv.Itoa(i))
		}
		time.Sleep(200 * time.Millisecond) // gives a wrong wake the time to show
		want = append(want, fmt.Sprint(write()))
		awaitText(o.t, read, []string{changed, deleted}[i])
	}
	o.adapter.awaitWaiting(1)
	await(o.t, "two wakes", func() error {
		o.mu.Lock()
		defer o.mu.Unlock()
		if !slices.Equal(o.wakes, want) {
			return fmt.Errorf("the client was woken with the indexes %v, want %v", o.wakes, want)
		}
		return nil
	})
}

func TestNodeJSClient(t *testing.T) {
	tier.Long(t)
	node := harness.ExternalProgram(t, "Debian: nodejs", "node", "--version")
	npm := tier.Program(t, "npm", "Debian: npm")
	o, dir := observe(t), t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS("nodejs")))
	if out, err := exec.Command(npm, "ci", "--prefer-offline", "--no-update-notifier", "--prefix", dir).
		CombinedOutput(); err != nil {
		t.Fatalf("npm ci: %v\n%s", err, out)
	}
	o.put("pay/db/url", "one")
	p := start(t, dir, nil, node,
		writeFile(t, dir, "watch.js", snippet(t, "consul.md", `require("consul")`, o.addresses()...)))
	o.follow("pay/db/url", "two", p.Output, "pay/db/url=one\n", "pay/db/url=one\npay/db/url=two\n",
		"pay/db/url=one\npay/db/url=two\nno keys\n")
}

func TestPythonClient(t *testing.T) {
	tier.Long(t)
	const python = "/usr/bin/python3" // Another python3 on the PATH doesn't see Debian's packages.
	harness.ExternalProgram(t, "Debian: python3-consul", python, "-c", "import consul")
	o, dir := observe(t), t.TempDir()
	o.put("pay/db/url", "one")
	p := start(t, dir, nil, python,
		writeFile(t, dir, "watch.py", snippet(t, "consul.md", "import consul", o.addresses()...)))
	o.follow("pay/db/url", "two", p.Output, "pay/db/url=one\n", "pay/db/url=one\npay/db/url=two\n",
		"pay/db/url=one\npay/db/url=two\nno keys\n")
}

// startTemplate runs consul-template, and returns a reader of every file that it has written, one a line.
func startTemplate(t *testing.T, extra string, addresses ...string) (history func() string) {
	dir := t.TempDir()
	config := strings.Replace(snippet(t, "consul.md", "range tree", addresses...), "template {",
		"template {\ncommand = \"(cat db.conf; echo) >> history\"", 1)
	start(t, dir, nil, build(t, "consul-template", "template", "github.com/hashicorp/consul-template"),
		"-config", writeFile(t, dir, "db.hcl", config+extra))
	return func() string { return "^" + readFile(filepath.Join(dir, "history")) + "$" }
}

func TestConsulTemplate(t *testing.T) {
	tier.Long(t)
	o := observe(t)
	o.put("pay/db/url", "one")
	o.follow("pay/db/url", "two", startTemplate(t, "", o.addresses()...), "^url=one;\n$",
		"^url=one;\nurl=two;\n$", "^url=one;\nurl=two;\n\n$")
}

func TestConsulCommand(t *testing.T) {
	tier.Release(t)
	program := tier.Program(t, "consul", "conda-forge: consul=1.7.3")
	o := observe(t)
	p := start(t, "", nil, "sh", "-ec", snippet(t, "consul.md", "consul watch", o.addresses()...))
	awaitText(t, p.Output, "Success! Data written to: pay/db/url\npay/db/url:postgres://db\n")
	encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	o.follow("pay/db/url", "two", p.Output, encode("postgres://db"), encode("two"), "\nnull\n")

	for _, step := range [][2]string{
		{"put -cas -modify-index=1 pay/db/url one", "CAS failed"},
		{"put pay/db/url one", "Success"}, {"get pay/db/url", "one"},
		{"put pay/db/url two", "Success"}, {"export pay/db/", encode("two")}, {"get -keys pay/", "pay/api/\npay/db/"},
		{"delete -recurse pay/db/", "Success"}, {"get pay/db/url", "No key exists"},
		{"put -acquire -session=1 pay/lock x", "501"},
	} {
		out, err := run(t, "", []string{"CONSUL_HTTP_ADDR=" + o.adapter.address},
			append([]string{program, "kv"}, strings.Fields(step[0])...)...)
		if !strings.Contains(fmt.Sprint(out, err), step[1]) {
			t.Errorf("consul kv %s: got %q and %v, want %q", step[0], out, err, step[1])
		}
	}
}

func TestTraefik(t *testing.T) {
	tier.Release(t)
	tier.Program(t, "traefik", "conda-forge: traefik=3.7.1")
	o, web := observe(t), newAddress(t)
	backend := func(name string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, name) }))
		t.Cleanup(server.Close)
		return strings.Replace(server.URL, "127.0.0.1", "localhost", 1)
	}
	script := snippet(t, "consul.md",
		"--providers.consul", append([]string{"http://127.0.0.1:8080", backend("one"), "127.0.0.1:8000",
			web + " --global.checknewversion=false --global.sendanonymoususage=false"}, o.addresses()...)...)
	start(t, t.TempDir(), o.env(), "sh", "-ec", script)
	o.follow("traefik/http/services/shop/loadbalancer/servers/0/url", backend("two"),
		func() string { return send(t, "GET http://"+web+"/shop", "").String() }, "200 one", "200 two", "404 ")
}
