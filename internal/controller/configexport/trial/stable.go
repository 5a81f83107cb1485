package trial

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	store "github.com/conclave-dev/conclave/pkg/client"
)

// baseline is how a workload does on the stable content.
type baseline struct {
	// working counts the pods that work, and sick those that fail or have lost their readiness.
	working, sick int
	// resting counts the working pods that a habit keeps unready.
	resting int
	// workingSince is when the first working pod of the current template began to work. works is set if there is one.
	works        bool
	workingSince time.Time
	// failure says why the workload fails as a whole.
	failure fault
}

// hasStableContent reports whether pods of the current templates start with the stable content.
func (d *decider) hasStableContent() bool {
	return !d.anyMember((*Member).lacksStableContent) && !slices.ContainsFunc(d.judges, func(w *Workload) bool { return w.Stale })
}

func (m *Member) lacksStableContent() bool { return m.Stable != "" && m.Delivered != m.Stable }

// mayRunCandidate reports whether an outdated pod has started since the workloads got a candidate,
// or has turned unready, as from a mounted file.
func (d *decider) mayRunCandidate(p *Pod) bool {
	shared := d.memory.SharedTime
	if p.Current || shared == nil {
		return false
	}
	return !p.Started.Before(shared.Time) || p.WasReady && !p.Blocked.exists() && !p.Since.Before(shared.Time)
}

// stablePods returns the pods of a workload that run the stable content.
func (d *decider) stablePods(w *Workload) (pods []*Pod) {
	for i := range w.Pods {
		if p := &w.Pods[i]; p.Ended == "" && !d.mayRunCandidate(p) {
			pods = append(pods, d.withMissingStableKey(w, p))
		}
	}
	return pods
}

// provenHabits returns the habits that a workload's pods show on the stable content.
func (d *decider) provenHabits(w *Workload) (proven habits) {
	for _, p := range d.stablePods(w) {
		proven = proven.with(habitsShownBy(w, p, d.now, 0))
	}
	for _, habit := range d.likelyHabits(w) {
		if habits(d.memory.Habits).indexOf(habit) >= 0 { // A pod has recovered from the same before.
			proven = proven.with(habits{habit})
		}
	}
	return proven
}

// likelyHabits also has the crashes from which a pod may be about to recover.
func (d *decider) likelyHabits(w *Workload) (likely habits) {
	for _, p := range d.stablePods(w) {
		likely = likely.with(habitsShownBy(w, p, d.now, recoveryTime))
	}
	return likely
}

// judgeStable finds each judge's baseline, and records whether the group fails on the stable content.
func (d *decider) judgeStable() {
	m := &d.memory
	if !d.hasStableContent() {
		m.FailingTime = nil
		// A workload that is returning from a rescue still needs one.
		m.FailsOnStable = m.FailsOnStable && m.SharedTime != nil
		return
	}
	d.stable = map[*Workload]baseline{}
	someFails, allWork := false, true
	for _, w := range d.judges {
		b := d.baselineOf(w)
		d.stable[w] = b
		someFails = someFails || b.failure.exists()
		allWork = allWork && b.works
	}
	switch {
	case someFails:
		m.FailingTime = cmp.Or(m.FailingTime, statusTime(d.now))
		m.FailsOnStable = m.FailsOnStable || d.now.Sub(m.FailingTime.Time) >= holdTime
	case allWork:
		if m.RescueFailed {
			m.Habits = slices.DeleteFunc(m.Habits, isLateCrash) // They may be the candidate's.
		}
		m.StartSeconds = d.slowestStart()
		d.forgetStableFailure()
		d.verdict.Facts.Stable = store.StableWorked
	default:
		m.FailingTime = nil // The outage lasts until pods work, so that it is one outage.
	}
}

func (d *decider) forgetStableFailure() {
	d.memory.FailingTime = nil
	d.memory.FailsOnStable = false
	d.memory.RescueFailed = false
}

// stableFailure returns why one of some workloads has been failing on the stable content, or the zero value.
func (d *decider) stableFailure(among []*Workload) fault {
	for _, w := range among {
		if d.failsOnStable(w) {
			f := d.stable[w].failure
			return fault{f.reason, fmt.Sprintf("%s fails on the stable content: %s", w, f.text)}
		}
	}
	return fault{}
}

func (d *decider) failsOnStable(w *Workload) bool {
	return d.stable[w].failure.exists() && d.now.Sub(d.memory.FailingTime.Time) >= holdTime
}

// baselineOf judges a workload's pods together. One sick pod among working ones is no failure.
func (d *decider) baselineOf(w *Workload) baseline {
	s := d.standardFor(w)
	s.habits = s.habits.with(d.likelyHabits(w))
	b := baseline{workingSince: d.now}
	var failing []fault
	var ofTemplate, lapsed fault
	for _, p := range d.stablePods(w) {
		state, f := p.state(s)
		switch {
		case state == blocked:
		case state == works:
			b.addWorking(p)
		case f.exists():
			b.sick++
			failing = append(failing, f)
			if p.Current || w.keeps(p) {
				ofTemplate = cmp.Or(ofTemplate, f)
			}
		case p.hasLostReadiness():
			b.sick++
		}
		if state != blocked && p.hasLostReadiness() {
			lapsed = cmp.Or(lapsed, f, p.fault(store.ReasonProbe, "was ready, and now no pod is"))
		}
	}
	switch {
	case ofTemplate.exists() && !b.works:
		b.failure = ofTemplate
	case len(failing) >= 2 && b.working < w.minimum():
		b.failure = failing[0]
	case lapsed.exists() && b.working == 0 && !w.hasReadyPod():
		b.failure = lapsed
	case !b.works:
		b.failure = cmp.Or(d.outrunByTrial(w), d.downAfterReturn(w))
	}
	return b
}

func (b *baseline) addWorking(p *Pod) {
	b.working++
	if !p.Ready {
		b.resting++
	}
	if !p.Current {
		return
	}
	b.works = true
	if p.Since.Before(b.workingSince) {
		b.workingSince = p.Since
	}
}

// planReturn follows the workloads back from a candidate. It clears SharedTime once no pod may run that.
func (d *decider) planReturn() {
	if d.memory.SharedTime == nil || !d.hasStableContent() {
		return
	}
	pending := false
	for _, w := range d.judges {
		for i := range w.Pods {
			p := &w.Pods[i]
			if p.Ended != "" || !d.mayRunCandidate(p) {
				continue
			}
			pending = true
			if w.keeps(p) {
				d.plan.Stuck = append(d.plan.Stuck, p.Name)
			}
		}
	}
	if !pending {
		d.memory.SharedTime = nil
	}
}

// returnObstacle returns sentences on what holds up the way back, or "".
func (d *decider) returnObstacle() string {
	for _, w := range d.judges {
		if obstacle := w.obstacle(d.now); obstacle.exists() {
			return fmt.Sprintf(" That waits: %s. Remove that cause.", obstacle.Text)
		}
	}
	return ""
}
