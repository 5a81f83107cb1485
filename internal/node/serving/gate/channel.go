package gate

import (
	"context"
	"time"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A channel serves its readers a stable release, which is a named, immutable copy of some keys. A rollout
// moves the readers to a candidate release in steps. This file writes channels, and asks the leader about
// their rollouts.

// progressTimeout limits the request to the leader for a rollout's progress. It is short, because a response can
// do without the progress.
const progressTimeout = time.Second

// SetChannel creates, replaces or removes a channel. old is the channel before the change, or nil if it is new.
//
// If a channel lists approvers, its rollouts need a second person's approval. A writer must not bypass that, so
// changing such a channel's policy needs the permission to manage access. The approval checks run again when the
// store proposes the write, because the access rules may have changed.
func (c *Call) SetChannel(ctx context.Context, old *config.Channel, change config.SetChannel) (config.Result, error) {
	if err := c.admitApprovalPolicyChange(ctx, old, &change); err != nil {
		return config.Result{}, err
	}
	ctx, cancel := c.writeContext(ctx, func(*config.View) error { return c.recheckApproval(old, &change) })
	defer cancel()
	result, err := c.gate.store.SetChannel(ctx, change)
	return result, problem.WithResult(result, c.explainQuota(result, err))
}

// SetAction records for the audit log which rollout action, such as "promote", the request asks for. changesStore is
// false if the action writes nothing.
func (c *Call) SetAction(action string, changesStore bool) {
	c.request.Method = action
	c.request.Changes = changesStore
}

// Progress asks the leader for the progress of a channel's rollout. It returns nil if no rollout is running, or
// the leader doesn't respond. The caller's permissions on the channel must have been checked.
func (c *Call) Progress(ctx context.Context, channel *config.Channel) (*rollout.Progress, error) {
	if c.gate.options.Rollouts == nil || channel.Rollout.State != config.RolloutRunning {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	progress, _ := c.gate.options.Rollouts.Progress(ctx, channel.Rollout.Start)
	// The caller may have lost its permissions during the wait for the leader. Only that fails the request.
	if err := c.accessErrorOr(nil); err != nil {
		return nil, err
	}
	return progress, nil
}

// reportCheck sends a check's result to the leader, if the newest access rules still allow the call. The leader
// keeps the result only in memory, so a failure is marked as having written nothing to the store.
func (c *Call) reportCheck(ctx context.Context, result rollout.CheckResult) error {
	if err := c.accessErrorOr(nil); err != nil || c.gate.options.Rollouts == nil {
		return err
	}
	return problem.NotApplied(c.gate.options.Rollouts.Pass(ctx, result))
}
