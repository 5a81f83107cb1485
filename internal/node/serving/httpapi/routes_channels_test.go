package httpapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

const (
	liveRender = "/v1/render/pay?prefix=app/&channel=live"
	startKeys  = `{"action":"start"}`
)

// rollingOut has the channel live on app/, with a=1 stable and a=2 as its candidate.
func rollingOut(t *testing.T) *api {
	a := newAPI(t, nil)
	a.do(jsonPut(liveChannel, `{"prefix":"app/"}`))
	a.do(getOf(liveRender)).wantProblem(t, 404, "no_release")
	for _, value := range []string{"1", "2"} {
		a.put("app/a", value)
		a.do(jsonPost(liveRollout, startKeys))
	}
	return a
}

// giveCandidate does the leader's first step.
func (a *api) giveCandidate(reader string) {
	next := *a.store.Current().Channel("pay", "live")
	next.Rollout.Step, next.Rollout.First, next.Rollout.Expected = 1, reader, 1
	if _, err := a.store.SetChannel(a.t.Context(),
		config.SetChannel{Namespace: "pay", Name: "live", IfRevision: next.Revision, Channel: &next}); err != nil {
		a.t.Error(err)
	}
}

func TestOnlySelectedReadersGetTheCandidate(t *testing.T) {
	a := rollingOut(t)
	table := a.keepReaders()
	a.giveCandidate("first")
	for reader, release := range map[string]string{
		"X-Plain: curl":          "live-r2",
		"Conclave-Reader: other": "live-r2",
		"Conclave-Reader: first": "live-r5; candidate",
	} {
		got := a.do(getOf(liveRender, reader))
		got.wantHeader(t, map[string]string{
			"Conclave-Release": release, "Conclave-Revision": fmt.Sprint(a.store.Revision()),
			"Vary": "Accept-Encoding, Conclave-Optional, Conclave-Reader, Conclave-Reader-Facts",
		})
		if strings.Contains(got.body, "2") != strings.Contains(release, "candidate") {
			t.Errorf("%s got %s from %s, want the value 2 from the candidate and from no other release",
				reader, got.body, release)
		}
	}
	tag := a.do(getOf(liveRender, "Conclave-Reader: first")).header.Get("ETag")
	a.do(getOf(liveRender, "Conclave-Reader: first; state=rejected", "If-None-Match: "+tag))
	rows := table.Channel("pay", "live").Rows
	if row := rows[len(rows)-1]; row.Failed != 7 || row.Rollout != 7 || row.Revision != 5 {
		t.Errorf("row after the rejection = %+v, want Failed 7, Rollout 7 and Revision 5", row)
	}
	a.do(getOf(liveRender+"&overlay=other/")).wantProblem(t, 404, "no_channel")
	a.do(getOf("/v1/render/pay?channel=live")).wantProblem(t, 404, "no_channel")
}

func TestChannelWaits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := rollingOut(t)
		poll := func(reader string) <-chan reply {
			done, tag := make(chan reply, 1), a.do(getOf(liveRender, reader)).header.Get("ETag")
			go func() { done <- a.do(getOf(liveRender+"&wait=10m", reader, "If-None-Match: "+tag)) }()
			synctest.Wait()
			return done
		}
		want := func(done <-chan reply, status int, release string) {
			t.Helper()
			if synctest.Wait(); len(done) == 0 {
				t.Fatalf("the poll still waits, want it answered with %s", release)
			}
			if got := <-done; got.status != status || got.header.Get("Conclave-Release") != release {
				t.Errorf("got %d from %q, want %d from %q", got.status, got.header.Get("Conclave-Release"), status, release)
			}
		}
		plain, first := poll("X-Plain: curl"), poll("Conclave-Reader: first")
		a.put("app/a", "3")
		a.giveCandidate("first")
		want(first, 200, "live-r5; candidate")
		first = poll("Conclave-Reader: first")
		a.do(jsonPost(liveRollout, `{"action":"promote"}`))
		want(first, 304, "live-r5")
		want(plain, 200, "live-r5")

		first = poll("Conclave-Reader: first")
		a.do(jsonPut(liveChannel, `{"prefix":"app/","silenceMillis":5000}`))
		want(first, 304, "live-r5")
		first = poll("Conclave-Reader: first")
		time.Sleep(2 * time.Second)
		want(first, 304, "live-r5")
	})
}

func TestAReaderWithFactsGetsAdvice(t *testing.T) {
	a := rollingOut(t)
	a.keepReaders()
	a.giveCandidate("first")
	const reader, policy = "Conclave-Reader: first", "level=9; bake-ms=300000; timeout-ms=300000; silence-ms=75000; tolerance=1; rollout=7"
	a.do(getOf(liveRender, reader)).wantHeader(t, map[string]string{"Conclave-Channel": ""})
	a.do(getOf(liveRender, reader, "Conclave-Reader-Facts: kind=agent; stable=failed")).wantHeader(t,
		map[string]string{"Conclave-Channel": policy + "; rescue"})
	if got := a.do(getOf("/v1/readers/pay?channel=live")).
		body; !strings.Contains(got, `"failsOnStable":true,"kind":"agent"`) ||
		!strings.Contains(got, `"documents":[{"name":"app/","readers":1,"working":0,"failing":1}]`) {
		t.Errorf("readers = %s, want an agent that fails on stable, and one failing reader of app/", got)
	}
	a.do(getOf(liveRender, "Conclave-Reader-Facts: kind=agent")).wantProblem(t, 400, "malformed")
	a.do(getOf(liveRender, reader, "Conclave-Reader-Facts: kind=agent; exit=1")).wantProblem(t, 400, "malformed")
}

func TestADocumentThatEqualsTheStableOneIsNoCandidate(t *testing.T) {
	a := rollingOut(t)
	a.giveCandidate("first")
	render := getOf("/v1/render/pay?channel=live&prefix=app/unchanged/", "Conclave-Reader: first", anyOptional)
	a.do(render).wantHeader(t, map[string]string{"Conclave-Release": "live-r2"})
}

func TestOnlyAStartWithoutStepsEndsAHold(t *testing.T) {
	a := rollingOut(t)
	a.do(jsonPost(liveRollout, `{"action":"hold","reason":"a restore"}`))
	a.do(jsonPut(liveChannel, `{"prefix":"app/","bakeMillis":1}`))
	a.do(getOf(liveRender)).wantProblem(t, 503, "channel_held")
	if c := a.store.Current().Channel("pay", "live"); c.Rollout.State != config.RolloutWithdrawn ||
		c.Stable.Name != "live-r2" {
		t.Errorf("the held channel = %+v, want a withdrawn rollout and stable live-r2", c)
	}
	a.do(jsonPost(liveRollout, `{"action":"start","release":"live-r2","now":true}`))
	a.do(getOf(liveRender)).wantHeader(t, map[string]string{"Conclave-Release": "live-r2"})
}

func TestStartReusesAndPrunesReleases(t *testing.T) {
	a := rollingOut(t)
	before := a.store.Revision()
	a.do(jsonPost(liveRollout, startKeys))
	if a.do(jsonPut(liveChannel, `{"prefix":"app/"}`)); a.store.Revision() != before {
		t.Errorf("revision after a repeated start and policy = %d, want still %d", a.store.Revision(), before)
	}
	a.do(jsonPut("/v1/releases/pay/live-r1", `{"prefix":"app/"}`)) // It only looks generated.
	want := []string{"live-r2", "live-r1"}
	for i := range 8 {
		revision := a.put("app/a", fmt.Sprint("try ", i))
		if a.do(jsonPost(liveRollout, startKeys)); i >= 3 {
			want = append(want, fmt.Sprint("live-r", revision))
		}
	}
	var got []string
	for _, r := range a.store.Current().Releases("pay") {
		got = append(got, r.Name)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the releases are %v, want %v", got, want)
	}
	a.put("app/a", "1")
	a.do(jsonPost(liveRollout, startKeys))
	if c := a.store.Current().Channel("pay", "live"); c.Rollout.State != config.RolloutCompleted ||
		c.Stable.Name != "live-r2" || c.StableSince != 4 {
		t.Errorf("channel after starting the stable values = %+v, want a completed rollout, and live-r2 stable since 4",
			c)
	}
}

func TestChannelNeedsPermissionsOnItsPrefix(t *testing.T) {
	a := rollingOut(t)
	a.protect(access.Enforced)
	attempts := func(query string) []request {
		list := []request{
			getOf(liveChannel + query), getOf(withQuery("/v1/render/pay?channel=live", query)), deleteOf(liveChannel + query),
			jsonPost(liveRollout+query, `{"action":"pass","rollout":8,"step":1,"check":"c"}`),
		}
		for _, action := range []string{"start", "promote", "withdraw", "undo"} {
			list = append(list, jsonPost(liveRollout+query, `{"action":"`+action+`"}`))
		}
		return list
	}
	for _, granted := range []string{"web/", "app/sub/"} {
		a.grant(granted, access.Read, access.Write)
		before := a.store.Revision()
		for _, q := range slices.Concat(attempts("?prefix="), attempts("?prefix=app/"),
			[]request{jsonPut(liveChannel, `{"prefix":"app/"}`)}) {
			a.do(as(appToken, q)).wantProblem(t, 403, "forbidden")
		}
		for _, q := range attempts("?prefix=" + granted) {
			if got := a.do(as(appToken, q)); !strings.Contains(q.target, "render") || granted == "web/" {
				got.wantProblem(t, 404, "no_channel")
			}
		}
		a.do(as(appToken, jsonPut(liveChannel, `{"prefix":"`+granted+`"}`))).wantProblem(t, 409, "channel_state")
		if list := a.do(as(appToken, getOf("/v1/channels/pay?prefix="+granted))); strings.Contains(list.body, "live") ||
			a.store.Revision() != before {
			t.Errorf("permissions on %s list %s, and made %d revisions; want no channel and no revision",
				granted, list.body, a.store.Revision()-before)
		}
	}
	a.grant("app/", access.Read)
	a.do(as(appToken, jsonPost(liveRollout+"?prefix=app/", `{"action":"promote"}`))).wantProblem(t, 403, "forbidden")
	a.grant("app/", access.Read, access.Write)
	a.do(as(adminToken, jsonPut("/v1/releases/pay/wide", "{}")))
	a.do(as(appToken, jsonPost(liveRollout+"?prefix=app/", `{"action":"start","release":"wide"}`))).wantProblem(t,
		404, "no_release")
	a.do(as(appToken, jsonPost(liveRollout+"?prefix=app/", `{"action":"promote"}`))).wantServed(t)
}

func TestAnUndoAfterAWithdrawalNeedsACondition(t *testing.T) {
	for _, conditional := range []func(*config.Channel) request{
		func(c *config.Channel) request {
			return jsonPost(liveRollout, fmt.Sprintf(`{"action":"undo","rollout":%d}`, c.Rollout.Start))
		},
		func(c *config.Channel) request {
			return jsonPost(liveRollout, `{"action":"undo"}`, fmt.Sprintf(`If-Match: "%d"`, c.Revision))
		},
	} {
		a := rollingOut(t)
		a.do(jsonPost(liveRollout, `{"action":"promote"}`))
		a.put("app/a", "bad")
		a.do(jsonPost(liveRollout, startKeys))
		a.do(jsonPost(liveRollout, `{"action":"withdraw"}`))
		a.do(jsonPost(liveRollout, `{"action":"undo"}`)).wantProblem(t, 409, "channel_state")
		before := a.store.Current().Channel("pay", "live")
		if got := a.do(conditional(before)); got.status != 200 ||
			a.store.Current().Channel("pay", "live").Stable != before.Previous {
			t.Errorf("status %d, stable %+v; want 200 and %+v; body %s",
				got.status, a.store.Current().Channel("pay", "live").Stable, before.Previous, got.body)
		}
	}
}
