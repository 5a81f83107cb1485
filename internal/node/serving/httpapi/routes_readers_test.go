package httpapi_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// localReaders is a leader's table without the network.
type localReaders struct{ table *readertable.Table }

func (l localReaders) Report(r readertable.Report) {
	l.table.Add(&readertable.Batch{Reports: []readertable.Report{r}}, time.Now())
}

func (l localReaders) List(_ context.Context, q readertable.Query) (readertable.Page, error) {
	return l.table.List(&q, time.Now()), nil
}

func (a *api) keepReaders() *readertable.Table {
	table := readertable.NewTable(1<<20, time.Now())
	a.reconfigure(func(o *httpapi.Options) { o.Readers = localReaders{table} })
	return table
}

func TestAVerdictCountsOnlyForTheCurrentDocument(t *testing.T) {
	a := newAPI(t, nil)
	a.keepReaders()
	a.put("app/a", "1")
	withRelease(a)
	const render = "/v1/render/pay?prefix=app/"
	tag := "If-None-Match: " + a.do(getOf(render)).header.Get("ETag")
	check := func(status int, want string, q request) {
		t.Helper()
		if got := a.do(q); got.status != status {
			t.Fatalf("%v: status %d, want %d: %s", q, got.status, status, got.body)
		}
		var page struct{ Readers []map[string]any }
		if err := json.Unmarshal([]byte(a.do(getOf("/v1/readers/pay")).body), &page); err != nil || len(page.Readers) != 1 {
			t.Fatalf("GET /v1/readers/pay = %v, %v; want one reader", page.Readers, err)
		}
		if r := page.Readers[0]; fmt.Sprintf("%v %v %v", r["state"], r["revision"], r["reason"]) != want {
			t.Errorf("%v: reader %v, want %s", q, r, want)
		}
	}
	const accepted, applying = "Conclave-Reader: r; state=accepted", "applying <nil> <nil>"
	check(200, applying, getOf(render, accepted))
	check(304, applying, getOf(render, accepted, "If-None-Match: *"))
	check(304, applying, getOf(render, accepted, tag+`, "other"`))
	revision := a.put("other", "1")
	check(304, fmt.Sprint("accepted ", revision, " <nil>"), getOf(render, accepted, tag))
	check(304, "accepted 1 <nil>", getOf(render+"&release=v1", accepted, tag))
	check(304, fmt.Sprint("rejected ", revision, " probe"),
		getOf(render, "Conclave-Reader: r; state=rejected; reason=probe", tag))
	a.put("app/a", "2")
	check(200, applying, getOf(render, accepted, tag))
	check(200, "leaving <nil> <nil>", getOf(render, "Conclave-Reader: r; state=leaving", tag))
	a.put("app/a/b", "conflict")
	unrenderable := fmt.Sprint("rejected ", a.store.Revision(), " check")
	check(409, unrenderable, getOf(render, accepted, tag))
	check(400, unrenderable, getOf(render, "Conclave-Reader: r; state=fine", tag))
}

func TestAWaitReportsOnceAndEndsWithinThirtySeconds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		a.keepReaders()
		a.put("a", "1")
		tag, start := a.do(getOf("/v1/render/pay")).header.Get("ETag"), time.Now()
		a.do(getOf("/v1/render/pay?wait=10m", "Conclave-Reader: r; state=accepted", "If-None-Match: "+tag)).want(t, 304, "")
		if waited := time.Since(start); waited > readertable.MaxPoll {
			t.Errorf("the poll waited %v, want at most %v", waited, readertable.MaxPoll)
		}
		a.do(getOf("/v1/readers/pay")).wantText(t,
			fmt.Sprint(`"ageMillis":`, time.Since(start).Milliseconds()), `"complete":false`)
	})
}

func TestReadersNeedTheRightToReadThePrefix(t *testing.T) {
	a := newEnforcedAPI(t)
	table := a.keepReaders()
	a.grant("app/", access.Read)
	const header = "Conclave-Reader: r; state=rejected"
	a.app(getOf("/v1/render/pay?prefix=db/", header)).wantProblem(t, 403, "forbidden")
	a.app(getOf("/v1/render/pay?prefix=app/&overlay=db/", header)).wantProblem(t, 403, "forbidden")
	a.do(getOf("/v1/render/pay?prefix=app/", header)).wantProblem(t, 401, "unauthenticated")
	if rows, _ := table.Size(); rows != 0 {
		t.Fatalf("refused requests left %d rows, want none", rows)
	}
	for name, query := range map[string]string{"hidden-reader": "db/", "layered": "hidden-layer/&overlay=app/"} {
		render := getOf("/v1/render/pay?prefix="+query, "Conclave-Reader: "+name, anyOptional)
		a.do(as(adminToken, render)).want(t, 200, "{}\n")
	}
	a.app(getOf("/v1/readers/pay?prefix=db/")).wantProblem(t, 403, "forbidden")
	a.app(getOf("/v1/readers/pay")).wantProblem(t, 403, "forbidden")
	a.do(getOf("/v1/readers/pay?prefix=app/")).wantProblem(t, 401, "unauthenticated")
	got := a.app(getOf("/v1/readers/pay?prefix=app/"))
	if got.wantText(t, `"name":"layered"`, `"identity":"`+access.Admin); strings.Contains(got.body, "hidden") {
		t.Errorf("readers = %s, want none of other prefixes", got.body)
	}
}

type reportLog struct {
	localReaders
	reports chan readertable.Report
}

func (l reportLog) Report(r readertable.Report) { l.reports <- r }

func TestOnlyApplyingWithoutATagAnnouncesAStart(t *testing.T) {
	a, log := newAPI(t, nil), reportLog{reports: make(chan readertable.Report, 1)}
	a.reconfigure(func(o *httpapi.Options) { o.Readers = log })
	a.put("app/a", "1")
	for i, headers := range [][]string{
		{"Conclave-Reader: r; state=applying"},
		{"Conclave-Reader: r; state=applying", `If-None-Match: "old"`},
		{"Conclave-Reader: r"},
		{"Conclave-Reader: r; state=accepted"},
	} {
		a.do(getOf("/v1/render/pay?prefix=app/", headers...))
		if r := <-log.reports; r.Started != (i == 0) {
			t.Errorf("headers %q gave the report %+v, want Started: %v", headers, r, i == 0)
		}
	}
}
