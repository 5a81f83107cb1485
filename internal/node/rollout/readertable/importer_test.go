package readertable_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
)

func TestParseFactsOfImporters(t *testing.T) {
	for _, c := range []struct {
		header string
		state  readertable.State
		want   string
	}{
		{"kind=importer; skip=later", readertable.Applying, "behind or overdue or failed"},
		{"kind=importer; skip=behind", readertable.Accepted, "state=applying"},
		{"kind=program; skip=behind", readertable.Applying, "kind=importer"},
		{"kind=importer; stable=failed", readertable.Applying, "takes no stable"},
	} {
		_, err := readertable.ParseFacts(c.header, c.state)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("ParseFacts(%q, %s) = %v, want an error with %q", c.header, c.state, err, c.want)
		}
	}
}

func TestListShowsTheStateOfImporters(t *testing.T) {
	for _, c := range []struct {
		state      readertable.State
		rollout    uint64
		skip, want string
	}{
		{readertable.Accepted, 0, "", "current"},
		{readertable.Applying, 0, "", "behind"},
		{readertable.Applying, 7, "", "trying"},
		{readertable.Accepted, 7, "", "accepted"},
		{readertable.Rejected, 7, "", "rejected"},
		{readertable.Applying, 7, "overdue", "overdue"},
		{readertable.Leaving, 0, "", ""},
	} {
		report := verdictOf("pay", "configset:shop/cart", c.state)
		report.Rollout = c.rollout
		report.Facts = readertable.Facts{Kind: "importer", Skip: c.skip}
		table := readertable.NewTable(1<<20, tableStart)
		addReports(table, 0, report)
		// A wait for a later revision must list even a skipped importer.
		page := table.List(&readertable.Query{Namespace: "pay", Behind: 9}, tableStart)
		if c.state == readertable.Leaving {
			page = table.List(&readertable.Query{Namespace: "pay"}, tableStart)
		}
		if len(page.Rows) != 1 || page.Rows[0].ImportState() != c.want {
			t.Errorf("List() after %+v = %+v, want one row in the state %q", c, page.Rows, c.want)
		}
	}
}

func TestBatchCarriesReportsOfImporters(t *testing.T) {
	importer := verdictOf("pay", "configset:shop/cart", readertable.Applying)
	importer.Facts.Kind = "importer"
	outbox := readertable.NewOutbox(1, 1<<20)
	outbox.Add(importer, tableStart)
	outbox.Add(verdictOf("pay", "web", readertable.Accepted), tableStart)
	batch, _ := outbox.Next(tableStart)
	sent, err := json.Marshal(batch)
	if err != nil {
		t.Fatal(err)
	}
	var received readertable.Batch
	if err := json.Unmarshal(sent, &received); err != nil || len(received.Imports) != 1 {
		t.Errorf("the leader reads %+v, %v; want one report in Imports", received, err)
	}
	table := readertable.NewTable(1<<20, tableStart)
	table.Add(&received, tableStart)
	if rows, _ := table.Size(); rows != 2 {
		t.Errorf("the leader has %d rows, want 2", rows)
	}
}
