package trial

import (
	"testing"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// The init container may be waiting for a migration, or for the database host that the candidate corrects.
func TestUpdateWaitsOneMinuteForInitContainer(t *testing.T) {
	initializing := func(int) Pod {
		return Pod{
			Placed: at(0), Started: at(0), Since: at(0), Running: true, IsInitializing: true,
			Unready: []string{"init"}, UnreadyStarted: at(0),
		}
	}
	s := newFixture()
	s.workload().Kind = "StatefulSet"
	s.advice().Timeout = 5 * time.Minute
	noTrial(s)
	own(initializing)(s)
	for _, step := range []struct {
		second int
		want   v1.ExportPhase
	}{{59, v1.ExportTrial}, {60, v1.ExportUpdating}} {
		until(step.second)(s)
		if got := s.plan.Exports[0].Status.Phase; got != step.want {
			t.Errorf("at second %d, the phase is %q, want %q", step.second, got, step.want)
		}
	}
}
