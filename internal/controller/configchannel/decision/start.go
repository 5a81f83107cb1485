package decision

import (
	v1 "github.com/conclave-dev/conclave/api/v1"
)

// follow is the everyday step. It records the store's last rollout, and starts the next unless
// that one settles the keys. So the operator never retries withdrawn or undone keys.
func (o *Observed) follow(n *Next) {
	o.markCaughtUp(n)
	if r := o.lastRollout(); r != nil {
		n.Status.Rollout = o.recordOf(r)
		o.announce(n, n.Status.Rollout)
	}
	if o.settlesKeys(n.Status.Rollout) {
		n.Why = o.describe(n.Status.Rollout)
		return
	}
	o.startWhenReady(n)
}

// startWhenReady starts a rollout of the keys, or says what it waits for. Every Start passes
// these cases, in this order. Only a restore's StartNow doesn't.
func (o *Observed) startWhenReady(n *Next) {
	switch {
	case o.Keys.Count == 0:
		n.Why = because(v1.ReasonNoKeys, "Prefix %q has no keys, so readers keep their release. Write some.", o.Resource.Spec.Prefix)
	case o.waitsForRunningRollout():
		n.Why = o.describeRunning(o.runningRollout())
		n.Why.Message += " The keys have changed since, and wait for its end."
	case o.untilQuiet() > 0:
		n.Why = progressing("The keys changed. A rollout starts when they have been quiet for %v.", o.Quiet)
		n.Wait = o.untilQuiet()
	case o.needsPreflight():
		o.startAfterPreflight(n)
	default:
		start(n)
	}
}

func start(n *Next) {
	n.Action = Start
	n.Why = progressing("The operator is starting a rollout.")
}

// keysAreUrgent reports whether the keys are a revert, or may be the fix for failing readers.
// Such keys wait only until they are quiet.
func (o *Observed) keysAreUrgent() bool {
	return o.MatchesStable || len(o.failingDocuments()) > 0
}

// waitsForRunningRollout reports whether new keys let the running rollout end, instead of replacing it.
func (o *Observed) waitsForRunningRollout() bool {
	r := o.runningRollout()
	if r == nil || o.Resource.Spec.WhileRunning != v1.WhileRunningWait {
		return false
	}
	return r.Halted == "" && !o.keysAreUrgent()
}

// needsPreflight reports whether the checks must be tried before the start.
func (o *Observed) needsPreflight() bool {
	switch {
	case len(o.Resource.Spec.Checks) == 0:
		return false
	case o.lastRollout() == nil:
		return false // A first release has no steps.
	case o.runningRollout() != nil:
		return false // A replacement may be the fix of the running rollout.
	}
	return !o.keysAreUrgent()
}
