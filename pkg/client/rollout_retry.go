package client

import "context"

// RetryLevel is the feature level that adds the causes of withdrawals, retries, quick reverts
// and groups of exports.
const RetryLevel = 7

// WithdrawalCause says what a withdrawal shows about the change, and so whether to try it again.
type WithdrawalCause string

// The causes of a withdrawal. Later versions may add more.
const (
	// CauseNeverWorked means that a trial pod failed before it had been ready for 10 s.
	// Something that the change needs may still arrive.
	CauseNeverWorked WithdrawalCause = "never-worked"
	// CauseInconclusive means that the failure may have nothing to do with the change.
	CauseInconclusive WithdrawalCause = "inconclusive"
	// CauseEvidence is any other failure of a reader or check.
	CauseEvidence WithdrawalCause = "evidence"
	// CausePerson means that somebody took the change back. It allows no retry.
	CausePerson WithdrawalCause = "person"
)

// RetryKind says why a withdrawn release is tried again.
type RetryKind string

const (
	// RetryScheduled follows a withdrawal after a pause.
	RetryScheduled RetryKind = "scheduled"
	// RetryOutage means that readers fail on the stable release. The change may be the cure.
	RetryOutage RetryKind = "outage"
)

// RetryRollout starts the withdrawn release again, as a ConfigChannel does by itself. It returns
// CodeChannelState unless the last rollout was withdrawn with a cause other than CausePerson.
func (c *Client) RetryRollout(ctx context.Context, namespace, channel string, kind RetryKind, o RolloutOptions) (*Channel, error) {
	return c.act(ctx, namespace, channel, rolloutAction{Action: "retry", RolloutOptions: o, Retry: kind})
}
