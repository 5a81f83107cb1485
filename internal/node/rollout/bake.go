package rollout

import (
	"cmp"
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

// reportsArriveWithin is for how long after a bake the leader decides more often.
const reportsArriveWithin = 2 * time.Second

// planBake waits for these, in this order, and then passes the step:
//
//  1. Those whose silence holds the step speak again.
//  2. The step's readers accept the candidate, and so does a reader of each due document.
//  3. The bake ends.
//  4. These readers report again.
//  5. Each check passes again.
func (d *decider) planBake() *config.Channel {
	if what := d.awaitedVoice(); what != "" {
		d.timers.heldAt = d.now
		return d.wait(what)
	}
	needed := d.neededEvidence()
	if what := d.awaitedAcceptance(needed); what != "" {
		return d.wait(what)
	}
	end := d.bakeStart(needed) + d.bake()
	if remaining := end - d.now; remaining > 0 {
		d.progress.BakeLeftMillis = max(1, remaining.Milliseconds())
		d.again = min(d.again, remaining)
		return d.wait("the bake to end")
	}
	if d.now-end < reportsArriveWithin {
		d.again = reportLag
	}
	if what := d.awaitedReport(needed, end); what != "" {
		d.askForReports(end)
		return d.wait(what)
	}
	if check := d.awaitedCheck(end); check != "" {
		return d.waitForCheck(check, end)
	}
	return d.passStep()
}

// neededEvidence sums up the evidence that a step needs: from any reader, and from each due document.
type neededEvidence struct {
	// missing describes the first of these that has no accepting reader, or is "".
	missing string
	// since is when the last of them began its bake.
	since time.Duration
	// baked is set once each of them has a report from after a whole bake.
	baked bool
}

func (d *decider) neededEvidence() neededEvidence {
	overall := d.all.evidence()
	if !overall.begun {
		return neededEvidence{missing: "a reader that works; if there is none, promote or withdraw the rollout"}
	}
	needed := neededEvidence{since: overall.since, baked: overall.baked}
	for _, doc := range d.documents {
		if doc.phase(d.scope()) != due {
			continue
		}
		e := doc.evidence()
		if !e.begun {
			return neededEvidence{missing: doc.awaitedReader()}
		}
		needed.since = max(needed.since, e.since)
		needed.baked = needed.baked && e.baked
	}
	return needed
}

// bakeStartOf returns when a reader that accepts the candidate began the step's bake.
func (d *decider) bakeStartOf(r *reader) time.Duration {
	return max(r.acceptedAt(), d.timers.stepSince, d.timers.heldAt)
}

// bakeStart returns when the step's bake began: at the last acceptance that it needs.
func (d *decider) bakeStart(needed neededEvidence) time.Duration {
	start := needed.since
	newcomersAfter := d.newcomersAfter()
	for i := range d.readers {
		if r := &d.readers[i]; r.acceptsCandidate() && r.holdsStepUp(newcomersAfter) {
			start = max(start, d.bakeStartOf(r))
		}
	}
	return start
}

// newcomersAfter is the time after which a reader is a newcomer to the step.
func (d *decider) newcomersAfter() time.Duration {
	return max(d.timers.stepSince, d.heardFromAllAt())
}

// holdsStepUp reports whether the step waits for the reader, if that is selected. It doesn't
// wait for newcomers, or a fleet that keeps changing would never finish a bake.
func (r *reader) holdsStepUp(newcomersAfter time.Duration) bool {
	if r.isExport() && r.reports() {
		return true
	}
	return r.stable != fails && r.joinedAt() <= newcomersAfter
}

// awaitedAcceptance says whose acceptance the bake can't start without, or returns "".
func (d *decider) awaitedAcceptance(needed neededEvidence) string {
	const action = "accept the candidate"
	if needed.missing == "" {
		return d.beyondTolerance(d.laggardsAt(0)).describe(action)
	}
	// Without evidence, nothing is tolerated, and a newcomer may be the one to give it.
	newcomersAfter := d.newcomersAfter()
	late := d.laggards(func(r *reader) bool { return r.isBehind(0) && (r.reports() || r.holdsStepUp(newcomersAfter)) })
	return cmp.Or(late.describe(action), needed.missing)
}

// awaitedReport says whose report from after the bake's end is missing, or returns "".
func (d *decider) awaitedReport(needed neededEvidence, end time.Duration) string {
	const action = "report after the bake"
	late := d.beyondTolerance(d.laggardsAt(end))
	if late.count == 0 && !needed.baked {
		return "a reader to " + action
	}
	return late.describe(action)
}

// askForReports ends the polls of the candidate's readers, once for each bake.
func (d *decider) askForReports(end time.Duration) {
	if d.can.askForReports && d.timers.askedAt < end {
		d.fleet.Round++
		d.timers.askedAt = d.now
		d.again = reportLag
	}
}

// awaitedCheck returns a check that hasn't passed in this step since the bake's end, or "".
func (d *decider) awaitedCheck(end time.Duration) string {
	for _, check := range d.policy.Checks {
		pass := d.in.Passes[check]
		if pass.Step != d.rollout.Step || d.clock(pass.At) < end {
			return check
		}
	}
	return ""
}

// waitForCheck waits up to the policy's timeout, if checks can time out.
func (d *decider) waitForCheck(check string, end time.Duration) *config.Channel {
	what := checkToPass(check) + " after the bake"
	if d.now-end > d.policy.Timeout && d.checksCanTimeOut() {
		return d.stop(&fault{text: fmt.Sprintf("timed out after %v waiting for %s", d.policy.Timeout, what), cause: config.CauseInconclusive})
	}
	return d.wait(what)
}

// laggards are readers that a step waits for.
type laggards struct {
	count int
	// example is an export if there is one, and otherwise the first reader.
	example *reader
}

// isBehind reports whether a selected reader hasn't reported an acceptance at or after a time.
func (r *reader) isBehind(at time.Duration) bool {
	return r.isPending() || r.acceptsCandidate() && r.seen < at
}

// laggardsAt returns the laggards if each reader that holds the step up must accept at or after a time.
func (d *decider) laggardsAt(at time.Duration) laggards {
	newcomersAfter := d.newcomersAfter()
	return d.laggards(func(r *reader) bool { return r.isBehind(at) && r.holdsStepUp(newcomersAfter) })
}

// laggards returns the readers that are late. Suspects always are.
func (d *decider) laggards(isLate func(*reader) bool) (l laggards) {
	for i := range d.readers {
		r := &d.readers[i]
		if isLate(r) || r.standing == suspect {
			l.count++
			if l.example == nil || r.isExport() {
				l.example = r
			}
		}
	}
	return l
}

// beyondTolerance returns no laggards if the policy would tolerate the failure of all.
// It never tolerates an export, which stands for many pods.
func (d *decider) beyondTolerance(l laggards) laggards {
	hasExport := l.count > 0 && l.example.isExport()
	if !hasExport && l.count+d.failures() <= d.tolerated() {
		return laggards{}
	}
	return l
}

// describe says what the step waits for the laggards to do. Without any, it returns "".
func (l laggards) describe(action string) string {
	r := l.example
	switch {
	case l.count == 0:
		return ""
	case r.standing == suspect:
		action = "show whether it works on the stable release, after it failed on the candidate"
	case r.waitsForRoom():
		action = "get a pod that can try the candidate"
	}
	if l.count > 1 {
		return fmt.Sprintf("%s to %s, and for %d more", r.name(), action, l.count-1)
	}
	return r.name() + " to " + action
}
