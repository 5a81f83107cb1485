package readertable_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/client"
)

var tableStart = time.Unix(1_000_000, 0)

func verdictOf(namespace, name string, state readertable.State) readertable.Report {
	return readertable.Report{
		Name:    name,
		State:   state,
		Request: readertable.Request{Namespace: namespace, Channel: "live", Layers: "app/", Format: "json"},
	}
}

func addReports(table *readertable.Table, after time.Duration, reports ...readertable.Report) {
	table.Add(&readertable.Batch{Reports: reports}, tableStart.Add(after))
}

func TestParseReport(t *testing.T) {
	got, err := readertable.ParseReport(" pod-1 ;state=rejected; reason=check;")
	if err != nil || got.Name != "pod-1" || got.State != readertable.Rejected || got.Reason != "check" {
		t.Errorf("got %+v, %v", got, err)
	}
	for _, bad := range []string{
		"", "a b", "a,b", "ä", strings.Repeat("a", 254), "a; state=silent", "a; stat=accepted", "a; reason=check",
		"a; state=rejected; reason=restarted", "a; state=rejected; reason=", "a; state=rejected; state=accepted",
	} {
		if _, err := readertable.ParseReport(bad); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

func TestParseFactsOfExports(t *testing.T) {
	for _, c := range []struct {
		state readertable.State
		sent  client.ReaderFacts
		want  readertable.Facts
	}{
		{readertable.Rejected, client.ReaderFacts{Cause: client.CauseNeverWorked, Group: "g"},
			readertable.Facts{Cause: "never-worked", Group: "g"}},
		{readertable.Leaving, client.ReaderFacts{NoReplicas: true}, readertable.Facts{NoReplicas: true}},
		{readertable.Leaving, client.ReaderFacts{Deleted: true}, readertable.Facts{Deleted: true}},
		{readertable.Applying, client.ReaderFacts{Waiting: client.WaitPods, Update: client.UpdateBlocked},
			readertable.Facts{Waiting: "pods", Update: "blocked"}},
	} {
		c.sent.Kind, c.want.Kind = client.KindExport, "export"
		if got, err := readertable.ParseFacts(c.sent.String(), c.state); err != nil || got != c.want {
			t.Errorf("%s gave %+v, %v", c.sent, got, err)
		}
	}
}

func TestParseFacts(t *testing.T) {
	sent := client.ReaderFacts{
		Kind: client.KindExport, Stable: client.StableFailed, Unverified: true, NoTrial: true, Trial: true,
		Waiting: client.WaitRoom, Pods: client.JoinPods([]string{"b", "a"}),
	}
	want := readertable.Facts{
		Kind:       "export",
		Stable:     "failed",
		Unverified: true,
		NoTrial:    true,
		Trial:      true,
		Waiting:    "room",
		Pods:       "a,b",
	}
	if got, err := readertable.ParseFacts(sent.String()+"; x-later=1", readertable.Applying); err != nil || got != want {
		t.Errorf("got %+v, %v", got, err)
	}
	for header, field := range map[string]string{
		"": "kind", "kind=pod": "kind", "kind=agent; kind=agent": "kind",
		"kind=agent; stabel=failed": "stabel", "kind=agent; stable": "stable",
		"kind=agent; exit=1": "exit", "kind=agent; exit=0": "exit",
		"kind=export; waiting=room": "waiting", "kind=agent; trial=none": "trial",
		"kind=export; group=a b": "group", "kind=agent; group=a": "kind=export",
		"kind=export; cause=luck": "cause", "kind=export; update=soon": "update",
		"kind=export; cause=evidence": "state=rejected", "kind=export; replicas=0": "state=leaving",
		"kind=export; replicas=1":     "replicas",
		"kind=export; export=deleted": "state=leaving",
		"kind=export; pods=":          "pods", "kind=export; pods=a b": "pods",
		"kind=export; pods=a" + strings.Repeat(",a", client.MaxReaderPods): "pods",
	} {
		if _, err := readertable.ParseFacts(header, readertable.Accepted); err == nil ||
			!strings.Contains(err.Error(), field) {
			t.Errorf("%q gave %v, want an error about %s", header, err, field)
		}
	}
}

func TestTableKeepsFailuresAndIgnoresLateVerdicts(t *testing.T) {
	type event struct {
		state   readertable.State
		rollout uint64
		age     time.Duration
	}
	const late = time.Minute
	for name, c := range map[string]struct {
		events []event
		want   string
	}{
		"rejection":       {[]event{{readertable.Rejected, 7, 0}, {readertable.Accepted, 0, 0}}, "accepted 7 "},
		"late rejection":  {[]event{{readertable.Applying, 7, 0}, {readertable.Rejected, 7, late}}, "applying 7 "},
		"late acceptance": {[]event{{readertable.Applying, 7, 0}, {readertable.Accepted, 7, late}}, "applying 0 "},
		"return":          {[]event{{readertable.Leaving, 7, 0}, {readertable.Applying, 7, 0}}, "applying 0 "},
		"third return": {slices.Repeat([]event{{readertable.Leaving, 7, 0}, {readertable.Applying, 7, 0}}, 3),
			"applying 7 restarted"},
		"overtaking return": {[]event{{readertable.Applying, 7, 0}, {readertable.Leaving, 7, late}}, "applying 0 "},
		"repeated leave": {
			[]event{{readertable.Leaving, 7, 0}, {readertable.Leaving, 7, 0}, {readertable.Accepted, 7, late}},
			"leaving 0 ",
		},
		"return on stable": {[]event{{readertable.Leaving, 0, 0}, {readertable.Accepted, 7, 0}}, "accepted 0 "},
	} {
		table := readertable.NewTable(1<<20, tableStart)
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
	table := readertable.NewTable(1<<20, tableStart)
	addReports(table, 0, verdictOf("pay", "a", readertable.Accepted))
	for _, c := range []struct {
		after time.Duration
		want  string
	}{
		{readertable.RefillTime - 1, "false map[accepted:1]"}, {readertable.RefillTime, "true map[accepted:1]"},
		{readertable.SilentAfter, "true map[silent:1]"}, {readertable.ForgetAfter, "true map[]"},
	} {
		table.Forget(tableStart.Add(c.after))
		page := table.List(&readertable.Query{Namespace: "pay"}, tableStart.Add(c.after))
		if got := fmt.Sprint(page.Incomplete == "", page.Counts); got != c.want {
			t.Errorf("after %v: %s, want %s", c.after, got, c.want)
		}
	}
	if rows, bytes := table.Size(); rows != 0 || bytes != 0 {
		t.Errorf("the empty table has %d rows in %d bytes", rows, bytes)
	}
}

func TestPagesListEachMatchingReaderOnce(t *testing.T) {
	table := readertable.NewTable(1<<20, tableStart)
	var want []string
	for i := range 300 {
		r := verdictOf("pay", fmt.Sprintf("r%03d", i*7%300), readertable.Accepted)
		r.Revision, r.Request.Layers = uint64(i%2+1), []string{"", "app/db/", "base/\x00app/", "other/", "apple/"}[i%5]
		addReports(table, 0, r)
		if i%5 < 3 && r.Revision == 1 {
			want = append(want, r.Name)
		}
	}
	slices.Sort(want)
	var got []string
	for q := (readertable.Query{Namespace: "pay", Prefix: "app/", Behind: 2, Limit: 9}); ; {
		page := table.List(&q, tableStart)
		if page.Matching != 90 || page.Counts[readertable.Accepted] != 180 || len(page.Rows) != 9 {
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

func TestFullTableEvictsFromLargestNamespace(t *testing.T) {
	const limit = 8 << 20
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for _, ownRequests := range []bool{false, true} {
		before, table := heap(), readertable.NewTable(limit, tableStart)
		for i := range 100 {
			addReports(table, 0, verdictOf("small", fmt.Sprint(i), readertable.Accepted))
		}
		for i := range 60_000 {
			r := verdictOf("large", fmt.Sprint("checkout-7f9c6d5b8-", i), readertable.Accepted)
			if ownRequests {
				r.Request.Layers = fmt.Sprint("app/", i)
			}
			addReports(table, time.Minute, r)
		}
		if used := heap() - before; used > limit {
			t.Errorf("the table takes %d bytes of heap, above its limit of %d", used, limit)
		}
		now := tableStart.Add(time.Minute)
		small, large := table.List(&readertable.Query{Namespace: "small"}, now),
			table.List(&readertable.Query{Namespace: "large"}, now)
		if small.Matching != 100 || small.Incomplete != "" || large.Matching < 5000 || large.Incomplete == "" {
			t.Errorf("small has %d rows (%q), large %d (%q)", small.Matching, small.Incomplete, large.Matching, large.Incomplete)
		}
		if since := table.Channel("large", "live").Since; !since.Equal(now) {
			t.Errorf("Since is %v, want the time of the eviction", since)
		}
	}
}

func TestFullOutboxEvictsFromLargestNamespace(t *testing.T) {
	outbox := readertable.NewOutbox(1, 1<<20)
	outbox.Add(verdictOf("small", "a", readertable.Rejected), tableStart)
	for i := range 10_000 {
		outbox.Add(verdictOf("large", fmt.Sprint(i), readertable.Accepted), tableStart)
	}
	table, now := readertable.NewTable(8<<20, tableStart), tableStart.Add(time.Minute)
	outbox.Next(now) // This batch isn't delivered.
	for batch, delivered := outbox.Next(now); delivered != nil; batch, delivered = outbox.Next(now) {
		table.Add(&batch, now)
		delivered()
	}
	small, large := table.List(&readertable.Query{Namespace: "small"}, now),
		table.List(&readertable.Query{Namespace: "large"}, now)
	if small.Matching != 1 || small.Incomplete != "" || large.Matching < 2000 ||
		large.Matching > 4000 || large.Incomplete == "" {
		t.Fatalf("small has %d rows (%q), large %d (%q)", small.Matching, small.Incomplete, large.Matching, large.Incomplete)
	}
	if seen := small.Rows[0].Seen; !seen.Equal(tableStart) {
		t.Errorf("the report counts from %v, not from when it was queued", seen)
	}
}

func TestAbandonedPollDoesNotUndoLeaving(t *testing.T) {
	for _, c := range []struct {
		kind        string
		after       time.Duration
		started     bool
		state, want readertable.State
	}{
		{"program", time.Millisecond, false, readertable.Accepted, readertable.Leaving},
		{"agent", time.Millisecond, false, readertable.Applying, readertable.Leaving},
		{"program", time.Millisecond, true, readertable.Applying, readertable.Applying},
		{"program", time.Millisecond, false, readertable.Rejected, readertable.Rejected},
		{"program", 2 * time.Second, false, readertable.Accepted, readertable.Accepted},
		{"export", time.Millisecond, false, readertable.Accepted, readertable.Accepted},
	} {
		table := readertable.NewTable(1<<20, tableStart)
		report := verdictOf("pay", "a", readertable.Leaving)
		report.Facts.Kind = c.kind
		addReports(table, time.Minute, report)
		report.State = c.state
		report.Started = c.started
		addReports(table, time.Minute+c.after, report)
		got := table.Channel("pay", "live").Rows[0].State
		if got != c.want {
			t.Errorf("%+v: the state is %s, want %s", c, got, c.want)
		}
	}
}

func TestOneNodesReportsKeepTheirOrder(t *testing.T) {
	outbox, table := readertable.NewOutbox(1, 1<<20), readertable.NewTable(1<<20, tableStart)
	report := verdictOf("pay", "a", readertable.Accepted)
	report.Rollout = 7
	outbox.Add(report, tableStart)
	slow, _ := outbox.Next(tableStart)
	table.Add(&slow, tableStart.Add(time.Second))
	report.State = readertable.Leaving
	outbox.Add(report, tableStart)
	for range 2 {
		repeated, _ := outbox.Next(tableStart.Add(2 * time.Second))
		table.Add(&repeated, tableStart.Add(2*time.Second))
	}
	if row := table.Channel("pay", "live").Rows[0]; row.State != readertable.Leaving || row.Failed != 0 {
		t.Errorf("a slow and a repeated batch gave %+v", row)
	}
}

func TestARejectionOfTheAwaitedRevisionNeverFallsSilent(t *testing.T) {
	table := readertable.NewTable(1<<20, tableStart)
	crashed := verdictOf("pay", "a", readertable.Rejected)
	crashed.Revision = 5
	addReports(table, 0, crashed)
	for behind, want := range map[uint64]readertable.State{
		0: readertable.Silent, 5: readertable.Rejected, 6: readertable.Silent,
	} {
		page := table.List(&readertable.Query{Namespace: "pay", Behind: behind}, tableStart.Add(2*readertable.SilentAfter))
		if page.Counts[want] != 1 || page.Rows[0].State != want {
			t.Errorf("behind %d: %+v, want %s", behind, page, want)
		}
	}
}

// An agent polls once more with its old facts before it learns that its candidate became stable.
func TestARescuedReaderWorksOnceItsCandidateIsStable(t *testing.T) {
	const before, after = 3, 9
	table := readertable.NewTable(1<<20, tableStart)
	for i, step := range []struct {
		state           readertable.State
		rollout, stable uint64
		fact            string
		fails           bool
	}{
		{readertable.Accepted, 7, before, "failed", true},
		{readertable.Accepted, 0, after, "failed", false},
		{readertable.Accepted, 0, after, "failed", false},
		{readertable.Accepted, 0, after, "worked", false},
		{readertable.Accepted, 0, after, "failed", true},
	} {
		report, at := verdictOf("pay", "a", step.state), time.Duration(i)*time.Second
		report.Revision, report.Rollout, report.Stable, report.Facts =
			5, step.rollout, step.stable, readertable.Facts{Kind: "agent", Stable: step.fact}
		addReports(table, at, report)
		page := table.List(&readertable.Query{Namespace: "pay", Channel: "live", Stable: step.stable, Limit: 1},
			tableStart.Add(at))
		if page.Rows[0].FailsOnStable != step.fails || (page.Documents[0].Failing == 1) != step.fails {
			t.Errorf("after report %d, got %+v and %+v", i, page.Rows[0], page.Documents[0])
		}
	}
}

func TestForgetKeepsNewestGap(t *testing.T) {
	now := tableStart.Add(readertable.ForgetAfter)
	older := now.Add(-2 * time.Second)
	newer := now.Add(-time.Second)
	for name, c := range map[string]struct{ namespaceGap, tableGap time.Time }{
		"the table's gap is newer":     {older, newer},
		"the namespace's gap is newer": {newer, older},
	} {
		table := readertable.NewTable(1<<20, tableStart)
		addReports(table, 0, verdictOf("pay", "a", readertable.Accepted))
		table.Add(&readertable.Batch{Lost: []string{"pay"}}, c.namespaceGap)
		table.MarkIncomplete("a member is silent", c.tableGap)
		table.Forget(now)
		if got := table.Channel("pay", "live").Since; !got.Equal(newer) {
			t.Errorf("%s: got a gap at %v, want %v", name, got, newer)
		}
	}
}
