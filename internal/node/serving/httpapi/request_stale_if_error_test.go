package httpapi_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/staleness"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

const staleIfError = "Cache-Control: stale-if-error=3600"

func TestStaleIfErrorWithoutQuorum(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		const header = "Cache-Control: no-cache, Stale-If-Error=60"
		current := p.member.do(getOf("/v1/kv/pay/a", header))
		current.wantHeader(t, map[string]string{"Conclave-Consistency": "linear", "Age": ""})
		p.monitor.gone.Store(true)
		p.cutOff(staleness.QuorumLost)
		for i, target := range []string{"/v1/kv/pay/a", "/v1/keys/pay", "/v1/render/pay?consistency=linear"} {
			got := p.timed(t, getOf(target, header), time.Second)
			got.want(t, 200, "-")
			age := []string{"1010", "2020", "3030"}[i]
			got.wantHeader(t, map[string]string{
				"Conclave-Consistency":  "local",
				"Conclave-Staleness-Ms": age,
				"Age":                   strconv.Itoa(i + 2),
			})
		}
		p.member.do(getOf("/v1/kv/pay/a?wait=1m", `If-None-Match: "1"`, header)).wantProblem(t, 504, "not_caught_up")
		time.Sleep(time.Minute)
		tooOld := p.timed(t, getOf("/v1/kv/pay/a", header), 5*time.Second)
		tooOld.wantProblem(t, 504, "not_caught_up")
		tooOld.wantText(t, "stale-if-error allows 1m0s, but this member was last current 1m9")
		p.member.do(getOf("/v1/kv/pay/a", "Cache-Control: stale-if-error=99999999999999999999")).want(t, 200, "1")
		p.member.do(getOf("/v1/kv/pay/a", "Cache-Control: stale-if-error=1h")).wantProblem(t, 400, "malformed")
	})
}

func TestStaleIfErrorNeedsKnownAge(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		a.fake.set(func(f *fakeReplicator) { f.cutOff = true })
		a.do(getOf("/v1/kv/pay/a", "Cache-Control: stale-if-error=60")).wantProblem(t, 504, "not_caught_up")
	})
}

func TestStaleIfErrorClosesConnectionLikeTheError(t *testing.T) {
	for phase, want := range map[staleness.Phase]string{
		staleness.Current:    "",
		staleness.Waiting:    "",
		staleness.Holding:    "",
		staleness.Stale:      "close",
		staleness.QuorumLost: "close",
	} {
		withPair(t, func(t *testing.T, p *pair) {
			p.monitor.gone.Store(true)
			p.cutOff(phase)
			failure := p.member.do(getOf("/v1/kv/pay/a"))
			failure.wantProblem(t, 504, "not_caught_up")
			fallback := p.member.do(getOf("/v1/kv/pay/a", staleIfError))
			fallback.want(t, 200, "1")
			if failure.header.Get("Connection") != want || fallback.header.Get("Connection") != want {
				t.Errorf("phase %d: Connection is %q after the error and %q after the fallback, want %q",
					phase, failure.header.Get("Connection"), fallback.header.Get("Connection"), want)
			}
		})
	}
}

func TestStaleIfErrorTakesNoClientBack(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.member.put("a", "2")
		renderTag := p.member.do(getOf("/v1/render/pay")).header.Get("Etag")
		p.monitor.gone.Store(true)
		p.cutOff(staleness.QuorumLost)
		for _, c := range []struct {
			name, target, header string
			status               int
		}{
			{name: "same value", target: "/v1/kv/pay/a", header: `If-None-Match: "2"`, status: 304},
			{name: "client is behind", target: "/v1/kv/pay/a", header: `If-None-Match: "1"`, status: 200},
			{name: "client is ahead", target: "/v1/kv/pay/a", header: `If-None-Match: "1", "9"`, status: 504},
			{name: "client saw a deletion", target: "/v1/kv/pay/a", header: `If-None-Match: "0"`, status: 504},
			{name: "client saw a new key", target: "/v1/kv/pay/new", header: `If-None-Match: "9"`, status: 504},
			{name: "absent key", target: "/v1/kv/pay/new", header: "Accept: */*", status: 404},
			{name: "same document", target: "/v1/render/pay", header: "If-None-Match: " + renderTag, status: 304},
			{name: "other document", target: "/v1/render/pay", header: `If-None-Match: "other"`, status: 504},
			{name: "newer If-Match", target: "/v1/kv/pay/a", header: `If-Match: "9"`, status: 504},
			{name: "newer revision", target: "/v1/kv/pay/a?revision=9", header: "Accept: */*", status: 504},
			{name: "newer release", target: "/v1/keys/pay?release=v9", header: "Accept: */*", status: 504},
			{name: "newer channel", target: "/v1/render/pay?channel=new", header: "Accept: */*", status: 504},
		} {
			got := p.member.do(getOf(c.target, c.header, staleIfError))
			if got.status != c.status {
				t.Errorf("%s: status = %d, want %d; body %s", c.name, got.status, c.status, got.body)
			}
			isFallback := c.status != 504
			if hasAge := got.header.Get("Age") != ""; hasAge != isFallback {
				t.Errorf("%s: Age = %q, want one: %t", c.name, got.header.Get("Age"), isFallback)
			}
			if !isFallback {
				got.wantText(t, "stale-if-error doesn't apply")
				got.wantHeader(t, map[string]string{"Etag": ""})
			}
		}
	})
}
