package gate

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// RequiredNames returns the names that must match for the caller to get a document. A render of files needs permission
// only on those files, and its 404 must not reveal whether their layers have other keys. So a layer that the caller
// may not list isn't required.
func (c *Call) RequiredNames(key rendercache.Key) rendercache.Names {
	required := key.Required
	if key.Files == "" || !strings.Contains(key.Layers, rendercache.LayerSeparator) {
		return required // A single layer without keys has no file either, and the error says only that.
	}
	i := 0
	for layer := range strings.SplitSeq(key.Layers, rendercache.LayerSeparator) {
		if !c.mayListFolder(key.Namespace, layer) {
			required &^= rendercache.LayerName(i)
		}
		i++
	}
	return required
}

// mayListFolder reports whether the caller would be served a listing of a layer's folder.
func (c *Call) mayListFolder(namespace, layer string) bool {
	need := access.Need{Right: access.Read, Namespace: namespace, Name: rendercache.AsFolder(layer), Prefix: true}
	return c.decisionOf(c.policy.DecideFor(c.caller, need)) != denied
}

// ownLayers returns the requested layers that a channel declares. Its stable release may not record them yet.
func ownLayers(channel *config.Channel, layers string) (own rendercache.Names) {
	i := 0
	for layer := range strings.SplitSeq(layers, rendercache.LayerSeparator) {
		if slices.Contains(channel.Policy.Layers, layer) {
			own |= rendercache.LayerName(i)
		}
		i++
	}
	return own
}

// isUnmatchedThroughout reports whether a request has an unmatched name in a channel's stable release, and also in the
// candidate, if there is one.
func (c *Call) isUnmatchedThroughout(
	ctx context.Context, deadline time.Time, key rendercache.Key, view *config.View, channel *config.Channel,
) bool {
	isUnmatchedIn := func(release string) bool {
		doc, err := c.gate.releases.Render(ctx, deadline, key, view, release, rendercache.Never)
		if err != nil {
			return false
		}
		defer doc.Release()
		return doc.Lacks(key.Required)
	}
	isRunning := channel.Rollout.State == config.RolloutRunning
	return isUnmatchedIn(channel.Stable.Name) && (!isRunning || isUnmatchedIn(channel.Rollout.Release.Name))
}
