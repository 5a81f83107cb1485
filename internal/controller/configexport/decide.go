package configexport

import (
	"cmp"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
)

// This file decides what each ConfigExport of a group writes to its ConfigMap or Secret (its object).
// The stable content is the content that the export's spec selects, and the candidate is the content of a release that
// its channel is rolling out. A trial runs the candidate in extra (canary) pods before the workloads get it.

// decision is everything that a reconcile does for one export.
type decision struct {
	delivery delivery
	rollout  rolloutDecision
	// act sets withdrawal and state, which becomes the state in the next status.delivery.
	withdrawal withdrawal
	state      v1.DeliveryState
}

// decide chooses the content for each export's object, and how it reaches the workloads. It does no I/O.
func decide(g *group) []decision {
	var plan trial.Plan
	if g.unreadExport() == nil && len(g.active()) > 0 {
		in := g.trialInput()
		plan = trial.Decide(in)
		if g.checkPlan != nil {
			g.checkPlan(in, &plan)
		}
	}
	var all []decision
	for _, o := range g.exports {
		rollout := decideRollout(g, o, &plan)
		d := decideDelivery(o, g.chooseContent(o, &rollout))
		o.recordCopyState(&d)
		o.repairCopy(&d)
		o.retrySeedRestart(&d)
		o.recordEdits(&d)
		all = append(all, decision{delivery: d, rollout: rollout})
	}
	// If an export's content changes in this reconcile, its restarts are due only in the next one. The other
	// exports then wait too.
	if slices.ContainsFunc(all, func(d decision) bool { return d.rollout.mode == rolloutOn && d.delivery.changed }) {
		deferRestarts(g, all)
	}
	return all
}

// contentChoice is the content for an export's object, and the rules for restarting its workloads.
type contentChoice struct {
	readResult
	// hold is set if no pod has run the stable content yet, as after an edit of the export's prefix. Until a
	// trial has passed, the object keeps its old content (holdContent), or the restarts wait (holdRestarts).
	hold holdKind
	// noRestart is set if the pods must stay as they are.
	noRestart bool
	// restartGap is the minimum time between restarts.
	restartGap time.Duration
}

// chooseContent picks the stable content, the candidate or the saved old content for an export's object.
func (g *group) chooseContent(o *observed, rollout *rolloutDecision) contentChoice {
	switch rollout.mode {
	case rolloutOff:
		return contentChoice{readResult: o.stable, restartGap: o.period}
	case rolloutFrozen:
		// A choice with a failure leaves the object unchanged. Report this export's failed read, or else the one
		// that holds up the group.
		return contentChoice{readResult: readResult{failure: cmp.Or(o.readFailure(), g.unreadExport().readFailure())}}
	}
	// There is no restartGap, because a rollback must not wait.
	c := contentChoice{readResult: o.stable, hold: g.chooseHold(o)}
	// The plan gives the workloads the candidate, and the candidate changes this export's content.
	if rollout.plan.ShareCandidate && rollout.exportPlan.Changed {
		c.readResult = o.candidateOf(&rollout.exportPlan.Status)
		return c
	}
	if c.hold == holdContent {
		c.readResult = o.oldContentResult()
	}
	// During a hold, pods that still run the old content have no reason to restart. But they may have read an edit
	// that was made while the export was paused, and that the old content now replaces.
	recorded := o.export.Status.Digest
	heldContentBefore := c.hold == holdContent && o.export.Status.Untried != nil && !holdsRestarts(&o.export.Status)
	revertsEdit := (o.stable.isOldContent || heldContentBefore) && recorded != "" && recorded != o.digest(c.content.files)
	c.noRestart = !revertsEdit && o.podsStillRunOldContent(c.hold)
	return c
}

// deferRestarts postpones all of a group's restarts to the next reconcile. A workload that uses several of the
// group's objects then restarts once, after all of them have changed.
func deferRestarts(g *group, all []decision) {
	for i, o := range g.exports {
		if d := &all[i].delivery; len(d.toRestart) > 0 {
			d.status.PendingRestarts = d.toRestart
			d.toRestart = nil
			d.ready = o.restartPendingCondition()
			d.wait = o.busyPeriod()
		}
	}
}

// busyPeriod returns the shorter polling interval for an export that has work in progress.
func (o *observed) busyPeriod() time.Duration { return o.period / 5 }

// recordedRollout returns the export's status.rollout, or the zero value.
func (o *observed) recordedRollout() v1.ExportRolloutStatus {
	return ptr.Deref(o.export.Status.Rollout, v1.ExportRolloutStatus{})
}
