package configexport

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// rolloutLevel is the feature level at which the leader knows exports.
const rolloutLevel = 6

// grantRights is the remedy if the operator may not restart workloads or run trials.
const grantRights = "Set the chart value rbac.restartWorkloads, or apply install-trials.yaml"

// decision is everything that a pass does for one export.
type decision struct {
	delivery delivery
	rollout  rolloutDecision
}

// decide chooses the content for each member's object, and how it reaches the workloads. It does no I/O.
func decide(g *group) []decision {
	var plan trial.Plan
	if g.cutOff() == nil && len(g.active()) > 0 {
		plan = trial.Pursue(g.trialInput(), g.wanted())
	}
	var all []decision
	for _, o := range g.members {
		rollout := decideRollout(g, o, &plan)
		d := decideDelivery(o, g.choose(o, &rollout))
		o.recordCopyState(&d)
		d.status.Unused = o.isUnused()
		all = append(all, decision{delivery: d, rollout: rollout})
	}
	if slices.ContainsFunc(all, func(d decision) bool { return d.rollout.mode == on && d.delivery.changed }) {
		deferRestarts(g, all)
	}
	return all
}

// choice is the content for an export's object, and the terms of its delivery.
type choice struct {
	reading
	hold holdKind
	// noRestart is set if the pods must stay as they are. restartGap is the least time between restarts.
	noRestart  bool
	restartGap time.Duration
}

func (g *group) choose(o *observed, rollout *rolloutDecision) choice {
	switch rollout.mode {
	case off:
		return choice{reading: o.stable, restartGap: o.period}
	case frozen:
		return choice{reading: reading{failure: cmp.Or(o.readFailure(), g.cutOff().readFailure())}}
	}
	// There is no gap, because the way back must not wait.
	c := choice{reading: o.stable, hold: g.holdOf(o)}
	if o.stable.old {
		c.hold = holdContent // No release has this content, so a withdrawal needs the export's copy of it.
	}
	if rollout.plan.Share && rollout.own.Changed {
		c.reading = o.candidateOf(&rollout.own.Memory)
		return c
	}
	if c.hold == holdContent {
		c.reading = o.oldReading()
	}
	c.noRestart = !o.stable.old && o.leavesPodsAlone(c.hold)
	return c
}

// deferRestarts keeps a group's restarts pending, so that one restart follows the changes of all its objects.
func deferRestarts(g *group, all []decision) {
	for i, o := range g.members {
		if d := &all[i].delivery; len(d.restart) > 0 {
			d.status.PendingRestarts = d.restart
			d.restart = nil
			d.why = o.restartPending()
			d.wait = o.period / 5
		}
	}
}

// hindrance says why an export can't follow a rollout. Of those that apply, the first in this list counts.
type hindrance int

const (
	// unhindered: none applies.
	unhindered hindrance = iota
	// notWanted: the export has no spec.rollout, is paused, or doesn't own its object.
	notWanted
	// noRights: the operator may not restart workloads, or list trials.
	noRights
	// storeDown: the store doesn't answer.
	storeDown
	// storeRefuses: the store can't be used for any other cause, such as missing access.
	storeRefuses
	// lowLevel: the leader doesn't know exports yet.
	lowLevel
	// uncounted: the export isn't among the channel's reporters.
	uncounted
	// sensitiveSource: a ConfigMap would get sensitive keys.
	sensitiveSource
	// notSeeded: the object needs its first content, which no trial precedes.
	notSeeded
	// readFailed: a read of the stable content or of the candidate failed, and that says nothing about either.
	readFailed
)

// hindrance also answers in the middle of an observation. What hasn't been read yet doesn't hinder.
func (o *observed) hindrance() hindrance {
	switch {
	case o.export.Spec.Rollout == nil || o.paused() || o.objectIsTaken():
		return notWanted
	case !o.mayRestart || o.rollout.forbidden:
		return noRights
	case configsync.Explain(o.storeErr).Reason == v1.ReasonStoreUnavailable:
		return storeDown
	case o.storeErr != nil:
		return storeRefuses
	case o.level < rolloutLevel:
		return lowLevel
	case o.rollout.uncounted:
		return uncounted
	case o.wouldExposeSecrets():
		return sensitiveSource
	case o.copyState == unseeded:
		return notSeeded
	case o.readFailure().Reason != "":
		return readFailed
	}
	return unhindered
}

// readFailure returns the failure of a read that isn't the content's fault, or the zero value.
func (o *observed) readFailure() configsync.Why {
	for _, failure := range []configsync.Why{o.stable.failure, o.rollout.candidate.failure} {
		switch failure.Reason {
		case "", v1.ReasonRenderFailed, v1.ReasonSourceEmpty, v1.ReasonTooLarge:
		default:
			return failure
		}
	}
	return configsync.Why{}
}

// mode says what a pass does about spec.rollout.
type mode int

const (
	// off removes the trials. The export acts as without spec.rollout.
	off mode = iota
	// frozen keeps the trials and the object as they are, until the store answers.
	frozen
	// on follows the plan.
	on
)

// rolloutDecision is the part of a decision that serves spec.rollout.
type rolloutDecision struct {
	mode mode
	// noEffect says why spec.rollout is off, if Ready's reason doesn't say so by itself.
	noEffect string
	// leave is set if the export stops being a reader of its channel.
	leave bool
	// plan is the group's, and own the export's part of it. Both are zero unless the mode is on.
	plan trial.Plan
	own  trial.MemberPlan
	// remove lists the trials that must go.
	remove []appsv1.ReplicaSet
	// wait is the time until the next pass.
	wait time.Duration
}

func decideRollout(g *group, o *observed, plan *trial.Plan) rolloutDecision {
	var d rolloutDecision
	switch o.hindrance() {
	case notWanted, sensitiveSource, notSeeded:
		d = rolloutDecision{mode: off, leave: true}
	case noRights:
		d = rolloutDecision{mode: off, leave: true, noEffect: "the operator may not run trials. " + grantRights + "."}
	case storeDown:
		d = rolloutDecision{mode: frozen}
	case storeRefuses:
		d = rolloutDecision{mode: off}
	case lowLevel:
		d = rolloutDecision{mode: off, leave: true,
			noEffect: fmt.Sprintf("it needs feature level %d. Upgrade the RaftCluster, and set its spec.store.featureLevel.", rolloutLevel)}
	case uncounted: // It goes on asking, to notice when it counts.
		d = rolloutDecision{mode: off,
			noEffect: fmt.Sprintf("channel %s doesn't count its reports. "+
				"Add configexports:%s to the channel's reporters only if it lists some: a first entry excludes "+
				"all other readers. Otherwise allow the export to read the channel's last layer.",
				o.export.Spec.Source.Channel, o.export.Namespace)}
	case readFailed:
		d = rolloutDecision{mode: frozen, leave: !g.reports(o)}
	case unhindered:
		d = rolloutDecision{mode: frozen, leave: !g.reports(o)}
		if g.cutOff() == nil {
			d.mode = on
			d.plan = *plan
			d.own = plan.Members[slices.Index(g.active(), o)]
		}
	}
	for _, set := range o.rollout.sets {
		if _, planned := d.plan.Trials[set.Name]; d.mode != frozen && !planned {
			d.remove = append(d.remove, set)
		}
	}
	d.wait = o.rolloutWait(&d)
	return d
}

// rolloutWait returns how soon spec.rollout needs another pass.
func (o *observed) rolloutWait(d *rolloutDecision) time.Duration {
	soon, advice := o.period/5, o.rollout.reply.Channel
	switch {
	case d.mode == off && len(d.remove) == 0 && len(o.rollout.kept) == 0:
		return never
	case d.mode != on || d.plan.Busy:
		return soon
	case advice.Silence > 0:
		return min(o.period, advice.Silence/4) // The leader must not take the export for silent.
	}
	return o.period
}

// recordedRollout returns what the last pass has recorded, or the zero value.
func (o *observed) recordedRollout() v1.ExportRolloutStatus {
	return ptr.Deref(o.export.Status.Rollout, v1.ExportRolloutStatus{})
}
