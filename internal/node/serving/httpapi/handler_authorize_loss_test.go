package httpapi_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/pkg/access"
)

// In these tests, a caller loses its permission after its request was admitted.

// slowReaders is a leader that calls beforeReply while a member waits for a list of readers.
type slowReaders struct {
	localReaders
	beforeReply func()
}

func (l slowReaders) List(ctx context.Context, q readertable.Query) (readertable.Page, error) {
	l.beforeReply()
	return l.localReaders.List(ctx, q)
}

func (a *api) duringReaderList(change func()) {
	a.reconfigure(func(o *httpapi.Options) { o.Readers = slowReaders{o.Readers.(localReaders), change} })
}

// afterNextView calls change once, when the next linearizable read has got its view of the store, but hasn't used
// it. The read's barrier reveals a new version of the rules, so the gate identifies the caller again at that point.
// Identifying reads the clock, which calls change.
func (a *api) afterNextView(change func()) {
	var passedBarrier, called atomic.Bool
	authenticator := a.newIdentity(identity.Options{Now: func() time.Time {
		if passedBarrier.Load() && called.CompareAndSwap(false, true) {
			change()
		}
		return time.Now()
	}})
	a.reconfigure(func(o *httpapi.Options) { o.Identity = authenticator })
	a.commitUnseen(func() { a.setAccess("unrelated", access.Document{Rules: appMay("", access.Read)}) })
	a.fake.set(func(f *fakeReplicator) { f.afterBarrier = func() { passedBarrier.Store(true) } })
}

// forEachLoss runs a test for each way of losing access. The store is rollingOut's, and lets token:app read and write.
func forEachLoss(t *testing.T, test func(*testing.T, *api, accessLoss)) {
	t.Helper()
	for _, loss := range accessLosses() {
		t.Run(loss.name, func(t *testing.T) {
			a := rollingOut(t)
			a.protect(loss.mode, access.Read, access.Write)
			test(t, a, loss)
		})
	}
}

// wantDenial checks the status, and that neither the body nor a header has the hidden text.
func (r reply) wantDenial(t testing.TB, status int, hidden string) {
	t.Helper()
	if r.status != status || strings.Contains(r.content(), hidden) {
		t.Errorf("%s: got %s, want status %d without %q", r.request.describe(), r.content(), status, hidden)
	}
}

func TestAccessLossHidesNewerCachedRender(t *testing.T) {
	forEachLoss(t, func(t *testing.T, a *api, loss accessLoss) {
		render := getOf("/v1/render/pay?prefix=app/")
		a.afterNextView(func() {
			loss.apply(a)
			a.put("app/a", "hunter2")
			a.do(as(adminToken, render)).wantText(t, "hunter2") // This fills the cache.
		})
		a.app(render).wantDenial(t, loss.status, "hunter2")
	})
}

func TestAccessLossHidesChannelRenderError(t *testing.T) {
	forEachLoss(t, func(t *testing.T, a *api, loss accessLoss) {
		a.put("app/twice.json", `{"hunter2": 1, "hunter2": 2}`)
		a.app(jsonPost(liveRollout, `{"action":"start","now":true}`)).want(t, 200, "-")
		render := getOf(liveRender + "&key=twice.json&format=yaml")
		a.app(render).wantText(t, "render_conflict", "hunter2")

		a.afterNextView(func() { loss.apply(a) })
		a.app(render).wantDenial(t, loss.status, "hunter2")
	})
}

func TestAccessLossHidesRolloutProgress(t *testing.T) {
	forEachLoss(t, func(t *testing.T, a *api, loss accessLoss) {
		leader := a.keepRollouts()
		leader.progress.Readers = []string{"checkout-pod"}
		a.app(getOf(liveChannel)).wantText(t, "checkout-pod")

		leader.beforeProgress = func() { loss.apply(a) }
		a.app(getOf(liveChannel)).wantDenial(t, loss.status, "checkout-pod")
	})
}

func TestAccessLossDropsCheckResult(t *testing.T) {
	forEachLoss(t, func(t *testing.T, a *api, loss accessLoss) {
		leader := a.keepRollouts()
		a.app(jsonPut(liveChannel, checkedPolicy)).want(t, 200, "-")
		a.giveCandidate("first")
		pass := checkResultOf("pass", a.liveRolloutID(), 1, "smoke")

		a.afterNextView(func() { loss.apply(a) })
		a.app(pass).want(t, loss.status, "-")
		if len(leader.results) != 0 {
			t.Errorf("the leader got the results %+v, want none", leader.results)
		}
	})
}

func TestAccessLossHidesReaders(t *testing.T) {
	forEachLoss(t, func(t *testing.T, a *api, loss accessLoss) {
		a.keepReaders()
		a.app(getOf(liveRender, "Conclave-Reader: checkout-pod")).want(t, 200, "-")
		a.app(getOf("/v1/readers/pay")).wantText(t, "checkout-pod")

		a.duringReaderList(func() { loss.apply(a) })
		a.app(getOf("/v1/readers/pay")).wantDenial(t, loss.status, "checkout-pod")
	})
}

func TestAccessLossRefusesAllChannels(t *testing.T) {
	e := newEnvironments(t)
	e.report("prod", "prod-pod", "state=rejected; reason=crash")
	e.ok("b", getOf("/v1/channels")).wantText(t, "prod-pod")

	e.duringReaderList(func() { e.editAccess(func(d *access.Document) { d.Tokens = []access.Token{} }) })
	e.by("b", getOf("/v1/channels")).wantDenial(t, 401, "prod")
}

func TestAccessLossHidesReadersOfOneChannel(t *testing.T) {
	e := newEnvironments(t)
	e.report("prod", "prod-pod", "state=rejected; reason=crash")
	e.report("staging", "staging-pod", "state=rejected; reason=crash")
	e.ok("b", getOf("/v1/channels")).wantText(t, "prod-pod", "staging-pod")

	e.duringReaderList(func() {
		e.editAccess(func(d *access.Document) {
			d.Rules = []access.Rule{
				{Who: []string{"token:b"}, May: []access.Right{access.Read}, Keys: []string{"base/", "staging/"}},
			}
		})
	})
	got := e.ok("b", getOf("/v1/channels"))
	if got.wantText(t, "staging-pod"); strings.Contains(got.body, "prod-pod") {
		t.Errorf("GET /v1/channels: got %s, want no reader of prod", got.body)
	}
}
