package httpapi

import (
	"cmp"
	"context"

	"github.com/conclave-dev/conclave/internal/node/gate"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// admitByLayers admits a request by its query's prefix, or by the layers of an item in the scope.
func (s scope) admitByLayers(ctx context.Context, to target, right access.Right) error {
	within := to.query.Get("prefix")
	if err := config.CheckPrefix(within); err != nil {
		return err
	}
	return to.call.AdmitByLayers(ctx, within, right, func(view *config.View) []gate.Extent {
		return s.extents(view, to)
	})
}

// extents returns the extents of the channels or releases that a request names.
func (s scope) extents(view *config.View, to target) (extents []gate.Extent) {
	if s == prefixOrReleases {
		for _, release := range view.Releases(to.namespace) {
			if to.name == "" || to.name == release.Name {
				extents = append(extents, gate.ReleaseExtent(release))
			}
		}
		return extents
	}
	name := cmp.Or(to.name, to.query.Get("channel"))
	for _, channel := range view.Channels(to.namespace) {
		if s == prefixOrChannels || name == channel.Name {
			extents = append(extents, gate.ChannelExtent(channel))
		}
	}
	return extents
}
