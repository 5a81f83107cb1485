package httpapi_test

import (
	"context"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/conclave-dev/conclave/internal/node/member/staleness"
	"github.com/conclave-dev/conclave/internal/node/serving/forward"
	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// onePeer is a forward.Monitor that knows one current peer, unless gone is set.
type onePeer struct{ gone atomic.Bool }

func (*onePeer) IsCurrent() bool { return false }
func (*onePeer) RequestProbe()   {}

func (m *onePeer) CurrentPeers() []staleness.Peer {
	if m.gone.Load() {
		return nil
	}
	return []staleness.Peer{{ID: 2, Name: "node-2", Current: true}}
}

// pair is a member and the peer to which it forwards. Both start with pay/a=1.
type pair struct {
	member, peer *api
	monitor      onePeer
}

func newPair(t *testing.T) *pair {
	p := &pair{peer: newAPI(t, nil)}
	server := &forward.Server{
		Handle: p.peer.handler.ServeForwarded, CheckSender: func(uint64) error { return nil }, Logger: p.peer.handler.Logger,
	}
	send := func(ctx context.Context, _ uint64, request []byte) ([]byte, error) {
		return server.Serve(ctx, 1, request), nil
	}
	p.member = newAPI(t, func(_ *config.StoreOptions, o *httpapi.Options) {
		o.Forwarder = &forward.Client{Monitor: &p.monitor, Send: send}
	})
	p.member.put("a", "1")
	p.peer.put("a", "1")
	p.member.do(getOf("/v1/kv/pay/a")).want(t, 200, "1")
	return p
}

// withPair runs a test on a simulated clock.
func withPair(t *testing.T, test func(*testing.T, *pair)) {
	bubble.Test(t, func(t *testing.T) {
		test(t, newPair(t))
		time.Sleep(time.Minute) // Abandoned barriers run into their timeout.
	})
}

// cutOff blocks the member's barriers, and sets its phase.
func (p *pair) cutOff(phase staleness.Phase) {
	p.member.fake.set(func(f *fakeReplicator) { f.cutOff = true })
	p.member.handler.Staleness.Set(phase)
}

// timed sends a request to the member, and checks its duration on the simulated clock.
func (p *pair) timed(t *testing.T, q request, want time.Duration) reply {
	t.Helper()
	began := time.Now()
	got := p.member.do(q)
	if took := time.Since(began); took < want || took > want+20*time.Millisecond {
		t.Errorf("%s took %v, want %v", q.target, took, want)
	}
	return got
}

func TestForwardEqualsDirectRead(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.cutOff(staleness.Current)
		p.peer.put("a", "2")
		p.peer.put("é ?%", strings.Repeat("x", 5000))
		for _, q := range []request{
			getOf("/v1/kv/pay/a"),
			getOf("/v1/kv/pay/%C3%A9%20%3F%25?consistency=linear"),
			getOf("/v1/kv/pay/a", `If-None-Match: "2"`),
			getOf("/v1/kv/pay/a", `If-Match: "2"`),
			getOf("/v1/kv/pay/a", "Accept: application/vnd.conclave.entry+json"),
			getOf("/v1/kv/pay/a", "Cache-Control: stale-if-error=60"),
			getOf("/v1/keys/pay?values=1"),
			getOf("/v1/keys/pay?search=a"),
			getOf("/v1/keys/pay", "Accept: application/x-ndjson"),
			getOf("/v1/render/pay", "Accept-Encoding: gzip"),
		} {
			want := p.peer.do(q)
			want.header.Set("Conclave-Served-By", "node-2")
			want.header.Del("Content-Length")
			got := p.timed(t, q, 250*time.Millisecond)
			got.header.Del("Content-Length")
			if want.status >= 400 {
				t.Errorf("%s at the peer: status %d, want a success; body %s", q.describe(), want.status, want.body)
			}
			if diff := cmp.Diff(want, got, cmp.AllowUnexported(reply{}, request{})); diff != "" {
				t.Errorf("%s (-from the peer +through the member):\n%.4000s", q.describe(), diff)
			}
		}
		p.member.do(getOf("/v1/kv/pay/absent")).wantProblem(t, 404, "key_not_found")
		p.member.do(getOf("/v1/kv/pay/a", `If-Match: "1"`)).wantProblem(t, 412, "revision_mismatch")
		head := p.member.do(request{method: "HEAD", target: "/v1/kv/pay/a"})
		head.want(t, 200, "")
		head.wantHeader(t, map[string]string{"Content-Length": "1", "Etag": `"2"`})
	})
}

func TestForwardAtOnceWhenStale(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.cutOff(staleness.Stale)
		p.peer.put("a", "2")
		got := p.timed(t, getOf("/v1/kv/pay/a"), 0)
		got.want(t, 200, "2")
		got.wantHeader(t, map[string]string{"Connection": "close"})
		p.timed(t, getOf("/v1/kv/pay/a?consistency=local"), 0).want(t, 200, "1")
	})
}

func TestForwardFailureWaitsForBarrier(t *testing.T) {
	for name, fault := range map[string]func(*pair){
		"no current peer":     func(p *pair) { p.monitor.gone.Store(true) },
		"peer without leader": func(p *pair) { p.peer.fake.set(func(f *fakeReplicator) { f.barrier = config.ErrNoLeader }) },
		"response too large": func(p *pair) {
			p.peer.put("b", strings.Repeat("b", forward.MaxResponseBytes/2))
			p.peer.put("c", strings.Repeat("c", forward.MaxResponseBytes/2))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withPair(t, func(t *testing.T, p *pair) {
				p.cutOff(staleness.Stale)
				fault(p)
				got := p.timed(t, getOf("/v1/keys/pay?values=1", "Accept: application/x-ndjson"), 5*time.Second)
				got.wantProblem(t, 504, "not_caught_up")
				got.wantHeader(t, map[string]string{"Connection": "close"})
			})
		})
	}
}

func TestForwardAppliesPeerRules(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.member.protect(access.Enforced, access.Read)
		p.peer.protect(access.Enforced)
		p.cutOff(staleness.Stale)
		p.member.app(getOf("/v1/kv/pay/a")).wantProblem(t, 403, "forbidden")

		p.member.protect(access.Enforced)
		p.peer.protect(access.Enforced, access.Read)
		p.member.app(getOf("/v1/kv/pay/a")).want(t, 200, "1")
		p.member.do(getOf("/v1/kv/pay/a")).wantProblem(t, 401, "unauthenticated")

		if got := p.member.handler.Decisions(); got.Allowed+got.Refused != 0 {
			t.Errorf("the member's decisions = %+v, want none", got)
		}
		if got := p.peer.handler.Decisions(); got.Allowed != 1 || got.Refused != 2 {
			t.Errorf("the peer's decisions = %+v, want 1 allowed and 2 refused", got)
		}
		// The member tries to catch up for a second, and then delays the 304 for another.
		p.timed(t, as(appToken, getOf("/v1/kv/pay/a?wait=1m", `If-None-Match: "1"`)), 2*time.Second).want(t, 304, "")
	})
}

func TestServeForwardedRefusesOtherRequests(t *testing.T) {
	a := newAPI(t, nil)
	for _, line := range []string{"DELETE /v1/kv/pay/a", "GET /v1/watch/pay", "GET /v1/kv/pay/a?consistency=local", ""} {
		request := &forward.Request{Head: []byte(line + " HTTP/1.1\r\n\r\n")}
		if err := a.handler.ServeForwarded(t.Context(), httptest.NewRecorder(), request); err == nil {
			t.Errorf("ServeForwarded(%q) = nil, want an error", line)
		}
	}
}
