package httpapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
	sdk "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// events returns a caller's events, oldest first, as "kinds|author|reason|text".
func (r review) events(who, query string) string {
	var lines []string
	for _, row := range slices.Backward(decoded[sdk.ActivityPage](r.t.(*testing.T),
		r.ok(who, getOf("/v1/activity?events=1"+query))).Revisions) {
		if e := row.Event; e != nil {
			lines = append(lines, strings.Join([]string{strings.Join(e.Kinds, "+"), row.Author, row.Reason, e.Text}, "|"))
		}
	}
	return strings.Join(lines, "\n")
}

func TestTheFeedSaysWhoMovedARolloutAndWhy(t *testing.T) {
	r := newReview(t)
	for _, name := range []string{"one", "two", "three"} {
		r.ok("a", writeOf("app/k", name))
		r.ok("a", jsonPut("/v1/releases/pay/"+name, `{"prefix":"app/"}`))
	}
	start := func(name string) {
		r.ok("a", jsonPost(liveRollout, `{"action":"start","release":"`+name+`","reason":"try `+name+`"}`))
	}
	start("one")
	r.ok("viewer", r.approval())
	start("one") // Every reader has it, so this is no event.
	start("two")
	r.ok("b", jsonPost(liveRollout, `{"action":"withdraw","reason":"latency rose"}`))
	start("three")
	r.ok("c", r.approval())
	r.ok("a", actionOf("promote"))
	r.ok("b", jsonPost(liveRollout, `{"action":"undo"}`, "Conclave-Reason: errors%20rose"))
	r.ok("a", jsonPost(liveRollout, `{"action":"hold","reason":"restored"}`))
	want := `policy|admin||policy of channel live: created; steps 1,100%; bake 0s; added approvers group:pay
started+waiting|token:a|try one|channel live: release one began its rollout and waits for approval
approved+completed|token:viewer|it is the channel's first release|channel live: release one was approved and became stable
started+waiting|token:a|try two|channel live: release two began its rollout and waits for approval
withdrawn|token:b|latency rose|channel live: release two was withdrawn; readers get one
started+waiting|token:a|try three|channel live: release three began its rollout and waits for approval
approved|token:c||channel live: release three was approved
completed|token:a|it was promoted on request|channel live: release three became stable
undone|token:b|errors rose|channel live: release three was undone; readers get one
held|token:a|restored|channel live is held, and serves no release`
	if got := r.events("viewer", ""); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if got := r.ok("viewer", getOf("/v1/activity?kind=withdrawn,undone")); strings.Count(got.body, `"changed"`) != 2 {
		t.Errorf("activity of two kinds = %s, want two revisions", got.body)
	}
	r.refused("viewer", getOf("/v1/activity?kind=withdrawal"), 400, "withdrawn")
	if got := r.ok("viewer", getOf("/v1/activity")); strings.Contains(got.body, "event") ||
		strings.Contains(got.body, "live") || !strings.Contains(got.body, `"errors rose"`) {
		t.Errorf("activity without events = %s, want the reason, but no event or channel", got.body)
	}
	r.by("admin", request{method: "POST", target: "/v1/purge/pay"})
	if got := r.events("admin", "&namespace=pay"); got != "" {
		t.Errorf("events after a purge = %s, want none", got)
	}
}

func TestActivityEventNeedsPermissionOnSubject(t *testing.T) {
	r := newReview(t)
	r.ok("a", writeOf("app/k", "1"))
	r.ok("a", actionOf("start"))
	r.ok("a", jsonPut("/v1/schemas/pay/typed/", `{}`))
	r.editAccess(func(d *access.Document) {
		d.Rules[0].Who = []string{"token:a"}
		d.Rules = append(d.Rules, access.Rule{
			Who:  []string{"token:b"},
			May:  []access.Right{access.Read, access.Schemas},
			Keys: []string{"app/db/"},
		})
	})
	for _, c := range [][3]string{
		{"admin", "", "access policy started+waiting schema access"},
		{"admin", "&prefix=app/k", "access policy started+waiting access"},
		{"admin", "&namespace=shop", ""},
		{"a", "", "policy started+waiting schema"}, {"viewer", "", "policy started+waiting schema"}, {"b", "", ""},
	} {
		var kinds []string
		for line := range strings.Lines(r.events(c[0], c[1])) {
			kinds = append(kinds, strings.Split(line, "|")[0])
		}
		if got := strings.Join(kinds, " "); got != c[2] {
			t.Errorf("%s%s sees %q, want %q", c[0], c[1], got, c[2])
		}
	}
}

func TestActivityRefusesInvalidTokenDespiteAnonymousRule(t *testing.T) {
	a := newAPI(t, nil)
	a.put("public/a", "1")
	a.protect(access.Open)
	a.setAccess("pay", access.Document{
		Mode:  access.Enforced,
		Rules: []access.Rule{{Who: []string{access.Anonymous}, May: []access.Right{access.Read}, Keys: []string{"public/"}}},
	})
	ofPay, ofAll := getOf("/v1/activity?namespace=pay"), getOf("/v1/activity")
	a.do(ofPay).wantText(t, "public/a")
	a.do(as("wrong", ofPay)).wantDenial(t, 401, "public/a")

	// The store's other namespaces are open, so the feed of all namespaces only leaves pay out.
	a.do(ofAll).wantText(t, "public/a")
	if got := a.do(as("wrong", ofAll)); strings.Contains(got.body, "public/a") {
		t.Errorf("%s: got %s, want no key of pay", got.request.describe(), got.body)
	}
}

func TestAnEventEndsAWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newReview(t)
		r.publish("1")
		r.ok("a", writeOf("app/k", "2"))
		r.ok("a", actionOf("start"))
		replies, began := make(chan reply), time.Now()
		q := getOf(fmt.Sprint("/v1/activity?events=1&namespace=pay&prefix=app/&wait=1m&after=", r.store.Revision()))
		go func() { replies <- r.by("viewer", q) }()
		synctest.Wait()
		r.ok("a", actionOf("withdraw"))
		if (<-replies).wantText(t, `"withdrawn"`); time.Since(began) != 0 {
			t.Errorf("the wait took %v, want an answer at once", time.Since(began))
		}
	})
}

func TestAWriteNamesTheChannelsThatLackIt(t *testing.T) {
	r := newReview(t)
	r.publish("good")
	for _, c := range [][3]string{
		{"app/k", "bad", "pay/live/app%2F"},
		{"other", "x", ""},
		{"app/k", "good", ""},
		{"app/new", "x", "pay/live/app%2F"},
	} {
		r.ok("a", writeOf(c[0], c[1])).wantHeader(t, map[string]string{"Conclave-Pending": c[2]})
	}
	r.editAccess(func(d *access.Document) { d.Rules[0].May = []access.Right{access.Write} })
	r.ok("a", writeOf("app/k", "blind")).wantHeader(t, map[string]string{"Conclave-Pending": ""})
}

func TestTheFeedSaysHowAPolicyChanged(t *testing.T) {
	const channel = "/v1/channels/pay/beta"
	r := newReview(t)
	r.ok("a", jsonPut(channel, `{"prefix":"web/","bakeMillis":60000,"checks":["x","y"]}`))
	r.ok("a", jsonPut(channel, `{"prefix":"web/","bakeMillis":60000,"checks":["y","x"]}`)) // It means the same.
	r.ok("b", jsonPut(channel, `{"prefix":"web/","bakeMillis":0,"steps":["100%"],"checks":["y","z"]}`,
		"Conclave-Reason: hurry"))
	r.ok("b", request{method: "DELETE", target: channel})
	r.ok("a", writeOf("app/k", "1"))
	r.ok("a", actionOf("start"))
	r.ok("admin", jsonPut(liveChannel, `{"prefix":"app/"}`)) // Without approvers, the waiting release completes.
	want := `policy|admin||policy of channel live: created; steps 1,100%; bake 0s; added approvers group:pay
policy|token:a||policy of channel beta: created; bake 1m; added checks x, y
policy|token:b|hurry|policy of channel beta: steps 1,10%,50%,100% -> 100%; bake 1m -> 0s; added checks z; removed checks x
policy|token:b||policy of channel beta: deleted
completed+policy|admin|it is the channel's first release|policy of channel live: steps 1,100% -> 1,10%,50%,100%; bake 0s -> 5m; ` +
		`removed approvers group:pay; channel live: release live-r7 became stable`
	if got := r.events("viewer", "&kind=policy"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	r.editAccess(func(d *access.Document) { d.Rules[1].Keys = []string{"other/"} })
	if got := r.events("viewer", "&kind=policy"); got != "" {
		t.Errorf("events for a reader of another prefix = %s, want none", got)
	}
}
