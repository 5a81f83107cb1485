package decision

// situation says what a channel needs first. Of those that apply, the first in this list counts.
type situation int

const (
	// needsPolicy: the channel is missing, or its policy isn't the spec's.
	needsPolicy situation = iota
	// pausedWithoutChannel: the channel is missing, and a paused resource doesn't create it.
	pausedWithoutChannel
	// held: the channel serves no release.
	held
	// needsHold: a restore has lost the stable release, and no repair brings it back.
	needsHold
	// needsRepair: after the backup, its last rollout ended, or the channel went back by an undo.
	needsRepair
	// needsCatchingUp: the recorded rollout began after the backup, and nothing is left to repair.
	needsCatchingUp
	// upToDate: the store knows all that the status knows. This is the everyday case.
	upToDate
)

func (o *Observed) situation() situation {
	switch {
	case !o.paused() && !o.hasPolicy():
		return needsPolicy
	case o.Channel == nil:
		return pausedWithoutChannel
	case o.Channel.Held != "":
		return held
	case o.mustHold():
		return needsHold
	case o.dueRepair().action != None:
		return needsRepair
	case o.storeLacksRollout():
		return needsCatchingUp
	}
	return upToDate
}

// Decide returns the next step. It has at most one action.
//
// A paused ConfigChannel only records the last rollout, runs its checks, and holds.
func Decide(o *Observed) Next {
	n := Next{Status: *o.Status.DeepCopy(), Wait: o.Quiet}
	if o.Failure.Reason != "" {
		n.Status.Readers = nil
		n.Why = o.Failure
		return n
	}
	if owner := o.otherOwner(); owner != nil {
		n.Status.ClusterID = ""
		n.Why = channelTaken(owner)
		return n
	}
	o.showKeys(&n)

	switch o.situation() {
	case needsPolicy:
		o.setPolicy(&n)
		return n
	case pausedWithoutChannel:
		n.Why = paused
		return n
	case held:
		o.tendHold(&n)
		o.showColumns(&n)
		return n
	case needsHold:
		o.hold(&n)
		return n
	case needsRepair:
		o.repair(&n)
	case needsCatchingUp:
		o.catchUp(&n)
	case upToDate:
		o.follow(&n)
	}

	if o.paused() {
		o.pause(&n)
	}
	o.warnOfLoss(&n)
	if n.Action == None {
		o.runChecks(&n)
	}
	o.showColumns(&n)
	o.showReplacements(&n)
	o.showFailingReaders(&n)
	return n
}

// pause takes back what the situation's step chose to do, and keeps what it recorded.
func (o *Observed) pause(n *Next) {
	n.cancel(paused)
	n.Query = nil
	o.markCaughtUp(n) // Readers must not wait for a repair that doesn't come.
}
