//go:build linux

package process

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// A proxyBehavior handles a request. member passes it on.
type proxyBehavior func(w http.ResponseWriter, r *http.Request, member http.Handler)

func passOn(w http.ResponseWriter, r *http.Request, member http.Handler) { member.ServeHTTP(w, r) }

// editResponse returns a behavior that gives the member's response to edit, which returns the body to send.
func editResponse(edit func(header http.Header, body []byte) []byte) proxyBehavior {
	return func(w http.ResponseWriter, r *http.Request, member http.Handler) {
		response := httptest.NewRecorder()
		member.ServeHTTP(response, r)
		maps.Copy(w.Header(), response.Header())
		body := edit(w.Header(), response.Body.Bytes())
		w.WriteHeader(response.Code)
		w.Write(body)
	}
}

// proxyFaults are responses that a reader must neither apply nor reject. The member's response is a new document.
var proxyFaults = []struct {
	name string
	// logged is a part of the failure's message in all languages.
	logged   string
	behavior proxyBehavior
}{
	{"login page", "header", func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.Header().Set("ETag", `"login"`)
		io.WriteString(w, "<html>Sign in</html>")
	}},
	{"redirect", "302", func(w http.ResponseWriter, r *http.Request, member http.Handler) {
		original, followed := strings.CutPrefix(r.URL.Path, "/moved")
		if !followed {
			http.Redirect(w, r, "/moved"+r.URL.RequestURI(), http.StatusFound)
			return
		}
		r.URL.Path = original
		member.ServeHTTP(w, r)
	}},
	{"bad gateway", "502", func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { w.WriteHeader(502) }},
	{"closed connection", "", func(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) }},
	{"no query", "no Conclave-", func(w http.ResponseWriter, r *http.Request, member http.Handler) {
		r.URL.RawQuery = ""
		member.ServeHTTP(w, r)
	}},
	{"no key parameter", "no Conclave-Sources", func(w http.ResponseWriter, r *http.Request, member http.Handler) {
		r.URL.RawQuery = strings.Replace(r.URL.RawQuery, "&key=app.yaml", "", 1)
		member.ServeHTTP(w, r)
	}},
	{"truncated body", "", editResponse(func(_ http.Header, body []byte) []byte { return body[:max(len(body)-1, 0)] })},
	{"body over 16 MiB", "longer than", editResponse(func(header http.Header, body []byte) []byte {
		body = append(body, bytes.Repeat([]byte(" "), 16<<20)...)
		header.Set("Content-Length", strconv.Itoa(len(body)))
		return body
	})},
}

// exampleProxy is a proxy in front of the first member.
type exampleProxy struct {
	server   *httptest.Server
	behavior atomic.Pointer[proxyBehavior]
	requests atomic.Int64
}

// startProxy starts a proxy, and makes it the endpoint of the pods that start next.
func (f *exampleFixture) startProxy(scheme string, behavior proxyBehavior) *exampleProxy {
	quiet := log.New(io.Discard, "", 0)
	member := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: f.nodes[0].http})
	member.Transport = &http.Transport{DisableKeepAlives: true}
	member.ErrorLog = quiet
	p := &exampleProxy{}
	p.behavior.Store(&behavior)
	p.server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.requests.Add(1)
		(*p.behavior.Load())(w, r, member)
	}))
	p.server.Config.ErrorLog = quiet
	if scheme == "https" {
		p.server.StartTLS()
		f.project("ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.server.Certificate().Raw})))
	} else {
		p.server.Start()
	}
	f.t.Cleanup(p.server.Close)
	f.endpoint = p.server.URL
	return p
}

// set changes the behavior, and ends the requests that began with the previous one.
func (p *exampleProxy) set(behavior proxyBehavior) {
	p.behavior.Store(&behavior)
	p.server.CloseClientConnections()
}

// startNginx runs nginx in front of the first member, and makes it the endpoint of the pods that start next. It
// returns a function that counts nginx's requests.
func (f *exampleFixture) startNginx(location, directives string) (requests func() int64) {
	endpoint, readLog := startNginx(f.t, f.nodes[0], location, directives)
	f.endpoint = endpoint
	return func() int64 { return int64(bytes.Count(readLog(), []byte("\n"))) }
}

// checkChangesArrive starts pods, and checks that each change reaches them once, without a tight loop.
func (f *exampleFixture) checkChangesArrive(requests func() int64) {
	began := time.Now()
	f.startPods()
	f.awaitServing(f.pods, 1)
	for size := 2; size <= 3; size++ {
		time.Sleep(2 * time.Second) // A tight loop would run meanwhile.
		f.release(size)
		f.awaitServing(f.pods, size)
	}
	f.checkLogged(f.pods, "pool size is", 3)
	// A reader sends at most two requests a second. A slow machine only lowers that rate.
	limit := int64(len(f.pods)) * int64(10+2*time.Since(began).Seconds())
	if got := requests(); got > limit {
		f.t.Errorf("the pods sent %d requests, want at most %d", got, limit)
	}
}

func (f *exampleFixture) endpointWithPath() {
	f.checkChangesArrive(f.startNginx("/conclave/", ""))
	f.stopPods(f.pods)
}

// cachingProxy has an nginx that keeps If-None-Match to itself.
func (f *exampleFixture) cachingProxy() {
	f.checkChangesArrive(f.startNginx("/", "proxy_cache shared;"))
}

func (f *exampleFixture) proxyWithoutETags() {
	proxy := f.startProxy("http", editResponse(func(header http.Header, body []byte) []byte {
		header.Del("ETag")
		return body
	}))
	f.checkChangesArrive(proxy.requests.Load)
	f.checkLogged(f.pods, "a proxy removes the ETag", 1)
}

// proxyWithoutLongPolls has a proxy whose timeout cuts each long poll, and which makes ETags weak.
func (f *exampleFixture) proxyWithoutLongPolls() {
	weaken := editResponse(func(header http.Header, body []byte) []byte {
		header.Set("ETag", "W/"+header.Get("ETag"))
		return body
	})
	proxy := f.startProxy("http", func(w http.ResponseWriter, r *http.Request, member http.Handler) {
		if r.URL.Query().Has("wait") || r.Header.Get("Prefer") != "" {
			w.WriteHeader(http.StatusGatewayTimeout)
			return
		}
		weaken(w, r, member)
	})
	f.checkChangesArrive(proxy.requests.Load)
	f.awaitAccepted(3)
	f.checkLogged(f.pods, "status 504", 0)
	f.checkLogged(f.pods, "HTTP 504", 0)
}

func (f *exampleFixture) brokenProxies() {
	proxy := f.startProxy("http", passOn)
	f.startPods()
	f.awaitAccepted(1)
	for i, fault := range proxyFaults {
		f.t.Log("fault:", fault.name)
		proxy.set(fault.behavior)
		f.release(i + 2)
		f.awaitFurtherFailures(2) // The second is that of a request which began after the release.
		f.awaitLogged(f.pods, fault.logged, 1)
		f.awaitServing(f.pods, i+1)
		proxy.set(passOn)
		f.awaitAccepted(i + 2)
	}
	f.checkLogged(f.pods, "pool size is", len(proxyFaults)+1)
	f.checkLogged(f.pods, "rejected", 0)
	f.checkRecoveryLoggedOnce()
}

// awaitFurtherFailures waits until each pod has logged so many more failed reads.
func (f *exampleFixture) awaitFurtherFailures(count int) {
	f.t.Helper()
	var before []int
	for _, pod := range f.pods {
		before = append(before, countLogged(pod, "read failed"))
	}
	for i := range f.pods {
		f.awaitLogged(f.pods[i:i+1], "read failed", before[i]+count)
	}
}

// longOutage fails every read with one fault after another. Half of the pods also fail to apply their first document.
func (f *exampleFixture) longOutage() {
	proxy := f.startProxy("https", passOn)
	working := f.startPods()
	f.awaitAccepted(1)
	f.project("database", "down")
	failing := f.startPods()
	f.awaitLogged(failing, "no database", 1)
	f.awaitUnready(failing)

	proxy.set(func(w http.ResponseWriter, r *http.Request, member http.Handler) {
		r.Header.Del("If-None-Match") // A 304 has no body to break.
		proxyFaults[int(proxy.requests.Load())%len(proxyFaults)].behavior(w, r, member)
	})
	f.awaitFurtherFailures(2)
	before := map[*node]processUsage{}
	recoveries := map[*node]int{} // A busy machine may have caused an earlier outage.
	for _, pod := range f.pods {
		before[pod] = f.usageOf(pod)
		recoveries[pod] = countLogged(pod, "reads work again")
	}
	time.Sleep(tier.Size(0, 5*time.Minute))
	f.awaitFurtherFailures(len(proxyFaults))

	// A runtime may add a few threads to its pools. A leak adds one or more with each failure.
	const slack = 4
	for _, pod := range f.pods {
		was := before[pod]
		got := f.usageOf(pod)
		f.t.Logf("%s: %+v, and %+v after %d failed reads", pod.name, was, got, countLogged(pod, "read failed"))
		if got.threads > was.threads+slack || got.descriptors > was.descriptors+slack {
			f.t.Errorf("%s has %+v, want at most %d more than %+v", pod.name, got, slack, was)
		}
		f.checkLogged([]*node{pod}, "reads work again", recoveries[pod])
	}
	f.awaitServing(working, 1)

	f.project("database", "up")
	f.awaitServing(failing, 1) // The retry of apply needs no member.
	proxy.set(passOn)
	f.checkDelivery(2)
	for _, pod := range f.pods {
		f.awaitLogged([]*node{pod}, "reads work again", recoveries[pod]+1)
	}
	f.checkRecoveryLoggedOnce()
}

type processUsage struct{ threads, descriptors int }

// usageOf returns the lowest usage in some samples, so that a request in flight doesn't count.
func (f *exampleFixture) usageOf(pod *node) processUsage {
	count := func(folder string) int {
		entries, err := os.ReadDir(fmt.Sprintf("/proc/%d/%s", pod.process().PID(), folder))
		mustSucceed(f.t, err)
		return len(entries)
	}
	lowest := processUsage{count("task"), count("fd")}
	for range 10 {
		time.Sleep(50 * time.Millisecond)
		lowest.threads = min(lowest.threads, count("task"))
		lowest.descriptors = min(lowest.descriptors, count("fd"))
	}
	return lowest
}
