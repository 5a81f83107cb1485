package httpapi_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const (
	guardedPolicy = `{"prefix":"app/","steps":["1","100%"],"bakeMillis":0,"approvers":["group:pay"]}`
	approveAction = `{"action":"approve"}`
)

// review is an enforced store with the guarded channel live. The tokens a, b, c and
// outsider may write. The approvers are a, b, c and viewer, which only reads.
type review struct{ *api }

func newReview(t *testing.T) review {
	r := review{newAPI(t, nil)}
	d := access.Document{
		Mode:   access.Enforced,
		Groups: map[string][]string{"pay": {"token:a", "token:b", "token:c", "token:viewer"}},
		Rules: []access.Rule{
			{
				Who:  []string{"token:a", "token:b", "token:c", "token:outsider"},
				May:  []access.Right{access.Read, access.Write, access.Rollback, access.Schemas},
				Keys: []string{""},
			},
			{Who: []string{"token:viewer"}, May: []access.Right{access.Read}, Keys: []string{""}},
		},
	}
	for _, name := range []string{"a", "b", "c", "outsider", "viewer"} {
		d.Tokens = append(d.Tokens, access.Token{
			Name:    name,
			SHA256:  access.HashToken(access.TokenPrefix + name),
			Issued:  time.Now(),
			Expires: time.Now().Add(time.Hour),
		})
	}
	r.setAccess("", d)
	r.ok("admin", jsonPut(liveChannel, guardedPolicy))
	return r
}

func (r review) by(who string, q request) reply {
	if who == "admin" {
		return r.do(as(adminToken, q))
	}
	return r.do(as(access.TokenPrefix+who, q))
}

func (r review) ok(who string, q request) reply {
	r.t.Helper()
	got := r.by(who, q)
	if got.status >= 300 {
		r.t.Fatalf("%s %s by %s: status %d, want a success; body %s", q.method, q.target, who, got.status, got.body)
	}
	return got
}

func (r review) refused(who string, q request, status int, says string) {
	r.t.Helper()
	before := r.store.Revision()
	if got := r.by(who, q); got.status != status || !strings.Contains(got.body, says) || r.store.Revision() != before {
		r.t.Errorf("%s %s %s by %s: %d %s; want %d, %q and no revision",
			q.method, q.target, q.body, who, got.status, got.body, status, says)
	}
}

func (r review) channel() *config.Channel { return r.store.Current().Channel("pay", "live") }

func (r review) approval() request {
	return jsonPost(liveRollout, approveAction, fmt.Sprintf(`If-Match: "%d"`, r.channel().Revision))
}

func writeOf(key, value string) request {
	return request{method: "PUT", target: "/v1/kv/pay/" + key, body: value}
}

func actionOf(name string) request { return jsonPost(liveRollout, `{"action":"`+name+`"}`) }

// publish makes a value of app/k stable.
func (r review) publish(value string) {
	r.t.Helper()
	r.ok("outsider", writeOf("app/k", value))
	r.ok("outsider", jsonPost(liveRollout, `{"action":"start","now":true}`))
	r.ok("viewer", r.approval())
}

func (r review) wantServed(value string) {
	r.t.Helper()
	r.ok("viewer", getOf(liveRender, "Conclave-Reader: first")).wantText(r.t, value)
}

func (r review) editAccess(edit func(*access.Document)) {
	d := *r.store.Current().Access().Document("")
	edit(&d)
	r.setAccess("", d)
}

func TestNobodyApprovesTheirOwnChange(t *testing.T) {
	for name, test := range map[string]struct {
		change func(review)
		says   string
	}{
		"starter": {func(r review) { r.ok("b", writeOf("app/k", "new")); r.ok("a", actionOf("start")) },
			"started the rollout"},
		"author":  {func(r review) { r.ok("a", writeOf("app/k", "new")) }, "changed app/k"},
		"creator": {func(r review) { r.ok("a", writeOf("app/new", "1")) }, "changed app/new"},
		"deleter": {func(r review) {
			r.ok("b", writeOf("app/new", "1"))
			r.ok("a", deleteOf("/v1/kv/pay/app/k"))
		}, "changed app/k"},
		"earlier editor": {func(r review) {
			r.ok("a", writeOf("app/k", "new"))
			r.ok("b", writeOf("app/k", "new, and more"))
		}, "changed app/k"},
		"author of a rollback": {func(r review) {
			old := r.channel().Stable.Name
			r.publish("second")
			r.ok("a", jsonPost("/v1/rollback/pay", `{"prefix":"app/","toRelease":"`+old+`"}`))
		}, "changed app/k"},
		"author whom history lost": {func(r review) {
			written := r.store.Revision() + 1
			r.ok("a", writeOf("app/k", "new"))
			r.ok("b", actionOf("start"))
			r.ok("b", writeOf("app/k", "later"))
			if resetHistory(r.api); r.store.Current().Oldest() <= written {
				r.t.Fatalf("Oldest() = %d, want history pruned beyond the write at %d", r.store.Current().Oldest(), written)
			}
		}, "changed app/k"},
		"author after a purge": {func(r review) {
			r.ok("a", writeOf("app/k", "new"))
			r.ok("b", actionOf("start"))
			r.ok("b", writeOf("app/k", "later"))
			if _, err := r.store.Purge(r.t.Context(), config.Purge{Namespace: "pay"}); err != nil {
				r.t.Fatal(err)
			}
		}, "changed app/k"},
		"first starter": {func(r review) {
			r.ok("b", writeOf("app/k", "new"))
			r.ok("a", actionOf("start"))
			r.ok("b", jsonPost(liveRollout, `{"action":"start","now":true}`))
		}, "made release"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReview(t)
			r.ok("c", writeOf("app/unchanged", "1"))
			r.publish("first")
			if test.change(r); !r.channel().AwaitsApproval() {
				r.ok("b", actionOf("start"))
			}
			r.refused("a", r.approval(), 403, test.says)
			r.ok("a", getOf(liveChannel)).wantText(t, `"awaitsApproval":true`, test.says)
			r.refused("outsider", r.approval(), 403, "ask group:pay")
			r.refused("admin", r.approval(), 403, "not an approver")
			r.ok("c", writeOf("app/k", "after the start"))
			r.ok("c", r.approval()).wantText(t, `"approvedBy":"token:c"`, `"approved":"`)
		})
	}
}

func TestTheFirstReleaseAndShortcutsWaitForApproval(t *testing.T) {
	r := newReview(t)
	r.ok("a", writeOf("app/k", "first"))
	r.ok("b", jsonPost(liveRollout, `{"action":"start","reason":"why"}`)).wantText(t,
		`"awaitsApproval":true`, `"message":"why"`)
	r.refused("viewer", getOf(liveRender, "Conclave-Reader: first"), 404, "no_release")
	r.refused("a", r.approval(), 403, "changed app/k")
	r.ok("viewer", r.approval()).wantText(t, `"state":"completed"`)
	r.refused("c", r.approval(), 409, "no rollout is running")

	r.ok("a", writeOf("app/k", "second"))
	r.ok("a", jsonPost(liveRollout, `{"action":"start","now":true}`))
	r.refused("admin", actionOf("promote"), 409, "must first be approved by group:pay")
	r.refused("viewer", getOf(liveRender+"&release="+r.channel().Rollout.Release.Name), 400, "channel chooses the release")
	r.refused("viewer", actionOf("withdraw"), 403, "lacks write")
	if rollout.Overdue(r.channel(), time.Now().AddDate(1, 0, 0)) {
		t.Error("Overdue = true for a rollout that waits for approval, want false")
	}
	forged := *r.channel()
	forged.Rollout.First = "first"
	if _, err := r.store.SetChannel(t.Context(),
		config.SetChannel{Namespace: "pay", Name: "live", IfRevision: forged.Revision, Channel: &forged}); err == nil {
		t.Error("SetChannel gave a reader the unapproved candidate, want an error")
	}
	r.wantServed("first")
	r.ok("b", r.approval())
	r.wantServed("second")
	r.ok("a", actionOf("undo"))
	r.wantServed("first")
}

func TestAnApprovalThatRacesAStartCoversNothing(t *testing.T) {
	r := newReview(t)
	r.publish("first")
	r.ok("a", writeOf("app/k", "reviewed"))
	r.ok("a", actionOf("start"))
	r.refused("b", actionOf("approve"), 400, "needs If-Match")
	r.refused("b", jsonPost(liveRollout, approveAction, "If-Match: *"), 400, "needs If-Match")

	late := r.approval()
	r.ok("a", writeOf("app/k", "unseen"))
	r.ok("a", actionOf("start"))
	r.refused("b", late, 412, "revision_mismatch")

	r.ok("b", r.approval())
	r.ok("a", writeOf("app/k", "unseen too"))
	r.ok("a", actionOf("start")).wantText(t, `"awaitsApproval":true`)

	// At once: whichever comes first, the new candidate has no approval.
	for i := range 200 {
		r.ok("a", writeOf("app/k", fmt.Sprint("raced ", i)))
		approval, done := r.approval(), make(chan reply)
		go func() { done <- r.by("b", approval) }()
		r.ok("a", actionOf("start"))
		if got := <-done; (got.status != 200 && got.status != 412) || !r.channel().AwaitsApproval() {
			t.Fatalf("the approval got %d, and the rollout is %+v; want 200 or 412, and a rollout that awaits approval",
				got.status, r.channel().Rollout)
		}
	}
	r.wantServed("first")
}

func TestApprovalIsRefusedUnlessAwaited(t *testing.T) {
	r := newReview(t)
	r.publish("first")
	r.ok("a", writeOf("app/k", "second"))
	r.ok("a", actionOf("start"))
	r.ok("b", r.approval()).wantText(t, `"state":"running"`, `"approvedBy":"token:b"`)
	for _, who := range []string{"b", "c"} {
		r.refused(who, r.approval(), 409, "token:b has already approved")
	}

	r.ok("a", actionOf("withdraw"))
	r.ok("admin", jsonPut(liveChannel, `{"prefix":"app/"}`))
	r.ok("a", writeOf("app/k", "third"))
	r.ok("a", actionOf("start"))
	r.refused("b", r.approval(), 409, "need no approval")
}

func TestChangingApproversNeedsAccessPermission(t *testing.T) {
	r := newReview(t)
	r.publish("first")
	r.ok("a", jsonPut(liveChannel, guardedPolicy))
	r.refused("admin", jsonPut(liveChannel, `{"prefix":"app/","approvers":["anonymous"]}`), 400, "can't approve")
	r.ok("a", writeOf("app/k", "second"))
	r.ok("a", jsonPost(liveRollout, `{"action":"start","now":true}`))
	for _, mode := range []access.Mode{access.Enforced, access.Report, access.Open} {
		r.editAccess(func(d *access.Document) { d.Mode = mode })
		for _, q := range []request{
			deleteOf(liveChannel), jsonPut(liveChannel, `{"prefix":"app/"}`),
			jsonPut(liveChannel, `{"prefix":"app/","approvers":["token:outsider"]}`),
			jsonPut("/v1/channels/pay/other", guardedPolicy),
		} {
			r.refused("a", q, 403, "lacks access")
		}
	}
	r.refused("b", r.approval(), 409, "needs the mode enforced")
	r.refused("b", actionOf("start"), 409, "needs the mode enforced")
	r.refused("admin", jsonPut("/v1/channels/pay/other", guardedPolicy), 409, "needs the mode enforced")
	r.editAccess(func(d *access.Document) { d.Mode = access.Enforced })
	r.setAccess("pay", access.Document{
		Rules: []access.Rule{{Who: []string{"anonymous"}, May: []access.Right{access.Write}, Keys: []string{"app/k"}}},
	})
	r.refused("b", r.approval(), 409, "lets anonymous change keys")
	r.wantServed("first")
	r.ok("admin", jsonPut(liveChannel, `{"prefix":"app/"}`)).wantText(t, `"state":"completed"`)
	r.wantServed("second")
}

func TestAGuardCoversNothingFromBeforeOrBesideIt(t *testing.T) {
	r := newReview(t)
	r.ok("admin", deleteOf(liveChannel))
	r.ok("a", jsonPut(liveChannel, `{"prefix":"app/"}`))
	for _, value := range []string{"never approved", "first"} {
		r.ok("a", writeOf("app/k", value))
		r.ok("a", actionOf("start"))
	}
	r.refused("admin", jsonPut(liveChannel, guardedPolicy), 409, "rolling out without approval")
	r.ok("a", actionOf("promote"))
	r.ok("admin", jsonPut(liveChannel, guardedPolicy))
	r.refused("a", actionOf("undo"), 409, "no previous release")

	r.ok("a", writeOf("web/k", "outside the diff"))
	r.ok("a", jsonPut("/v1/releases/pay/wide", "{}"))
	r.ok("a", jsonPost(liveRollout, `{"action":"start","release":"wide","now":true}`))
	r.ok("b", r.approval())
	r.refused("viewer", getOf(liveRender+"&overlay=web/"), 404, "no_channel")
	r.refused("admin", jsonPut(liveChannel, `{"approvers":["group:pay"]}`), 409, "cover only the prefix")

	r.publish("second")
	r.ok("a", deleteOf("/v1/releases/pay/wide"))
	r.ok("a", writeOf("app/k", "under an approved name"))
	r.ok("a", jsonPut("/v1/releases/pay/wide", "{}"))
	r.refused("a", actionOf("undo"), 409, "was deleted")
	r.wantServed("second")
}

// reviewHistory is a random history of a guarded channel. It knows documents and their
// authors only from requests and replies.
type reviewHistory struct {
	review
	random *rand.Rand
	// approved holds each approved document. seen holds each user's last review.
	approved map[string]bool
	seen     map[string]seenRequest
	counts   map[string]int
}

type seenRequest struct {
	approval                   request
	stable, candidate, starter string
}

func (h *reviewHistory) pick(words ...string) string { return words[h.random.IntN(len(words))] }

func (h *reviewHistory) step(n int) {
	who, key, name := h.pick("a", "b", "c", "outsider", "viewer"), h.pick("app/k", "app/l", "web/k"), h.pick("v1", "v2")
	switch h.random.IntN(12) {
	case 0, 1:
		h.by(who, writeOf(key, fmt.Sprintf("%d by token:%s", n, who)))
	case 2:
		h.by(who, jsonPost(liveRollout,
			`{"action":"start"`+h.pick("", `,"now":true`)+h.pick("", "", `,"release":"`+name+`"`)+"}"))
	case 3:
		h.by(who, actionOf(h.pick("promote", "promote", "withdraw", "undo", "undo")))
	case 4:
		h.by(who, deleteOf("/v1/releases/pay/"+name))
		h.by(who, jsonPut("/v1/releases/pay/"+name, h.pick("{}", `{"prefix":"app/"}`)))
	case 5:
		h.by(who, []request{
			deleteOf(liveChannel), jsonPut(liveChannel, `{"prefix":"app/"}`), deleteOf("/v1/kv/pay/app/l"),
			jsonPut("/v1/schemas/pay/app/none", `{"default":"unapproved"}`),
		}[h.random.IntN(4)])
	case 6:
		h.editAccess(func(d *access.Document) { d.Mode = access.Mode(h.pick("enforced", "enforced", "enforced", "open")) })
	case 7, 8:
		if c := h.channel(); c.AwaitsApproval() {
			h.seen[who] = seenRequest{
				h.approval(), h.release(c.Stable.Name), h.release(c.Rollout.Release.Name), c.Rollout.Starter,
			}
		}
		if h.random.IntN(3) > 0 {
			h.approve(who)
		}
	case 9:
		h.approve(who)
	default:
		h.lead()
	}
}

func (h *reviewHistory) release(name string) string {
	if name == "" {
		return "{}"
	}
	// A history may delete the last key, so a release may be empty.
	return h.ok("viewer", getOf("/v1/render/pay?prefix=app/&release="+name, "Conclave-Optional: app/")).body
}

func (h *reviewHistory) approve(who string) {
	seen, reviewed := h.seen[who]
	if !reviewed {
		return
	}
	status := h.by(who, seen.approval).status
	if h.counts[fmt.Sprint("approvals with ", status)]++; status != 200 {
		return
	}
	var before, after map[string]string
	if json.Unmarshal([]byte(seen.stable), &before) != nil || json.Unmarshal([]byte(seen.candidate), &after) != nil {
		h.t.Fatalf("unreadable documents in %+v", seen)
	}
	maps.DeleteFunc(after, func(key, value string) bool {
		return before[key] == value || !strings.HasSuffix(value, "token:"+who)
	})
	if who == "outsider" || seen.starter == "token:"+who || len(after) > 0 {
		h.t.Fatalf("%s approved %+v, want a refusal: an outsider, the starter or an approver who saw only a part",
			who, seen)
	}
	h.approved[seen.candidate] = true
}

// lead lets the leader decide, with readers that accept everything.
func (h *reviewHistory) lead() {
	c, now, request := h.channel(), time.Now(), &readertable.Request{}
	if c.Rollout.State != config.RolloutRunning {
		return
	}
	in := rollout.Input{
		Channel: c,
		Now:     now,
		Effects: map[*readertable.Request]rollout.Effect{request: rollout.Effect(h.random.IntN(2)) + rollout.Unchanged},
	}
	for _, name := range []string{"first", "second"} {
		row := readertable.Row{Name: name, Request: request, State: readertable.Accepted, Seen: now}
		if c.Rollout.Selects(name) {
			row.Rollout = c.Rollout.Start
		}
		in.Readers.Rows = append(in.Readers.Rows, row)
	}
	if next := rollout.Decide(in, rollout.Timers{}).Next; next != nil {
		if _, err := h.store.SetChannel(h.t.Context(),
			config.SetChannel{Namespace: "pay", Name: "live", IfRevision: c.Revision, Channel: next}); err != nil {
			h.t.Fatal(err)
		}
	}
}

func TestNoReaderGetsUnapprovedContentInRandomHistories(t *testing.T) {
	tier.CI(t)
	counts := map[string]int{}
	for seed := range uint64(20) {
		h := reviewHistory{newReview(t), rand.New(rand.NewPCG(seed, 0)), map[string]bool{}, map[string]seenRequest{}, counts}
		for n := range 300 {
			h.step(n)
			for _, reader := range []string{"X-Plain: curl", "Conclave-Reader: first", "Conclave-Reader: second"} {
				got := h.by("viewer", getOf(liveRender, reader, "Conclave-Optional: app/"))
				if (got.status == 200 && !h.approved[got.body]) || (got.status != 200 && len(h.approved) > 0) {
					t.Fatalf("seed %d, step %d: %s got %d %s from %+v, want approved content",
						seed, n, reader, got.status, got.body, h.channel())
				}
				if strings.HasSuffix(got.header.Get("Conclave-Release"), "candidate") {
					counts["reads of a candidate"]++
				}
			}
			counts["steps in state "+h.channel().Rollout.State.String()]++
		}
	}
	t.Log(counts)
	for _, what := range []string{
		"approvals with 200", "approvals with 403", "approvals with 409", "approvals with 412",
		"reads of a candidate", "steps in state undone",
	} {
		if counts[what] == 0 {
			t.Errorf("the histories have no %s", what)
		}
	}
}
