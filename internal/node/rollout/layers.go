package rollout

import (
	"fmt"
	"iter"
	"slices"

	"github.com/conclave-dev/conclave/internal/contract/releasename"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A channel's layers are the sub-prefixes that it rolls out, such as app/base/ and app/eu/. A channel without
// layers rolls out its whole prefix.

// StableLayers returns the layers that a channel's stable release records, if the channel generated it. c may be
// nil.
func StableLayers(view *config.View, namespace string, c *config.Channel) []string {
	if c == nil {
		return nil
	}
	stable, err := view.Release(namespace, c.Stable.Name)
	if err != nil || releasename.ChannelOf(stable.Name, stable.Revision) != c.Name {
		return nil
	}
	return stable.Layers.List()
}

// checkLayerChange returns an ErrState unless a channel can take the layers of a new policy.
// The store also refuses a policy that the stable release can't serve. A channel may take back the layers that its
// own stable release records, because readers of the short form still get them.
func checkLayerChange(c *config.Channel, next *config.ChannelPolicy, stableLayers []string) error {
	old := &c.Policy
	switch {
	case slices.Equal(old.Layers, next.Layers):
		return nil
	case c.Rollout.State == config.RolloutRunning:
		return fmt.Errorf("%w: release %s is rolling out; change the layers after it ends, or withdraw it",
			ErrState, c.Rollout.Release.Name)
	// The channel serves nothing yet, so any layers will do.
	case c.Stable.Name == "":
		return nil
	// Without layers, the channel would cover its whole prefix, including keys that no approver has seen.
	case len(next.Layers) == 0 && len(next.Approvers) > 0 && c.Guarded():
		return fmt.Errorf("%w: its approvals cover only the layers %q; create another channel", ErrState, old.Layers)
	}
	// A channel may drop layers, and restore those that its readers still get. It can't add other keys.
	for _, layer := range next.Layers {
		if !old.Covers(layer) && !slices.Contains(stableLayers, layer) {
			return fmt.Errorf("%w: it covers only %q, so it can't add the layer %q; create another channel, and move the readers to it",
				ErrState, old.Prefixes(), layer)
		}
	}
	return nil
}

// ChangesLayers reports whether a running rollout's candidate records other layers than the stable release. The
// readers that name only the channel then get other documents than those that name the layers.
func ChangesLayers(view *config.View, namespace string, c *config.Channel) bool {
	if c.Rollout.State != config.RolloutRunning {
		return false
	}
	stable, stableErr := view.Release(namespace, c.Stable.Name)
	candidate, candidateErr := view.Release(namespace, c.Rollout.Release.Name)
	return stableErr == nil && candidateErr == nil && stable.Layers != candidate.Layers
}

// DiffPages yields the pages of a diff for each prefix that a channel rolls out. It ignores
// o.Prefix and o.After, and ends after an error.
func DiffPages(
	view *config.View, namespace string, policy *config.ChannelPolicy, o config.DiffOptions,
) iter.Seq2[config.DiffPage, error] {
	return func(yield func(config.DiffPage, error) bool) {
		for _, prefix := range policy.Prefixes() {
			o.Prefix = prefix
			o.After = ""
			for {
				page, err := view.Diff(namespace, o)
				if !yield(page, err) || err != nil {
					return
				}
				if page.Next == "" {
					break
				}
				o.After = page.Next
			}
		}
	}
}
