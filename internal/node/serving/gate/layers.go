package gate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file checks permissions on releases (named, immutable copies of some keys), and on channels, which serve
// releases to readers. Each has a prefix, such as app/. It may also have layers, the only folders within that
// prefix that it covers, such as app/base/ and app/prod/. The last layer belongs to one environment, and the
// others may be shared.
//
// A request names a prefix too, in its query (queryPrefix). The caller needs permissions either on queryPrefix,
// or on the layers. So the prod team can use its channel without being able to read app/staging/. A caller that
// has neither is denied for queryPrefix, so it learns neither the layers nor whether the channel exists.
//
// An access.Need is a required permission. Call.Admit checks a list of them, and denies the request if one is
// missing.

// Extent is the prefix and the layers of a channel or release.
type Extent struct {
	Prefix string
	Layers []string
}

// ChannelExtent returns the extent of a channel.
func ChannelExtent(c *config.Channel) Extent { return Extent{c.Policy.Prefix, c.Policy.Layers} }

// ReleaseExtent returns the extent of a release.
func ReleaseExtent(r *config.Release) Extent { return Extent{r.Prefix, r.Layers.List()} }

// hasLayerIn reports whether at least one layer lies under queryPrefix.
func (e Extent) hasLayerIn(queryPrefix string) bool {
	return slices.ContainsFunc(e.Layers, func(layer string) bool { return strings.HasPrefix(layer, queryPrefix) })
}

// needsOnPrefixes returns the permissions for reading or changing a channel or release. prefixes holds either
// its layers, or only queryPrefix. Reading needs the read permission on each prefix. Changing also needs the
// write permission, but only on the last prefix, which is the environment's own.
func needsOnPrefixes(namespace string, right access.Right, prefixes ...string) (needs []access.Need) {
	if right == access.Write {
		needs = append(needs, access.Need{Right: right, Namespace: namespace, Name: prefixes[len(prefixes)-1], Prefix: true})
	}
	for _, prefix := range prefixes {
		needs = append(needs, access.Need{Right: access.Read, Namespace: namespace, Name: prefix, Prefix: true})
	}
	return needs
}

// worstDecision returns the most severe decision on any of the permissions. In rising severity, that is:
//   - allowed: a rule grants the permission, or the access mode is open, which ignores the rules;
//   - wouldRefuse: no rule grants it, but the mode is report, which serves the request and logs a violation;
//   - denied.
//
// So "!= denied" means that the request is served, and "== allowed" that it also causes no violation.
func (c *Call) worstDecision(needs []access.Need) decision {
	worst := allowed
	for _, need := range needs {
		worst = max(worst, c.decisionOf(c.policy.DecideFor(c.caller, need)))
	}
	return worst
}

// mayReadAll reports whether the caller would be served a read of each prefix.
func (c *Call) mayReadAll(namespace string, prefixes ...string) bool {
	return c.worstDecision(needsOnPrefixes(namespace, access.Read, prefixes...)) != denied
}

// CanSee reports whether a request for queryPrefix may show a channel or release. The extent's prefix, or one of
// its layers, must lie under queryPrefix, and the caller must be able to read everything that it covers.
func (c *Call) CanSee(queryPrefix string, e Extent) bool {
	if len(e.Layers) == 0 {
		return strings.HasPrefix(e.Prefix, queryPrefix) && c.mayReadAll(c.request.Namespace, e.Prefix)
	}
	return e.hasLayerIn(queryPrefix) && c.mayReadAll(c.request.Namespace, e.Layers...)
}

// AdmitByLayers is the first permission check of a request, before its handler reads the store. It requires
// access.Read or access.Write on queryPrefix, or else on the layers of one of the extents that findExtents
// returns.
//
// Passing it proves little about a particular channel or release, because one extent suffices, and this member's
// state may be old. So the handler must check each channel or release that it uses, with CanSee or AuthorizeChannel.
func (c *Call) AdmitByLayers(
	ctx context.Context, queryPrefix string, right access.Right, findExtents func(*config.View) []Extent,
) error {
	needs := c.chooseNeeds(queryPrefix, right, findExtents)
	if c.worstDecision(needs) == denied {
		// The layers or the rule may be so new that this member lacks them. Fetch the newest state, and try
		// again.
		c.catchUp(ctx)
		needs = c.chooseNeeds(queryPrefix, right, findExtents)
	}
	return c.Admit(ctx, needs)
}

// chooseNeeds decides which permissions AdmitByLayers requires. It returns those on the layers of the first
// extent that gets a less severe decision than queryPrefix does. Without such an extent, it returns those on
// queryPrefix.
func (c *Call) chooseNeeds(
	queryPrefix string, right access.Right, findExtents func(*config.View) []Extent,
) []access.Need {
	onPrefix := needsOnPrefixes(c.request.Namespace, right, queryPrefix)
	prefixDecision := c.worstDecision(onPrefix)
	if prefixDecision == allowed {
		return onPrefix
	}
	for _, extent := range findExtents(c.gate.store.Current()) {
		if !extent.hasLayerIn(queryPrefix) {
			continue
		}
		onLayers := needsOnPrefixes(c.request.Namespace, right, extent.Layers...)
		if c.worstDecision(onLayers) < prefixDecision {
			return onLayers
		}
	}
	return onPrefix
}

// AuthorizeChannel looks up a channel, and checks that the caller has access.Read or access.Write on it. A
// channel that queryPrefix doesn't select counts as missing.
func (c *Call) AuthorizeChannel(
	ctx context.Context, view *config.View, name, queryPrefix string, right access.Right,
) (*config.Channel, error) {
	namespace := c.request.Namespace
	channel := view.Channel(namespace, name)
	needs := needsOnPrefixes(namespace, right, queryPrefix)
	found := channel != nil && strings.HasPrefix(channel.Policy.Prefix, queryPrefix)
	prefixSuffices := found && c.worstDecision(needs) == allowed
	// Try the layers if queryPrefix doesn't contain the whole channel, or no rule grants it to the caller. That
	// applies in report mode too, so that a caller with rules for the layers isn't logged as a violation.
	if !prefixSuffices && channel != nil && ChannelExtent(channel).hasLayerIn(queryPrefix) {
		layers := channel.Policy.Layers
		if right == access.Write { // Acting on a rollout that adds a layer decides what readers get from it.
			layers = rollout.WithCandidateLayers(view, namespace, channel).Policy.Layers
		}
		onLayers := needsOnPrefixes(namespace, right, layers...)
		if c.worstDecision(onLayers) != denied {
			needs = onLayers
			found = true
		}
	}
	// Check the permissions first, so that a caller without them can't learn whether the channel exists.
	if err := c.Admit(ctx, needs); err != nil {
		return nil, err
	}
	if !found {
		return nil, fmt.Errorf("%w: %s in %s/%s", config.ErrNoChannel, name, namespace, queryPrefix)
	}
	return channel, nil
}

// MayReport reports whether the caller may send feedback on a channel's releases, such as a rejection that stops
// a rollout. renderedPrefixes holds the prefixes that the caller has just rendered, joined by
// rendercache.LayerSeparator.
//
// Every environment may read a shared layer such as base/. If that sufficed, a developer in staging could read
// base/ through prod's channel, and reject its release. So the caller must have rendered from the last layer, be
// allowed to read that layer, or be named in the channel's list of reporters.
func (c *Call) MayReport(channel *config.Channel, renderedPrefixes string) bool {
	policy := &channel.Policy
	if len(policy.Layers) == 0 {
		return true
	}
	last := policy.Layers[len(policy.Layers)-1]
	for layer := range strings.SplitSeq(renderedPrefixes, rendercache.LayerSeparator) {
		if strings.HasPrefix(layer, last) {
			return true
		}
	}
	return c.mayReadAll(c.request.Namespace, last) || c.policy.Matches(policy.Reporters, c.caller)
}

// noChannelError returns the error for a render whose channel is missing (nil) or doesn't serve the requested
// prefixes. Only a caller that may read the channel's layers can distinguish the two cases.
func (c *Call) noChannelError(namespace, name string, channel *config.Channel) error {
	if channel != nil && len(channel.Policy.Layers) > 0 && c.mayReadAll(namespace, channel.Policy.Layers...) {
		return fmt.Errorf("%w: channel %s of namespace %s serves only the layers %q; "+
			"name only the channel, without prefix and overlay, or use another channel",
			config.ErrNoChannel, name, namespace, channel.Policy.Layers)
	}
	return fmt.Errorf("%w: namespace %s has no channel %s whose prefix contains the requested prefix and overlays",
		config.ErrNoChannel, namespace, name)
}
