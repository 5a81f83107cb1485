package trial

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	store "github.com/conclave-dev/conclave/pkg/client"
)

// stableHealth is a workload's health on the stable content.
type stableHealth struct {
	// working counts the pods that work. unhealthy counts the pods that fail or have lost their readiness.
	working, unhealthy int
	// restarting counts the working pods that are unready after a baseline exit.
	restarting int
	// templateWorks is set if a pod of the current template works.
	templateWorks bool
	// workingSince is when the first such pod began to work, or now if there is none.
	workingSince time.Time
	// failure says why the workload fails as a whole.
	failure failure
}

// evaluateStable fills d.healthOnStable, and moves the outage to its next stage.
func (d *decider) evaluateStable() {
	outage := &d.state.outage
	if !d.hasStableContent() {
		outage.interrupt()
		// An earlier outage still counts only during the rollback of a candidate.
		if !d.state.podsMayRunCandidate() {
			outage.stage = outageNone
		}
		return
	}
	d.healthOnStable = map[*Workload]stableHealth{}
	someFails := false
	allWork := true
	for _, w := range d.monitored {
		health := d.stableHealthOf(w)
		d.healthOnStable[w] = health
		someFails = someFails || health.failure.exists()
		allWork = allWork && health.templateWorks
	}
	switch {
	case someFails:
		outage.noteFailure(d.now)
	case allWork:
		if outage.rescueFailed {
			// After a failed rescue, learnExitsInRescue accepts a crash after a long run as a baseline exit, even
			// on a candidate. The stable content works again, so such crashes must count as failures again.
			d.state.baselineExits = slices.DeleteFunc(d.state.baselineExits, isLateCrash)
		}
		d.state.startSeconds = d.slowestStart()
		outage.end()
		d.verdict.Facts.Stable = store.StableWorked
	default:
		outage.interrupt() // No workload fails, but some don't work yet.
	}
}

// hasStableContent reports whether pods of the current templates start with the stable content. It is false
// while a workload is stale, meaning that its controller hasn't seen the current template.
func (d *decider) hasStableContent() bool {
	return !slices.ContainsFunc(d.exports, (*decodedExport).lacksStableContent) &&
		!slices.ContainsFunc(d.monitored, func(w *Workload) bool { return w.Stale })
}

// lacksStableContent reports whether an export has yet to write its stable content, or to restart its workloads
// for it. It is false if the stable release can't be exported at all.
func (e *Export) lacksStableContent() bool { return e.Stable != "" && e.Delivered != e.Stable }

// mayRunCandidate reports whether a pod of an old template may have read a candidate.
func (d *decider) mayRunCandidate(p *Pod) bool {
	if p.Current || !d.state.podsMayRunCandidate() {
		return false
	}
	if !p.Started.Before(d.state.sharedAt) {
		return true // A container has started since the candidate was written.
	}
	// Mounted files change in place. So an older pod may have read the candidate too, if it has turned unready since.
	return p.turnedUnreadyByItself() && !p.Since.Before(d.state.sharedAt)
}

// stablePods returns w's pods that run the stable content, without those that have stopped permanently.
func (d *decider) stablePods(w *Workload) (pods []*Pod) {
	for i := range w.Pods {
		if p := &w.Pods[i]; p.Ended == "" && !d.mayRunCandidate(p) {
			pods = append(pods, d.withMissingStableKey(w, p))
		}
	}
	return pods
}

// stableFailure returns the first confirmed failure on the stable content among some workloads, or the zero
// value.
func (d *decider) stableFailure(among []*Workload) failure {
	for _, w := range among {
		if d.failsOnStable(w) {
			f := d.healthOnStable[w].failure
			return failure{reason: f.reason, text: fmt.Sprintf("%s fails on its current content: %s", w, f.text)}
		}
	}
	return failure{}
}

// failsOnStable reports whether w fails on the stable content, and the group has been failing for outageDelay.
func (d *decider) failsOnStable(w *Workload) bool {
	return d.healthOnStable[w].failure.exists() && d.now.Sub(d.state.outage.since) >= outageDelay
}

// stableHealthOf evaluates w's pods on the stable content. One unhealthy pod among working pods doesn't fail the
// workload.
//
// If one such pod did fail the workload, the workload would get a rescue: any candidate would reach its working pods
// after a shortened trial.
func (d *decider) stableHealthOf(w *Workload) stableHealth {
	criteria := d.criteriaFor(w)
	criteria.baselineExits = criteria.baselineExits.merge(d.likelyBaselineExits(w))
	health := stableHealth{workingSince: d.now}
	var (
		failing          []failure // of all pods that fail, or still recover from a failure
		templateFailure  failure   // of the first pod that counts against the current template
		readinessFailure failure   // of the first pod that has lost its readiness
	)
	for _, p := range d.stablePods(w) {
		state, f := p.classify(criteria)
		if state == podBlocked {
			continue // Kubernetes can't run the pod, which says nothing about the content.
		}
		switch {
		case state == podWorking:
			health.addWorking(p)
		case f.exists():
			health.unhealthy++
			failing = append(failing, f)
			// An outdated pod counts too if it keeps a StatefulSet from ever getting to its current template.
			if p.Current || (w.Kind == "StatefulSet" && !p.Ready) {
				templateFailure = cmp.Or(templateFailure, f)
			}
		case p.hasLostReadiness():
			health.unhealthy++
		}
		if p.hasLostReadiness() {
			readinessFailure = cmp.Or(readinessFailure, f, p.newFailure(store.ReasonProbe, "was ready, and now no pod is"))
		}
	}

	// Decide whether these pods make the workload fail as a whole.
	switch {
	case templateFailure.exists() && !health.templateWorks:
		// The current template has a failing pod and no working one, as after the deployment of a bad image.
		health.failure = templateFailure
	case len(failing) >= 2 && health.working < w.minAvailable():
		// Several pods fail and too few work, as when 2 of 4 fail and 3 must be available.
		health.failure = failing[0]
	case readinessFailure.exists() && health.working == 0 && !w.hasReadyPod():
		// The workload has lost its last ready pod.
		health.failure = readinessFailure
	case !health.templateWorks:
		// No pod of the current template works or fails yet. They may still be far too slow to start.
		health.failure = cmp.Or(d.slowerThanTrialFailure(w), d.slowRecoveryFailure(w))
	}
	return health
}

// addWorking counts a working pod. Only a pod of the current template shows that the workload works.
func (health *stableHealth) addWorking(p *Pod) {
	health.working++
	if !p.Ready {
		health.restarting++
	}
	if !p.Current {
		return
	}
	health.templateWorks = true
	if p.Since.Before(health.workingSince) {
		health.workingSince = p.Since
	}
}

// planRollback follows the workloads' return from a candidate to the stable content, and plans to delete the
// pods that block it. It clears sharedAt once no pod may run the candidate.
func (d *decider) planRollback() {
	if !d.state.podsMayRunCandidate() || !d.hasStableContent() {
		return
	}
	pending := false
	for _, w := range d.monitored {
		pending = pending || w.hasPod(d.mayRunCandidate)
		if p := d.deletablePod(w); p != nil && d.mayRunCandidate(p) {
			d.plan.Stuck = append(d.plan.Stuck, p.Name)
		}
	}
	if !pending {
		d.state.sharedAt = time.Time{}
	}
}

// rollbackBlockedNote returns sentences that say what blocks the rollback, or "".
func (d *decider) rollbackBlockedNote() string {
	for _, w := range d.monitored {
		if blocker := w.blocker(d.now); blocker.exists() {
			return fmt.Sprintf(" The rollback is blocked: %s. Remove that cause.", blocker.Text)
		}
	}
	return ""
}
