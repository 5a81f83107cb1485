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
	if got := counted(slices.Clone(rows), nil, &access.Policy{}); len(got) != 3 {
		t.Errorf("without reporters, %v count", got)
	}
	if got := counted(slices.Clone(rows), []string{"serviceaccounts:pay"}, &access.Policy{}); !slices.Equal(got, rows[:1]) {
		t.Errorf("%v count, want %v", got, rows[:1])
	}
	table, now := readertable.NewTable(1<<20, time.Now()), time.Now()
	table.Add(&readertable.Batch{Reports: []readertable.Report{
		{Identity: "person:alice", Teams: "on call\npay", Name: "a", Request: readertable.Request{Namespace: "pay", Channel: "live"}},
		{Identity: "person:bob", Teams: "payroll", Name: "b", Request: readertable.Request{Namespace: "pay", Channel: "live"}},
	}}, now)
	if got := counted(table.Channel("pay", "live").Rows, []string{"team:pay"}, &access.Policy{}); len(got) != 1 || got[0].Identity != "person:alice" {
		t.Errorf("%v count, want alice", got)
	}
	table.Forget(now.Add(readertable.ForgetAfter))
	if rows, bytes := table.Size(); rows != 0 || bytes != 0 {
		t.Errorf("%d rows and %d bytes stay", rows, bytes)
	}
}
