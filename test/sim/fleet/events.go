package fleet

// This file schedules the random disturbances of a simulated run. Times are seconds since its start, and
// w.at(second, name, f) calls f at that second. commitAt is when the change under test is committed to git. An
// app with a ConfigExport has two workloads, which get the same events: the one that Conclave protects, and a
// baseline workload without Conclave.

// planFleetEvent schedules one random event that can happen to any fleet.
func (w *world) planFleetEvent(at int) {
	a := oneOf(w, w.apps...)
	// The case numbers are only weights: a rolling restart has a chance of 3 in 14.
	switch w.random.IntN(14) {
	case 0, 1, 2:
		w.at(at, "rolling restart of "+a.name, func() { a.setImage(a.image) })
	case 3:
		w.planScaling(at, a, w.between(1, 2*a.replicas))
	case 4:
		w.planScaling(at, a, 0)
		w.planScaling(at+oneOf(w, 20, 100, 200, 900), a, a.replicas)
	case 5:
		// An election together with a drain, as when the drained node also ran the leader.
		w.at(at+w.between(0, 3), "election", w.elect)
		w.planDrain(at)
	case 6:
		w.planDrain(at)
	case 7:
		w.at(at, "election", w.elect)
	case 8:
		w.planOutage(at, w.between(5, 120), "the quorum", &w.storeDownUntil)
	case 9:
		diesAt := oneOf(w, at, commitAt-w.between(1, 60))
		w.at(diesAt, "a machine dies", func() { w.forRandomPods(15, (*pod).vanish) })
	case 10:
		// Only planExportEvent gives this event to an app with a ConfigExport.
		if a.kind != export {
			w.planUnhealthyPod(a)
		}
	case 11:
		// The outage crashes all programs on every version. It tests what happens when a good change looks bad.
		if w.change == good {
			w.planOutage(at, w.between(20, 200), "the database", &w.databaseDownUntil)
		}
	case 12:
		steps := oneOf(w, []string{"100%"}, []string{"1", "30%", "100%"})
		w.at(at, "edit of the steps", func() { w.resource.Spec.Steps = steps })
	default:
		w.planStoreEvent(at)
	}
}

// planDrain schedules a node drain, which gracefully deletes about 30 % of all pods.
func (w *world) planDrain(at int) {
	w.at(at, "drain", func() { w.forRandomPods(30, (*pod).remove) })
}

// planStoreEvent schedules a backup and restore, or a period in which the readers' reports reach the leader late.
func (w *world) planStoreEvent(at int) {
	// The check after a restore requires that readers never return from the new version to the old one. That is
	// right for a good change, but not for a change that a person reverts, for example.
	canCheckRestore := w.change == good && w.family == MixedFleet
	if canCheckRestore && w.chance(50) {
		w.at(w.between(commitAt-20, at+20), "backup", func() { w.backup = new(*w.channel) })
		w.at(at+w.between(30, 300), "restore", w.restore)
	} else {
		w.at(at, "reports come late, twice and out of order", func() { w.reportsLateUntil = w.now + 120 })
	}
}

// planExportEvent schedules one random event that concerns a ConfigExport or the operator. It is for the scenarios
// whose first app, apps[0], has a ConfigExport.
func (w *world) planExportEvent(at int) {
	a := w.apps[0]
	// The rollout queries Prometheus only if its policy has checks.
	if len(w.channel.Policy.Checks) > 0 && w.chance(50) {
		w.planOutage(at, w.between(20, 400), "Prometheus", &w.prometheusDownUntil)
		return
	}
	switch w.random.IntN(12) {
	case 0, 1, 2:
		w.at(at, "the newest pod of "+a.name+" crashes once", a.crashNewestPod)
	case 3, 4:
		// The next commit adds a harmless edit to the change. The simulated programs never fail on the result,
		// nextVersion, which is right only if the change itself is harmless.
		changeIsHarmless := w.change == good || w.change == newPassword
		if changeIsHarmless {
			w.at(at, "the next commit", func() { w.commit(nextVersion) })
		}
	case 5, 6:
		w.planOutage(at, w.between(5, 200), "the operator", &w.operatorDownUntil)
	case 7:
		w.planUnhealthyPod(a)
	case 8, 9:
		w.planScaling(at, a, a.replicas+1)
	case 10:
		w.at(at, "a person withdraws", w.withdrawByHand)
	default:
		if w.chance(50) {
			w.planScaling(oneOf(w, at, commitAt-30), a, 0)
		} else {
			w.at(at, "trialPods becomes 0", a.disableTrials)
		}
	}
}

// disableTrials turns off the extra pod in which the app's ConfigExport tests a change first.
func (a *app) disableTrials() {
	a.trialPods = 0
	a.setupChangedAt = a.w.now
}

// planOutage schedules an outage of a service. until points to the field that holds the outage's end.
func (w *world) planOutage(at, length int, service string, until *int) {
	w.at(at, service+" fails", func() { *until = max(*until, at+length) })
	// The empty event keeps the run going until the outage has ended.
	w.at(at+length, "end of a failure of "+service, func() {})
}

func (w *world) planScaling(at int, a *app, replicas int) {
	// An app that locks its volume can run only one pod.
	if a.locksVolume {
		replicas = min(replicas, 1)
	}
	w.at(at, "scale "+a.name, func() { a.scale(replicas) })
}

// planUnhealthyPod makes a pod fail its probe from before the commit. That tests two mistakes: blaming a good
// change for the pod, and letting the pod hide a bad change. So it does nothing unless the change is plainly
// good, or fails soon enough for a rollout to notice.
func (w *world) planUnhealthyPod(a *app) {
	if w.change == good || w.changeFailsWithinBake() {
		w.at(commitAt-60, "a pod of "+a.name+" becomes unhealthy", a.breakOldestPod)
	}
}

// forRandomPods calls act for each live pod with a probability of percent. A protected workload and its baseline
// workload are hit at the same indexes, so that they stay comparable.
func (w *world) forRandomPods(percent int, act func(*pod)) {
	for _, a := range w.apps {
		// hit[i] is drawn once, and then applies to the i-th pod of both workloads.
		var hit []bool
		for _, l := range a.workloads {
			for i, p := range l.livePods() {
				if i == len(hit) {
					hit = append(hit, w.chance(percent))
				}
				if hit[i] {
					act(p)
				}
			}
		}
	}
}

// setImage sets the app's image and replaces all pods, even if the image stays the same. It notes a different
// image in setupChangedAt, because the operator may then retry a withdrawn change.
func (a *app) setImage(next image) {
	if next != a.image {
		a.setupChangedAt = a.w.now
	}
	a.image = next
	a.templateEdits++
	for _, l := range a.workloads {
		l.restart()
	}
}

// deployBuild gives the app a new image that behaves like the old one.
func (a *app) deployBuild() {
	a.build++
	a.setupChangedAt = a.w.now
	a.setImage(a.image)
}

func (a *app) scale(replicas int) {
	a.w.log("%s has %d replicas", a.name, replicas)
	if a.replicas == 0 {
		a.scaledFromZeroAt = a.w.now
	}
	a.replicas = replicas
	a.scaledAt = a.w.now
	for _, l := range a.workloads {
		l.scale()
	}
}

// breakOldestPod makes the oldest pod of each workload fail its probe until it is replaced.
func (a *app) breakOldestPod() {
	for _, l := range a.workloads {
		if len(l.pods) > 0 {
			l.pods[0].unhealthy = true
			// To Conclave, this pod seems to fail on its configuration. The run's checks must allow for that.
			a.hadUnhealthyPod = true
			a.w.hadMisleadingPod = true
		}
	}
}

func (a *app) crashNewestPod() {
	for _, l := range a.workloads {
		pods := l.livePods()
		if len(pods) > 0 {
			pods[len(pods)-1].crashPending = true
		}
	}
}

// loseNewestPodsNode disconnects the node of each workload's newest pod for a while, if that pod is ready.
// Kubernetes then changes only the pod's condition Ready.
func (a *app) loseNewestPodsNode() {
	const lostFor = 40
	for _, l := range a.workloads {
		pods := l.livePods()
		if len(pods) == 0 {
			continue
		}
		if p := pods[len(pods)-1]; p.ready {
			p.lostUntil = a.w.now + lostFor
			p.setReady(false)
		}
	}
}
