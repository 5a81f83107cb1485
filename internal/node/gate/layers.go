package gate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/rendercache"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A release is a named, immutable copy of some keys, and a channel serves one to its readers. A request to
// either needs permissions on its query's prefix (queryPrefix). A channel or release may have layers: an ordered
// list of prefixes, such as base/ and prod/. Permissions on the layers suffice too. A denial always names the
// query's prefix, so it reveals neither the layers nor whether the item exists.

// Extent is the prefix and the layers of a channel or release.
type Extent struct {
	Prefix string
	Layers []string
}

// ChannelExtent returns the extent of a channel.
func ChannelExtent(c *config.Channel) Extent { return Extent{c.Policy.Prefix, c.Policy.Layers} }

// ReleaseExtent returns the extent of a release.
func ReleaseExtent(r *config.Release) Extent { return Extent{r.Prefix, r.Layers.List()} }

func (e Extent) hasLayerIn(queryPrefix string) bool {
	return slices.ContainsFunc(e.Layers, func(layer string) bool { return strings.HasPrefix(layer, queryPrefix) })
}

// layerNeeds returns the read permission on each layer. For access.Write, the list starts with the write
// permission on the last layer.
func layerNeeds(namespace string, right access.Right, layers ...string) (needs []access.Need) {
	if right == access.Write {
		needs = append(needs, access.Need{Right: right, Namespace: namespace, Name: layers[len(layers)-1], Prefix: true})
	}
	for _, layer := range layers {
		needs = append(needs, access.Need{Right: access.Read, Namespace: namespace, Name: layer, Prefix: true})
	}
	return needs
}

// worstDecision returns the most severe decision on any of the permissions. Open mode counts as allowed.
func (c *Call) worstDecision(needs []access.Need) decision {
	worst := allowed
	for _, need := range needs {
		worst = max(worst, c.decisionOf(c.policy.DecideFor(c.caller, need)))
	}
	return worst
}

func (c *Call) mayReadAll(namespace string, prefixes ...string) bool {
	return c.worstDecision(layerNeeds(namespace, access.Read, prefixes...)) != denied
}

// CanSee reports whether queryPrefix selects a channel or release, and the caller may read it.
func (c *Call) CanSee(queryPrefix string, e Extent) bool {
	if len(e.Layers) == 0 {
		return strings.HasPrefix(e.Prefix, queryPrefix) && c.mayReadAll(c.request.Namespace, e.Prefix)
	}
	return e.hasLayerIn(queryPrefix) && c.mayReadAll(c.request.Namespace, e.Layers...)
}

// AdmitByLayers is Admit for access.Read or access.Write on queryPrefix, or else on the layers of one of the
// extents that find returns. It uses this member's state, which may be old. So the handler must check each item
// of its own view, with CanSee or Channel.
func (c *Call) AdmitByLayers(
	ctx context.Context, queryPrefix string, right access.Right, find func(*config.View) []Extent,
) error {
	needs := c.chooseNeeds(queryPrefix, right, find)
	if c.worstDecision(needs) == denied {
		c.catchUp(ctx) // The layers may be new.
		needs = c.chooseNeeds(queryPrefix, right, find)
	}
	return c.Admit(ctx, needs)
}

// chooseNeeds returns the permissions on queryPrefix, unless an extent's layers get a more favorable decision.
func (c *Call) chooseNeeds(queryPrefix string, right access.Right, find func(*config.View) []Extent) []access.Need {
	onPrefix := layerNeeds(c.request.Namespace, right, queryPrefix)
	prefixDecision := c.worstDecision(onPrefix)
	if prefixDecision == allowed {
		return onPrefix
	}
	for _, extent := range find(c.gate.store.Current()) {
		if !extent.hasLayerIn(queryPrefix) {
			continue
		}
		onLayers := layerNeeds(c.request.Namespace, right, extent.Layers...)
		if c.worstDecision(onLayers) < prefixDecision {
			return onLayers
		}
	}
	return onPrefix
}

// Channel returns a view's channel, and admits the call for access.Read or access.Write on it. Only a caller
// with permissions on queryPrefix can get config.ErrNoChannel. Other callers get a denial instead.
func (c *Call) Channel(
	ctx context.Context, view *config.View, name, queryPrefix string, right access.Right,
) (*config.Channel, error) {
	namespace := c.request.Namespace
	channel := view.Channel(namespace, name)
	needs := layerNeeds(namespace, right, queryPrefix)
	found := channel != nil && strings.HasPrefix(channel.Policy.Prefix, queryPrefix)
	prefixSuffices := found && c.worstDecision(needs) == allowed
	// Fall back on the layers if queryPrefix doesn't cover the whole channel, or the caller lacks permissions on
	// it.
	if !prefixSuffices && channel != nil && ChannelExtent(channel).hasLayerIn(queryPrefix) {
		onLayers := layerNeeds(namespace, right, channel.Policy.Layers...)
		if c.worstDecision(onLayers) != denied {
			needs = onLayers
			found = true
		}
	}
	if err := c.Admit(ctx, needs); err != nil {
		return nil, err
	}
	if !found {
		return nil, fmt.Errorf("%w: %s in %s/%s", config.ErrNoChannel, name, namespace, queryPrefix)
	}
	return channel, nil
}

// MayReport reports whether the caller's reports count in a channel's rollouts. rendered holds the prefixes of
// its render, joined by rendercache.LayerSeparator.
//
// Every environment may read a shared layer such as base/, so that permission alone must not let a caller
// influence another environment's rollout. The caller must render or be allowed to read the last layer, such as
// prod/, or be one of the channel's reporters.
func (c *Call) MayReport(channel *config.Channel, rendered string) bool {
	policy := &channel.Policy
	if len(policy.Layers) == 0 {
		return true
	}
	last := policy.Layers[len(policy.Layers)-1]
	for layer := range strings.SplitSeq(rendered, rendercache.LayerSeparator) {
		if strings.HasPrefix(layer, last) {
			return true
		}
	}
	return c.mayReadAll(c.request.Namespace, last) || c.policy.Matches(policy.Reporters, c.caller)
}

// noChannelError returns the error for a render whose channel is missing (nil) or doesn't serve the requested
// prefixes. Only a caller that may read the channel's layers can tell the two cases apart.
func (c *Call) noChannelError(namespace, name string, channel *config.Channel) error {
	if channel != nil && len(channel.Policy.Layers) > 0 && c.mayReadAll(namespace, channel.Policy.Layers...) {
		layers := channel.Policy.Layers
		return fmt.Errorf("%w: channel %s of namespace %s serves only the layers %q; "+
			"name them in that order, as in --prefix %s, or use another channel",
			config.ErrNoChannel, name, namespace, layers, strings.Join(layers, " --overlay "))
	}
	return fmt.Errorf("%w: namespace %s has no channel %s whose prefix contains the requested prefix and overlays",
		config.ErrNoChannel, namespace, name)
}
