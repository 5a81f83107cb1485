package trial

import (
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// Some containers exit even on the stable content. Such a baseline exit must not reject the candidate.
// Take a worker that exits with code 0 every 60 s:
//
//   - Learned: a pod on the stable content exits, and gets ready again. The exit is recorded in the group's
//     baselineExits. It looks periodic, so its entry has Recurs set.
//   - Excused: a pod on the candidate exits with code 0 after 50 s. That is similar, so it isn't a failure. An
//     entry without Recurs, such as one crash at startup, excuses only as many exits as were seen.
//   - Expired: a pod on the stable content runs for over 120 s, twice the recorded time. The exits have
//     evidently stopped, so the entry loses Recurs. Between rollouts, such an entry is dropped once no pod's
//     status shows the exit.
//
// This file matches exits against that list. baseline_learn.go learns and expires its entries.
//
// A recurring exit is excused however often it happens, because a worker that ends every minute would soon exceed
// any limit.

const (
	// maxBaselineExits limits the length of status.rollout.habits.
	maxBaselineExits = 32
	// maxExcusedExits is the most exits of one container that are excused, unless the baseline exit recurs and
	// the pod gets ready between the exits.
	maxExcusedExits = 3
)

// baselineExits lists container exits from which pods recover on the stable content. The API calls a baseline
// exit a habit.
type baselineExits []v1.ExportHabit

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
	shorter := min(baseline.RunSeconds, runSeconds)
	longer := max(baseline.RunSeconds, runSeconds)
	similarTime := longer <= 2*shorter || longer < int64(steadyTime.Seconds())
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

// isUnreadinessExcused reports whether p is unready only because it is restarting after a baseline exit.
func (b baselineExits) isUnreadinessExcused(p *Pod) bool {
	return p.isRestarting() && b.isExcused(p, p.lastExit())
}

func (b baselineExits) hasContainer(container string) bool {
	return slices.ContainsFunc(b, func(baseline v1.ExportHabit) bool { return baseline.Container == container })
}
