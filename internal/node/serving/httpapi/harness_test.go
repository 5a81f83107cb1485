package httpapi_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/internal/system/httpserver"
	sdk "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestMain(m *testing.M) {
	// net/http lets a connection with an unread request linger for half a second.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait"))
}

// fakeReplicator is a one-member cluster that applies every proposal, unless a fault is set.
type fakeReplicator struct {
	mu    sync.Mutex
	state *config.State
	index uint64

	// Faults of proposals: refusal is returned without applying the command, loss is returned after applying it,
	// and silence blocks until the caller gives up.
	refusal error
	// full refuses writes that add bytes, like a cluster that is low on disk space.
	full    bool
	loss    error
	silence bool
	// outcome, unless it is 0, is the outcome of every proposal.
	outcome config.Outcome
	// delay is how long a proposal takes, unless its caller gives up first.
	delay time.Duration
	// barrier is the error of every read barrier.
	barrier error
	// leaderless hides the leader.
	leaderless bool
	// proposals counts the calls of Propose.
	proposals int
	// behind hides what is applied until the next barrier or proposal without it.
	behind, hidden bool
	// afterBarrier, unless nil, runs at the end of a read barrier.
	afterBarrier func()
	// barriers counts read barriers. With cutOff, none of them ends.
	barriers int
	cutOff   bool
	// stamp is the time of every proposal.
	stamp config.Stamp
}

// newFakeReplicator returns a replicator whose state is empty, and has the newest feature level.
func newFakeReplicator(t testing.TB) *fakeReplicator {
	t.Helper()
	command, err := (&config.FirstLevel{Level: config.FeatureLevel}).Encode()
	if err != nil {
		t.Fatal(err)
	}
	f := &fakeReplicator{state: config.NewState(), index: 1}
	f.state.Apply(f.index, f.stamp, config.Origin{}, command)
	f.state.Publish()
	return f
}

func (f *fakeReplicator) Propose(ctx context.Context, command []byte, freesSpace bool) (config.Result, error) {
	f.mu.Lock()
	f.proposals++
	if f.silence {
		f.mu.Unlock()
		<-ctx.Done()
		return config.Result{}, ctx.Err()
	}
	defer f.mu.Unlock()
	if f.refusal != nil {
		return config.Result{}, f.refusal
	}
	if f.outcome != config.OutcomeNothing {
		return config.Result{Outcome: f.outcome}, nil
	}
	if f.full && !freesSpace {
		return config.Result{}, config.ErrDiskFull
	}
	if f.delay > 0 {
		select {
		case <-time.After(f.delay):
		case <-ctx.Done():
			return config.Result{}, ctx.Err()
		}
	}
	f.index++
	result := f.state.Apply(f.index, f.stamp, config.Origin{}, command)
	if f.hidden = f.behind; !f.hidden {
		f.state.Publish()
	}
	return result, f.loss
}

func (f *fakeReplicator) ReadBarrier(ctx context.Context) error {
	if f.afterBarrier != nil {
		defer f.afterBarrier()
	}
	f.mu.Lock()
	if f.barriers++; f.cutOff {
		f.mu.Unlock()
		<-ctx.Done()
		return ctx.Err()
	}
	defer f.mu.Unlock()
	if f.hidden && f.barrier == nil {
		f.hidden = false
		f.state.Publish()
	}
	return f.barrier
}

func (f *fakeReplicator) Leader() (string, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return "node-1", !f.leaderless
}

// set changes the replicator's faults.
func (f *fakeReplicator) set(change func(*fakeReplicator)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(f)
}

// fakeStatus reports a one-member cluster, or fails with err.
type fakeStatus struct{ err error }

func (f fakeStatus) Cluster(context.Context) (httpapi.ClusterStatus, error) {
	return httpapi.ClusterStatus{Cluster: sdk.Cluster{
		ClusterID: "c0ffee", Name: "node-1", Version: "test", Ready: true, Leader: "node-1", Term: 3,
		CommitIndex: 7, AppliedIndex: 7,
		Members: []sdk.Member{{MemberID: "00000000000000aa", Name: "node-1", Role: "Voter"}},
	}}, f.err
}

// api is the test fixture: a handler on a real store.
type api struct {
	t       testing.TB
	fake    *fakeReplicator
	store   *config.Store
	handler *httpapi.Handler
	log     *bytes.Buffer
	issuer  *identitytest.Issuer
}

// newAPI returns a fixture. change, unless nil, edits its options first.
func newAPI(t testing.TB, change func(*config.StoreOptions, *httpapi.Options)) *api {
	t.Helper()
	a := &api{t: t, fake: newFakeReplicator(t), log: &bytes.Buffer{}}
	storeOptions := config.StoreOptions{}
	options := httpapi.Options{
		Cluster: fakeStatus{}, Hosts: []string{"cfg.prod.svc.*"}, Identity: a.newIdentity(identity.Options{}),
		Logger: slog.New(slog.NewTextHandler(&lockedWriter{to: a.log}, &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
	if change != nil {
		change(&storeOptions, &options)
	}
	var err error
	if a.store, err = config.NewStore(a.fake.state, a.fake, storeOptions); err != nil {
		t.Fatal(err)
	}
	options.Store = a.store
	if a.handler, err = httpapi.New(options); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = a.store.Run(ctx) })
	t.Cleanup(func() { stop(); running.Wait() })
	return a
}

type lockedWriter struct {
	mu sync.Mutex
	to io.Writer
}

func (w *lockedWriter) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.to.Write(b)
}

// shortTimeout is a timeout that a test waits for. A busy machine can pause a test for
// 100 ms, so a shorter one would also cut off the steps that must succeed.
const shortTimeout = 500 * time.Millisecond

// serve runs the API on a real port and returns its address, as a URL.
func (a *api) serve() string { return a.serveWithin(time.Minute) }

// serveWithin is serve with another limit on the time to send a request.
func (a *api) serveWithin(readTimeout time.Duration) string {
	a.t.Helper()
	server := httptest.NewUnstartedServer(a.handler)
	server.Config = httpserver.New(a.handler, nil)
	server.Config.ReadTimeout = readTimeout
	server.Listener = httpserver.NewConnections(httpserver.DefaultMaxConnections).Listen(server.Config, server.Listener)
	server.Start()
	closeAtEnd(a.t, server)
	return server.URL
}

// closeAtEnd closes a server that listens through httpserver.Connections. Detached connections
// return through a second accept loop, and httptest can panic if that accepts during its Close.
func closeAtEnd(t testing.TB, server *httptest.Server) {
	t.Cleanup(func() {
		_ = server.Config.Shutdown(t.Context()) // The context has ended, so it waits only for the accept loops.
		server.Close()
	})
}

// put writes a key directly to the store, and returns its revision.
func (a *api) put(key, value string) uint64 {
	a.t.Helper()
	result, err := a.store.Put(context.Background(), config.Put{
		Namespace: "pay", Key: key, Value: []byte(value), MediaType: "text/plain",
	})
	if err != nil {
		a.t.Fatalf("Put(pay/%s): %v", key, err)
	}
	return result.Revision
}

// request is one request of a test.
type request struct {
	method string
	// target is path and query.
	target string
	// header holds "Name: value" lines.
	header []string
	body   string
}

// describe returns the request in one line, for the message of a failed test. It shortens long parts.
func (q request) describe() string {
	if q.method == "" {
		return "the reply"
	}
	text := q.method + " " + shorten(q.target)
	for _, line := range q.header {
		text += " [" + shorten(line) + "]"
	}
	if q.body != "" {
		text += fmt.Sprintf(" with body %#q", shorten(q.body))
	}
	return text
}

// shorten returns the start and the length of a long text.
func shorten(text string) string {
	const limit = 200
	if len(text) <= limit {
		return text
	}
	return fmt.Sprintf("%s... (%d bytes)", text[:limit], len(text))
}

// reply is a recorded response.
type reply struct {
	// request caused the response. It is zero if the test wrote the request's bytes itself.
	request request
	status  int
	header  http.Header
	body    string
}

// content returns everything that the server sent.
func (r reply) content() string { return fmt.Sprintln(r.status, r.header, r.body) }

// problem returns the reply's body as a problem.
func (r reply) problem(t testing.TB) (p problemBody) {
	t.Helper()
	if got := r.header.Get("Content-Type"); got != "application/problem+json" {
		t.Fatalf("%s: status %d with content type %q, want a problem; body %.300q",
			r.request.describe(), r.status, got, r.body)
	}
	if err := json.Unmarshal([]byte(r.body), &p); err != nil {
		t.Fatalf("%s: body %q, want a problem: %v", r.request.describe(), r.body, err)
	}
	return p
}

type problemBody struct {
	Type, Title, Detail, Code, Outcome, CurrentETag, RequestID string
	Status                                                     int
	Retryable                                                  bool
	Revision                                                   uint64
}

// send sends a request to the server at base, and validates the request and response against openapi.json.
func send(t testing.TB, base string, q request) reply {
	t.Helper()
	got, err := trySend(context.Background(), base, q)
	if err != nil {
		t.Fatalf("%s: %v", q.describe(), err)
	}
	sharedContract(t).check(t, q, got)
	return got
}

func trySend(ctx context.Context, base string, q request) (reply, error) {
	r, err := http.NewRequestWithContext(ctx, q.method, base+q.target, strings.NewReader(q.body))
	if err != nil {
		return reply{}, err
	}
	setHeader(r, q.header)
	transport := &http.Transport{DisableKeepAlives: true, DisableCompression: true}
	response, err := transport.RoundTrip(r)
	if err != nil {
		return reply{}, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return reply{request: q, status: response.StatusCode, header: response.Header, body: string(body)}, err
}

func setHeader(r *http.Request, lines []string) {
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		if name == "Host" {
			r.Host = value
			continue
		}
		r.Header.Add(name, value)
	}
}

// do handles a request without a network, so that a test can own the clock.
func (a *api) do(q request) reply {
	r := httptest.NewRequest(q.method, q.target, strings.NewReader(q.body))
	r.Host = "localhost"
	setHeader(r, q.header)
	w := httptest.NewRecorder()
	a.handler.ServeHTTP(w, r)
	return reply{request: q, status: w.Code, header: w.Header(), body: w.Body.String()}
}

// wantHeader compares headers; an empty value means that there is none.
func (r reply) wantHeader(t testing.TB, want map[string]string) {
	t.Helper()
	for _, name := range slices.Sorted(maps.Keys(want)) {
		if got := strings.Join(r.header.Values(name), "|"); got != want[name] {
			t.Errorf("%s: status %d, header %s = %q, want %q", r.request.describe(), r.status, name, got, want[name])
		}
	}
}

// want compares status and, unless it is "-", the body.
func (r reply) want(t testing.TB, status int, body string) {
	t.Helper()
	if r.status != status {
		t.Errorf("%s: status %d, want %d; body %#.600q", r.request.describe(), r.status, status, r.body)
	} else if body != "-" && r.body != body {
		t.Errorf("%s: body (-want +got):\n%.4000s", r.request.describe(), cmp.Diff(body, r.body))
	}
}

// wantProblem compares status and code of an error.
func (r reply) wantProblem(t testing.TB, status int, code string) {
	t.Helper()
	if r.status < 400 {
		t.Fatalf("%s: status %d, want %d %s; body %#.300q", r.request.describe(), r.status, status, code, r.body)
	}
	if p := r.problem(t); r.status != status || p.Status != status || p.Code != code {
		t.Errorf("%s: status %d %s, want %d %s; problem %+v", r.request.describe(), r.status, p.Code, status, code, p)
	}
}

// quoted returns the ETag of a revision.
func quoted(revision uint64) string { return fmt.Sprintf("%q", fmt.Sprint(revision)) }

// manualClock is a clock that a test moves.
type manualClock struct {
	mu  sync.Mutex
	now time.Time
}

func (c *manualClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *manualClock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
}

var errBroken = errors.New("broken for the test")
