package command

import (
	"context"
	"errors"
	"slices"

	"github.com/conclave-dev/conclave/internal/contract/releasename"
	"github.com/conclave-dev/conclave/pkg/client"
)

// ReleaseLayers says how a channel's readers merge one of its releases.
type ReleaseLayers struct {
	// Layers are those that the release records if the channel generated it, and else the channel's.
	Layers []string
	// Hidden is set if the channel generated the release from keys that the caller may not read, such as a layer
	// that it has dropped since. Layers are then only a guess.
	Hidden bool
	// Refused is set if a render that names only the channel fails on the release, because it records no layers,
	// or is another channel's and records other layers.
	Refused bool
}

// ReadReleaseLayers returns how a channel's readers merge a release, which may be "" for no release.
func ReadReleaseLayers(
	ctx context.Context, c *client.Client, namespace string, channel *client.Channel, name string, o client.ReadOptions,
) (ReleaseLayers, error) {
	found := ReleaseLayers{Layers: channel.Policy.Layers}
	if name == "" || len(found.Layers) == 0 {
		return found, nil
	}
	release, err := c.Release(ctx, namespace, name, client.ReleaseOptions{ReadOptions: o, Prefix: channel.Policy.Prefix})
	switch {
	case Denied(err) || errors.Is(err, client.CodeNoRelease):
		// The caller may read the channel's layers, so the release holds more than those.
		found.Hidden = releasename.LooksGenerated(name, channel.Name)
		found.Refused = !found.Hidden
	case err != nil:
		return found, err
	case release.Layers != "" && releasename.ChannelOf(name, release.Revision) == channel.Name:
		found.Layers = release.Layers.List()
	default:
		found.Refused = !slices.Equal(release.Layers.List(), found.Layers)
	}
	return found, nil
}
