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
//
// The store refuses a policy with a layer that the stable release lacks, but a release may have more layers than the
// policy. So a layer is added in two steps: a start rolls out a release that has it, and the policy follows once that
// release is stable.

// StableLayers returns the layers that a channel's stable release records, if the channel generated it. c may be
// nil.
func StableLayers(view *config.View, namespace string, c *config.Channel) []string {
	if c == nil {
		return nil
	}
	stable, _ := view.Release(namespace, c.Stable.Name) // It is nil before the first rollout.
	return generatedLayers(c, stable)
}

// ChangesOnlyToServedLayers reports whether a new policy differs from a channel's only in its layers, and has the
// layers of the stable or the previous release.
func ChangesOnlyToServedLayers(view *config.View, namespace string, c *config.Channel, next config.ChannelPolicy) bool {
	layers := next.Layers
	next.Layers = c.Policy.Layers
	if len(layers) == 0 || !c.Policy.Equal(&next) {
		return false
	}
	previous, _ := view.Release(namespace, c.Previous.Name) // It is nil before the second rollout.
	return slices.Equal(layers, StableLayers(view, namespace, c)) || slices.Equal(layers, generatedLayers(c, previous))
}

// generatedLayers returns the layers that a release records, if the channel generated it. release may be nil.
func generatedLayers(c *config.Channel, release *config.Release) []string {
	if release == nil || releasename.ChannelOf(release.Name, release.Revision) != c.Name {
		return nil
	}
	return release.Layers.List()
}

// WithLayers returns a copy of a channel whose policy has the layers of a start. The copy is for checking the start and
// generating its release, and is never stored.
func WithLayers(c *config.Channel, layers []string) (*config.Channel, error) {
	wider := *c
	wider.Policy.Layers = layers
	if err := wider.Policy.Check(); err != nil {
		return nil, err
	}
	for _, prefix := range c.Policy.Prefixes() {
		if !wider.Policy.Covers(prefix) {
			return nil, fmt.Errorf("%w: the layers %q omit %q, which it serves; include that, or first drop it from the policy",
				ErrState, layers, prefix)
		}
	}
	return &wider, nil
}

// WithCandidateLayers returns a copy of a channel whose policy has the layers of its running candidate, if that adds a
// layer. Otherwise it returns c. The copy is for permissions and comparisons, and is never stored.
func WithCandidateLayers(view *config.View, namespace string, c *config.Channel) *config.Channel {
	if c.Rollout.State != config.RolloutRunning {
		return c
	}
	candidate, _ := view.Release(namespace, c.Rollout.Release.Name) // The store keeps a candidate.
	layers := generatedLayers(c, candidate)
	if !slices.ContainsFunc(layers, func(layer string) bool { return !c.Policy.Covers(layer) }) {
		return c
	}
	wider := *c
	wider.Policy.Layers = layers
	return &wider
}

// checkLayerChange returns an ErrState unless a channel can take the layers of a new policy.
// The store also refuses a policy that the stable release can't serve. A channel may take the layers that its
// own stable release records, because readers of the short form get them.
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
	// A channel may drop layers, and take those that its readers already get. It can't add other keys.
	for _, layer := range next.Layers {
		if !old.Covers(layer) && !slices.Contains(stableLayers, layer) {
			return fmt.Errorf("%w: it covers only %q, so it can't add the layer %q before a release with that layer is stable; "+
				"use a ConfigChannel that keeps one of those layers, or create another channel and move the readers to it",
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
