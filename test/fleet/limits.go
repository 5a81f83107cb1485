package fleet

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/config"
)

// This file has the limits of Blame, Floor and Arrival. A mishap belongs to the rollout in which
// it struck a reader of the candidate, so it explains one withdrawal, and no later one.

// mishap is something other than the candidate that makes the candidate look bad.
type mishap string

const (
	noMishap          mishap = ""
	outage            mishap = "a database outage"
	missingDependency mishap = "a missing dependency"
	badImage          mishap = "a broken image"
	sickPod           mishap = "a sick pod"
	strayCrash        mishap = "a stray crash"
	unseenHabit       mishap = "a habit that no stable pod had shown"
	vanishedReader    mishap = "a reader that vanished"
	thirdDeparture    mishap = "a third restart or departure"
	person            mishap = "a person"
)

// scheduledRetries is the default of the ConfigChannel's spec.retries.
const scheduledRetries = 3

// luck is the bad luck of one rollout.
type luck struct {
	// mishap is the last one that can explain a withdrawal.
	mishap mishap
	// looksLikeEvidence is set if the mishap allows a withdrawal that is never retried.
	looksLikeEvidence bool
	// failuresAfterTrial counts the mishaps of exports' real pods.
	failuresAfterTrial int
	// departures counts the readers that left with the candidate, and look like one that keeps failing.
	departures map[string]int
}

func (w *world) noteMishap(m mishap, looksLikeEvidence bool) {
	if !w.running() {
		return
	}
	luck := &w.attempt().luck
	luck.mishap = m
	luck.looksLikeEvidence = luck.looksLikeEvidence || looksLikeEvidence
}

// noteMishap notes one failure of a pod for which its version isn't to blame.
func (p *pod) noteMishap(m mishap) {
	w, a := p.w, p.app
	if m == noMishap || p.workload != a.real || p.version != w.attempt().version {
		return
	}
	switch {
	case p.isTrial() && m == badImage:
		// The stable pods of its template fail too.
	case p.isTrial():
		w.noteMishap(m, p.worked)
	case a.kind == export:
		w.attempt().failuresAfterTrial++
		// A pod that stays down fails again with each failureEvery.
		if w.attempt().failuresAfterTrial >= 2 || 2*max(p.init.backOff, p.main.backOff) >= failureEvery {
			w.noteMishap(m, true)
		}
	case m == outage:
		w.noteMishap(m, true)
	case m == badImage && (a.kind == follow || a.kind == script):
		w.noteMishap(m, true) // It dies before it can report on either release.
	}
}

// noteHabit notes an exit by habit. It is a mishap unless a pod on the stable version has shown as many.
func (p *pod) noteHabit() {
	if p.exits() >= p.app.habitShown {
		p.noteMishap(unseenHabit)
	}
}

func (p *pod) exits() int { return p.init.exits + p.main.exits + p.helper.exits }

// watchHabit notes how often the pods that run now have shown their habit. It keeps that during an update.
func (a *app) watchHabit() {
	if a.habit == noHabit || a.real.shared != a.w.stable() {
		return
	}
	a.habitShown = 0
	for _, p := range a.real.pods {
		if !p.removed && !p.isTrial() && p.worked && p.showsHabit {
			a.habitShown = max(a.habitShown, p.exits())
		}
	}
}

// noteVanishing notes that a pod goes without a report.
func (p *pod) noteVanishing() {
	p.w.seemedFailing = true
	hadCandidate := p.candidate || p.offered.Candidate || p.poll.choice.Rollout != 0
	inheritsBlame := p.set.image == brokenImage && p.app.strategy == statefulSet
	if p.app.kind != export && (hadCandidate || inheritsBlame) {
		p.w.noteMishap(vanishedReader, true)
	}
}

// noteLeaving notes that a reader goes in good order.
func (p *pod) noteLeaving() {
	if p.app.strategy == statefulSet && p.poll.choice.Rollout != 0 {
		p.w.noteDeparture(p.name)
	}
	if p.app.kind == oldAgent && p.candidate {
		p.w.noteDeparture(p.app.name) // It can't say why it leaves.
	}
}

func (w *world) noteDeparture(who string) {
	luck := &w.attempt().luck
	if luck.departures == nil {
		luck.departures = map[string]int{}
	}
	luck.departures[who]++
	if luck.departures[who] >= 3 {
		w.noteMishap(thirdDeparture, true)
	}
}

// mayStayStopped reports whether a limit of Arrival covers the last withdrawal or halt.
func (w *world) mayStayStopped() bool {
	last := w.attempt()
	switch {
	case last.mishap == person:
		return true // Limit 3.
	case last.withdrawn && w.keysBreakAnotherReader():
		return true // Limit 1.
	case last.mishap == noMishap, w.anyApp((*app).needsChange):
		return false
	case last.looksLikeEvidence && w.channel.Attempt.Cause == config.CauseEvidence:
		return true // Limit 1 and, without a trial, limit 2.
	}
	return w.retries() >= scheduledRetries // Limit 2.
}

// needsChange reports whether the stable version has stopped working for an app.
func (a *app) needsChange() bool {
	w := a.w
	return a == w.apps[0] && w.stable() == oldVersion && (w.now >= w.revokedAt || a.image == needsNewVersion)
}

// retries returns how many of the last rollouts were retries.
func (w *world) retries() (n int) {
	for _, attempt := range slices.Backward(w.attempts) {
		if !attempt.retry {
			break
		}
		n++
	}
	return n
}

// personHoldsChange reports whether limit 3 applies now.
func (w *world) personHoldsChange() bool {
	if !w.running() {
		return w.attempt().mishap == person && w.attempt().version == w.keys
	}
	return w.anyApp(func(a *app) bool { return a.requireTrial && a.trialPods > 0 && a.cramped > 0 })
}

// serviceIsDown reports whether limit 4 applies now.
func (w *world) serviceIsDown() bool {
	return !w.serves() || w.now < w.operatorDownUntil || w.now < w.prometheusDownUntil
}

// putsRetryOff reports whether limit 4 holds back good keys that were withdrawn: a retry needs replicas and room.
// The run then goes on with both, and the keys must arrive.
func (a *app) putsRetryOff() bool {
	w := a.w
	awaitsRetry := w.attempt().withdrawn || w.attempt().retry && w.running()
	if a.kind != export || w.isBad(w.keys) || !awaitsRetry {
		return false
	}
	return a.replicas == 0 || a.failedTrial && a.real.lacksRoom(a.real.trials)
}

func (w *world) allowRetry() {
	for _, a := range w.apps {
		if a.putsRetryOff() {
			a.scale(max(a.replicas, 1))
			a.room = a.replicas + 1
		}
	}
}

// awaitsRestart reports whether limit 6 applies to a pod: the twin's content wouldn't cure it,
// and only a restart at another moment would have kept it up now.
func (p *pod) awaitsRestart() bool {
	backsOffAfterOutage := !p.main.up && p.lastCause == outage
	twinsVersion := p.app.twin.shared
	hasTwinsFault := p.failing && p.version == twinsVersion && p.workload.shared == twinsVersion && p.faultOn(twinsVersion).symptom != healthy
	return !p.isTrial() && !p.works() && (p.sick || p.set.image == brokenImage || backsOffAfterOutage || hasTwinsFault)
}

// missedItsDependency reports whether limit 2 applies now: the last retry came too early, and
// the workload as a whole still works on the stable content.
func (a *app) missedItsDependency() bool {
	last := a.w.attempt()
	return last.withdrawn && last.mishap == missingDependency && a.w.retries() >= scheduledRetries && !a.real.fails()
}

// keysBreakAnotherReader reports whether working readers that are no export still need a renamed key's old name.
func (w *world) keysBreakAnotherReader() bool {
	a := w.apps[0]
	needsOldName := func(p *pod) bool { return p.works() && p.set.image == plainImage }
	return w.change == renamed && a.kind != export && a.real.count(needsOldName) > 0
}
