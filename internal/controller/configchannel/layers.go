package configchannel

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/releasename"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// A reader that names only its channel merges the layers that its release records. So if spec.layers adds, drops or
// reorders a layer, the readers need a rollout, although no key may have changed.

// nextLayers returns the layers of the channel's next release. An existing channel's layers count until the spec's
// have been applied to it, unless the spec only adds some.
func (r *reconciler) nextLayers() []string {
	if o := &r.observed; o.Channel != nil && o.WiderLayers() == nil {
		return o.Channel.Policy.Layers
	}
	return r.observed.Resource.Spec.Layers
}

// startLayers returns the layers that a start names.
func (r *reconciler) startLayers() store.LayerList {
	return store.LayerList(strings.Join(r.observed.WiderLayers(), "\n"))
}

// readStableLayers sets StableLayers.
func (r *reconciler) readStableLayers(ctx context.Context) error {
	o := &r.observed
	o.StableLayers = nil
	if !o.LacksLayer() || o.Channel.Stable == "" {
		return nil
	}
	options := store.ReleaseOptions{Prefix: o.Resource.Spec.Prefix}
	stable, err := r.store.Release(ctx, r.store.Namespace, o.Channel.Stable, options)
	if errors.Is(err, store.CodeNoRelease) {
		return nil // It has a wider prefix than the channel, so a person has chosen it.
	}
	if err == nil && releasename.ChannelOf(stable.Name, stable.Revision) == o.Channel.Name {
		o.StableLayers = stable.Layers.List()
	}
	return err
}

// compareLayersWithReleases corrects the results of compareKeysWithReleases for releases with other layers.
func (r *reconciler) compareLayersWithReleases(ctx context.Context, hasEmptyLayer bool) error {
	o := &r.observed
	layers := r.nextLayers()
	addsLayer := o.WiderLayers() != nil
	differs := func(release string) (bool, error) {
		if addsLayer && release == o.Channel.Stable {
			// The policy can't take the layer from a release of the whole prefix, even with the same keys.
			return !slices.Equal(o.StableLayers, layers), nil
		}
		return r.store.HasOtherLayers(ctx, release, o.Channel.Policy.Prefix, layers)
	}
	last := o.Channel.Rollout.Release
	// An added layer without keys leaves the digest as it was, too.
	if o.MatchesLastRollout || (addsLayer && hasEmptyLayer) {
		hasOtherLayers, err := differs(last)
		if err != nil {
			return err
		}
		if hasOtherLayers {
			o.MatchesLastRollout = false
			// The status has the keys' digest as handled, so give the same keys in these layers another one.
			o.Keys.Digest = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, o.Keys.Digest, layers)))
		}
	}
	if o.Channel.Stable == last {
		o.MatchesStable = o.MatchesLastRollout
	} else if o.MatchesStable {
		hasOtherLayers, err := differs(o.Channel.Stable)
		o.MatchesStable = err == nil && !hasOtherLayers
		return err
	}
	return nil
}
