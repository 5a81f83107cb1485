package httpapi_test

import (
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/staleness"
	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// keptClient is a connection that stays open between requests.
type keptClient struct {
	client
	t *testing.T
}

// connectKept serves the API and connects to it.
func (a *api) connectKept(t *testing.T) keptClient {
	address, _ := boundedServer(t, a.handler, 1)
	return keptClient{client: dial(t, address), t: t}
}

// begin sends a request without a body.
func (c keptClient) begin(q request) {
	c.t.Helper()
	text := q.method + " " + q.target + " HTTP/1.1\r\nHost: localhost\r\n"
	for _, line := range q.header {
		text += line + "\r\n"
	}
	c.sendText(c.t, text+"\r\n")
}

func (c keptClient) do(q request) reply {
	c.t.Helper()
	c.begin(q)
	got := c.readReplyTo(c.t, q.method)
	got.request = q
	return got
}

func TestEachRequestHasItsOwnCallerOnKeptConnection(t *testing.T) {
	a := newEnforcedAPI(t)
	log := a.startAudit()
	a.setAccess("pay", access.Document{Rules: appMay("a", access.Read), AuditReads: true})
	c := a.connectKept(t)
	c.do(as(appToken, getOf("/v1/kv/pay/a"))).want(t, 200, "1")
	c.do(as(adminToken, getOf("/v1/kv/pay/b"))).wantProblem(t, 404, "key_not_found")
	c.do(as(appToken, getOf("/v1/kv/pay/b"))).wantProblem(t, 403, "forbidden")
	c.do(as(appToken, getOf("/v1/kv/pay/a"))).want(t, 200, "1")
	c.do(getOf("/v1/kv/pay/a")).want(t, 401, "-")
	c.isClosed(t)
	wantAudit(t, log(), "allowed token:app read pay/a ok", "allowed admin read pay/b key_not_found",
		"refused token:app read pay/b forbidden", "allowed token:app read pay/a ok",
		"refused anonymous read pay/a unauthenticated")
	if d := a.handler.Decisions(); d.Allowed != 3 || d.Refused != 2 {
		t.Errorf("Decisions() = %+v, want 3 allowed and 2 refused", d)
	}
}

func TestLostAccessEndsReadsAndPollsOnKeptConnection(t *testing.T) {
	for _, loss := range accessLosses() {
		a := newAPI(t, nil)
		a.put("a", "1")
		a.protect(loss.mode, access.Read)
		read := as(appToken, getOf("/v1/kv/pay/a"))
		reading, polling := a.connectKept(t), a.connectKept(t)
		reading.do(read).want(t, 200, "1")
		polling.begin(as(appToken, getOf("/v1/kv/pay/a?wait=10m", `If-None-Match: "1"`)))
		a.awaitWaiting(t, 1)
		loss.apply(a)
		reading.do(read).want(t, loss.status, "-")
		polling.readReply(t).want(t, loss.status, "-")
	}
}

func TestPollReportsItsLastAccessDecisionOnKeptConnection(t *testing.T) {
	a := newEnforcedAPI(t, access.Read)
	c := a.connectKept(t)
	c.begin(as(appToken, getOf("/v1/kv/pay/a?wait=10m", `If-None-Match: "1"`)))
	a.awaitWaiting(t, 1)
	a.protect(access.Report)
	a.put("a", "2")
	got := c.readReply(t)
	got.want(t, 200, "2")
	got.wantHeader(t, map[string]string{"Conclave-Access": "would-refuse", "X-Content-Type-Options": "nosniff"})
}

func TestReadTimeoutOnKeptConnection(t *testing.T) {
	t.Parallel()
	a := newAPI(t, func(_ *config.StoreOptions, o *httpapi.Options) { o.ReadTimeout = shortTimeout })
	got := a.connectKept(t).do(getOf("/v1/kv/pay/a?consistency=session&min-revision=99"))
	got.wantProblem(t, 504, "not_caught_up")
}

func TestHangUpFreesRequestSlotOnKeptConnection(t *testing.T) {
	a := newAPI(t, func(_ *config.StoreOptions, o *httpapi.Options) { o.MaxRequests, o.ReadTimeout = 1, time.Hour })
	stuck := a.connectKept(t)
	stuck.begin(getOf("/v1/kv/pay/a?consistency=session&min-revision=99"))
	waitFor(t, "the request", func() bool { return a.handler.Load().Requests == 1 })
	a.connectKept(t).do(getOf("/v1/kv/pay/a")).wantProblem(t, 503, "overloaded")
	stuck.Close()
	waitFor(t, "the request's end", func() bool { return a.handler.Load().Requests == 0 })
	a.connectKept(t).do(getOf("/v1/kv/pay/a")).wantProblem(t, 404, "key_not_found")
}

func TestClientsAreSentAwayOnKeptConnection(t *testing.T) {
	for cause, sendAway := range map[string]func(*httpapi.Handler){
		"drain":        (*httpapi.Handler).Drain,
		"stale member": func(h *httpapi.Handler) { h.Staleness.Set(staleness.Stale) },
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			a := newAPI(t, nil)
			a.put("a", "1")
			reading, polling := a.connectKept(t), a.connectKept(t)
			polling.begin(getOf("/v1/kv/pay/a?wait=10m", `If-None-Match: "1"`))
			a.awaitWaiting(t, 1)
			sendAway(a.handler)
			reading.do(getOf("/v1/kv/pay/a?consistency=local")).want(t, 200, "1")
			reading.isClosed(t)
			polling.readReply(t).want(t, 304, "")
			polling.isClosed(t)
		})
	}
}
