//go:build linux

package consul

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// springAgent is the User-Agent of Spring Cloud Consul 5 with its default HTTP library.
const springAgent = "User-Agent: Java-http-client/17.0.15"

// TestWhatSpringNeeds is the short form of TestSpringCloudConsul.
func TestWhatSpringNeeds(t *testing.T) {
	tier.Long(t)
	s := startStore(t, 3, "--initial-access-mode", "enforced")
	a, token := s.startAdapter("--forward-tokens", "--timeout=3s"), "X-Consul-Token: "+adminToken
	health := func(path string, headers ...string) apiResponse {
		return send(t, "GET http://"+a.address+"/v1/"+path, "", headers...)
	}
	index := s.put("pay/checkout/db/url", "one")
	awaitText(t, func() string { return health("status/leader").String() }, `200 "conclave"`)
	health("catalog/services").expect(t, "200 {}")
	health("status/leader", "X-Consul-Token: wrong").expect(t, "403 Permission denied")
	a.expect("GET pay/checkout/?recurse", "", "403 Permission denied")

	// Spring refreshes when a second poll gives another index than the first.
	a.expect("GET pay/checkout/?recurse&wait=55s&index=-1", "", "200 db/url", token).expectIndex(t, 1)
	a.expect("GET pay/checkout/?recurse&wait=55s&index=1", "", "200 db/url", token).expectIndex(t, index)

	s.nodes[1].Kill()
	s.nodes[2].Kill()
	awaitText(t, func() string { return health("status/leader").String() }, "503 the store is unavailable")
	a.expect("GET pay/checkout/?recurse", "", "429 unavailable", token, springAgent)
	a.expect("GET pay/checkout/?recurse", "", "503 unavailable", token)
}

// springApp is spring/App.java with the libraries of one version.
type springApp struct {
	*harness.Process
	t              *testing.T
	classPath, url string
}

func buildSpringApp(t *testing.T, boot, cloud string) *springApp {
	javac := harness.ExternalProgram(t, "Debian: default-jdk-headless", "javac", "-version")
	maven := harness.ExternalProgram(t, "Debian: maven", "mvn", "--version")
	dir := t.TempDir()
	libraries := filepath.Join(dir, "libraries")
	if out, err := exec.Command(maven, "--batch-mode", "--quiet", "--file", "spring/pom.xml",
		"-Dboot="+boot, "-Dcloud="+cloud,
		"org.apache.maven.plugins:maven-dependency-plugin:3.8.1:build-classpath", "-Dmdep.outputFile="+libraries).
		CombinedOutput(); err != nil {
		t.Fatalf("mvn: %v\n%s", err, out)
	}
	app := &springApp{t: t, classPath: dir + ":" + readFile(libraries)}
	_, err := run(t, "", nil, javac, "-proc:none", "-cp", app.classPath, "-d", dir, "spring/App.java")
	must(t, err)
	return app
}

// start runs the application with the manual's settings, and reports whether it came up.
func (app *springApp) start(adapter, token string) bool {
	t, dir, address := app.t, app.t.TempDir(), newAddress(app.t)
	adapterHost, adapterPort, _ := strings.Cut(adapter, ":")
	_, port, _ := strings.Cut(address, ":")
	writeFile(t, dir, "application.properties",
		snippet(t, "consul.md", "spring.config.import", "127.0.0.1", adapterHost, "8500", adapterPort))
	app.url = "http://" + address
	app.Process = start(t, dir, nil, "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", app.classPath,
		"app.App", "--server.address="+host,
		"--server.port="+port, "--spring.cloud.consul.config.acl-token="+token,
		"--management.endpoints.web.exposure.include=health,refresh",
		"--management.endpoint.health.show-components=always")
	for deadline := time.Now().Add(5 * waitTimeout); !strings.Contains(app.Output(),
		"Started App"); time.Sleep(200 * time.Millisecond) {
		if app.HasExited() {
			return false
		}
		if time.Now().After(deadline) {
			t.Fatal("the application neither started nor failed")
		}
	}
	return true
}

func (app *springApp) values() string { return send(app.t, "GET "+app.url, "").String() }

func TestSpringCloudConsul(t *testing.T) {
	tier.Release(t)
	for _, version := range [][3]string{{"4.3", "3.5.16", "2025.0.0"}, {"5.0", "4.0.10", "2025.1.5"}} {
		t.Run(version[0], func(t *testing.T) {
			app := buildSpringApp(t, version[1], version[2])
			s := startStore(t, 1, "--initial-access-mode", "enforced")
			token := s.cli("access", "token", "create", "checkout")
			s.setRules(`{"who": ["token:checkout"], "may": ["read"], "keys": ["application/", "checkout/", "application,default/", "checkout,default/"]}`)
			s.put("pay/application/region", "eu")
			s.put("pay/checkout/db/url", "one")
			a := s.startAdapter("--forward-tokens")

			s.nodes[0].Kill()
			if app.start(a.address, token) {
				t.Fatalf("the application started during an outage, with %s", app.values())
			}
			if a.metric(`requests_total{code="503"}`)+a.metric(`requests_total{code="429"}`) == 0 {
				t.Fatal("the application failed before it asked the adapter")
			}
			s.nodes[0].Start()
			s.put("pay/checkout/db/url", "two")
			if !app.start(a.address, token) {
				t.Fatal("the application didn't start after the outage")
			}
			send(t, "GET "+app.url, "").expect(t, "200 [two eu]")
			send(t, "GET "+app.url+"/actuator/health", "").expect(t, `200 "consul":{"status":"UP"}`)
			began := time.Now()
			s.put("pay/checkout/db/url", "three")
			awaitText(t, app.values, "[three eu]")
			refreshed := time.Since(began)

			s.nodes[0].Kill()
			send(t, "POST "+app.url+"/actuator/refresh", "").expect(t, "500")
			send(t, "GET "+app.url, "").expect(t, "200 [three eu]")
			s.nodes[0].Start()
			s.put("pay/application/region", "us")
			awaitText(t, app.values, "[three us]")
			app.Kill()
			if version[0] == "5.0" {
				recoverBehindAProxy(t, app, a, token)
			}
			t.Logf("EVIDENCE Spring Cloud Consul %s fails to start in an outage, starts after it, is UP behind an enforcing gateway, "+
				"refreshes in %.1f s, and keeps its values in an outage", version[0], refreshed.Seconds())
		})
	}
}

// recoverBehindAProxy starts the application while a proxy answers 503, which Spring takes for "no keys".
func recoverBehindAProxy(t *testing.T, app *springApp, a *adapter, token string) {
	var up atomic.Bool
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: a.address})
	forward.Transport = direct.Transport
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !up.Load() {
			http.Error(w, "no healthy upstream", http.StatusServiceUnavailable)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	if !app.start(strings.Replace(fmt.Sprint(proxy.Listener.Addr()), "127.0.0.1", "localhost", 1), token) {
		t.Fatal("the application failed after a proxy's 503; the manual says that it starts")
	}
	send(t, "GET "+app.url, "").expect(t, "200 [none none]")
	up.Store(true)
	awaitText(t, app.values, "[three us]")
}
