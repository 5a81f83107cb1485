package decision

import (
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// MaxActions bounds a pass. The longest sequence is SetPolicy, Withdraw, Hold, StartNow and SetPolicy.
const MaxActions = 5

// Action is a change of the channel.
type Action int

const (
	// None leaves the channel as it is, and ends the pass.
	None Action = iota
	// SetPolicy creates the channel, or replaces its policy.
	SetPolicy
	// Start rolls out the keys at Keys.Revision, in steps. It replaces a running rollout.
	Start
	// StartNow gives those keys to all readers at once. It ends a hold, but skips no approval.
	StartNow
	// Promote completes the running rollout. Only a repair does that.
	Promote
	// Withdraw ends the running rollout. Only a repair does that.
	Withdraw
	// FailCheck reports a failed check. The store withdraws the rollout, or halts it during a rescue.
	FailCheck
	// Undo returns to the previous release. Only a repair does that.
	Undo
	// Hold makes the channel serve no release, so that readers keep what they run.
	Hold
	// Retry starts the withdrawn release again.
	Retry
)

// Next is the next step. After an action, decide again with its Status.
type Next struct {
	Action Action
	// Policy goes with SetPolicy, and Reason with Withdraw, FailCheck and Hold.
	Policy store.ChannelPolicy
	Reason string
	// Cause goes with Withdraw and FailCheck, and Retry with the action of that name.
	Cause store.WithdrawalCause
	Retry store.RetryKind
	// Query is a round of checks to begin, or nil. Passed and Pending name the checks to post.
	Query           *Round
	Passed, Pending []string

	Status v1.ConfigChannelStatus
	// Why is for the condition Ready.
	Why Why
	// Notices and Warnings are events to record once the action has succeeded.
	Notices, Warnings []Why
	// Wait is the time until the next pass.
	Wait time.Duration
}

// cancel takes back the action that an earlier step chose, with the warnings that came with it.
func (n *Next) cancel(why Why) {
	n.Action = None
	n.Warnings = nil
	n.Why = why
}
