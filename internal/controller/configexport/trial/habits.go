package trial

import (
	"slices"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

const (
	// maxHabits limits the habits in a status.
	maxHabits = 32
	// maxStumbles is how many exits a habit excuses if it doesn't recur, or if the pod wasn't ready between them.
	maxStumbles = 3
	// reportLag is how long after a quick restart the kubelet may report the pod as unready.
	reportLag = 3 * time.Second
)

// habits are the exits from which pods recover on the stable content.
type habits []v1.ExportHabit

// habitsShownBy returns the habits of a pod that runs the stable content.
// A container that has been down for grace after a crash shows none: that may be the start of an outage.
func habitsShownBy(w *Workload, p *Pod, now time.Time, grace time.Duration) (shown habits) {
	for i := range p.Exits {
		e := &p.Exits[i]
		longRun := e.runTime() >= holdTime
		readyAfter := p.isSteady(now) || p.Ready && longRun
		staysDown := e.Down && e.Code != 0 && now.Sub(e.Finished) >= grace
		readyBefore := p.wasReadyUntil(e) && !staysDown
		if p.Ended != "" || !readyAfter && !readyBefore {
			continue
		}
		// A worker that ends by design keeps doing so, also after the pod that showed it is gone.
		keepsItsRhythm := longRun && (e.Down || now.Sub(p.Started) <= 2*e.runTime())
		shown = append(shown, v1.ExportHabit{
			Workload: w.String(), Container: e.Container, ExitCode: e.Code, RunSeconds: int64(e.runTime().Seconds()),
			Exits: e.Count, Recurs: keepsItsRhythm && (e.Code == 0 || e.Count > 1),
		})
	}
	return shown
}

// with returns a copy with more habits. A habit that resembles a known one extends it.
func (h habits) with(more habits) habits {
	h = slices.Clone(h)
	for _, next := range more {
		i := h.indexOf(next)
		switch {
		case i >= 0:
			h[i].Exits = max(h[i].Exits, next.Exits)
			h[i].Recurs = h[i].Recurs || next.Recurs
		case len(h) < maxHabits:
			h = append(h, next)
		}
	}
	return h
}

// indexOf returns the place of a habit that resembles another, or -1.
func (h habits) indexOf(other v1.ExportHabit) int {
	return slices.IndexFunc(h, func(known v1.ExportHabit) bool {
		return known.Workload == other.Workload && resembles(&known, other.Container, other.ExitCode, other.RunSeconds)
	})
}

func resembles(habit *v1.ExportHabit, container string, code int32, runSeconds int64) bool {
	if habit.ExitCode == unknownCode || code == unknownCode {
		return habit.Container == container
	}
	shorter, longer := min(habit.RunSeconds, runSeconds), max(habit.RunSeconds, runSeconds)
	similarTime := longer <= 2*shorter || longer < int64(holdTime.Seconds())
	return habit.Container == container && habit.ExitCode == code && similarTime
}

// of returns the habits of one workload.
func (h habits) of(w *Workload) habits {
	return slices.DeleteFunc(slices.Clone(h), func(habit v1.ExportHabit) bool { return habit.Workload != w.String() })
}

// recurring returns the habits that don't restart a bake.
func (h habits) recurring() habits {
	return slices.DeleteFunc(slices.Clone(h), func(habit v1.ExportHabit) bool { return !habit.Recurs })
}

// cover reports whether an exit is a habit, and so no failure.
func (h habits) cover(p *Pod, e *Exit) bool {
	if e.Count > maxStumbles && !p.Ready && !p.wasReadyUntil(e) {
		return false
	}
	return slices.ContainsFunc(h, func(habit v1.ExportHabit) bool {
		oftenEnough := habit.Recurs || e.Count <= min(habit.Exits, maxStumbles)
		runSeconds := int64(e.runTime().Seconds())
		if habit.Recurs && e.Code == 0 {
			runSeconds = min(runSeconds, habit.RunSeconds) // A worker that ends by design may take longer.
		}
		return oftenEnough && resembles(&habit, e.Container, e.Code, runSeconds)
	})
}

// lastCrash returns an exit that is no habit, or nil: that of a container that is down, or else the latest.
func (h habits) lastCrash(p *Pod) (last *Exit) {
	for i := range p.Exits {
		e := &p.Exits[i]
		switch {
		case h.cover(p, e):
		case e.Down:
			return e
		case last == nil || e.Finished.After(last.Finished):
			last = e
		}
	}
	return last
}

// interrupt reports whether a pod that worked is unready only because of a habit.
func (h habits) interrupt(p *Pod) bool {
	last := p.lastExit()
	if last == nil {
		return false
	}
	wasReadyAgain := p.WasReady && !last.Down && p.Since.Sub(p.Started) > reportLag
	otherIsUnready := slices.ContainsFunc(p.Unready, func(container string) bool { return container != last.Container })
	return h.cover(p, last) && p.wasReadyUntil(last) && !wasReadyAgain && !otherIsUnready
}

func (h habits) include(container string) bool {
	return slices.ContainsFunc(h, func(habit v1.ExportHabit) bool { return habit.Container == container })
}

// refreshHabits records the habits at rest, because an outage overwrites the exits that show them.
// A workload whose pods are all steady keeps only the habits that those show, or may still show.
func (d *decider) refreshHabits() {
	if d.stable == nil {
		return
	}
	var all habits
	for _, w := range d.judges {
		pods := d.stablePods(w)
		steady := slices.DeleteFunc(slices.Clone(pods), func(p *Pod) bool { return !p.isSteady(d.now) })
		known := habits(d.memory.Habits).of(w)
		if len(steady) >= max(len(pods), w.minimum()) {
			known = slices.DeleteFunc(known, func(habit v1.ExportHabit) bool { return !mayStillShow(&habit, steady, d.now) })
		}
		all = all.with(known)
		for _, p := range steady {
			all = all.with(habitsShownBy(w, p, d.now, 0))
		}
	}
	d.memory.Habits = all
}

// expireRecurrences ends the recurrence of the habits that a workload's pods have outlived during a trial.
// An incident just before the commit would otherwise excuse the candidate's crash loop.
func (d *decider) expireRecurrences(w *Workload) {
	pods := d.stablePods(w)
	if slices.ContainsFunc(pods, func(p *Pod) bool { return !p.isSteady(d.now) }) {
		return
	}
	for i := range d.memory.Habits {
		if habit := &d.memory.Habits[i]; habit.Workload == w.String() {
			habit.Recurs = mayStillShow(habit, pods, d.now)
		}
	}
}

// mayStillShow reports whether all pods are too young to rule out a habit that recurs.
func mayStillShow(habit *v1.ExportHabit, pods []*Pod, now time.Time) bool {
	longestRun := 2 * time.Duration(habit.RunSeconds) * time.Second
	return habit.Recurs && !slices.ContainsFunc(pods, func(p *Pod) bool { return now.Sub(p.Started) > longestRun })
}

// learnInRescue takes habits from pods on the candidate, while no pod can show them on the stable content.
// It takes a stumble at the start and an exit with 0. It takes a later crash only once a return to the
// stable content has failed too: a pod that works between its crashes is then the better one.
func (d *decider) learnInRescue(w *Workload, pods []Pod) {
	if !d.memory.FailsOnStable || d.memory.FailingTime == nil || d.stable[w].works {
		return
	}
	var shown habits
	for _, p := range pods {
		if p.Ready {
			p.Since = p.Started // A rescue may begin before the pod is steady.
		}
		if p.Current {
			shown = append(shown, habitsShownBy(w, &p, d.now, recoveryTime)...)
		}
	}
	if !d.memory.RescueFailed {
		shown = slices.DeleteFunc(shown, isLateCrash)
	}
	d.memory.Habits = habits(d.memory.Habits).with(shown)
}

func isLateCrash(h v1.ExportHabit) bool {
	return h.ExitCode != 0 && h.RunSeconds >= int64(holdTime.Seconds())
}
