package trial

import "testing"

// readyAgainFrom returns a pod that has regained its readiness without a restart.
func readyAgainFrom(life podTimeline, second int) podTimeline {
	return func(now int) Pod {
		p := life(now)
		p.Since = at(second)
		return p
	}
}

func TestDecideLapsesWithoutTrial(t *testing.T) {
	good := readyFrom(2)
	lapsed := good.unreadyFrom(15).then(20, readyAgainFrom(good, 20))
	lapsedBefore := readyAgainFrom(healthy, -20)
	dropOrigins := func(s *fixture) { s.export().Status.Origins = nil }
	checkRows(t, steps{noTrial}, []row{
		{"one lapse of most pods delays the bake",
			steps{updated(lapsed, lapsed, good), until(25)}, "waiting=pods & 2 pods to stay ready"},
		{"until they have stayed ready", steps{updated(lapsed, lapsed, good), until(82)}, "state=accepted"},
		{"also if the CRD drops the origins",
			steps{updated(lapsed, lapsed, good), until(10), dropOrigins, until(25)}, "waiting=pods"},
		{"one pod's lapse doesn't", steps{updated(lapsed, good, good), until(25)}, "state=accepted"},
		{"nor a lapse that the old pods had too",
			steps{allOwn(lapsedBefore), updated(lapsed, lapsed, lapsed), until(25)}, "state=accepted"},
	})
}
