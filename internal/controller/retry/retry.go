package retry

import (
	"time"

	store "github.com/conclave-dev/conclave/pkg/client"
)

// A configuration change is withdrawn (rolled back) when it fails on its first readers, the clients that use it.
// They return to the stable release, the last accepted content. This file decides when to try the change again.
// An export is a ConfigExport, which delivers the content to a workload.

const (
	// DefaultLimit is the default number of scheduled retries.
	DefaultLimit = 3
	// maxOutageRetries limits the retries that one outage causes.
	maxOutageRetries = 2
	// maxRecoveryWait limits how long a scheduled retry waits for readers. They may never work again.
	maxRecoveryWait = 10 * time.Minute
)

// delays are the times from a withdrawal to each scheduled retry. The last one repeats.
var delays = []time.Duration{time.Minute, 3 * time.Minute, 9 * time.Minute}

// Trigger is the reason for retrying a withdrawn change.
type Trigger int

const (
	// None means that the change stays withdrawn for now.
	None Trigger = iota
	// Outage means that readers fail without the change. The retry starts at once.
	Outage
	// NewTemplate calls for a retry at once. It counts as a scheduled retry, but may exceed their limit.
	NewTemplate
	// Schedule calls for a retry at Withdrawal.DueTime.
	Schedule
)

// Withdrawal describes the last failed try of a change, and what has happened since. Cause and Time say why and
// when the change was withdrawn.
type Withdrawal struct {
	Cause store.WithdrawalCause
	Time  time.Time
	// Retries counts the retries so far, except those for an outage. The schedule ends at Limit.
	Retries, Limit int32
	// NewOutage is set if readers fail without the change, and it hasn't been tried since that began.
	NewOutage bool
	// WorkloadFails is set while an export's workload fails without the change.
	WorkloadFails bool
	// OutageRetries counts the retries that the current outage has caused.
	OutageRetries int32
	// NewTemplate is set if the export that rejected the change has another pod template or spec.rollout now.
	NewTemplate bool
}

// IsTransient reports whether a withdrawal's cause may go away by itself.
func IsTransient(cause store.WithdrawalCause) bool {
	return cause == store.CauseNeverWorked || cause == store.CauseInconclusive
}

// Allows reports whether a withdrawal with this cause may ever be retried.
func Allows(cause store.WithdrawalCause) bool {
	return IsTransient(cause) || cause == store.CauseEvidence
}

// Next returns the trigger of the next retry, or None.
func (w *Withdrawal) Next() Trigger {
	// A rescue gives the change early to a workload that fails on the stable release. Withdrawing it made the
	// workload fail again. Its export now knows that the stable content is worse, and takes that into account in
	// the next attempt.
	rescueWasWithdrawn := w.Cause == store.CauseInconclusive && w.WorkloadFails
	switch {
	case !Allows(w.Cause):
		return None
	case w.NewOutage, rescueWasWithdrawn && w.OutageRetries < maxOutageRetries:
		return Outage
	case w.NewTemplate:
		return NewTemplate
	case IsTransient(w.Cause) && w.Retries < w.Limit:
		return Schedule
	}
	return None
}

// DueTime returns the earliest time of the next scheduled retry.
func (w *Withdrawal) DueTime() time.Time {
	return w.Time.Add(delays[min(int(w.Retries), len(delays)-1)])
}

// NeedsRecovery reports whether a scheduled retry must wait until the readers work again.
// Until then, they could give no evidence against the change.
func (w *Withdrawal) NeedsRecovery(now time.Time) bool {
	return w.Cause == store.CauseInconclusive && now.Sub(w.DueTime()) < maxRecoveryWait
}
