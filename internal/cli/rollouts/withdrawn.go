package rollouts

import (
	"context"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// A rollout is withdrawn while it runs, or undone after it has completed. Both return the readers to the earlier
// release, but leave the bad change in the live keys. The next rollout would deliver it again, so this file
// warns of that.

// warnOfWithdrawn warns if a rollout would bring back a withdrawn or undone change, and reports whether it
// warned. source selects what would be rolled out, and its zero value means the live keys. Every command that
// suggests a rollout calls it.
func (t *channelTarget) warnOfWithdrawn(env *command.Env, c *client.Client, source client.StartOptions) bool {
	ctx, cancel := context.WithTimeout(env.Cmd.Context(), optionalReadTimeout)
	defer cancel()
	source.Prefix = t.prefix
	found, err := c.Withdrawn(ctx, t.namespace, t.name, source)
	if err != nil {
		return t.warnOfLastWithdrawal(ctx, env, c)
	}
	if found.Warning != "" {
		env.WarnOnce(found.Warning) // The response to rollout start repeats this warning.
	}
	return found.Warning != ""
}

// warnOfLastWithdrawal warns if the channel's last rollout was withdrawn or undone, and reports whether it
// warned. It is the fallback for a node that can't list the withdrawn changes.
func (t *channelTarget) warnOfLastWithdrawal(ctx context.Context, env *command.Env, c *client.Client) bool {
	channel, err := t.read(ctx, c)
	if err != nil || !isReversed(channel.Rollout) {
		return false
	}
	last := channel.Rollout
	env.Warnf("release %s of channel %s was %s, and a rollout may bring its changes back",
		last.Release, t.name, last.State)
	return true
}

// isReversed reports whether a rollout, which may be nil, was withdrawn or undone.
func isReversed(r *client.Rollout) bool {
	return r != nil && (r.State == client.RolloutWithdrawn || r.State == client.RolloutUndone)
}

// WarnOfWithdrawn warns if rolling out the live keys to a channel would bring back a withdrawn or undone change.
// It reports whether it warned.
func WarnOfWithdrawn(env *command.Env, c *client.Client, p command.Pending) bool {
	return targetOf(p).warnOfWithdrawn(env, c, client.StartOptions{})
}

func targetOf(p command.Pending) *channelTarget {
	return &channelTarget{namespace: p.Namespace, name: p.Channel, prefix: p.Prefix}
}
