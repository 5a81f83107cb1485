package httpapi_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/staleness"
	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestStaleMemberWakesLongPolls(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		changed := p.member.poll("/v1/kv/pay/a?wait=50s", `If-None-Match: "1"`)
		unchanged := p.member.poll("/v1/kv/pay/b", `If-None-Match: "0"`, "Prefer: wait=50")
		bounded := p.member.poll("/v1/kv/pay/a?wait=50s&consistency=bounded&max-staleness=1ms", `If-None-Match: "1"`)
		local := p.member.poll("/v1/kv/pay/a?wait=50s&consistency=local", `If-None-Match: "1"`)
		session := p.member.poll("/v1/kv/pay/a?wait=50s&consistency=session&min-revision=1", `If-None-Match: "1"`)
		p.peer.put("a", "2")
		p.cutOff(staleness.Stale)
		time.Sleep(999 * time.Millisecond)
		if !changed.waiting() || !unchanged.waiting() {
			t.Errorf("after a second, waiting: %v (changed), %v (unchanged); want both waiting",
				changed.waiting(), unchanged.waiting())
		}
		(<-changed.answer).want(t, 200, "2")
		(<-unchanged.answer).want(t, 304, "")
		(<-bounded.answer).wantProblem(t, 503, "too_stale")
		if took := time.Since(changed.began); took > 7*time.Second {
			t.Errorf("the polls took %v, want at most 7s", took)
		}
		if !local.waiting() || !session.waiting() {
			t.Errorf("on a stale member, waiting: %v (local), %v (session); want both waiting",
				local.waiting(), session.waiting())
		}
		p.timed(t, getOf("/v1/kv/pay/a?wait=50s", `If-None-Match: "2"`), time.Second).want(t, 304, "")
		p.timed(t, getOf("/v1/kv/pay/a?wait=50s", `If-None-Match: "1"`), 0).want(t, 200, "2")
	})
}

// The member isn't stale yet, but its barrier is slow.
func TestCurrentMemberEndsForwardedPollEarly(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.peer.put("a", "2")
		p.cutOff(staleness.Current)
		// The client is ahead of the member, so the member's own value would take it back in time.
		p.timed(t, getOf("/v1/kv/pay/a?wait=50s", `If-None-Match: "2"`), time.Second).want(t, 304, "")
	})
}

func TestStaleMemberRelaysToDetachedPoll(t *testing.T) {
	p := newPair(t)
	p.member.reconfigure(func(o *httpapi.Options) { o.ReadTimeout = time.Second })
	p.peer.put("a", "2")
	p.cutOff(staleness.Stale)
	got := send(t, p.member.serve(), getOf("/v1/kv/pay/a?wait=50s", `If-None-Match: "1"`))
	got.want(t, 200, "2")
	got.wantHeader(t, map[string]string{"Conclave-Served-By": "node-2"})
	// This read isn't forwarded, so it outlasts the abandoned barrier.
	p.member.do(getOf("/v1/history/pay/a")).wantProblem(t, 504, "not_caught_up")
}

func TestStaleMemberClosesWokenPoll(t *testing.T) {
	p := newPair(t)
	base := p.member.serve()
	go func() {
		for p.member.handler.Load().Waiting == 0 && t.Context().Err() == nil {
			time.Sleep(time.Millisecond)
		}
		p.member.handler.Staleness.Set(staleness.Stale)
	}()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, base+"/v1/kv/pay/a?wait=50s", nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("If-None-Match", `"1"`)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusNotModified || !response.Close {
		t.Errorf("status %d, closes the connection: %t; want 304, true", response.StatusCode, response.Close)
	}
}

func TestStaleMemberEndsWatches(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		w := p.member.watch(t, getOf("/v1/watch/pay?from=1"))
		p.cutOff(staleness.Stale)
		p.member.put("a", "2")
		time.Sleep(2 * time.Second)
		w.want("change 2: a=2", "bookmark 2", "bye too_stale")
		p.member.watch(t, getOf("/v1/watch/pay?from=9")).want("bye too_stale")
	})
}

func TestRecoveredMemberKeepsWatches(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.cutOff(staleness.Stale)
		w := p.member.watch(t, getOf("/v1/watch/pay?from=1"))
		p.member.handler.Staleness.Set(staleness.Current)
		time.Sleep(time.Hour)
		if w.over() {
			t.Error("the watch ended after the member recovered, want it open")
		}
	})
}

func TestStaleMemberPacesWatchesAndPolls(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		var hasLeft []func() bool
		for range 150 {
			watch := p.member.watch(t, getOf("/v1/watch/pay?from=1"))
			poll := p.member.poll("/v1/kv/pay/a?wait=50s", `If-None-Match: "1"`)
			hasLeft = append(hasLeft, watch.over, func() bool { return !poll.waiting() })
		}
		wantLeft := func(when string, want int) {
			t.Helper()
			synctest.Wait()
			got := 0
			for _, left := range hasLeft {
				if left() {
					got++
				}
			}
			// A poll needs a few milliseconds for its forwarded read.
			if got < want-5 || got > want+5 {
				t.Errorf("%s: %d of 300 clients have left, want about %d", when, got, want)
			}
		}
		for _, phase := range []staleness.Phase{staleness.Waiting, staleness.Holding} {
			p.cutOff(phase)
			time.Sleep(5 * time.Second)
			wantLeft("before the member sends clients away", 0)
		}
		p.cutOff(staleness.Stale)
		time.Sleep(time.Second)
		wantLeft("after 1 s", 100)
		p.cutOff(staleness.Holding)
		time.Sleep(5 * time.Second)
		wantLeft("during a hold", 100)
		p.cutOff(staleness.Stale)
		time.Sleep(time.Second)
		wantLeft("1 s after the hold", 200)
		p.cutOff(staleness.QuorumLost)
		time.Sleep(1100 * time.Millisecond)
		wantLeft("after the last turn", 300)
	})
}

func TestHoldingMemberKeepsConnections(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.monitor.gone.Store(true)
		p.member.handler.Staleness.Set(staleness.Holding)
		p.member.fake.set(func(f *fakeReplicator) { f.barrier = config.ErrNoLeader })
		got := p.member.do(getOf("/v1/kv/pay/a"))
		got.wantProblem(t, 503, "no_leader")
		got.wantHeader(t, map[string]string{"Connection": ""})
	})
}

func TestLostQuorumKeepsWatchesOpen(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.cutOff(staleness.QuorumLost)
		w := p.member.watch(t, getOf("/v1/watch/pay?from=1"))
		time.Sleep(29 * time.Second)
		events := w.events()
		last := events[len(events)-1]
		if w.over() || last.StalenessMillis == nil || *last.StalenessMillis < 19_000 {
			t.Errorf("last event after 29s = %s, want a bookmark with a staleness of at least 19s", last.data)
		}
		time.Sleep(31 * time.Second)
		events = w.events()
		if got := events[len(events)-1].String(); got != "bye too_stale" {
			t.Errorf("last event after 60s = %s, want bye too_stale", got)
		}
	})
}

func TestStartingMemberKeepsEventSourceAlive(t *testing.T) {
	a := newAPI(t, func(o *config.StoreOptions, _ *httpapi.Options) {
		o.Ready = func() error { return config.ErrNotReady }
	})
	base := a.serve()
	got := send(t, base, getOf("/v1/watch/pay", "Last-Event-ID: 0"))
	if got.status != 200 || !strings.Contains(got.body, "event: bye\ndata: {\"reason\":\"not_ready\"") {
		t.Errorf("got %d %q, want 200 and bye with not_ready", got.status, got.body)
	}
	send(t, base, getOf("/v1/watch/pay?from=0", "Conclave-Cursor-Time: 0")).wantProblem(t, 503, "not_ready")
}

func TestStaleMemberRefusesWritesOnlyWithCurrentPeer(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		put := request{method: "PUT", target: "/v1/kv/pay/a", body: "2"}
		p.member.handler.Staleness.Set(staleness.Stale)
		p.member.do(put).wantProblem(t, 503, "too_stale")
		if got := p.member.store.Revision(); got != 1 {
			t.Errorf("revision = %d, want 1", got)
		}
		p.monitor.gone.Store(true)
		p.member.do(put).want(t, 200, "")
	})
}

func TestHoldingMemberTakesWrites(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		put := request{method: "PUT", target: "/v1/kv/pay/a", body: "2"}
		p.member.handler.Staleness.Set(staleness.Waiting)
		p.member.do(put).wantProblem(t, 503, "too_stale")
		p.member.handler.Staleness.Set(staleness.Holding)
		p.member.do(put).want(t, 200, "")
	})
}

func TestStaleMemberDenialIsRetryable(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.member.protect(access.Enforced)
		for _, phase := range []staleness.Phase{staleness.Waiting, staleness.Holding, staleness.Stale} {
			p.cutOff(phase)
			for _, target := range []string{"/v1/watch/pay", "/v1/history/pay/a", "/v1/kv/pay/a?consistency=local"} {
				p.member.app(getOf(target)).wantProblem(t, 503, "too_stale")
			}
			p.member.app(getOf("/v1/kv/pay/a")).want(t, 200, "1") // The peer's rules allow it.
		}
		p.monitor.gone.Store(true)
		p.member.app(getOf("/v1/watch/pay")).wantProblem(t, 403, "forbidden")
	})
}

func TestLongPollsLeaveRoomInForwardingQueue(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.monitor.gone.Store(true)
		p.cutOff(staleness.Stale)
		for range 1100 {
			p.member.poll("/v1/kv/pay/a?wait=50s", `If-None-Match: "1"`)
		}
		time.Sleep(1050 * time.Millisecond) // Queued reads look for a peer every 100 ms.
		p.monitor.gone.Store(false)
		p.timed(t, getOf("/v1/kv/pay/a"), 0).want(t, 200, "1")
	})
}
