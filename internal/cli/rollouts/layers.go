package rollouts

import (
	"context"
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

// layerFlags returns the flags of "channel set" that give a channel these layers.
func layerFlags(layers []string) string {
	var flags strings.Builder
	for _, layer := range layers {
		flags.WriteString(" --layer " + command.ShellWord(layer))
	}
	return flags.String()
}
