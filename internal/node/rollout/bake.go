package rollout

import (
	"cmp"
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

// This file decides when a rollout's step has passed. The selected readers get the candidate (the new release),
// and accept it by reporting that they work. A reader group is all readers of one document; it is in the phase
// due if the step needs an acceptance from it. An export is one reader that reports for many pods, and a check
// is an external test, such as a Prometheus query. Times are durations since the leader's reader table was
// created.

// fastDecisionWindow is how long after a bake's end the leader decides more often, because it expects reports.
const fastDecisionWindow = 2 * time.Second

// planBake passes the step after its bake, the time for which readers must run the candidate without failing. It
// waits for these conditions, in order:
//
//  1. No silent export, reader group or check blocks the step; see silence.go.
//  2. The step's readers accept the candidate, and so does a reader of each group in the phase due.
//  3. The bake ends.
//  4. These readers report again.
//  5. Each check passes again.
func (d *decider) planBake() *config.Channel {
	if waitingFor := d.blockingSilence(); waitingFor != "" {
		// A failure could go unnoticed during the silence, so the bake restarts after it.
		d.timers.blockedAt = d.now
		return d.wait(waitingFor)
	}
	needed := d.stepEvidence()
	if waitingFor := d.awaitedAcceptance(needed); waitingFor != "" {
		return d.wait(waitingFor)
	}
	end := d.bakeStart(needed) + d.bakeTime()
	if remaining := end - d.now; remaining > 0 {
		// Show at least 1 ms, because 0 means that no bake is running.
		d.progress.BakeLeftMillis = max(1, remaining.Milliseconds())
		d.nextDecisionIn = min(d.nextDecisionIn, remaining)
		return d.wait("the bake to end")
	}
	if d.now-end < fastDecisionWindow {
		d.nextDecisionIn = fastDecideInterval
	}
	// Elapsed time alone proves nothing: a reader may have died since its last report.
	if waitingFor := d.awaitedReport(needed, end); waitingFor != "" {
		d.askForReports(end)
		return d.wait(waitingFor)
	}
	if check := d.awaitedCheck(end); check != "" {
		return d.waitForCheck(check, end)
	}
	return d.passStep()
}

// stepEvidence summarizes the acceptances that a step requires: one from any reader, and one from each reader
// group in the phase due.
type stepEvidence struct {
	// missing describes the first required acceptance that is missing, or is "".
	missing string
	// since is the latest time at which a required acceptance began its bake.
	since time.Duration
	// baked is set once each required acceptance was reported again after a whole bake.
	baked bool
}

// stepEvidence collects the required acceptances. d.all summarizes all readers, and each group its own readers.
func (d *decider) stepEvidence() stepEvidence {
	overall := d.all.evidence()
	if !overall.begun {
		return stepEvidence{missing: "a reader that works; if there is none, promote or withdraw the rollout"}
	}
	needed := stepEvidence{since: overall.since, baked: overall.baked}
	for _, group := range d.groups {
		if group.phase(d.scope()) != due {
			continue
		}
		e := group.evidence()
		if !e.begun {
			return stepEvidence{missing: group.awaitedReader()}
		}
		needed.since = max(needed.since, e.since)
		needed.baked = needed.baked && e.baked
	}
	return needed
}

// bakeStartOf returns when a reader that accepts the candidate began the step's bake. That is the time of its
// acceptance, unless the step began later, or was blocked by silence later.
func (d *decider) bakeStartOf(r *reader) time.Duration {
	return max(r.acceptedAt(), d.timers.stepSince, d.timers.blockedAt)
}

// bakeStart returns when the step's bake began: at the last acceptance that it needs.
func (d *decider) bakeStart(needed stepEvidence) time.Duration {
	start := needed.since
	joinCutoff := d.joinCutoff()
	for i := range d.readers {
		if r := &d.readers[i]; r.acceptsCandidate() && r.blocksStep(joinCutoff) {
			start = max(start, d.bakeStartOf(r))
		}
	}
	return start
}

// joinCutoff returns the time after which a joining reader counts as new to the step. After an election all
// readers seem to join, so the cutoff is no earlier than the time at which the reader table is complete.
func (d *decider) joinCutoff() time.Duration {
	return max(d.timers.stepSince, d.heardFromAllAt())
}

// blocksStep reports whether the step must wait for this reader, provided that the reader is selected.
//
// The step always waits for a reporting export. It waits for another reader only if that reader doesn't fail on
// the stable release, and had joined by joinCutoff. If each new pod extended the wait, a fleet that keeps
// changing would never finish a bake.
func (r *reader) blocksStep(joinCutoff time.Duration) bool {
	if r.isExport() && r.isReporting() {
		return true
	}
	return r.stableHealth != fails && r.joinedAt() <= joinCutoff
}

// awaitedAcceptance describes the acceptance that the bake needs before it can start, or returns "".
func (d *decider) awaitedAcceptance(needed stepEvidence) string {
	const action = "accept the candidate"
	if needed.missing == "" {
		// The required acceptances exist, so wait only for more late readers than the policy tolerates. The time
		// 0 lets any acceptance count that was reported since the reader table was created.
		return d.beyondTolerance(d.lateReadersAt(0)).describe(action)
	}
	// A required acceptance is missing, so the step waits in any case, and only the status text is left to
	// choose. Name a reader that may supply the acceptance, even if it has just joined.
	joinCutoff := d.joinCutoff()
	late := d.lateReaders(func(r *reader) bool {
		return r.lacksAcceptanceSince(0) && (r.isReporting() || r.blocksStep(joinCutoff))
	})
	return cmp.Or(late.describe(action), needed.missing)
}

// awaitedReport describes the readers that must still report after the bake's end, or returns "".
func (d *decider) awaitedReport(needed stepEvidence, end time.Duration) string {
	const action = "report after the bake"
	late := d.beyondTolerance(d.lateReadersAt(end))
	// The policy may tolerate all late readers, but the required acceptances must still be confirmed.
	if late.count == 0 && !needed.baked {
		return "a reader to " + action
	}
	return late.describe(action)
}

// askForReports makes the candidate's readers report at once, at most once for each bake. A reader reports when
// it begins a long poll, and Raft members end these readers' polls when Fleet.Round changes.
func (d *decider) askForReports(end time.Duration) {
	if d.features.askForReports && d.timers.askedAt < end {
		d.fleet.Round++
		d.timers.askedAt = d.now
		d.nextDecisionIn = fastDecideInterval
	}
}

// awaitedCheck returns a check that hasn't passed in this step since the bake's end, or "".
func (d *decider) awaitedCheck(end time.Duration) string {
	for _, check := range d.policy.Checks {
		pass := d.in.Passes[check]
		if pass.Step != d.rollout.Step || d.tableTime(pass.At) < end {
			return check
		}
	}
	return ""
}

// waitForCheck waits for a check to pass after the bake's end. If checks can time out, it stops the rollout
// after the policy's timeout.
func (d *decider) waitForCheck(check string, end time.Duration) *config.Channel {
	waitingFor := checkToPass(check) + " after the bake"
	if d.now-end > d.policy.Timeout && d.checksCanTimeOut() {
		return d.stop(&stopReason{
			text:  fmt.Sprintf("timed out after %v waiting for %s", d.policy.Timeout, waitingFor),
			cause: config.CauseInconclusive,
		})
	}
	return d.wait(waitingFor)
}

// lateReaders summarizes the readers that a step waits for.
type lateReaders struct {
	count int
	// example is the reader that the status names: an export if there is one, and otherwise the first reader.
	example *reader
}

// lacksAcceptanceSince reports whether a selected reader hasn't reported an acceptance at or after a time.
func (r *reader) lacksAcceptanceSince(at time.Duration) bool {
	return r.isPending() || (r.acceptsCandidate() && r.lastSeen < at)
}

// lateReadersAt returns the readers that block the step, and haven't reported an acceptance at or after a time.
func (d *decider) lateReadersAt(at time.Duration) lateReaders {
	joinCutoff := d.joinCutoff()
	return d.lateReaders(func(r *reader) bool { return r.lacksAcceptanceSince(at) && r.blocksStep(joinCutoff) })
}

// lateReaders returns the readers that match isLate, and all suspects. A suspect has failed on the candidate,
// and has yet to show whether it works on the stable release.
func (d *decider) lateReaders(isLate func(*reader) bool) (l lateReaders) {
	for i := range d.readers {
		r := &d.readers[i]
		if isLate(r) || r.class == suspect {
			l.count++
			if l.example == nil || r.isExport() {
				l.example = r
			}
		}
	}
	return l
}

// beyondTolerance returns l if the step must wait for these readers, and otherwise no readers. For example, if the
// policy tolerates 3 failures and 1 reader has failed, 2 late readers can't change the result, so the step goes on.
// It always waits for a late export, which represents many pods.
func (d *decider) beyondTolerance(l lateReaders) lateReaders {
	hasExport := l.count > 0 && l.example.isExport()
	if !hasExport && l.count+d.failures() <= d.tolerated() {
		return lateReaders{}
	}
	return l
}

// describe returns a text such as "web-0 to accept the candidate", or "" if no reader is late.
func (l lateReaders) describe(action string) string {
	r := l.example
	switch {
	case l.count == 0:
		return ""
	case r.class == suspect:
		action = "show whether it works on the stable release, after it failed on the candidate"
	case r.waitsForCapacity():
		action = "get a pod that can try the candidate"
	}
	if l.count > 1 {
		return fmt.Sprintf("%s to %s, and for %d more", r.name(), action, l.count-1)
	}
	return r.name() + " to " + action
}
