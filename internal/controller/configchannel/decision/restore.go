package decision

import (
	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// storeIsBehind reports whether the store lacks the recorded rollout, as after a restore.
// It also compares times, because a new, empty cluster counts its revisions from 1.
func (o *Observed) storeIsBehind() bool {
	last, r := o.Status.Rollout, o.rollout()
	return last != nil && (r == nil || int64(r.ID) < last.ID && r.Started.Before(last.StartedTime.Time))
}

// rewound reports whether the store lacks the recorded rollout, or its end.
func (o *Observed) rewound() bool {
	if r := o.rollout(); r != nil && o.isRecorded(r) {
		was := store.RolloutState(o.Status.Rollout.State)
		return was != r.State && was != store.RolloutRunning && r.State != store.RolloutUndone
	}
	return o.storeIsBehind()
}

// keysWereStable reports whether a rollout made the keys with its digest the stable release.
func keysWereStable(last *v1.ChannelRollout) bool {
	return last.State == string(store.RolloutCompleted) && !last.Overrides
}

// lostStable reports whether the store serves other values than the recorded stable release.
func (o *Observed) lostStable() bool {
	last := o.Status.Rollout
	return o.rewound() && last.Stable != "" && last.Stable != o.Channel.Stable &&
		(!keysWereStable(last) || last.Digest != o.Keys.Digest || !o.MatchesStable)
}

// mustHold reports whether readers would return to an older release. Once the resource
// has caught up with a cluster, its readers have that release, and a hold is too late.
func (o *Observed) mustHold() bool {
	return o.Level >= holdLevel && o.Status.CaughtUpClusterID != o.ClusterID && o.lostStable()
}

// lostApprovers reports whether the channel had approvers after the backup, and has none now.
func (o *Observed) lostApprovers() bool {
	return o.storeIsBehind() && o.Status.Rollout.Guarded && len(o.Channel.Policy.Approvers) == 0
}

// repair repeats what happened to the channel after the backup, and reports whether it had to.
func (o *Observed) repair(n *Next) bool {
	last, r := o.Status.Rollout, o.rollout()
	if r == nil || !o.rewound() {
		return false
	}
	switch was, running := store.RolloutState(last.State), r.State == store.RolloutRunning; {
	case running && r.Release == last.Stable && !r.AwaitsApproval:
		n.Action = Promote
	case running && o.storeIsBehind():
		n.Action, n.Reason = Withdraw, "a later rollout had replaced it before the store was restored"
	case running && was == store.RolloutWithdrawn:
		n.Action, n.Reason = Withdraw, last.Reason
	case running && was == store.RolloutUndone:
		n.Action, n.Reason = Withdraw, "it had been undone before the store was restored"
	case !running && last.Stable != "" && last.Stable != o.Channel.Stable && last.Stable == o.Channel.Previous:
		n.Action = Undo
	default:
		return false
	}
	n.Why = progressing("The operator is repeating what happened after the backup.")
	return true
}

// held decides for a held channel. The operator ends the hold only with the keys of the lost release.
func (o *Observed) held(n *Next) {
	n.Status.CaughtUpClusterID = o.ClusterID // The hold now protects this channel's readers.
	if r := o.rollout(); r != nil && !o.rewound() {
		n.Status.Rollout = o.record(r)
	}
	n.Why = o.describeHold()
	switch last := o.Status.Rollout; {
	case o.paused() || !o.rewound() || !keysWereStable(last) || o.lostApprovers():
	case last.Digest == o.Keys.Digest:
		n.Action, n.Why = StartNow, stableAgain
	case o.untilQuiet() > 0:
		n.Why, n.Wait = progressing("The channel is held while the keys catch up with the restore."), o.untilQuiet()
	}
}

// warnOfLoss reports a lost stable release that no hold keeps from the readers.
func (o *Observed) warnOfLoss(n *Next) {
	if !o.lostStable() || n.Status.Rollout.Stable == o.Channel.Stable {
		return
	}
	loss := because(v1.ReasonStableLost, "The store lacks release %s, which was stable, so readers may have older values.", o.Status.Rollout.Stable)
	if o.Level < holdLevel {
		loss.Message += " At feature level 6, the operator would have held the channel."
	}
	if o.Status.CaughtUpClusterID != o.ClusterID && (n.Action == Start || n.Status.CaughtUpClusterID == o.ClusterID) {
		n.Warnings = append(n.Warnings, loss)
	}
	if n.Why.Reason != v1.ReasonProgressing {
		n.Why.Message += " " + loss.Message
	}
}
