package httpapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

func allChannelsCases() []statusCase {
	list := []statusCase{failure("all channels", nil, getOf("/v1/channels"), 200, "", "rejected", false)}
	for query, code := range map[string]string{
		"namespace=P": "invalid_namespace",
		"channel=a!":  "invalid_channel",
		"prefix=/":    "invalid_prefix",
		"limit=1001":  "invalid_limit",
		"cursor=pay":  "invalid_cursor",
	} {
		list = append(list, failure("all channels, "+query, nil, getOf("/v1/channels?"+query), 400, code, "rejected", false))
	}
	return afterChannel(list)
}

type summaryPage struct {
	Channels []store.ChannelSummary
	Next     string
}

func (e environments) summaries(who, query string) (page summaryPage) {
	e.t.Helper()
	if err := json.Unmarshal([]byte(e.ok(who, getOf("/v1/channels?"+query)).body), &page); err != nil {
		e.t.Fatal(err)
	}
	return page
}

// report sends the verdict of a reader of an environment.
func (e environments) report(environment, name, verdict string) {
	render := fmt.Sprintf("/v1/render/pay?prefix=base/&overlay=%s/&channel=%[1]s", environment)
	tag := e.ok("admin", getOf(render)).header.Get("ETag")
	e.by("admin", getOf(render, "Conclave-Reader: "+name+"; "+verdict, "If-None-Match: "+tag)).want(e.t, 304, "")
}

// unreachableLeader fails every query.
type unreachableLeader struct{ localReaders }

func (unreachableLeader) List(context.Context, readertable.Query) (readertable.Page, error) {
	return readertable.Page{}, errBroken
}

func TestAllChannelsPagesWhatTheCallerMaySee(t *testing.T) {
	e := newEnvironments(t)
	e.ok("admin", jsonPut("/v1/channels/pay-eu/live", "{}"))
	e.ok("admin", jsonPut("/v1/channels/mail/staging", `{"prefix":"staging/"}`))
	for _, c := range []struct{ who, query, want string }{
		{"admin", "", "mail/staging pay/prod pay/staging pay-eu/live"},
		{"admin", "namespace=pay", "pay/prod pay/staging"},
		{"admin", "channel=staging", "mail/staging pay/staging"},
		{"admin", "prefix=prod/", "pay/prod"},
		{developer, "", "mail/staging pay/staging"},
		{developer, "channel=prod", ""},
		{"outsider", "", ""},
	} {
		var got []string
		for cursor, more := "", true; more; more = cursor != "" {
			page := e.summaries(c.who, "limit=1&cursor="+cursor+"&"+c.query)
			for _, channel := range page.Channels {
				got = append(got, channel.Namespace+"/"+channel.Name)
			}
			cursor = page.Next
			if cursor != "" && !slices.Contains(got, cursor) {
				t.Errorf("%s, ?%s: got the cursor %q, want a channel that was listed", c.who, c.query, cursor)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s, ?%s: got %q, want %q", c.who, c.query, got, c.want)
		}
	}
	e.do(getOf("/v1/channels")).wantProblem(t, 401, "unauthenticated")
}

func TestAllChannelsCountsPendingKeys(t *testing.T) {
	e := newEnvironments(t)
	for _, step := range []struct {
		change        request
		prod, staging int
	}{
		{writeOf("other/k", "1"), 0, 0},
		{writeOf("base/new", "1"), 1, 1},
		{writeOf("other/k", "2"), 1, 1},
		{writeOf("staging/k", "1"), 1, 2},
		{rolloutOf("staging", `"start"`), 1, 0},
		{rolloutOf("staging", `"withdraw"`), 1, 2},
		{deleteOf("/v1/kv/pay/base/new"), 0, 1},
		{deleteOf("/v1/kv/pay/prod/k"), 1, 1},
		{rolloutOf("staging", `"start","now":true`), 1, 0},
	} {
		e.ok("admin", step.change)
		got := e.summaries("admin", "").Channels
		if got[0].PendingKeys != step.prod || got[1].PendingKeys != step.staging {
			t.Errorf("after %v: got %d and %d pending keys, want %d and %d", step.change, got[0].PendingKeys,
				got[1].PendingKeys, step.prod, step.staging)
		}
	}
	for i := range 101 {
		e.set(fmt.Sprint("base/", i), "1")
	}
	if got := e.summaries("admin", "").Channels[0].PendingKeys; got != 100 {
		t.Errorf("after 101 new keys: got %d pending keys, want the limit of 100", got)
	}
}

func TestAllChannelsCountsReaders(t *testing.T) {
	e := newEnvironments(t)
	e.report("staging", "s0", "state=accepted")
	e.report("prod", "gone", "state=leaving")
	e.report("prod", "works", "state=accepted")
	for _, name := range []string{"p3", "p1", "p2", "p0"} {
		e.report("prod", name, "state=rejected; reason=crash")
	}
	got := e.summaries("admin", "").Channels
	got[0].Readers.Incomplete, got[1].Readers.Incomplete = "", ""
	const want = "&{5 4 0 4  [{p0 crash 0} {p1 crash 0} {p2 crash 0}]} &{1 0 0 0  []}"
	if text := fmt.Sprint(got[0].Readers, got[1].Readers); text != want {
		t.Errorf("the readers of prod and staging: got %s, want %s", text, want)
	}
	e.reconfigure(func(o *httpapi.Options) { o.Readers = unreachableLeader{o.Readers.(localReaders)} })
	if got := e.summaries("admin", "").Channels[0].Readers; got != nil {
		t.Errorf("without a leader: got the readers %v, want them unknown", got)
	}
}

func TestAllChannelsMissesReadersOnlyOfOlderChannels(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		e := newEnvironments(t) // Its releases date from 1970.
		e.ok("admin", jsonPut("/v1/channels/pay/unused", `{"prefix":"unused/"}`))
		e.fake.set(func(f *fakeReplicator) { f.stamp.TimeMillis = uint64(time.Now().UnixMilli()) })
		e.ok("admin", jsonPut("/v1/kv/shop/k", "1"))
		e.ok("admin", jsonPut("/v1/channels/shop/new", "{}"))
		e.ok("admin", jsonPost("/v1/rollouts/shop/new", `{"action":"start"}`))
		check := func(when string, want ...string) {
			t.Helper()
			var got []string
			for _, channel := range e.summaries("admin", "").Channels {
				if channel.Readers.Incomplete != "" {
					got = append(got, channel.Name)
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s: readers of %q may be missing, want %q", when, got, want)
			}
		}
		check("after a first release under this leader", "prod", "staging")
		time.Sleep(time.Second)
		e.keepReaders()
		check("after an election", "prod", "staging", "new")
		time.Sleep(readertable.RefillTime)
		check("after all have reported")
	})
}

func TestReadersOmitsUnseenChannels(t *testing.T) {
	e := newEnvironments(t)
	e.report("staging", "staging-pod", "state=accepted")
	e.report("prod", "prod-pod", "state=rejected; reason=crash")
	e.ok("admin", getOf("/v1/render/pay?prefix=base/&channel=prod", "Conclave-Reader: prod-job"))
	e.ok("admin", getOf("/v1/render/pay?prefix=base/", "Conclave-Reader: direct"))
	e.ok("b", getOf("/v1/readers/pay?prefix=base/")).wantText(t, "prod-pod", "prod-job", "staging-pod", "direct")

	const shared = "/v1/readers/pay?prefix=base/"
	got := e.ok(developer, getOf(shared))
	got.wantText(t, "staging-pod", "direct", `"matching":2`, `"rejected":0`)
	ofProd := e.ok(developer, getOf(shared+"&channel=prod")).body
	if ofNone := e.ok(developer, getOf(shared+"&channel=none")).body; ofProd != ofNone {
		t.Errorf("the readers of prod: got %s, want those of a missing channel, %s", ofProd, ofNone)
	}
	if strings.Contains(got.body, "prod") {
		t.Errorf("GET %s: got %s, want nothing of prod", shared, got.body)
	}
}
