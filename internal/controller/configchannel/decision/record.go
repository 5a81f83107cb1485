package decision

import (
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/remedy"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// This file builds a ConfigChannel's status.rollout: a copy of the store's last rollout, plus the digest of the
// keys that this rollout has handled, and that therefore get no new rollout.
//
// For example, a withdrawal leaves the bad values in the store's keys. They still differ from the stable
// release, but the digest shows that they are no new change. Likewise, if a person rolls out an older release,
// that choice overrides the current keys, and the operator must not roll them out again.

func stateOf(inStatus *v1.ChannelRollout) store.RolloutState {
	return store.RolloutState(inStatus.State)
}

// isInStatus reports whether status.rollout already describes the rollout r. An ID is a revision, which
// another cluster can use again, so the start times must match too.
func (o *Observed) isInStatus(r *store.Rollout) bool {
	inStatus := o.Status.Rollout
	return inStatus != nil && inStatus.ID == int64(r.ID) && inStatus.StartedTime.Time.Equal(r.Started)
}

// hasHandledKeys reports whether the rollout in a status has delivered, tried or overridden the current keys, so
// that they need no new rollout. inStatus may be nil.
func (o *Observed) hasHandledKeys(inStatus *v1.ChannelRollout) bool {
	return inStatus != nil && inStatus.Digest == o.Keys.Digest
}

// rolloutStatusOf returns the status.rollout for r, the store's last rollout.
func (o *Observed) rolloutStatusOf(r *store.Rollout) *v1.ChannelRollout {
	digest, overrides := o.handledKeysDigest(r)
	inStatus := &v1.ChannelRollout{
		ID:               int64(r.ID),
		StartedTime:      metav1.NewMicroTime(r.Started),
		Release:          r.Release,
		State:            string(r.State),
		Reason:           r.Reason,
		SkippedImporter:  r.SkippedImporter,
		EndedBy:          r.EndedBy,
		Stable:           o.Channel.Stable,
		Guarded:          o.needsApproval(),
		Digest:           digest,
		Overrides:        overrides,
		Replaced:         o.countReplacedBefore(r),
		ScheduledRetries: int32(r.ScheduledRetries),
	}
	inStatus.Retry, inStatus.EarlierReason = o.countTriesBefore(r)
	if r.State == store.RolloutWithdrawn && r.Cause != "" {
		inStatus.Cause = string(o.withdrawalCause(r))
		inStatus.WithdrawnTime = &metav1.Time{Time: r.Ended.Truncate(time.Second)}
	}
	return inStatus
}

// countTriesBefore counts the earlier tries of a retry's release, and says why the last was withdrawn.
func (o *Observed) countTriesBefore(r *store.Rollout) (tries int32, reason string) {
	inStatus := o.Status.Rollout
	switch {
	case r.Retry == "":
		return 0, ""
	case inStatus == nil || inStatus.Release != r.Release:
		// The status doesn't know this release, so only a lower bound is known.
		return int32(max(1, r.ScheduledRetries)), ""
	case o.isInStatus(r):
		return inStatus.Retry, inStatus.EarlierReason
	}
	// r is a new retry, so the status still describes the try before it.
	return inStatus.Retry + 1, inStatus.Reason
}

// withdrawalCause returns why r was withdrawn. A person can end the retries of a withdrawn rollout, which
// changes its cause to CausePerson. A restore from a backup may bring the earlier cause back, so a recorded
// CausePerson wins.
func (o *Observed) withdrawalCause(r *store.Rollout) store.WithdrawalCause {
	if o.isInStatus(r) && causeOf(o.Status.Rollout) == store.CausePerson {
		return store.CausePerson
	}
	return r.Cause
}

// handledKeysDigest returns the digest of the keys that the store's last rollout r has delivered, tried or
// overridden, or "" if they are unknown. overrides is set if a person chose a release that differs from those
// keys. The first matching case wins, so all but the first two are about a rollout that is new to the status.
func (o *Observed) handledKeysDigest(r *store.Rollout) (digest string, overrides bool) {
	switch {
	case o.MatchesLastRollout:
		// r's release has the content of the current keys.
		return o.Keys.Digest, false
	case o.isInStatus(r):
		// The release differs from the current keys, so keep what was recorded about it.
		return o.Status.Rollout.Digest, o.Status.Rollout.Overrides
	case o.Keys.Newest >= r.ID:
		return "", false // A rollout's ID is the revision of its start, so a key was written after r began.
	case r.ReleaseRevision == 0:
		// The release is deleted, so it can't be compared. It may have had these keys and been withdrawn, so
		// assume that it had them.
		return o.Keys.Digest, false
	case !strings.HasPrefix(r.By, remedy.ConfigChannelAuthor):
		return o.Keys.Digest, true // A person chose it over these keys.
	}
	return "", false // The operator started it for other keys.
}

// countReplacedBefore counts the rollouts in a row, just before r, that a newer rollout replaced while they ran.
func (o *Observed) countReplacedBefore(r *store.Rollout) int32 {
	inStatus := o.Status.Rollout
	switch {
	case inStatus == nil:
		return 0
	case o.isInStatus(r):
		return inStatus.Replaced
	case stateOf(inStatus) == store.RolloutRunning && r.State == store.RolloutRunning:
		// The rollout in the status was never seen to end, and another one runs now.
		return inStatus.Replaced + 1
	}
	return 0
}

// addRolloutEvent adds the event for the next status.rollout, if its ID or state is new.
func (o *Observed) addRolloutEvent(n *Next, inStatus *v1.ChannelRollout) {
	old := o.Status.Rollout
	if old != nil && old.ID == inStatus.ID && old.State == inStatus.State {
		return
	}
	switch {
	case stateOf(inStatus) == store.RolloutCompleted:
		n.Notices = append(n.Notices,
			reasonf("RolloutCompleted", "Release %s is stable: %s.", inStatus.Release, inStatus.Reason))
	case stateOf(inStatus) == store.RolloutWithdrawn && !o.hasHandledKeys(inStatus):
		// Ready describes newer keys, so it won't report this withdrawal.
		n.Warnings = append(n.Warnings, ConditionReason{v1.ReasonWithdrawn, withdrawalMessage(inStatus)})
	case o.wasReplacedTooOften(inStatus):
		n.Warnings = append(n.Warnings, ConditionReason{"RolloutsReplaced", replacementsMessage(inStatus)})
	}
}
