package rollouts

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/pkg/client"
)

// Withdrawing or undoing a rollout returns a channel's readers to a good release, but changes no key. The live
// keys may still hold the bad values, which the next rollout would deliver again. This file prints how to
// restore them. A layer is one of the folders that the channel rolls out, such as base/ or prod/.

// showRollback prints the commands that return the live keys to a channel's stable release.
func (t *channelTarget) showRollback(env *command.Env, c *client.Client, channel *client.Channel) {
	if channel.Stable == "" {
		return
	}
	ctx, cancel := context.WithTimeout(env.Cmd.Context(), optionalReadTimeout)
	defer cancel()
	rollback := func(prefix string) string {
		return fmt.Sprintf("%s rollback %s --prefix %s --to-release %s%s", env.ProgramName(),
			command.ShellWord(t.namespace), command.ShellWord(prefix), channel.Stable, command.ConnectionFlags(env))
	}
	intro := fmt.Sprintf("The channel serves %s. The live keys may still hold the bad change; to remove it,",
		channel.Stable)
	hasOtherLayers := t.warnOfStableLayers(ctx, env, c, channel)
	changed, byConfigSet := t.changedPrefixes(ctx, c, channel)
	switch {
	case byConfigSet:
		fmt.Fprintln(env.Stderr, intro, "revert the change in git, because a ConfigSet manages them.")
		fmt.Fprintln(env.Stderr, "With --copy-per-template, pods whose template came with the change keep it until then.")
	case len(channel.Policy.Layers) == 0:
		fmt.Fprintln(env.Stderr, intro, "run:", rollback(channel.Policy.Prefix))
	case len(changed) == 0 && hasOtherLayers:
		fmt.Fprintf(env.Stderr, "The channel serves %s.\n", channel.Stable)
	case len(changed) == 0:
		fmt.Fprintf(env.Stderr, "The channel serves %s. The live keys of its layers have the same values.\n", channel.Stable)
	default:
		fmt.Fprintln(env.Stderr, intro, "run:")
		for _, layer := range changed {
			fmt.Fprintln(env.Stderr, " ", rollback(layer))
		}
		fmt.Fprintln(env.Stderr, "Each needs the permissions read and rollback on its layer.")
		others := otherChannels(ctx, c, t.namespace, t.name)
		for _, layer := range changed {
			warnIfShared(env, channel, others, layer)
		}
	}
}

// changedPrefixes returns the prefixes of a channel whose live keys may differ from its stable release. A failed
// diff counts as a difference. If a ConfigSet wrote one of the differing keys, it would revert a rollback, so
// the result is no prefixes and byConfigSet.
func (t *channelTarget) changedPrefixes(
	ctx context.Context, c *client.Client, channel *client.Channel,
) (changed []string, byConfigSet bool) {
	for _, prefix := range channel.Policy.Prefixes() {
		mayDiffer := false
		for d, err := range c.Diff(ctx, t.namespace, client.DiffOptions{Prefix: prefix, FromRelease: channel.Stable}) {
			if err == nil && strings.HasPrefix(cmp.Or(d.After, d.Before).Author, remedy.ConfigSetAuthor) {
				return nil, true
			}
			mayDiffer = true
		}
		if mayDiffer {
			changed = append(changed, prefix)
		}
	}
	return changed, false
}

// warnIfShared warns that the rollback of a layer reaches other environments.
func warnIfShared(env *command.Env, channel *client.Channel, others []client.Channel, layer string) {
	overlaps := func(prefix string) bool { return strings.HasPrefix(prefix, layer) || strings.HasPrefix(layer, prefix) }
	var names []string
	for _, other := range others {
		if slices.ContainsFunc(other.Policy.Prefixes(), overlaps) {
			names = append(names, "channel "+other.Name)
		}
	}
	switch {
	case len(names) > 0:
		env.Warnf("layer %s is shared with %s, so its rollback also changes the next rollout there",
			layer, strings.Join(names, " and "))
	// Only the last layer is an environment's own. An earlier layer may be shared with a channel that is missing
	// from the list others, because the user may not read that channel.
	case layer != lastLayer(channel):
		env.Warnf("layer %s may be shared with other environments, which its rollback would change too", layer)
	}
}
