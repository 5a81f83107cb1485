package rollout_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/client"
)

var tableStart = time.Unix(1_000_000, 0)

func verdictOf(namespace, name string, state rollout.State) rollout.Report {
	return rollout.Report{Name: name, State: state, Request: rollout.Request{Namespace: namespace, Channel: "live", Layers: "app/", Format: "json"}}
}

func addReports(table *rollout.Table, after time.Duration, reports ...rollout.Report) {
	table.Add(&rollout.Batch{Reports: reports}, tableStart.Add(after))
}

func TestParseReport(t *testing.T) {
	got, err := rollout.ParseReport(" pod-1 ;state=rejected; reason=check;")
	if err != nil || got.Name != "pod-1" || got.State != rollout.Rejected || got.Reason != "check" {
		t.Errorf("got %+v, %v", got, err)
	}
	for _, bad := range []string{
		"", "a b", "a,b", "ä", strings.Repeat("a", 254), "a; state=silent", "a; stat=accepted", "a; reason=check",
		"a; state=rejected; reason=restarted", "a; state=rejected; reason=", "a; state=rejected; state=accepted",
	} {
		if _, err := rollout.ParseReport(bad); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

func TestParseFacts(t *testing.T) {
	sent := client.ReaderFacts{
		Kind: client.KindExport, Stable: client.StableFailed, Unverified: true, NoTrial: true, Trial: true, Waiting: client.WaitRoom, Pods: client.JoinPods([]string{"b", "a"}),
	}
	want := rollout.Facts{Kind: "export", Stable: "failed", Unverified: true, NoTrial: true, Trial: true, Waiting: "room", Pods: "a,b"}
	if got, err := rollout.ParseFacts(sent.String()+"; x-later=1", rollout.Applying); err != nil || got != want {
		t.Errorf("got %+v, %v", got, err)
	}
	for header, field := range map[string]string{
		"": "kind", "kind=pod": "kind", "kind=agent; kind=agent": "kind", "kind=agent; stabel=failed": "stabel", "kind=agent; stable": "stable",
		"kind=agent; exit=1": "exit", "kind=agent; exit=0": "exit", "kind=export; waiting=room": "waiting", "kind=agent; trial=none": "trial",
		"kind=export; pods=": "pods", "kind=export; pods=a b": "pods", "kind=export; pods=a" + strings.Repeat(",a", client.MaxReaderPods): "pods",
	} {
		if _, err := rollout.ParseFacts(header, rollout.Accepted); err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%q gave %v, want an error about %s", header, err, field)
		}
	}
}

func TestTableKeepsFailuresAndIgnoresLateVerdicts(t *testing.T) {
	type event struct {
		state   rollout.State
		rollout uint64
		age     time.Duration
	}
	const late = time.Minute
	for name, c := range map[string]struct {
		events []event
		want   string
	}{
		"rejection":         {[]event{{rollout.Rejected, 7, 0}, {rollout.Accepted, 0, 0}}, "accepted 7 "},
		"late rejection":    {[]event{{rollout.Applying, 7, 0}, {rollout.Rejected, 7, late}}, "applying 7 "},
		"late acceptance":   {[]event{{rollout.Applying, 7, 0}, {rollout.Accepted, 7, late}}, "applying 0 "},
		"return":            {[]event{{rollout.Leaving, 7, 0}, {rollout.Applying, 7, 0}}, "applying 0 "},
		"third return":      {slices.Repeat([]event{{rollout.Leaving, 7, 0}, {rollout.Applying, 7, 0}}, 3), "applying 7 restarted"},
		"overtaking return": {[]event{{rollout.Applying, 7, 0}, {rollout.Leaving, 7, late}}, "applying 0 "},
		"repeated leave":    {[]event{{rollout.Leaving, 7, 0}, {rollout.Leaving, 7, 0}, {rollout.Accepted, 7, late}}, "leaving 0 "},
		"return on stable":  {[]event{{rollout.Leaving, 0, 0}, {rollout.Accepted, 7, 0}}, "accepted 0 "},
	} {
		table := rollout.NewTable(1<<20, tableStart)
		for i, e := range c.events {
			r := verdictOf("pay", "a", e.state)
			r.Rollout, r.Age = e.rollout, e.age
			addReports(table, time.Duration(i)*time.Second, r)
		}
		rows := table.Channel("pay", "live").Rows
		if len(rows) != 1 || fmt.Sprint(rows[0].State, " ", rows[0].Failed, " ", rows[0].Failure) != c.want {
			t.Errorf("%s: rows %+v, want %q", name, rows, c.want)
		}
	}
}

func TestReadersFallSilentAndAreForgotten(t *testing.T) {
	table := rollout.NewTable(1<<20, tableStart)
	addReports(table, 0, verdictOf("pay", "a", rollout.Accepted))
	for _, c := range []struct {
		after time.Duration
		want  string
	}{
		{rollout.RefillTime - 1, "false map[accepted:1]"}, {rollout.RefillTime, "true map[accepted:1]"},
		{rollout.SilentAfter, "true map[silent:1]"}, {rollout.ForgetAfter, "true map[]"},
	} {
		table.Forget(tableStart.Add(c.after))
		page := table.List(&rollout.Query{Namespace: "pay"}, tableStart.Add(c.after))
		if got := fmt.Sprint(page.Incomplete == "", page.Counts); got != c.want {
			t.Errorf("after %v: %s, want %s", c.after, got, c.want)
		}
	}
	if rows, bytes := table.Size(); rows != 0 || bytes != 0 {
		t.Errorf("the empty table has %d rows in %d bytes", rows, bytes)
	}
}

func TestPagesListEachMatchingReaderOnce(t *testing.T) {
	table := rollout.NewTable(1<<20, tableStart)
	var want []string
	for i := range 300 {
		r := verdictOf("pay", fmt.Sprintf("r%03d", i*7%300), rollout.Accepted)
		r.Revision, r.Request.Layers = uint64(i%2+1), []string{"", "app/db/", "base/\x00app/", "other/", "apple/"}[i%5]
		if addReports(table, 0, r); i%5 < 3 && r.Revision == 1 {
			want = append(want, r.Name)
		}
	}
	slices.Sort(want)
	var got []string
	for q := (rollout.Query{Namespace: "pay", Prefix: "app/", Behind: 2, Limit: 9}); ; {
		page := table.List(&q, tableStart)
		if page.Matching != 90 || page.Counts[rollout.Accepted] != 180 || len(page.Rows) != 9 {
			t.Fatalf("%d matching, counts %v, %d rows", page.Matching, page.Counts, len(page.Rows))
		}
		for _, r := range page.Rows {
			got = append(got, r.Name)
		}
		if page.Next == nil {
			break
		}
		q.After = *page.Next
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAFullTableCostsOnlyTheLargestNamespace(t *testing.T) {
	const limit = 8 << 20
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for _, ownRequests := range []bool{false, true} {
		before, table := heap(), rollout.NewTable(limit, tableStart)
		for i := range 100 {
			addReports(table, 0, verdictOf("small", fmt.Sprint(i), rollout.Accepted))
		}
		for i := range 60_000 {
			r := verdictOf("large", fmt.Sprint("checkout-7f9c6d5b8-", i), rollout.Accepted)
			if ownRequests {
				r.Request.Layers = fmt.Sprint("app/", i)
			}
			addReports(table, time.Minute, r)
		}
		if used := heap() - before; used > limit {
			t.Errorf("the table takes %d bytes of heap, above its limit of %d", used, limit)
		}
		now := tableStart.Add(time.Minute)
		small, large := table.List(&rollout.Query{Namespace: "small"}, now), table.List(&rollout.Query{Namespace: "large"}, now)
		if small.Matching != 100 || small.Incomplete != "" || large.Matching < 5000 || large.Incomplete == "" {
			t.Errorf("small has %d rows (%q), large %d (%q)", small.Matching, small.Incomplete, large.Matching, large.Incomplete)
		}
		if since := table.Channel("large", "live").Since; !since.Equal(now) {
			t.Errorf("Since is %v, want the time of the eviction", since)
		}
	}
}

func TestAFullOutboxCostsOnlyTheLargestNamespace(t *testing.T) {
	outbox := rollout.NewOutbox(1, 1<<20)
	outbox.Add(verdictOf("small", "a", rollout.Rejected), tableStart)
	for i := range 10_000 {
		outbox.Add(verdictOf("large", fmt.Sprint(i), rollout.Accepted), tableStart)
	}
	table, now := rollout.NewTable(8<<20, tableStart), tableStart.Add(time.Minute)
	outbox.Next(now) // This batch isn't delivered.
	for batch, delivered := outbox.Next(now); delivered != nil; batch, delivered = outbox.Next(now) {
		table.Add(&batch, now)
		delivered()
	}
	small, large := table.List(&rollout.Query{Namespace: "small"}, now), table.List(&rollout.Query{Namespace: "large"}, now)
	if small.Matching != 1 || small.Incomplete != "" || large.Matching < 2000 || large.Matching > 4000 || large.Incomplete == "" {
		t.Fatalf("small has %d rows (%q), large %d (%q)", small.Matching, small.Incomplete, large.Matching, large.Incomplete)
	}
	if seen := small.Rows[0].Seen; !seen.Equal(tableStart) {
		t.Errorf("the report counts from %v, not from when it was queued", seen)
	}
}

func TestOneNodesReportsKeepTheirOrder(t *testing.T) {
	outbox, table := rollout.NewOutbox(1, 1<<20), rollout.NewTable(1<<20, tableStart)
	report := verdictOf("pay", "a", rollout.Accepted)
	report.Rollout = 7
	outbox.Add(report, tableStart)
	slow, _ := outbox.Next(tableStart)
	table.Add(&slow, tableStart.Add(time.Second))
	report.State = rollout.Leaving
	outbox.Add(report, tableStart)
	for range 2 {
		repeated, _ := outbox.Next(tableStart.Add(2 * time.Second))
		table.Add(&repeated, tableStart.Add(2*time.Second))
	}
	if row := table.Channel("pay", "live").Rows[0]; row.State != rollout.Leaving || row.Failed != 0 {
		t.Errorf("a slow and a repeated batch gave %+v", row)
	}
}

func TestARejectionOfTheAwaitedRevisionNeverFallsSilent(t *testing.T) {
	table := rollout.NewTable(1<<20, tableStart)
	crashed := verdictOf("pay", "a", rollout.Rejected)
	crashed.Revision = 5
	addReports(table, 0, crashed)
	for behind, want := range map[uint64]rollout.State{0: rollout.Silent, 5: rollout.Rejected, 6: rollout.Silent} {
		page := table.List(&rollout.Query{Namespace: "pay", Behind: behind}, tableStart.Add(2*rollout.SilentAfter))
		if page.Counts[want] != 1 || page.Rows[0].State != want {
			t.Errorf("behind %d: %+v, want %s", behind, page, want)
		}
	}
}

// An agent polls once more with its old facts before it learns that its candidate became stable.
func TestARescuedReaderWorksOnceItsCandidateIsStable(t *testing.T) {
	const before, after = 3, 9
	table := rollout.NewTable(1<<20, tableStart)
	for i, step := range []struct {
		state           rollout.State
		rollout, stable uint64
		fact            string
		fails           bool
	}{
		{rollout.Accepted, 7, before, "failed", true},
		{rollout.Accepted, 0, after, "failed", false},
		{rollout.Accepted, 0, after, "failed", false},
		{rollout.Accepted, 0, after, "worked", false},
		{rollout.Accepted, 0, after, "failed", true},
	} {
		report, at := verdictOf("pay", "a", step.state), time.Duration(i)*time.Second
		report.Revision, report.Rollout, report.Stable, report.Facts = 5, step.rollout, step.stable, rollout.Facts{Kind: "agent", Stable: step.fact}
		addReports(table, at, report)
		page := table.List(&rollout.Query{Namespace: "pay", Channel: "live", Stable: step.stable, Limit: 1}, tableStart.Add(at))
		if page.Rows[0].FailsOnStable != step.fails || (page.Documents[0].Failing == 1) != step.fails {
			t.Errorf("after report %d, got %+v and %+v", i, page.Rows[0], page.Documents[0])
		}
	}
}
