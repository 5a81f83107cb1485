package decision

import (
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// The record is a ConfigChannel's status.rollout: a copy of the store's last rollout, plus the digest of the
// keys that this rollout covers. Covered keys get no new rollout.
//
// For example, a withdrawal leaves the bad values in the store's keys. They still differ from the stable
// release, but the withdrawn rollout covers them, so the operator doesn't take them for a new change. Likewise,
// if a person rolls out an older release, that rollout covers (overrides) the current keys.

// operatorSubject is the prefix of the subject under which the operator acts for a ConfigChannel.
const operatorSubject = "configchannel:"

func stateOf(record *v1.ChannelRollout) store.RolloutState {
	return store.RolloutState(record.State)
}

// isRecorded reports whether the record describes the rollout r. An ID is a revision, which another cluster can
// use again, so the start times must match too.
func (o *Observed) isRecorded(r *store.Rollout) bool {
	record := o.Status.Rollout
	return record != nil && record.ID == int64(r.ID) && record.StartedTime.Time.Equal(r.Started)
}

// coversKeys reports whether a recorded rollout has delivered, tried or overridden the current keys, so that
// they need no new rollout. record may be nil.
func (o *Observed) coversKeys(record *v1.ChannelRollout) bool {
	return record != nil && record.Digest == o.Keys.Digest
}

// recordOf returns the status.rollout for r, the store's last rollout.
func (o *Observed) recordOf(r *store.Rollout) *v1.ChannelRollout {
	digest, overrides := o.coveredDigest(r)
	record := &v1.ChannelRollout{
		ID:               int64(r.ID),
		StartedTime:      metav1.NewMicroTime(r.Started),
		Release:          r.Release,
		State:            string(r.State),
		Reason:           r.Reason,
		EndedBy:          r.EndedBy,
		Stable:           o.Channel.Stable,
		Guarded:          o.needsApproval(),
		Digest:           digest,
		Overrides:        overrides,
		Replaced:         o.countReplacedBefore(r),
		ScheduledRetries: int32(r.ScheduledRetries),
	}
	record.Retry, record.EarlierReason = o.countTriesBefore(r)
	if r.State == store.RolloutWithdrawn && r.Cause != "" {
		record.Cause = string(o.withdrawalCause(r))
		record.WithdrawnTime = &metav1.Time{Time: r.Ended.Truncate(time.Second)}
	}
	return record
}

// countTriesBefore counts the earlier tries of a retry's release, and says why the last was withdrawn.
func (o *Observed) countTriesBefore(r *store.Rollout) (tries int32, reason string) {
	record := o.Status.Rollout
	switch {
	case r.Retry == "":
		return 0, ""
	case record == nil || record.Release != r.Release:
		// The record doesn't know this release, so only a lower bound is known.
		return int32(max(1, r.ScheduledRetries)), ""
	case o.isRecorded(r):
		return record.Retry, record.EarlierReason
	}
	return record.Retry + 1, record.Reason
}

// withdrawalCause returns why r was withdrawn. A person can end the retries of a withdrawn rollout, which
// changes its cause to CausePerson. A restore from a backup may bring the earlier cause back, so a recorded
// CausePerson wins.
func (o *Observed) withdrawalCause(r *store.Rollout) store.WithdrawalCause {
	if o.isRecorded(r) && causeOf(o.Status.Rollout) == store.CausePerson {
		return store.CausePerson
	}
	return r.Cause
}

// coveredDigest returns the digest of the keys that the store's last rollout covers (see coversKeys), or "".
// overrides is set if a person chose a release that differs from those keys.
func (o *Observed) coveredDigest(r *store.Rollout) (digest string, overrides bool) {
	switch {
	case o.MatchesLastRollout:
		// r's release has the content of the current keys.
		return o.Keys.Digest, false
	case o.isRecorded(r):
		// The release differs from the current keys, so keep what was recorded about it.
		return o.Status.Rollout.Digest, o.Status.Rollout.Overrides
	case o.Keys.Newest >= r.ID:
		return "", false // A rollout's ID is the revision of its start, so a key was written after r began.
	case r.ReleaseRevision == 0:
		// The release is deleted, so it can't be compared. It may have had these keys and been withdrawn, so
		// assume that it covers them.
		return o.Keys.Digest, false
	case !strings.HasPrefix(r.By, operatorSubject):
		return o.Keys.Digest, true // A person chose it over these keys.
	}
	return "", false // The operator started it for other keys.
}

// countReplacedBefore counts the rollouts in a row, just before r, that a newer rollout replaced while they ran.
func (o *Observed) countReplacedBefore(r *store.Rollout) int32 {
	record := o.Status.Rollout
	switch {
	case record == nil:
		return 0
	case o.isRecorded(r):
		return record.Replaced
	case stateOf(record) == store.RolloutRunning && r.State == store.RolloutRunning:
		return record.Replaced + 1
	}
	return 0
}

// addRolloutEvent adds the event for a record whose rollout or state is new.
func (o *Observed) addRolloutEvent(n *Next, record *v1.ChannelRollout) {
	old := o.Status.Rollout
	if old != nil && old.ID == record.ID && old.State == record.State {
		return
	}
	switch {
	case stateOf(record) == store.RolloutCompleted:
		n.Notices = append(n.Notices, reasonf("RolloutCompleted", "Release %s is stable: %s.", record.Release, record.Reason))
	case stateOf(record) == store.RolloutWithdrawn && !o.coversKeys(record):
		// Ready describes newer keys, so it won't report this withdrawal.
		n.Warnings = append(n.Warnings, ConditionReason{v1.ReasonWithdrawn, withdrawalMessage(record)})
	case o.wasReplacedTooOften(record):
		n.Warnings = append(n.Warnings, ConditionReason{"RolloutsReplaced", replacementsMessage(record)})
	}
}
