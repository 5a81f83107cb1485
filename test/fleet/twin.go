package fleet

import "github.com/conclave-dev/conclave/pkg/config"

// An export's twin is the same workload without Conclave's protection. Its ConfigMap follows git
// at once, and each change restarts it. It meets the same events as the real workload.

// floorGrace is for how long a workload may have fewer working pods than its floor.
const floorGrace = 90

// commitToTwin gives a commit to the twin.
func (a *app) commitToTwin(keys version) {
	next := a.source.versionIn(keys)
	if a.twin != nil && a.twin.shared != next {
		a.twin.shared = next
		a.twin.restart()
	}
}

// minimum is the number of pods that the workload's owner wants at all times.
func (a *app) minimum() int {
	switch a.strategy {
	case recreate:
		return a.replicas
	case statefulSet:
		return max(1, a.replicas-1)
	default:
		return max(1, a.replicas-a.maxUnavailable)
	}
}

func (p *pod) works() bool { return p.isUp() && !p.answersErrors() }

// isHealthyOn reports whether all replicas work with a version, and would go on working.
func (l *workload) isHealthyOn(keys version) bool {
	wanted := l.app.source.versionIn(keys)
	sound := l.count(func(p *pod) bool {
		return p.isCurrent() && p.isUp() && p.version == wanted && p.faultOn(wanted).symptom == healthy
	})
	return l.shared == wanted && sound == l.app.replicas && len(l.pods) == sound
}

// checkFloor checks promise 6.
func (a *app) checkFloor() {
	w := a.w
	working := a.real.count((*pod).works)
	floor := a.minimum()
	if working < floor {
		floor = min(floor, a.twin.count((*pod).works))
	}
	isBelow := working < floor && w.promisesFloor() && !w.serviceIsDown() && !w.personHoldsChange() && !a.missedItsDependency()
	byContent := isBelow && working+a.real.count((*pod).awaitsRestart) < floor && !a.hasNoRoomToUpdate()
	a.belowFloor = streak(a.belowFloor, isBelow)
	a.belowByContent = streak(a.belowByContent, byContent)
	if a.belowByContent > floorGrace {
		w.fail("floor: for %d s, %s has had fewer working pods than its twin and its minimum; now %d of %d", a.belowFloor, a.name, working, floor)
	} else if a.belowFloor > floorGrace {
		w.luckyTwin = true
	}
}

// promisesFloor reports whether the last rollout had the feature level that Floor and Arrival need.
func (w *world) promisesFloor() bool { return w.attempt().level >= config.RetryLevel }

// checkArrival checks promise 7 at the end of a run. A channel has one stable release, so the
// promise is about keys that work for all its readers.
func (w *world) checkArrival() {
	twinFails := w.anyApp(func(a *app) bool { return a.twin != nil && !a.twin.isHealthyOn(w.keys) })
	if twinFails || w.isBad(w.keys) || !w.promisesFloor() || w.personHoldsChange() {
		return
	}
	stopped := w.channel.Rollout.State == config.RolloutWithdrawn || w.channel.Fleet.Halted != ""
	if stopped && w.mayStayStopped() {
		return
	}
	for _, a := range w.apps {
		switch {
		case a.twin == nil, a.real.isHealthyOn(w.keys):
		case w.anyApp((*app).hasNoRoomToUpdate):
			w.luckyTwin = true
		default:
			w.fail("arrival: the twin of %s is healthy on %s, but the workload isn't: %s", a.name, w.keys, w.ready.Message)
		}
	}
}
