package trial

import "testing"

// A StatefulSet has no trial pod, so its own pods give the evidence. An inconclusive cause gets scheduled retries.
func TestDecideCauseWithoutTrial(t *testing.T) {
	statefulSet := func(s *fixture) {
		s.workload().Kind = "StatefulSet"
		s.workload().NoTrial = "it is a StatefulSet"
		s.workload().MaxUnavailable = 1
	}
	checkRows(t, steps{statefulSet, updated(readyFrom(2).diesAt(5))}, []row{
		{"the old pods work", steps{remaining(healthy, healthy), until(60)}, "cause=evidence"},
		{"an old pod fails too", steps{remaining(healthy, healthy.unreadyFrom(5)), until(60)}, "cause=inconclusive"},
	})
}
