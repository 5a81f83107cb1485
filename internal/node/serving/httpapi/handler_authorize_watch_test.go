package httpapi_test

import (
	"bufio"
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/node/serving/identity/identitytest"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// startWaits opens a waiting read of a key and one of a rendered prefix.
func startWaits(t *testing.T, a *api, token string) []*testWatch {
	return []*testWatch{
		a.watch(t, as(token, getOf("/v1/kv/pay/a?wait=10m", `If-None-Match: "1"`))),
		a.watch(t, as(token, getOf("/v1/render/pay?wait=10m", "If-None-Match: *"))),
	}
}

func wantEnded(t *testing.T, waits []*testWatch, status int) {
	t.Helper()
	for _, w := range waits {
		if !w.over() || w.status != status {
			t.Errorf("%s: ended: %v, status %d; want it ended with %d", w.request.describe(), w.over(), w.status, status)
		}
	}
}

func TestWatchesAndWaitsEndOnPermissionLoss(t *testing.T) {
	for _, loss := range accessLosses() {
		for _, idle := range []bool{true, false} {
			bubble.Test(t, func(t *testing.T) {
				a := newEnforcedAPI(t)
				a.protect(loss.mode, access.Read)
				w, waits := a.watch(t, as(appToken, getOf("/v1/watch/pay?from=1"))), startWaits(t, a, appToken)
				a.grant("other", access.Write)
				w.want()
				if idle {
					loss.apply(a)
				} else {
					a.commitUnseen(func() { loss.apply(a) })
					a.put("a", "later") // Both revisions appear together.
				}
				w.want("bye forbidden")
				wantEnded(t, waits, loss.status)
			})
		}
	}
}

func TestWatchesAndWaitsEndOnLossOfNamespaceRule(t *testing.T) {
	for _, collectsGarbage := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			a := newEnforcedAPI(t)
			a.grant("", access.Read)
			w := a.watch(t, as(appToken, getOf("/v1/watch/pay?from=1")))
			waits := startWaits(t, a, appToken)
			feed := fmt.Sprintf("/v1/activity?namespace=pay&after=%d&wait=10m", a.store.Revision())
			waits = append(waits, a.watch(t, as(appToken, getOf(feed))))
			a.setAccess("shop", access.Document{Mode: access.Enforced})
			w.want()
			if collectsGarbage {
				runtime.GC()
			}
			a.grant("")
			w.want("bye forbidden")
			wantEnded(t, waits, 403)
		})
	}
}

func TestChannelWaitEndsOnLossOfNamespaceRule(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newEnforcedAPI(t)
		a.put("base/k", "1")
		a.do(as(adminToken, jsonPut(prodChannel, `{"layers":["base/"]}`)))
		a.do(as(adminToken, rolloutOf("prod", `"start"`)))
		a.grant("", access.Read)
		p := a.poll(shortProd+"&wait=10m", "If-None-Match: *", "Authorization: Bearer "+appToken)
		if !p.waiting() {
			t.Fatalf("the poll got %+v, want it to wait", <-p.answer)
		}
		a.grant("")
		(<-p.answer).wantProblem(t, 403, "forbidden")
		if waited := time.Since(p.began); waited != 0 {
			t.Errorf("the poll ended after %v, want at once", waited)
		}
	})
}

func TestSleepingWaitKeepsNoReplacedPolicy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newEnforcedAPI(t, access.Read)
		p := a.poll("/v1/kv/pay/a?wait=10m", `If-None-Match: "1"`, "Authorization: Bearer "+appToken)
		replaced := weak.Make(a.store.Current().Access())
		a.setAccess("shop", access.Document{Mode: access.Enforced})
		synctest.Wait()
		runtime.GC()
		if replaced.Value() != nil {
			t.Error("the replaced policy is still in memory, want it freed")
		}
		a.put("a", "2")
		(<-p.answer).want(t, 200, "2")
		if waited := time.Since(p.began); waited != 0 {
			t.Errorf("the poll got the change after %v, want at once", waited)
		}
	})
}

func TestIdleWatchesAndWaitsEndWithTheirToken(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newEnforcedAPI(t, access.Read)
		a.handler.BookmarkInterval = 10 * time.Hour
		pod := a.issuer.Token(account)
		time.Sleep(59 * time.Minute)
		// The pod's token has a minute of leeway.
		for _, token := range []string{appToken, pod} {
			w, waits := a.watch(t, as(token, getOf("/v1/watch/pay?from=1"))), startWaits(t, a, token)
			time.Sleep(58 * time.Second)
			w.want()
			time.Sleep(3 * time.Second)
			w.want("bye expired")
			wantEnded(t, waits, 401)
		}
		revision := a.put("a", "2")
		a.watch(t, as(a.issuer.Token(account), getOf("/v1/watch/pay", "Last-Event-ID: 1"))).
			want(fmt.Sprintf("change %d: a=2", revision))
	})
}

func TestLongListingsEndOnPermissionLoss(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newEnforcedAPI(t, access.Read)
		for i := range 10 {
			a.put(fmt.Sprint("big/", i), n(100<<10))
		}
		listing := a.slowWatch(t, as(appToken, getOf("/v1/keys/pay?values=1", "Accept: application/x-ndjson")), time.Second)
		state := a.slowWatch(t, as(appToken, getOf("/v1/watch/pay?initial=1")), time.Second)
		a.protect(access.Enforced)
		time.Sleep(time.Minute)
		if !listing.over() || !listing.cut || strings.Contains(string(listing.unread), "big/1") {
			t.Errorf("the listing sent %d bytes, ended: %v, aborted: %v; want it aborted before big/1",
				len(listing.unread), listing.over(), listing.cut)
		}
		if events := state.events(); len(events) != 2 || events[1].String() != "bye forbidden" {
			t.Errorf("the initial state has %d events, want one change and bye", len(events))
		}
	})
}

func TestAWatchOnItsOwnConnectionKeepsItsCaller(t *testing.T) {
	a := newEnforcedAPI(t, access.Read)
	r, _ := http.NewRequestWithContext(t.Context(), "GET", a.serve()+"/v1/watch/pay?from=1", nil)
	setHeader(r, as(appToken, getOf("", "Accept: application/x-ndjson")).header)
	response, err := (&http.Client{Timeout: time.Minute}).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	lines := bufio.NewReader(response.Body)
	next := func() reply {
		for {
			if line, _ := lines.ReadString('\n'); !strings.Contains(line, "bookmark") {
				sharedContract(t).checkLine(t, "WatchLine", line)
				return reply{body: line}
			}
		}
	}
	a.grant("a", access.Write)
	a.do(as(adminToken, deleteOf("/v1/kv/pay/a"))).want(t, 204, "")
	next().wantText(t, `"by":"admin"`)
	a.protect(access.Enforced)
	next().wantText(t, `"reason":"forbidden"`)
}

func TestIdleWatchesAndWaitsEndWithTheirSigningKey(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newEnforcedAPI(t, access.Read)
		token := a.issuer.Token(account)
		w, waits := a.watch(t, as(token, getOf("/v1/watch/pay?from=1"))), startWaits(t, a, token)
		a.issuer.Publish(func(f *admin.IdentityFile) { f.Keys[0] = identitytest.New(t).Key })
		a.handler.Identity.Reload()
		w.want("bye expired")
		wantEnded(t, waits, 401)
	})
}
