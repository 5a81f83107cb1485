package node

import (
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/node/member/staleness"
)

func TestReportedStalenessNamesHungDiskOfCurrentMember(t *testing.T) {
	n := &node{replicator: new(replicator.Replicator), staleness: staleness.NewMonitor(nil, time.Second, nil)}
	for _, c := range []struct {
		name        string
		savingSince *time.Time
		want        staleness.Status
	}{
		{"no write", nil, staleness.Status{}},
		{"a new write", new(time.Now()), staleness.Status{}},
		{"a hung write", new(time.Now().Add(-hungWrite)), staleness.Status{Stale: true, Cause: slowDiskCause}},
	} {
		n.replicator.SavingSince.Store(c.savingSince)
		if got := n.reportedStaleness(); got != c.want {
			t.Errorf("reportedStaleness() with %s = %+v, want %+v", c.name, got, c.want)
		}
	}
}
