package gate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/withdrawn"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A channel serves its readers a stable release, which is a named, immutable copy of some keys. A rollout moves
// the readers to a candidate release in steps. This file applies users' actions to a rollout, and warns if one
// would bring back a withdrawn change.

// Act returns a copy of the channel with an action applied, for SetChannel to write. It returns channel itself
// if there is nothing to write. queryPrefix is the request's ?prefix=, with which AuthorizeChannel must have
// returned the channel.
//
// Some actions have side effects: start may create and delete releases in the store, and pass and pending notify
// the leader.
func (c *Call) Act(
	ctx context.Context, view *config.View, queryPrefix string, channel *config.Channel, a *rollout.Action,
) (*config.Channel, error) {
	next, err := c.applyAction(ctx, view, queryPrefix, channel, a)
	if err != nil || next == channel {
		return next, err
	}
	if rollout.EndedOnRequest(channel, next, a.Action) {
		next.Fleet.EndedBy = c.author()
	}
	return next, nil
}

// applyAction returns the channel after an action, or rollout.ErrState if its state doesn't allow the action.
func (c *Call) applyAction(
	ctx context.Context, view *config.View, queryPrefix string, channel *config.Channel, a *rollout.Action,
) (*config.Channel, error) {
	if err := rollout.CheckAllowedIfHeld(channel, a); err != nil {
		return nil, err
	}

	// These actions apply whatever the last rollout was.
	switch a.Action {
	case "start":
		next, err := c.startRollout(ctx, view, queryPrefix, channel, a)
		isNewRollout := err == nil && next != channel
		if isNewRollout && a.Revert {
			return rollout.MarkRevert(next), nil
		}
		return next, err
	case "hold":
		return rollout.Hold(channel, a.Reason), nil
	}

	// The others refer to the last rollout, which must be the one that the user means.
	if a.Rollout != 0 && a.Rollout != channel.Rollout.Start {
		return nil, fmt.Errorf("%w: its rollout is %d, not %d", rollout.ErrState, channel.Rollout.Start, a.Rollout)
	}
	switch a.Action {
	case "undo":
		return rollout.Undo(channel, view.Releases(c.request.Namespace))
	case "retry":
		return rollout.Retry(channel, a.Retry)
	case "withdraw":
		return rollout.WithdrawOnRequest(channel, a)
	default:
		return c.applyToRunningRollout(ctx, view, channel, a)
	}
}

// applyToRunningRollout returns the channel after an approval, a promotion or a check's result.
func (c *Call) applyToRunningRollout(
	ctx context.Context, view *config.View, channel *config.Channel, a *rollout.Action,
) (*config.Channel, error) {
	if err := rollout.CheckRunning(channel); err != nil {
		return nil, err
	}
	running := &channel.Rollout

	switch a.Action {
	case rollout.ActionApprove:
		return c.WithApproval(view, c.request.Namespace, channel)

	case "promote":
		if channel.AwaitsApproval() {
			return nil, fmt.Errorf("%w: release %s must first be approved by %s",
				rollout.ErrState, running.Release.Name, strings.Join(channel.Policy.Approvers, " or "))
		}
		return rollout.Complete(channel, "it was promoted on request"), nil

	case "fail":
		return rollout.Fail(channel, a.Reason, cmp.Or(a.Cause, config.CauseEvidence)), nil

	default: // pass or pending
		isKnownCheck := slices.Contains(channel.Policy.Checks, a.Check)
		stepHasBegun := a.Step <= running.Step
		if !isKnownCheck || !stepHasBegun {
			return nil, fmt.Errorf("%w: it is at step %d and has the checks %q",
				rollout.ErrState, running.Step, channel.Policy.Checks)
		}
		// The result goes to the leader's memory, and the stored channel stays unchanged.
		result := rollout.CheckResult{Start: running.Start, Step: a.Step, Check: a.Check, Pending: a.Action == "pending"}
		return channel, c.reportCheck(ctx, result)
	}
}

// parserTimeout limits the search's wait in EnterParser, which lets only a few requests parse values at once.
// The search yields only a warning, so it must leave the request most of its time.
const parserTimeout = 500 * time.Millisecond

// Withdrawn finds the withdrawn changes that a rollout of a release would bring back. If release is empty, it
// checks the keys at a revision, where 0 is the newest. The call must have been admitted for the channel.
func (c *Call) Withdrawn(
	ctx context.Context, view *config.View, channel *config.Channel, release string, revision uint64,
) (withdrawn.Report, error) {
	namespace := c.request.Namespace
	none := withdrawn.Report{Changes: []withdrawn.Change{}}
	reversals := withdrawn.ReversalsOf(view, namespace, channel)
	if len(reversals) == 0 {
		return none, nil
	}
	ctx, cancel := context.WithTimeout(ctx, parserTimeout)
	defer cancel()
	if err := c.gate.EnterParser(ctx); err != nil {
		return none, err
	}
	defer c.gate.LeaveParser()
	return withdrawn.Find(view, namespace, channel, reversals, release, revision)
}

// WithdrawnWarning returns a warning if an action would bring back withdrawn changes, and otherwise "". The
// rollout may be the fix for an outage, so a failed search must not block it. The failure becomes the warning
// instead.
func (c *Call) WithdrawnWarning(
	ctx context.Context, view *config.View, channel *config.Channel, a *rollout.Action,
) string {
	release := a.Release
	switch a.Action {
	case "start":
	case "promote", rollout.ActionApprove:
		release = channel.Rollout.Release.Name
	default:
		return ""
	}
	found, err := c.Withdrawn(ctx, view, channel, release, a.Revision)
	if err != nil {
		return problem.ASCIILine("the rollout was not checked for withdrawn changes: " + err.Error())
	}
	return found.Warning
}
