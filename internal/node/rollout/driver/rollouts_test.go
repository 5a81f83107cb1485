package driver

import (
	"slices"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/access"
)

func TestOnlyReportersCount(t *testing.T) {
	rows := []readertable.Row{{Identity: "serviceaccount:pay/api"}, {Identity: "token:laptop"}, {}}
	if got := filterByReporters(slices.Clone(rows), nil, &access.Policy{}); len(got) != 3 {
		t.Errorf("without reporters, got %v, want all rows", got)
	}
	if got := filterByReporters(slices.Clone(rows), []string{"serviceaccounts:pay"},
		&access.Policy{}); !slices.Equal(got, rows[:1]) {
		t.Errorf("filterByReporters = %v, want %v", got, rows[:1])
	}
	table, now := readertable.NewTable(1<<20, time.Now()), time.Now()
	table.Add(&readertable.Batch{Reports: []readertable.Report{
		{
			Identity: "person:alice",
			Teams:    "on call\npay",
			Name:     "a",
			Request:  readertable.Request{Namespace: "pay", Channel: "live"},
		},
		{
			Identity: "person:bob",
			Teams:    "payroll",
			Name:     "b",
			Request:  readertable.Request{Namespace: "pay", Channel: "live"},
		},
	}}, now)
	if got := filterByReporters(table.Channel("pay", "live").Rows, []string{"team:pay"},
		&access.Policy{}); len(got) != 1 || got[0].Identity != "person:alice" {
		t.Errorf("filterByReporters = %v, want alice", got)
	}
	table.Forget(now.Add(readertable.ForgetAfter))
	if rows, bytes := table.Size(); rows != 0 || bytes != 0 {
		t.Errorf("Size() = %d rows, %d bytes, want an empty table", rows, bytes)
	}
}
