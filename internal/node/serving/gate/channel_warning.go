package gate

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/internal/node/serving/readerdoc"
	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/pkg/config"
)

// The long form of a render names a channel, and also its own layers. If it forgets prod/, it gets the values of
// base/. This file warns of that.

// maxNamedLayersBytes limits the layers' names in a warning, so that it fits into the space that rendercache
// leaves for it in the headers.
const maxNamedLayersBytes = 100

// ReaderWarnings returns the warning that each reader's render gets for its layers, or "". It compares at most
// readertable.MaxDocuments documents. The caller must be allowed to read the layers of the rows that it shows.
func (c *Call) ReaderWarnings(ctx context.Context, view *config.View, rows []readertable.Listed) []string {
	type releasedDocument struct {
		request readertable.Request
		release string
	}
	deadline := time.Now().Add(c.gate.options.ReadTimeout)
	compared := map[releasedDocument]string{}
	warnings := make([]string, len(rows))
	for i := range rows {
		request := rows[i].Request
		channel := view.Channel(request.Namespace, request.Channel)
		if channel == nil || rows[i].ShortForm || readerdoc.CompleteLayers(&channel.Policy, request.Layers) == "" {
			continue
		}
		id := releasedDocument{request: *request, release: channel.Stable.Name}
		if channel.Rollout.State == config.RolloutRunning && rows[i].Rollout == channel.Rollout.Start {
			id.release = channel.Rollout.Release.Name
		}
		if _, known := compared[id]; !known && len(compared) < readertable.MaxDocuments {
			compared[id] = c.layerWarning(ctx, deadline, readerdoc.RenderKeyOf(request), view, channel, id.release)
		}
		warnings[i] = compared[id]
	}
	return warnings
}

// layerWarning returns a warning if a long form omits or reorders layers of its channel, and so gets another
// document from a release. Otherwise it returns "".
func (c *Call) layerWarning(
	ctx context.Context, deadline time.Time, key rendercache.Key,
	view *config.View, channel *config.Channel, release string,
) string {
	complete := key
	complete.Layers = readerdoc.CompleteLayers(&channel.Policy, key.Layers)
	if complete.Layers == "" {
		return ""
	}
	recorded, err := readerdoc.ShortFormLayers(view, key.Namespace, channel, release)
	if err == nil && recorded == key.Layers {
		return "" // The channel's layers have changed, but this release predates the change.
	}
	if !c.mayRender(complete) {
		// A comparison would reveal to the caller what the other layers override.
		return fmt.Sprintf("this render omits layers of channel %s that the caller may not read, so it may lack their values; "+
			"get read on all layers, and name only the channel", channel.Name)
	}
	if !c.gate.releases.DocumentsDiffer(ctx, deadline, view, release, key, complete) {
		return ""
	}
	names := fmt.Sprintf("%+q", strings.Split(complete.Layers, rendercache.LayerSeparator))
	if len(names) > maxNamedLayersBytes {
		names = names[:maxNamedLayersBytes] + "..."
	}
	advice := "name only the channel, without prefix and overlay"
	if !readerdoc.IsJoined(complete.Layers, rendercache.LayerSeparator, channel.Policy.Layers) {
		advice = "name them all, in that order" // The short form can't select a folder within the layers.
	}
	return fmt.Sprintf("this render differs from channel %s, because it omits or reorders the layers %s; %s",
		channel.Name, names, advice)
}

// mayRender reports whether the caller would be served a document.
func (c *Call) mayRender(key rendercache.Key) bool {
	return c.worstDecision(appendRenderNeeds(nil, key)) != denied
}
