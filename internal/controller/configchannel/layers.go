package configchannel

import (
	"context"
	"crypto/sha256"
	"fmt"
)

// A reader that names only its channel merges the layers that its release records. So if spec.layers drops or
// reorders a layer, the readers need a rollout, although no key has changed.

// compareLayersWithReleases corrects the results of compareKeysWithReleases for releases with other layers.
func (r *reconciler) compareLayersWithReleases(ctx context.Context) error {
	o := &r.observed
	policy := &o.Channel.Policy
	last := o.Channel.Rollout.Release
	if o.MatchesLastRollout {
		differs, err := r.store.HasOtherLayers(ctx, last, policy.Prefix, policy.Layers)
		if err != nil {
			return err
		}
		if differs {
			o.MatchesLastRollout = false
			// The status has the keys' digest as handled, so give the same keys in these layers another one.
			o.Keys.Digest = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, o.Keys.Digest, policy.Layers)))
		}
	}
	if o.Channel.Stable == last {
		o.MatchesStable = o.MatchesLastRollout
	} else if o.MatchesStable {
		differs, err := r.store.HasOtherLayers(ctx, o.Channel.Stable, policy.Prefix, policy.Layers)
		o.MatchesStable = err == nil && !differs
		return err
	}
	return nil
}
