package trial

import "testing"

func TestDecideSlowStartWithoutTrial(t *testing.T) {
	dead := neverReady.diesAt(0)
	slow := func(int) Pod { return Pod{Started: at(-1000), Since: at(-970), Ready: true} }
	returnsTo := func(l podTimeline) step {
		return func(s *fixture) {
			for _, apply := range (steps{updated(dead, dead), until(9), noCandidate, allOwn(l)}) {
				apply(s)
			}
		}
	}
	checkRows(t, steps{noTrial}, []row{
		{"a workload that stays down after its return fails", steps{returnsTo(hangsFrom(10)), until(50)}, "stable=failed"},
		{"whatever its sidecar does", steps{returnsTo(hangsFrom(10).withSidecarFrom(35)), until(50)}, "stable=failed"},
		{"a slow one gets twice its usual time", steps{allOwn(slow), returnsTo(hangsFrom(10)), until(79)}, "!stable=failed"},
		{"and no more", steps{allOwn(slow), returnsTo(hangsFrom(10)), until(80)}, "stable=failed"},
		{"the timeout applies if that time is unknown",
			steps{allOwn(healthy.crashesAndRecoversAt(-500)), returnsTo(hangsFrom(10)), until(100)}, "!stable=failed"},
		{"or no container has started", steps{returnsTo(neverReady), until(100)}, "!stable=failed"},
	})
}

func TestDecideRejectionDuringHalt(t *testing.T) {
	early, late := tried(neverReady.diesAt(3)), tried(readyFrom(2).diesAt(15))
	setAside := func(s *fixture) { s.export().Reply.Candidate = false }
	halted := func(s *fixture) {
		until(20)(s)
		setAside(s)
		until(40)(s)
		s.export().Reply.Candidate = true
		s.tried = []podTimeline{neverReady}
		until(42)(s)
	}
	checkRows(t, nil, []row{
		{"a rejection stands while the candidate is offered", steps{early, until(40)}, "phase=Rejected & retries=0"},
		{"after a halt, a trial that never worked runs again", steps{early, halted}, "phase=Trial & retries=1"},
		{"newer keys needn't wait for a rollout that has set a failing workload aside",
			steps{late, allOwn(healthy.unreadyFrom(22)), until(20), setAside, until(40)}, "phase=Rejected & update=blocked"},
		{"but they do if that workload works", steps{late, until(20), setAside, until(40)}, "!update=blocked"},
		{"evidence stands", steps{late, halted}, "phase=Rejected"},
		{"unless the stable content fails by then", steps{late, allOwn(healthy.unreadyFrom(22)), halted}, "phase=Trial"},
	})
}
