package rollout

import (
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
)

const (
	// revertBake is the longest bake of a revert, except for its last.
	revertBake = 10 * time.Second
	// worksAfter is how long an acceptance must last to show that a retry goes better.
	worksAfter = 10 * time.Second
)

// updateAttempt records what members and the ConfigChannel need to know about the rollout.
func (d *decider) updateAttempt() {
	if d.channel.AwaitsApproval() {
		return // A write would outdate the revision that an approver is reviewing.
	}
	d.attempt.Reverts = d.isRevert()
	d.attempt.Shared = d.isShared()
	hasWorked := func(r *reader) bool { return r.acceptsCandidate() && d.now-r.acceptedAt() >= worksAfter }
	if d.isRetry() && d.anyReader(hasWorked) {
		d.attempt.Accepted = true
	}
}

// isRevert reports whether the candidate has the values of the previous release, and hasn't failed since.
func (d *decider) isRevert() bool { return d.in.Reverts && !d.isRetry() }

// bake returns the length of the current step's bake.
func (d *decider) bake() time.Duration {
	if d.attempt.Reverts && !inLastStep(d.channel) {
		return min(d.policy.Bake, revertBake)
	}
	return d.policy.Bake
}

// isShared reports whether newer keys should wait, because a replacement would take the
// candidate from working pods.
func (d *decider) isShared() bool {
	switch {
	case d.all.updates[readertable.UpdateBlocked] > 0:
		return false
	case d.all.updates[readertable.UpdateShared] > 0:
		return true
	}
	exportMayBeMissing := !d.heardFromAll() || d.unheardDocument() != nil
	return d.attempt.Shared && exportMayBeMissing
}
