package rollout

import "github.com/conclave-dev/conclave/pkg/config"

// plan returns the channel's next record, or nil to keep it.
//
// It first updates who gets which release. That happens in every decision, also during a
// halt. Then the first of these that applies is the move:
//
//  1. Complete a revert, if nobody works on the stable release.
//  2. During a halt: withdraw, wait or continue.
//  3. On a fault: withdraw or halt.
//  4. Wait for the approval, and until the leader knows all readers and documents.
//  5. Go on with the steps.
func (d *decider) plan() *config.Channel {
	if d.progress.Accepted == 0 || d.rollout.Step == 0 {
		d.timers.checksSince = d.now // A check has nothing to judge yet.
	}
	d.updateDocuments()
	if d.can.recordAttempt {
		d.updateAttempt()
	}
	if d.can.rescue {
		d.planRescues()
	}
	if d.can.spare {
		d.spareReaders()
	}

	obstacle := d.obstacle()
	if d.isRevert() && obstacle == "" && d.stableIsBroken() {
		return Complete(d.channel, "it has the values of the previous release, and no reader works on the stable one")
	}
	if d.fleet.Halted != "" {
		return d.planHalted()
	}
	if f := d.findFault(); f != nil {
		return d.stop(f)
	}
	if obstacle != "" {
		return d.wait(obstacle)
	}
	return d.planStep()
}

// obstacle returns what every advance must wait for, or "".
func (d *decider) obstacle() string {
	switch {
	case d.channel.AwaitsApproval():
		return "approval"
	case !d.heardFromAll():
		return "the leader to hear from every reader"
	case d.in.Comparing:
		return "the leader to compare the releases"
	}
	return ""
}

// planStep moves a rollout that nothing stops:
//
//  1. Complete a rollout that needs no step, or begin the first.
//  2. Skip to the last step, if no reader can take the earlier ones any more.
//  3. Replace the triers that are gone, and name those that are missing.
//  4. Wait for the bake, and then begin the next step or complete the rollout.
func (d *decider) planStep() *config.Channel {
	if d.nobodyHasReplicas() {
		return Complete(d.channel, "untried: no workload that it changes has replicas")
	}
	if d.changesOnlyDeletedExports() {
		return Complete(d.channel, "it changes only the documents of deleted exports")
	}
	if d.rollout.Step == 0 {
		return d.beginRollout()
	}
	if d.skipsToLastStep() {
		return d.beginLastStep()
	}
	changed := d.updateTriers()
	if !changed {
		return d.planBake()
	}
	d.again = reportLag
	if f := d.findFault(); f != nil { // A trier's exit may have been one too many.
		return d.stop(f)
	}
	return d.wait("another reader to try the candidate")
}

// wait ends a decision that doesn't advance. what continues the words "waiting for".
func (d *decider) wait(what string) *config.Channel {
	d.progress.Waiting = what
	return d.finishRecord()
}

// finishRecord ends a decision after which the rollout still runs. It returns the next
// record, or nil if that equals the last.
func (d *decider) finishRecord() *config.Channel {
	d.saveDocuments()
	d.timers.documents = nil
	if !d.can.tryEachDocument {
		d.timers.documents = d.fleet.Documents
		d.fleet.Documents = nil
	}
	last := d.in.Channel
	if *d.rollout == last.Rollout && d.fleet.Equal(&last.Fleet) && *d.attempt == last.Attempt {
		return nil
	}
	return d.channel
}
