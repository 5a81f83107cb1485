package trial

import (
	"slices"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// Some containers exit even on the stable content (the current configuration). Such a baseline exit must not
// reject the candidate (the configuration under test). Take a worker that exits with code 0 every 60 s:
//
//   - Learned: a pod on the stable content exits, and gets ready again. The exit is recorded in d.status.Habits,
//     a list in the export's status. It looks periodic, so its entry has Recurs set.
//   - Excused: a pod on the candidate exits with code 0 after 50 s. That is similar, so it isn't a failure. An
//     entry without Recurs, such as one crash at startup, excuses only as many exits as were seen.
//   - Expired: a pod on the stable content runs for over 120 s, twice the recorded time. The exits have
//     evidently stopped, so the entry loses Recurs. Between rollouts, such an entry is dropped once no pod's
//     status shows the exit.
//
// A container's run is long once it has lasted confirmTime (10 s). A pod is steady once it has been ready for
// that time without a restart.

const (
	// maxBaselineExits limits the length of status.rollout.habits.
	maxBaselineExits = 32
	// maxExcusedExits is the most exits of one container that are excused, unless the baseline exit recurs and
	// the pod gets ready between the exits.
	maxExcusedExits = 3
	// reportLag is how long after a quick restart the kubelet may report the pod as unready.
	reportLag = 3 * time.Second
)

// baselineExits lists container exits from which pods recover on the stable content. The API calls a baseline
// exit a habit.
type baselineExits []v1.ExportHabit

// baselineExitsOf returns the exits that can be learned from p: those after which the pod got ready, or until
// which it was ready.
//
// Readiness before an exit is weak evidence, because an outage also begins with the crash of a ready pod. So it
// counts only until the crashed container has been down for grace. For example, a container that crashed 5 s ago
// and is still down qualifies with a grace of 15 s, but not with a grace of 0.
func baselineExitsOf(w *Workload, p *Pod, now time.Time, grace time.Duration) (found baselineExits) {
	for i := range p.Exits {
		e := &p.Exits[i]
		longRun := e.runTime() >= confirmTime
		// A pod in a crash loop can be ready for a moment, so after a short run the pod must be steady.
		readyAfter := p.isSteady(now) || (p.Ready && longRun)
		staysDown := e.Down && e.Code != 0 && now.Sub(e.Finished) >= grace
		readyBefore := p.wasReadyUntil(e) && !staysDown
		// Ended says why a pod has stopped for good, as after an eviction. Such a pod won't recover.
		if p.Ended != "" || (!readyAfter && !readyBefore) {
			continue
		}
		// An exit after 60 s looks periodic until the next run, which began at p.Started, exceeds 120 s. To
		// count as recurring, a crash must also have happened twice. Code 0 suggests an exit by design, so once
		// is enough.
		looksPeriodic := longRun && (e.Down || now.Sub(p.Started) <= 2*e.runTime())
		found = append(found, v1.ExportHabit{
			Workload: w.String(), Container: e.Container, ExitCode: e.Code, RunSeconds: int64(e.runTime().Seconds()),
			Exits: e.Count, Recurs: looksPeriodic && (e.Code == 0 || e.Count > 1),
		})
	}
	return found
}

// merge returns a copy of the list with more added, up to maxBaselineExits. Similar entries are combined.
func (b baselineExits) merge(more baselineExits) baselineExits {
	b = slices.Clone(b)
	for _, next := range more {
		i := b.indexOf(next)
		switch {
		case i >= 0:
			b[i].Exits = max(b[i].Exits, next.Exits)
			b[i].Recurs = b[i].Recurs || next.Recurs
		case len(b) < maxBaselineExits:
			b = append(b, next)
		}
	}
	return b
}

// indexOf returns the index of an entry that is similar to other, or -1.
func (b baselineExits) indexOf(other v1.ExportHabit) int {
	return slices.IndexFunc(b, func(recorded v1.ExportHabit) bool {
		return recorded.Workload == other.Workload &&
			isSimilarExit(&recorded, other.Container, other.ExitCode, other.RunSeconds)
	})
}

// isSimilarExit reports whether an exit has the container and code of a baseline exit, and a similar run time. A
// run of 60 s is similar to runs of 30 to 120 s, and all runs under 10 s are similar to each other. If the
// kubelet no longer reports one of the codes, only the containers are compared.
func isSimilarExit(baseline *v1.ExportHabit, container string, code int32, runSeconds int64) bool {
	if baseline.ExitCode == unknownCode || code == unknownCode {
		return baseline.Container == container
	}
	shorter, longer := min(baseline.RunSeconds, runSeconds), max(baseline.RunSeconds, runSeconds)
	similarTime := longer <= 2*shorter || longer < int64(confirmTime.Seconds())
	return baseline.Container == container && baseline.ExitCode == code && similarTime
}

// forWorkload returns the baseline exits of w.
func (b baselineExits) forWorkload(w *Workload) baselineExits {
	return slices.DeleteFunc(slices.Clone(b), func(baseline v1.ExportHabit) bool {
		return baseline.Workload != w.String()
	})
}

// recurring returns the baseline exits that keep happening. These don't restart a bake, the time for which pods
// must work on a candidate.
func (b baselineExits) recurring() baselineExits {
	return slices.DeleteFunc(slices.Clone(b), func(baseline v1.ExportHabit) bool { return !baseline.Recurs })
}

// isExcused reports whether p's exit e matches a baseline exit, and so isn't a failure.
func (b baselineExits) isExcused(p *Pod, e *Exit) bool {
	// From its fourth exit on, a pod that isn't ready, and wasn't ready before the exit, is in a crash loop. No
	// baseline exit excuses that.
	if e.Count > maxExcusedExits && !p.Ready && !p.wasReadyUntil(e) {
		return false
	}
	return slices.ContainsFunc(b, func(baseline v1.ExportHabit) bool {
		// An exit that doesn't recur is excused only as often as it was seen. One crash at startup on the stable
		// content doesn't excuse two on the candidate.
		countIsExcused := baseline.Recurs || e.Count <= min(baseline.Exits, maxExcusedExits)
		runSeconds := int64(e.runTime().Seconds())
		if baseline.Recurs && e.Code == 0 {
			runSeconds = min(runSeconds, baseline.RunSeconds) // A worker that ends by design may take longer.
		}
		return countIsExcused && isSimilarExit(&baseline, e.Container, e.Code, runSeconds)
	})
}

// lastCrash returns an exit of p that isn't excused, or nil. It prefers a container that is still down, and
// otherwise returns the latest such exit.
func (b baselineExits) lastCrash(p *Pod) (last *Exit) {
	for i := range p.Exits {
		e := &p.Exits[i]
		switch {
		case b.isExcused(p, e):
		case e.Down:
			return e
		case last == nil || e.Finished.After(last.Finished):
			last = e
		}
	}
	return last
}

// isUnreadinessExcused reports whether p is unready only because it is restarting after a baseline exit. That
// requires that its last exit is excused, that it was ready until that exit and not since, and that no other
// running container is unready.
func (b baselineExits) isUnreadinessExcused(p *Pod) bool {
	last := p.lastExit()
	if last == nil {
		return false
	}
	// Suppose that the container restarted at second 60 (p.Started), and the pod turned unready at second 80
	// (p.Since). The pod was then ready in between, so the exit isn't the cause.
	wasReadyAgain := p.WasReady && !last.Down && p.Since.Sub(p.Started) > reportLag
	otherIsUnready := slices.ContainsFunc(p.Unready, func(container string) bool { return container != last.Container })
	return b.isExcused(p, last) && p.wasReadyUntil(last) && !wasReadyAgain && !otherIsUnready
}

func (b baselineExits) hasContainer(container string) bool {
	return slices.ContainsFunc(b, func(baseline v1.ExportHabit) bool { return baseline.Container == container })
}

// refreshBaselineExits learns and expires baseline exits while there is no candidate. Learning can't wait for a
// candidate, because a pod's status has only each container's last exit, which an outage would overwrite.
func (d *decider) refreshBaselineExits() {
	// d.healthOnStable is nil while the workloads don't have the stable content.
	if d.healthOnStable == nil {
		return
	}
	var all baselineExits
	for _, w := range d.monitored {
		pods := d.stablePods(w)
		steady := slices.DeleteFunc(slices.Clone(pods), func(p *Pod) bool { return !p.isSteady(d.now) })
		recorded := baselineExits(d.status.Habits).forWorkload(w)
		// Expire entries only while the workload is healthy: all its pods are steady, and there are enough of
		// them. Only the entries that may still recur stay. The loop below learns any other entry again if a
		// pod's status still shows its exit.
		if len(steady) >= max(len(pods), w.minAvailable()) {
			recorded = slices.DeleteFunc(recorded, func(baseline v1.ExportHabit) bool {
				return !mayStillRecur(&baseline, steady, d.now)
			})
		}
		all = all.merge(recorded)
		for _, p := range steady {
			all = all.merge(baselineExitsOf(w, p, d.now, 0))
		}
	}
	d.status.Habits = all
}

// expireRecurrences clears Recurs on the baseline exits that w's own pods have stopped repeating while extra
// pods test a candidate. It does nothing unless all pods on the stable content are steady.
//
// Suppose that a database outage crashed the pods every 20 s just before the rollout. If that entry kept Recurs,
// it would excuse a candidate that crashes every 20 s.
func (d *decider) expireRecurrences(w *Workload) {
	pods := d.stablePods(w)
	// A pod that isn't steady may be in the middle of another such exit.
	if slices.ContainsFunc(pods, func(p *Pod) bool { return !p.isSteady(d.now) }) {
		return
	}
	for i := range d.status.Habits {
		if baseline := &d.status.Habits[i]; baseline.Workload == w.String() {
			baseline.Recurs = mayStillRecur(baseline, pods, d.now)
		}
	}
}

// mayStillRecur reports whether a baseline exit has Recurs set, and no pod has disproved that by running without
// a restart for over twice the recorded time.
func mayStillRecur(baseline *v1.ExportHabit, pods []*Pod, now time.Time) bool {
	longestRun := 2 * time.Duration(baseline.RunSeconds) * time.Second
	return baseline.Recurs && !slices.ContainsFunc(pods, func(p *Pod) bool { return now.Sub(p.Started) > longestRun })
}

// learnExitsInRescue learns baseline exits from pods on the candidate during a rescue, in which the candidate
// goes to a workload that fails on the stable content. No pod on the stable content can show the usual exits
// then, so a program that always crashes once at startup would otherwise reject its own fix.
//
// It learns crashes at startup and exits with code 0. It learns a crash after a long run only if a rescue in
// this outage was already rolled back (RescueFailed). A pod that works between its crashes is then better than a
// pod that doesn't work at all.
func (d *decider) learnExitsInRescue(w *Workload, pods []Pod) {
	// It is a rescue only if a failure on the stable content was confirmed (FailsOnStable) and still lasts
	// (FailingTime), and w isn't known to work on that content.
	if !d.status.FailsOnStable || d.status.FailingTime == nil || d.healthOnStable[w].templateWorks {
		return
	}
	var found baselineExits
	for _, p := range pods {
		if p.Ready {
			// A rescue may begin before the pod is steady. So in this copy, move the time at which the pod got
			// ready (Since) back to its last container start.
			p.Since = p.Started
		}
		// Only a pod of the current pod template is sure to run the candidate.
		if p.Current {
			found = append(found, baselineExitsOf(w, &p, d.now, recoveryTime)...)
		}
	}
	if !d.status.RescueFailed {
		found = slices.DeleteFunc(found, isLateCrash)
	}
	d.status.Habits = baselineExits(d.status.Habits).merge(found)
}

// isLateCrash reports whether an exit has a nonzero code, and ended a run of at least confirmTime.
func isLateCrash(exit v1.ExportHabit) bool {
	return exit.ExitCode != 0 && exit.RunSeconds >= int64(confirmTime.Seconds())
}
