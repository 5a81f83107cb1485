//go:build linux

package consul

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const adminToken = "the-token-of-the-admin"

// store is a cluster of node processes, and the admin's client.
type store struct {
	*client.Client
	t              *testing.T
	nodes          []*harness.Node
	endpoints, ops []string
}

func startStore(t *testing.T, size int, flags ...string) *store {
	t.Helper()
	if !tier.Full() { // The release tier's measurements need an otherwise idle machine.
		t.Parallel()
	}
	flags = append([]string{"--admin-token-file", writeFile(t, t.TempDir(), "token", adminToken)}, flags...)
	hosts := slices.Repeat([]string{host}, size)
	s := &store{t: t, nodes: harness.NewNodesOn(t, harness.Program(t, "node"), hosts, flags...)}
	for _, n := range s.nodes {
		s.endpoints = append(s.endpoints, "http://"+n.HTTP)
		s.ops = append(s.ops, "http://"+n.Ops)
	}
	harness.StartAll(s.nodes...)
	var err error
	s.Client, err = client.New(client.Options{Endpoints: s.endpoints, Token: adminToken, Attempts: 100})
	must(t, err)
	t.Cleanup(s.Close)
	for _, ops := range s.ops {
		awaitText(t, func() string { return send(t, "GET "+ops+"/quorumz", "").String() }, "200 ")
	}
	return s
}

// env makes conclave act as the admin.
func (s *store) env() []string {
	conclave(s.t)
	return []string{"CONCLAVE_ENDPOINT=" + strings.Join(s.endpoints, ","), "CONCLAVE_OPS=" + strings.Join(s.ops, ","),
		"CONCLAVE_CLIENT_TOKEN=" + adminToken, "CONCLAVE_ADMIN_TOKEN=" + adminToken}
}

func (s *store) cli(args ...string) string {
	s.t.Helper()
	out, err := run(s.t, "", s.env(), append([]string{conclave(s.t), "--timeout=1m"}, args...)...)
	must(s.t, err)
	return out
}

// put writes NAMESPACE/KEY, and returns the index of that write.
func (s *store) put(path, value string) uint64 {
	s.t.Helper()
	namespace, key, _ := strings.Cut(path, "/")
	revision, err := s.Put(s.t.Context(), namespace, key, []byte(value), client.PutOptions{
		Type: "text/plain", IdempotencyKey: client.NewIdempotencyKey(),
	})
	must(s.t, err)
	return revision + 1
}

func (s *store) remove(path string) uint64 {
	s.t.Helper()
	namespace, key, _ := strings.Cut(path, "/")
	revision, err := s.Delete(s.t.Context(), namespace, key,
		client.DeleteOptions{IdempotencyKey: client.NewIdempotencyKey()})
	must(s.t, err)
	return revision + 1
}

func (s *store) setRules(rules string) {
	s.t.Helper()
	s.cli("access", "set", "pay", writeFile(s.t, s.t.TempDir(), "rules.json", `{"rules": [`+rules+`]}`))
}

// adapter is a "conclave consul" process.
type adapter struct {
	*harness.Process
	t               *testing.T
	address, status string
}

func (s *store) startAdapter(flags ...string) *adapter {
	s.t.Helper()
	status := newAddress(s.t)
	a := &adapter{t: s.t, address: newAddress(s.t), status: "http://" + status}
	a.Process = start(s.t, "", nil, append([]string{conclave(s.t), "consul", "--endpoint", strings.Join(s.endpoints, ","),
		"--listen", a.address, "--status", status}, flags...)...)
	a.AwaitReady(s.t, status)
	return a
}

// memory returns a field of /proc/PID/status in MiB.
func (a *adapter) memory(field string) (mib float64) {
	_, rest, _ := strings.Cut(readFile(fmt.Sprintf("/proc/%d/status", a.PID())), field+":")
	_, _ = fmt.Sscan(rest, &mib)
	return mib / 1024
}

// kv sends "METHOD PATH" to the KV route.
func (a *adapter) kv(line, body string, headers ...string) apiResponse {
	return send(a.t, strings.Replace(line, " ", " http://"+a.address+"/v1/kv/", 1), body, headers...)
}

// expect sends a request to the KV route and checks the response; see apiResponse.expect.
func (a *adapter) expect(line, body, want string, headers ...string) apiResponse {
	a.t.Helper()
	return a.kv(line, body, headers...).expect(a.t, want)
}

// block starts a blocking query, and returns once the adapter waits for it alone.
func (a *adapter) block(path string, index uint64, headers ...string) (result func() apiResponse) {
	a.t.Helper()
	a.awaitWaiting(0)
	done := make(chan apiResponse, 1)
	go func() { done <- a.kv(fmt.Sprintf("GET %s&index=%d", path, index), "", headers...) }()
	a.awaitWaiting(1)
	return func() apiResponse { return <-done }
}

func (a *adapter) metric(name string) (value int) {
	_, rest, _ := strings.Cut(send(a.t, "GET "+a.status+"/metrics", "").body, "\nconclave_consul_"+name+" ")
	_, _ = fmt.Sscan(rest, &value)
	return value
}

func (a *adapter) awaitWaiting(want int) {
	a.t.Helper()
	awaitText(a.t, func() string { return fmt.Sprintf("[%d waiting]", a.metric("waiting_requests")) },
		fmt.Sprintf("[%d waiting]", want))
}

// apiResponse is an HTTP response. If none arrived, status is 0 and body is the error.
type apiResponse struct {
	request string
	status  int
	header  http.Header
	body    string
	index   uint64
}

func (a apiResponse) String() string { return fmt.Sprintf("%d %s", a.status, a.body) }

// expect checks the response. want is a status, optionally followed by a space and a part of the body.
func (a apiResponse) expect(t *testing.T, want string) apiResponse {
	t.Helper()
	if status, part, _ := strings.Cut(want, " "); status != strconv.Itoa(a.status) || !strings.Contains(a.body, part) {
		t.Errorf("%s: got %.300s, want %s", a.request, a.String(), want)
	}
	return a
}

func (a apiResponse) expectIndex(t *testing.T, want uint64) {
	t.Helper()
	if a.index != want {
		t.Errorf("%s: got index %d, want %d", a.request, a.index, want)
	}
}

var direct = &http.Client{
	Transport:     &http.Transport{},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// send sends "METHOD URL" with headers of the form "Name: value".
func send(t *testing.T, line, body string, headers ...string) apiResponse {
	ctx, cancel := context.WithTimeout(t.Context(), 2*waitTimeout)
	defer cancel()
	method, url, _ := strings.Cut(line, " ")
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return apiResponse{request: line, body: err.Error()}
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		if request.Header.Set(name, value); name == "Host" {
			request.Host = value
		}
	}
	response, err := direct.Do(request)
	if err != nil {
		return apiResponse{request: line, body: err.Error()}
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return apiResponse{request: line, body: err.Error()}
	}
	index, _ := strconv.ParseUint(response.Header.Get("X-Consul-Index"), 10, 64)
	return apiResponse{line, response.StatusCode, response.Header, string(text), index}
}
