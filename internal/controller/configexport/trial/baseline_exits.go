package trial

import (
	"slices"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// Some containers exit even on the stable content (the current configuration): for example, once at startup
// while a proxy isn't up yet, or every hour by design. This file records such baseline exits, so that a similar
// exit on the candidate (the configuration under test) doesn't reject it. A run is long, and a ready pod is
// steady, after confirmTime.

const (
	// maxBaselineExits limits the length of status.rollout.habits.
	maxBaselineExits = 32
	// maxIgnoredExits is how many exits a baseline exit can cover if it doesn't recur, or if the pod wasn't
	// ready between them.
	maxIgnoredExits = 3
	// reportLag is how long after a quick restart the kubelet may report the pod as unready.
	reportLag = 3 * time.Second
)

// baselineExits lists container exits from which pods recover on the stable content. The API calls a baseline
// exit a habit.
type baselineExits []v1.ExportHabit

// baselineExitsOf returns the exits of p that qualify as baseline exits, because the pod was ready before or
// after them. But an outage also begins with the crash of a ready pod. So once a crashed container has been down
// for grace, its earlier readiness no longer counts. With a grace of 0, the container must run again.
func baselineExitsOf(w *Workload, p *Pod, now time.Time, grace time.Duration) (found baselineExits) {
	for i := range p.Exits {
		e := &p.Exits[i]
		longRun := e.runTime() >= confirmTime
		readyAfter := p.isSteady(now) || (p.Ready && longRun)
		staysDown := e.Down && e.Code != 0 && now.Sub(e.Finished) >= grace
		readyBefore := p.wasReadyUntil(e) && !staysDown
		if p.Ended != "" || (!readyAfter && !readyBefore) {
			continue
		}
		// An exit recurs if it ended a long run, the current run isn't over twice as long, and it has either
		// happened before or has code 0. A worker that exits by design keeps doing so, even after this pod is
		// gone.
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

// isSimilarExit reports whether an exit matches a baseline exit. The container and the code must be equal, and
// the run times within a factor of two, or both below confirmTime. If either code is unknown, only the container
// counts.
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

// cover reports whether e matches a baseline exit, and so isn't a failure.
func (b baselineExits) cover(p *Pod, e *Exit) bool {
	// A pod that keeps exiting without getting ready is in a crash loop, whatever the baseline is.
	if e.Count > maxIgnoredExits && !p.Ready && !p.wasReadyUntil(e) {
		return false
	}
	return slices.ContainsFunc(b, func(baseline v1.ExportHabit) bool {
		// An exit that doesn't recur is excused only as often as it was seen. One crash at startup on the stable
		// content doesn't excuse two on the candidate.
		countIsCovered := baseline.Recurs || e.Count <= min(baseline.Exits, maxIgnoredExits)
		runSeconds := int64(e.runTime().Seconds())
		if baseline.Recurs && e.Code == 0 {
			runSeconds = min(runSeconds, baseline.RunSeconds) // A worker that ends by design may take longer.
		}
		return countIsCovered && isSimilarExit(&baseline, e.Container, e.Code, runSeconds)
	})
}

// lastCrash returns an exit of p that no baseline exit covers, or nil. It prefers a container that is still
// down, and otherwise returns the latest exit.
func (b baselineExits) lastCrash(p *Pod) (last *Exit) {
	for i := range p.Exits {
		e := &p.Exits[i]
		switch {
		case b.cover(p, e):
		case e.Down:
			return e
		case last == nil || e.Finished.After(last.Finished):
			last = e
		}
	}
	return last
}

// explainUnready reports whether a pod that worked is unready only because of a baseline exit.
func (b baselineExits) explainUnready(p *Pod) bool {
	last := p.lastExit()
	if last == nil {
		return false
	}
	// If the pod turned unready well after the restart, it was ready in between, so the exit isn't the cause.
	wasReadyAgain := p.WasReady && !last.Down && p.Since.Sub(p.Started) > reportLag
	otherIsUnready := slices.ContainsFunc(p.Unready, func(container string) bool { return container != last.Container })
	return b.cover(p, last) && p.wasReadyUntil(last) && !wasReadyAgain && !otherIsUnready
}

func (b baselineExits) hasContainer(container string) bool {
	return slices.ContainsFunc(b, func(baseline v1.ExportHabit) bool { return baseline.Container == container })
}

// refreshBaselineExits records the baseline exits while there is no candidate. That can't wait for a trial,
// because a pod's status has only each container's last exit, which an outage overwrites. If all pods of a
// workload are steady, it drops the entries that those pods neither show nor may still show.
func (d *decider) refreshBaselineExits() {
	// d.stable is nil while the workloads don't have the stable content.
	if d.stable == nil {
		return
	}
	var all baselineExits
	for _, w := range d.monitored {
		pods := d.stablePods(w)
		steady := slices.DeleteFunc(slices.Clone(pods), func(p *Pod) bool { return !p.isSteady(d.now) })
		recorded := baselineExits(d.memory.Habits).forWorkload(w)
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
	d.memory.Habits = all
}

// expireRecurrences clears Recurs on the baseline exits that w's pods have stopped repeating during a trial.
// Otherwise, an incident just before the rollout would hide the candidate's crash loop.
func (d *decider) expireRecurrences(w *Workload) {
	pods := d.stablePods(w)
	if slices.ContainsFunc(pods, func(p *Pod) bool { return !p.isSteady(d.now) }) {
		return
	}
	for i := range d.memory.Habits {
		if baseline := &d.memory.Habits[i]; baseline.Workload == w.String() {
			baseline.Recurs = mayStillRecur(baseline, pods, d.now)
		}
	}
}

// mayStillRecur reports whether a baseline exit recurs, and no pod has run for over twice its run time.
func mayStillRecur(baseline *v1.ExportHabit, pods []*Pod, now time.Time) bool {
	longestRun := 2 * time.Duration(baseline.RunSeconds) * time.Second
	return baseline.Recurs && !slices.ContainsFunc(pods, func(p *Pod) bool { return now.Sub(p.Started) > longestRun })
}

// learnExitsInRescue records baseline exits during a rescue, in which the candidate goes to a workload that
// fails on the stable content. No working pod can show the usual exits then, so it takes them from pods on the
// candidate.
//
// It accepts a crash at startup and an exit with code 0. It accepts a later crash only after a rescue was rolled
// back, and the stable content still fails: a pod that works between its crashes is then the better choice.
func (d *decider) learnExitsInRescue(w *Workload, pods []Pod) {
	if !d.memory.FailsOnStable || d.memory.FailingTime == nil || d.stable[w].works {
		return
	}
	var found baselineExits
	for _, p := range pods {
		if p.Ready {
			// A rescue may begin before the pod is steady, so count this copy of it as ready since its start.
			p.Since = p.Started
		}
		if p.Current {
			found = append(found, baselineExitsOf(w, &p, d.now, recoveryTime)...)
		}
	}
	if !d.memory.RescueFailed {
		found = slices.DeleteFunc(found, isLateCrash)
	}
	d.memory.Habits = baselineExits(d.memory.Habits).merge(found)
}

// isLateCrash reports whether an exit has a nonzero code, and ended a run of at least confirmTime.
func isLateCrash(exit v1.ExportHabit) bool {
	return exit.ExitCode != 0 && exit.RunSeconds >= int64(confirmTime.Seconds())
}
