package rollouts

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// A channel's layers are the folders that it rolls out, such as base/ and prod/. Environments may share the
// earlier layers. The last layer is the environment's own: starting a rollout needs the write permission on it,
// and only the read permission on the others.

// commonFolder returns the deepest folder that contains all layers, or "" for the whole namespace.
func commonFolder(layers []string) string {
	if len(layers) == 0 {
		return ""
	}
	common := layers[0]
	for _, layer := range layers[1:] {
		for !strings.HasPrefix(layer, common) {
			common = common[:len(common)-1]
		}
	}
	return common[:strings.LastIndexByte(common, '/')+1]
}

// lastLayer returns the layer of a channel's own environment, or "" if it has no layers.
func lastLayer(channel *client.Channel) string {
	layers := channel.Policy.Layers
	if len(layers) == 0 {
		return ""
	}
	return layers[len(layers)-1]
}

// otherChannels returns the namespace's other channels that the caller may read. It ignores errors, because the
// result is only used for advice.
func otherChannels(ctx context.Context, c *client.Client, namespace, name string) []client.Channel {
	channels, _ := c.Channels(ctx, namespace, client.ChannelOptions{})
	return slices.DeleteFunc(channels, func(other client.Channel) bool { return other.Name == name })
}

// warnOfSameLastLayer warns if another channel has the same last layer. That suggests layers in the wrong order,
// such as prod/ before base/. Anyone who may write base/ could then start the rollouts of both channels.
func (t *channelTarget) warnOfSameLastLayer(ctx context.Context, env *command.Env, c *client.Client, last string) {
	for _, other := range otherChannels(ctx, c, t.namespace, t.name) {
		if lastLayer(&other) == last {
			env.Warnf("channel %s also has the last layer %s, so whoever may write there can roll out both; "+
				"name each environment's own layer last", other.Name, last)
		}
	}
}

// warnOfNewLayers prints the node's warnings about the layers of a channel without a release, whose layers can still
// be corrected.
func warnOfNewLayers(env *command.Env, channel *client.Channel) {
	if channel.Stable != "" {
		return
	}
	for _, warning := range channel.LayerWarnings {
		env.WarnOnce(warning)
	}
}

// describeLayers formats layers in their merge order, as in "base/ + prod/".
func describeLayers(layers []string) string { return command.Visible(strings.Join(layers, " + ")) }

// warnOfRefusedRelease warns of a release for which command.ReleaseLayers.Refused is set.
func warnOfRefusedRelease(env *command.Env, channel, release string) {
	env.Warnf("release %s doesn't record the layers of channel %s, so a render that names only the channel fails on it; "+
		"if readers do that, roll out the keys with rollout start, without --release", release, channel)
}

// warnOfStableLayers warns if a channel's stable release doesn't record the channel's layers, and reports whether
// it warned. It ignores errors, because it only adds advice to a command that has succeeded.
func (t *channelTarget) warnOfStableLayers(
	ctx context.Context, env *command.Env, c *client.Client, channel *client.Channel,
) bool {
	stable, err := command.ReadReleaseLayers(ctx, c, t.namespace, channel, channel.Stable, client.ReadOptions{})
	next := describeLayers(channel.Policy.Layers)
	switch {
	case err != nil:
		return false
	case stable.Refused:
		warnOfRefusedRelease(env, t.name, channel.Stable)
	case stable.Hidden:
		env.Warnf("the next rollout merges only %s, but release %s also holds keys that you may not read; "+
			"if channel %s has dropped a layer by mistake, ask its owner to restore it", next, channel.Stable, t.name)
	case !slices.Equal(stable.Layers, channel.Policy.Layers):
		// The --prefix of "channel set" replaces the channel's, so it must not be the caller's.
		target := channelTarget{namespace: t.namespace, name: t.name, prefix: channel.Policy.Prefix}
		restore := fmt.Sprint(env.ProgramName(), " channel set ", target.arguments(env), layerFlags(stable.Layers))
		env.Warnf("readers get %s from release %s, but the next rollout gives them %s; "+
			"to restore the layers, correct the ConfigChannel if there is one, or run: %s",
			describeLayers(stable.Layers), channel.Stable, next, restore)
	default:
		return false
	}
	return true
}

// layerFlags returns the flags of "channel set" that give a channel these layers.
func layerFlags(layers []string) string {
	var flags strings.Builder
	for _, layer := range layers {
		flags.WriteString(" --layer " + command.ShellWord(layer))
	}
	return flags.String()
}
