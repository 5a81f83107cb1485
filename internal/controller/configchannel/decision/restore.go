package decision

import (
	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// After a restore from a backup, status.rollout (the record) can be newer than the store. For example, the
// backup has release A as stable, but the record shows that B replaced it later, so the readers run B. The
// operator then takes one of three steps:
//
//	chooseRepair  repeats the end of the backup's last rollout, or an undo
//	chooseHold    stops serving the channel, so that readers don't go back to an older release
//	catchUp       decides about the keys by the record, because the store lacks their rollout
//
// "The keys" are the store's current keys under the channel's prefix. The record has the digest of the keys that
// its rollout delivered or tried, or that a person overrode with another release; it covers those keys.
//
// A deleted channel looks like a restore without a backup, except that the cluster ID stays.

// holdLevel is the feature level at which a channel can be held.
const holdLevel = 6

// storeLacksRollout reports whether the recorded rollout is later than any in the store.
// It also compares times, because a new, empty cluster counts its revisions from 1.
func (o *Observed) storeLacksRollout() bool {
	record, r := o.Status.Rollout, o.lastRollout()
	switch {
	case record == nil:
		return false
	case r == nil:
		return true
	}
	return int64(r.ID) < record.ID && r.Started.Before(record.StartedTime.Time)
}

// storeLacksEnd reports whether the store has the recorded rollout, but in an earlier state.
func (o *Observed) storeLacksEnd() bool {
	r := o.lastRollout()
	if r == nil || !o.isRecorded(r) {
		return false
	}
	recorded := stateOf(o.Status.Rollout)
	// The states also differ if the store is ahead of the record. That must be the case if the record says
	// Running, a rollout's first state, or if the store says Undone, its last.
	storeMovedOn := recorded == store.RolloutRunning || r.State == store.RolloutUndone
	return r.State != recorded && !storeMovedOn
}

// storeIsBehindRecord reports whether the store has lost the recorded rollout, or its end. If so, the record
// isn't nil.
func (o *Observed) storeIsBehindRecord() bool {
	return o.storeLacksRollout() || o.storeLacksEnd()
}

// hasCompletedWithKeys reports whether a recorded rollout completed with the keys that its digest describes.
func hasCompletedWithKeys(record *v1.ChannelRollout) bool {
	return stateOf(record) == store.RolloutCompleted && !record.Overrides
}

// stableDiffers reports whether the record names another stable release than the store.
func (o *Observed) stableDiffers() bool {
	recorded := o.Status.Rollout.Stable
	return recorded != "" && recorded != o.Channel.Stable
}

// hasLostStable reports whether the store serves other values than the recorded stable release.
func (o *Observed) hasLostStable() bool {
	if !o.storeIsBehindRecord() || !o.stableDiffers() {
		return false
	}
	record := o.Status.Rollout
	// Two releases can have the same values. They do if the recorded rollout made the current keys stable, and
	// the store's stable release has those keys too (MatchesStable).
	onlyTheNameDiffers := hasCompletedWithKeys(record) && o.coversKeys(record) && o.MatchesStable
	return !onlyTheNameDiffers
}

// hasLostApprovers reports whether the channel had approvers after the backup, which the record notes as
// Guarded, and has none now.
func (o *Observed) hasLostApprovers() bool {
	return o.storeLacksRollout() && o.Status.Rollout.Guarded && !o.needsApproval()
}

// wasCaughtUp reports whether an earlier decision has called markCaughtUp in this cluster.
func (o *Observed) wasCaughtUp() bool {
	return o.Status.CaughtUpClusterID == o.ClusterID
}

// markCaughtUp records that readers need not wait for this resource. A restored cluster waits for that mark, for
// a limited time, before it serves them.
func (o *Observed) markCaughtUp(n *Next) {
	n.Status.CaughtUpClusterID = o.ClusterID
}

// A repair is an action that repeats what happened after the backup. The zero value means no repair.
type repair struct {
	action Action
	reason string
	cause  store.WithdrawalCause
}

// dueRepair returns the action that brings the store's last rollout into line with the record, or the zero
// value.
func (o *Observed) dueRepair() repair {
	record, r := o.Status.Rollout, o.lastRollout()
	if r == nil || !o.storeIsBehindRecord() {
		return repair{}
	}
	if r.State != store.RolloutRunning {
		// The backup's rollout has ended, say by replacing release A with B. If the record names A as stable,
		// that rollout was undone after the backup.
		if o.stableDiffers() && record.Stable == o.Channel.Previous {
			return repair{action: Undo}
		}
		return repair{}
	}
	// The rollout was still running at the backup. End it the way that it ended afterwards.
	switch {
	case r.Release == record.Stable && !r.AwaitsApproval:
		// Its release became stable. But a repair must not bypass an approval.
		return repair{action: Promote}
	case o.storeLacksRollout():
		return repair{action: Withdraw, reason: "a later rollout had replaced it before the store was restored"}
	case stateOf(record) == store.RolloutWithdrawn:
		return repair{action: Withdraw, reason: record.Reason, cause: causeOf(record)}
	case stateOf(record) == store.RolloutUndone:
		return repair{action: Withdraw, reason: "it had been undone before the store was restored"}
	}
	return repair{}
}

// chooseRepair chooses the action of dueRepair.
func (o *Observed) chooseRepair(n *Next) {
	due := o.dueRepair()
	n.Action = due.action
	n.Reason = due.reason
	n.Cause = o.causeToSend(due.cause)
	n.Ready = progressing("The operator is repeating what happened after the backup.")
}

// mustHold reports whether the channel must be held now, because readers would otherwise get an older release.
func (o *Observed) mustHold() bool {
	switch {
	case o.Level < holdLevel || !o.hasLostStable():
		return false
	case o.wasCaughtUp():
		return false // The restored store already serves its readers, so a hold would come too late.
	}
	// A repair may bring the stable release back, but a paused resource makes none.
	repairComesFirst := !o.isPaused() && o.dueRepair().action != None
	return !repairComesFirst
}

// chooseHold chooses the action Hold. The channel then serves no release, so its readers keep what they run.
func (o *Observed) chooseHold(n *Next) {
	n.Action = Hold
	n.Reason = "the restored store lacks release " + o.Status.Rollout.Stable + ", which was stable"
	n.Ready = progressing("The operator is holding the channel.")
}

// decideWhileHeld is the step for a held channel. The operator ends a hold only if the keys have the content of
// the lost stable release. Otherwise a person must decide.
func (o *Observed) decideWhileHeld(n *Next) {
	o.markCaughtUp(n) // The hold now protects this channel's readers.
	if r := o.lastRollout(); r != nil && !o.storeIsBehindRecord() {
		n.Status.Rollout = o.recordOf(r)
	}
	switch {
	case o.mayEndHold() && o.coversKeys(o.Status.Rollout):
		makeStableAgain(n)
	case o.mayEndHold() && o.untilQuiet() > 0:
		// The keys differ from the lost release, but have changed recently. ConfigSets may still be rewriting
		// them.
		n.Ready = progressing("The channel is held while the keys catch up with the restore.")
		n.Wait = o.untilQuiet()
	default:
		n.Ready = o.describeHold()
	}
}

// mayEndHold reports whether the operator may end a hold by itself, once the keys have the lost release's
// content. To recognize that content, it needs a record whose rollout made its keys stable. It also must not act
// for a paused resource, or bypass approvers that the restore has removed.
func (o *Observed) mayEndHold() bool {
	knowsLostKeys := o.storeIsBehindRecord() && hasCompletedWithKeys(o.Status.Rollout)
	return knowsLostKeys && !o.isPaused() && !o.hasLostApprovers()
}

func makeStableAgain(n *Next) {
	n.Action = StartNow
	n.Ready = progressing("The operator is making the keys stable again, as they were after the backup.")
}

// catchUp decides whether the keys need a rollout while the store lacks the recorded one. Unlike the normal
// step, followKeys, it keeps the record, which is the only trace of how that rollout ended. The next start in
// the store ends this state.
func (o *Observed) catchUp(n *Next) {
	record, r := o.Status.Rollout, o.lastRollout()
	if r != nil && r.State == store.RolloutUndone && o.wasCaughtUp() {
		// A person may undo a rollout after the restore. That starts no new rollout, so the store still looks
		// behind. Record its stable release, or the undo would count as a loss.
		n.Status.Rollout.Stable = o.Channel.Stable
	}

	covered := o.coversKeys(record)
	// MatchesLastRollout means that r exists, and that its release has the content of the current keys.
	stableInBackup := o.MatchesLastRollout && r.State == store.RolloutCompleted
	wasRollingOut := stateOf(record) == store.RolloutRunning && !record.Overrides
	// If the recorded rollout made its keys stable, readers run those values, and must wait until the store has
	// them again. They needn't wait if it didn't, or if the backup's stable release has the same keys.
	if !hasCompletedWithKeys(record) || (covered && stableInBackup) {
		o.markCaughtUp(n)
	}
	switch {
	case stableInBackup, o.MatchesLastRollout && !covered:
		n.Ready = o.describeRecord(o.recordOf(r)) // The backup's last rollout has the current keys.
	case !covered, wasRollingOut:
		// The keys are new, or the restore has interrupted their rollout.
		o.startWhenReady(n)
	case hasCompletedWithKeys(record):
		// The keys have already passed a rollout, so they need no steps.
		makeStableAgain(n)
	default:
		o.describeOrRetry(n) // The keys were withdrawn, undone or overridden.
	}

	// If the restore has removed the approvers, a start would bypass their approval.
	starts := n.Action == Start || n.Action == StartNow
	if starts && o.hasLostApprovers() {
		n.cancel(o.describeLostApprovers())
		o.markCaughtUp(n)
	}
}

// warnOfLoss warns if the store has lost the stable release, and the channel isn't held.
func (o *Observed) warnOfLoss(n *Next) {
	// The step before may have recorded the store's stable release, which ends the loss.
	if !o.hasLostStable() || n.Status.Rollout.Stable == o.Channel.Stable {
		return
	}
	loss := reasonf(v1.ReasonStableLost, "The store lacks release %s, which was stable, so readers may have older values.",
		o.Status.Rollout.Stable)
	if o.Level < holdLevel {
		loss.Message += " At feature level 6, the operator would have held the channel."
	}
	// Record the event only once, when the operator goes on without that release.
	goesOn := n.Action == Start || n.Status.CaughtUpClusterID == o.ClusterID
	if goesOn && !o.wasCaughtUp() {
		n.Warnings = append(n.Warnings, loss)
	}
	if n.Ready.Reason != v1.ReasonProgressing {
		n.Ready.Message += " " + loss.Message
	}
}
