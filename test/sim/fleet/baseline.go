package fleet

import "github.com/conclave-dev/conclave/pkg/config"

// The protected workload gets its ConfigMap from a ConfigExport, which tests each change first. The baseline
// workload is a copy without Conclave: its ConfigMap follows git at once, and each change restarts it. The same
// events hit both workloads. This file checks that the protected workload does no worse.

// floorGrace is how many seconds a workload may have too few working pods; see checkFloor.
const floorGrace = 90

// commitToBaseline applies a git commit to the baseline workload.
func (a *app) commitToBaseline(committed version) {
	next := a.source.versionIn(committed)
	if a.baselineWorkload != nil && a.baselineWorkload.configMapVersion != next {
		a.baselineWorkload.configMapVersion = next
		a.baselineWorkload.restart()
	}
}

// minWorkingPods returns the number of working pods that the workload's owner wants at all times.
func (a *app) minWorkingPods() int {
	switch a.strategy {
	case recreate:
		return a.replicas
	case statefulSet:
		return max(1, a.replicas-1)
	default:
		return max(1, a.replicas-a.maxUnavailable)
	}
}

func (p *pod) works() bool { return p.isUp() && !p.servesErrors() }

// isHealthyOn reports whether all replicas work with a version, and would keep working.
func (l *workload) isHealthyOn(release version) bool {
	wanted := l.app.source.versionIn(release)
	healthyPods := l.count(func(p *pod) bool {
		return p.isCurrent() && p.isUp() && p.version == wanted && p.faultOn(wanted).symptom == healthy
	})
	return l.configMapVersion == wanted && healthyPods == l.app.replicas && len(l.pods) == healthyPods
}

// checkFloor checks the promise Floor: the protected workload must not have fewer working pods than both the
// baseline workload and its minimum for longer than floorGrace. limits.go has the exemptions.
func (a *app) checkFloor() {
	w := a.w
	working := a.protectedWorkload.count((*pod).works)
	// For example, if the owner wants 3 working pods and the baseline workload has only 2, the floor is 2.
	floor := a.minWorkingPods()
	if working < floor {
		floor = min(floor, a.baselineWorkload.count((*pod).works))
	}
	isBelow := working < floor && a.floorApplies()
	byContent := isBelow && a.contentCausesShortfall(floor-working)
	// Count the consecutive seconds of each condition.
	a.belowFloor = streak(a.belowFloor, isBelow)
	a.belowByContent = streak(a.belowByContent, byContent)
	if a.belowByContent > floorGrace {
		w.fail("floor: for %d s, %s has had fewer working pods than its baseline workload and its minimum; now %d of %d",
			a.belowFloor, a.name, working, floor)
	} else if a.belowFloor > floorGrace {
		// The baseline workload did better only by luck, which is counted, but isn't a failure.
		w.luckyBaseline = true
	}
}

// floorApplies reports whether the promise Floor covers the app now. It doesn't while a service or a person holds
// the change up, or if the change's dependency arrived only after the last retry.
func (a *app) floorApplies() bool {
	w := a.w
	changeIsHeldUp := w.serviceIsDown() || w.personBlocksChange()
	return !changeIsHeldUp && !a.missedItsDependency()
}

// contentCausesShortfall reports whether the ConfigMap's content must be why the protected workload lacks
// missingPods working pods. The other explanation is luck: the two workloads restart at different moments, so the
// baseline workload may have replaced an unhealthy pod or found a free node.
func (a *app) contentCausesShortfall(missingPods int) bool {
	unluckyPods := a.protectedWorkload.count((*pod).isDownRegardlessOfContent)
	return unluckyPods < missingPods && !a.lacksCapacityToUpdate()
}

// checkArrival checks the promise Arrival at the end of a run: if the baseline workload is healthy on the version
// in git, the protected workload must be too. All apps share one stable release, so a version that breaks any app
// needn't arrive anywhere.
func (w *world) checkArrival() {
	baselineFails := w.anyApp(func(a *app) bool {
		return a.baselineWorkload != nil && !a.baselineWorkload.isHealthyOn(w.gitVersion)
	})
	if baselineFails || w.isBad(w.gitVersion) {
		return
	}
	if w.personBlocksChange() {
		return
	}
	// A withdrawn or halted change needn't arrive if a documented limit applies.
	stopped := w.channel.Rollout.State == config.RolloutWithdrawn || w.channel.Fleet.Halted != ""
	if stopped && w.mayStayStopped() {
		return
	}
	for _, a := range w.apps {
		switch {
		case a.baselineWorkload == nil, a.protectedWorkload.isHealthyOn(w.gitVersion):
		case w.anyApp((*app).lacksCapacityToUpdate):
			// No rolling update is sure to finish with so little capacity, so the baseline workload was lucky.
			w.luckyBaseline = true
		default:
			w.fail("arrival: the baseline workload of %s is healthy on %s, but the protected workload isn't: %s",
				a.name, w.gitVersion, w.ready.Message)
		}
	}
}
