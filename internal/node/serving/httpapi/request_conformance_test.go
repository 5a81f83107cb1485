package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// taggedTargets are the resources that have ETags.
var taggedTargets = []string{
	"/v1/kv/pay/a", "/v1/kv/pay/a?meta=1", "/v1/render/pay", "/v1/schemas/pay/db/",
	"/v1/settings", "/v1/settings/pay", "/openapi.json",
}

// createTagged creates the schema and the settings among taggedTargets.
func createTagged(a *api) {
	a.do(jsonPut("/v1/schemas/pay/db/", "{}")).want(a.t, 201, "")
	a.do(jsonPut("/v1/settings/pay", `{"quotaBytes":1048576}`)).want(a.t, 201, "")
}

func readMismatches() (list []statusCase) {
	for _, target := range taggedTargets {
		list = append(list, statusCase{
			name:    "read of another tag at " + target,
			request: request{method: "GET", target: target, header: []string{`If-Match: "77"`}},
			prepare: createTagged, status: 412, code: "revision_mismatch", outcome: "rejected",
		})
	}
	return list
}

func TestIfMatchOnARead(t *testing.T) {
	a := newAPI(t, nil)
	a.put("a", "1")
	createTagged(a)
	base := a.serve()
	for _, target := range taggedTargets {
		get := func(header ...string) reply {
			return send(t, base, request{method: "GET", target: target, header: header})
		}
		plain := get()
		tag := plain.header.Get("ETag")
		for _, match := range []string{tag, "*", `"77", ` + tag} {
			get("If-Match: "+match).want(t, 200, plain.body)
		}
		get("If-Match: "+tag, "If-None-Match: "+tag, "Prefer: wait=600").want(t, 304, "")
		for _, match := range []string{`"77"`, "W/" + tag} {
			got := get("If-Match: "+match, "If-None-Match: "+tag)
			got.wantProblem(t, 412, "revision_mismatch")
			if current := got.problem(t).CurrentETag; current != tag {
				t.Errorf("%s: currentETag is %s, want %s", target, current, tag)
			}
		}
	}
	send(t, base, request{method: "GET", target: "/v1/kv/pay/none", header: []string{"If-Match: *"}}).wantProblem(t,
		404, "key_not_found")
}

func TestEmptyElementsOfATagListAreIgnored(t *testing.T) {
	a := newAPI(t, nil)
	for _, list := range []string{`%s,`, `,%s`, ` , ,%s , ,`} {
		tags := fmt.Sprintf(list, quoted(a.put("a", "1")))
		a.do(request{method: "GET", target: "/v1/kv/pay/a", header: []string{`If-None-Match: "77",,` + tags}}).want(t,
			304, "")
		a.do(request{method: "PUT", target: "/v1/kv/pay/a", header: []string{"If-Match: " + tags}}).want(t, 200, "")
	}
	// A list without a tag must not make the write unconditional.
	a.do(request{method: "PUT", target: "/v1/kv/pay/a", header: []string{"If-Match: ,"}}).wantProblem(t, 400, "malformed")
}

func TestAWeakTagIsNamedAsTheCauseOfA412(t *testing.T) {
	a := newAPI(t, nil)
	a.put("a", "{}")
	const weak = `If-Match: W/"1"`
	for _, q := range []request{
		jsonPut("/v1/kv/pay/a", "{}", weak), patchOf("{}", weak), jsonPut("/v1/schemas/pay/db/", "{}", weak),
		jsonPut("/v1/settings", "{}", weak),
		{method: "DELETE", target: "/v1/kv/pay/a", header: []string{weak}}, {
			method: "GET", target: "/v1/kv/pay/a", header: []string{weak},
		},
	} {
		got := a.do(q)
		got.wantProblem(t, 412, "revision_mismatch")
		if !strings.Contains(got.body, `Send \"1\" instead`) || strings.Contains(got.body, "Changed since") {
			t.Errorf(`%s %s: body %s, want advice to send "1", and no "Changed since"`, q.method, q.target, got.body)
		}
	}
}

func TestAcceptIsRankedByWeight(t *testing.T) {
	a := newAPI(t, nil)
	a.do(jsonPut("/v1/kv/pay/a", "{}")).want(t, 201, "")
	for _, c := range []struct{ target, standard, other string }{
		{"/v1/kv/pay/a", "application/json", "application/vnd.conclave.entry+json"},
		{"/v1/keys/pay", "application/json", "application/x-ndjson"},
		{"/v1/watch/pay", "text/event-stream", "application/x-ndjson"},
	} {
		group, _, _ := strings.Cut(c.standard, "/")
		for accept, want := range map[string]string{
			c.other + ";q=0.1, " + c.standard:                 c.standard,
			c.other + ";q=0.1, */*;q=0.2":                     c.standard,
			c.other + ";q=0.5, */*;q=0.1, " + group + "/*":    c.standard,
			c.other + ";q=0.5, " + c.standard + ";q=0.4, */*": c.other,
			c.other + ";q=0.1, image/png":                     c.other,
			c.standard + ", " + strings.ToUpper(c.other):      c.other,
		} {
			got := a.do(request{method: "HEAD", target: c.target, header: []string{"Accept: " + accept}}).
				header.Get("Content-Type")
			if !strings.HasPrefix(got, want) {
				t.Errorf("%s with Accept %q is %s, want %s", c.target, accept, got, want)
			}
		}
	}
}

func TestAnEventSourceWithAPrunedFromRecovers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		a.put("a", "1")
		resetHistory(a)
		// An EventSource reconnects to the same URL with the last ID that it saw.
		lastID := ""
		connect := func() (kinds string) {
			q := request{
				target: "/v1/watch/pay?from=1",
				header: []string{"Accept: text/event-stream", "Last-Event-ID: " + lastID},
			}
			for _, e := range a.watch(t, q).events() {
				kinds += e.Event + " "
				if e.ID != "" || e.emptyIDs {
					lastID = e.ID
				}
			}
			return kinds
		}
		for _, want := range []string{"resync ", "change sync ", ""} {
			if got := connect(); got != want {
				t.Fatalf("events %q, want %q", got, want)
			}
		}
	})
}
