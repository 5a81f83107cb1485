package rollouts

import (
	"context"
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// warnOfWithdrawn warns if a rollout would bring back a withdrawn or undone change, and
// reports whether it did. Whatever advises a rollout calls it.
func (t *channelTarget) warnOfWithdrawn(env *command.Env, c *client.Client, source client.StartOptions) bool {
	ctx, cancel := context.WithTimeout(env.Cmd.Context(), asideTimeout)
	defer cancel()
	source.Prefix = t.prefix
	found, err := c.Withdrawn(ctx, t.namespace, t.name, source)
	if err != nil {
		return t.warnOfLastRetreat(ctx, env, c)
	}
	if found.Warning != "" {
		env.WarnOnce(found.Warning) // A start repeats it.
	}
	return found.Warning != ""
}

// warnOfLastRetreat is warnOfWithdrawn for a node that can't name the changes.
func (t *channelTarget) warnOfLastRetreat(ctx context.Context, env *command.Env, c *client.Client) bool {
	channel, err := t.read(ctx, c)
	if err != nil || channel.Rollout == nil {
		return false
	}
	last := channel.Rollout
	if last.State != client.RolloutWithdrawn && last.State != client.RolloutUndone {
		return false
	}
	env.Warnf("release %s of channel %s was %s, and a rollout may bring its changes back", last.Release, t.name, last.State)
	return true
}

// WarnOfWithdrawn goes with the advice to roll out the live keys to a channel.
func WarnOfWithdrawn(env *command.Env, c *client.Client, p command.Pending) bool {
	return targetOf(p).warnOfWithdrawn(env, c, client.StartOptions{})
}

func targetOf(p command.Pending) *channelTarget {
	return &channelTarget{p.Namespace, p.Channel, p.Prefix}
}

// confirmNow asks a person before every reader gets a withdrawn change at once. A script
// isn't asked, and gets the node's warning.
func (o *rolloutStartOptions) confirmNow(env *command.Env) error {
	if !o.Now || o.yes || !command.IsTerminal(env.Stdin) || !command.IsTerminal(env.Stderr) {
		return nil
	}
	c, err := env.Open()
	if err != nil {
		return err
	}
	defer c.Close()
	if !o.warnOfWithdrawn(env, c, o.StartOptions) {
		return nil
	}
	if env.Ask(fmt.Sprintf("Give them to every reader of channel %s at once?", o.name)) != nil {
		return errors.New("no rollout was started: restore those keys, omit --now, or pass --yes")
	}
	return nil
}
