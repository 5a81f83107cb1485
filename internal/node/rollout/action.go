package rollout

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

// This file has a channel's state transitions, which both API requests and Decide use. A channel serves its
// stable release, and a rollout moves its readers in steps to another release, the candidate. No function
// modifies the channel that it is given: a change is returned as a copy.
//
// A withdrawal changes only the channel's record. Live keys are never rolled back automatically, because that would
// fight ConfigSets.

// ErrState means that the channel's state doesn't allow an action.
var ErrState = errors.New("not possible in the channel's state")

// Start begins a rollout of release. It replaces a running rollout, and discards that rollout's approval. If
// withoutSteps is set, or the channel has no stable release, the rollout completes as soon as it needs no
// approval.
func Start(c *config.Channel, release config.ReleaseRef, withoutSteps bool) *config.Channel {
	next := *c
	next.Rollout = config.Rollout{State: config.RolloutRunning, Release: release, Now: withoutSteps}
	// Fleet holds a rollout's progress for each document. Attempt holds the rollout's retries. Both start empty.
	next.Fleet = config.Fleet{}
	next.Attempt = config.Attempt{}
	if c.Stable == release {
		return Complete(&next, "the release was already stable")
	}
	return skipSteps(&next)
}

// skipSteps completes a running rollout that needs neither an approval nor steps. It
// returns any other channel as it is.
func skipSteps(c *config.Channel) *config.Channel {
	switch {
	case c.Rollout.State != config.RolloutRunning || c.AwaitsApproval():
		return c
	case c.Stable == config.ReleaseRef{}:
		return Complete(c, "it is the channel's first release")
	case c.Rollout.Now:
		return Complete(c, "the starter skipped the steps")
	}
	return c
}

// Complete makes the candidate of a running rollout the stable release, and ends a [Hold]. The rollout must not
// be awaiting approval.
func Complete(c *config.Channel, reason string) *config.Channel {
	next := endRollout(c, config.RolloutCompleted, reason)
	next.Held = ""
	if c.Stable != c.Rollout.Release {
		next.Previous = c.Stable
		next.Stable = c.Rollout.Release
		// StableThrough says up to which revision the keys matched the old stable release, so it no longer
		// applies.
		next.StableThrough = 0
	}
	return next
}

// endRollout puts the rollout into a final state. It clears the rollout's progress, except for the steps and the
// retry counters.
func endRollout(c *config.Channel, state config.RolloutState, reason string) *config.Channel {
	next := *c
	next.Rollout.State = state
	next.Rollout.Reason = truncate(reason, config.MaxRolloutReasonBytes)
	next.Fleet = config.Fleet{Steps: c.Fleet.Steps}
	next.Attempt = config.Attempt{Retry: c.Attempt.Retry, ScheduledRetries: c.Attempt.ScheduledRetries}
	return &next
}

// Withdraw returns all readers of a running rollout to the stable release. It keeps Attempt.Failed, the document
// whose readers failed, so that a retry can begin with them.
func Withdraw(c *config.Channel, reason string, cause config.WithdrawalCause) *config.Channel {
	next := endRollout(c, config.RolloutWithdrawn, reason)
	next.Attempt.Cause = cause
	next.Attempt.Failed = c.Attempt.Failed
	return next
}

// Fail withdraws the rollout because an external check, such as a Prometheus query, failed.
//
// A reader that fails on the stable release may have got the candidate early; RolloutDocument.Rescuer then names
// it. A withdrawal would break that reader, so Fail only halts the rollout. The leader withdraws it later, if no
// reader needs the candidate.
func Fail(c *config.Channel, reason string, cause config.WithdrawalCause) *config.Channel {
	if c.Fleet.Halted != "" {
		return c
	}
	hasRescueReader := func(d config.RolloutDocument) bool { return d.Rescuer != 0 }
	if !slices.ContainsFunc(c.Fleet.Documents, hasRescueReader) {
		return Withdraw(c, reason, cause)
	}
	next := *c
	next.Fleet.Halted = reason
	next.Attempt.Cause = cause
	return &next
}

// Hold makes a channel refuse its readers until a rollout completes, and withdraws a running rollout. The operator
// uses it when a restore from a backup has brought back outdated values. Held stores the reason, and a channel that
// already has one is returned as it is.
func Hold(c *config.Channel, reason string) *config.Channel {
	if c.Held != "" {
		return c
	}
	next := *c
	if c.Rollout.State == config.RolloutRunning {
		next = *Withdraw(c, "the channel is held: "+reason, "")
	}
	next.Held = reason
	return &next
}

// Undo makes the previous release stable. releases lists the namespace's releases. The
// channel then has no previous release, so a repeated request can't restore the bad one. If the channel has added a
// layer since that release, it gets the release's layers back.
func Undo(c *config.Channel, releases []*config.Release) (*config.Channel, error) {
	previous := slices.IndexFunc(releases, func(r *config.Release) bool { return r.Ref() == c.Previous })
	switch {
	case c.Rollout.State == config.RolloutRunning:
		return nil, fmt.Errorf("%w: release %s is still rolling out; withdraw it instead", ErrState, c.Rollout.Release.Name)
	case c.Previous == config.ReleaseRef{}:
		return nil, fmt.Errorf("%w: it has no previous release; start the release that you want, and skip the steps", ErrState)
	case previous < 0:
		return nil, fmt.Errorf("%w: its previous release %s was deleted; start the release that you want, and skip the steps",
			ErrState, c.Previous.Name)
	}
	next := endRollout(c, config.RolloutUndone,
		fmt.Sprintf("the channel returned from %s to %s", c.Stable.Name, c.Previous.Name))
	next.Stable = c.Previous
	next.Previous = config.ReleaseRef{}
	next.StableThrough = 0
	if layers := generatedLayers(c, releases[previous]); len(layers) > 0 && !releases[previous].CanServe(&c.Policy) {
		next.Policy.Layers = layers
	}
	// The state machine fills in an EndMillis of 0 with the time of the write, which is the time of the undo.
	next.Rollout.EndMillis = 0
	return next, nil
}

// Overdue reports whether a rollout has run longer than all its steps may take. The wait
// for approval doesn't count.
func Overdue(c *config.Channel, now time.Time) bool {
	if c.Rollout.State != config.RolloutRunning || c.AwaitsApproval() {
		return false
	}
	// Each step has one bake, the time for which its readers must work on the candidate.
	bakes := len(c.Steps())
	// Step "1" can bake twice: first with a single reader, and then with readers of the other documents. If Wide is
	// set, that second bake may have happened.
	if c.Fleet.Wide {
		bakes++
	}
	longestStep := c.Policy.Timeout + c.Policy.Bake + c.Policy.Silence
	began := time.UnixMilli(int64(max(c.Rollout.StartMillis, c.Rollout.ApprovedMillis)))
	return now.Sub(began) > time.Duration(bakes)*longestStep
}
