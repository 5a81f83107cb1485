package gate

import (
	"context"

	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/pkg/config"
)

// MaxPairedKeys limits the keys of the layers that Pairs searches.
const MaxPairedKeys = 20_000

// Pairs returns the files of some layers that have an overlay which is named for its layer.
func (c *Call) Pairs(
	ctx context.Context, namespace string, layers []string, readOpts config.ReadOptions,
) ([]layered.Pair, config.Standing, error) {
	view, meta, err := c.View(ctx, readOpts)
	if err != nil {
		return nil, meta, err
	}
	// The search indexes all the keys, so only a few may run at once.
	ctx, cancel := context.WithTimeout(ctx, c.gate.options.ReadTimeout)
	defer cancel()
	if err := c.gate.EnterParser(ctx); err != nil {
		return nil, meta, err
	}
	defer c.gate.LeaveParser()
	overlays, err := rendercache.KeysOf(view, namespace, layers[1:], meta.Revision, MaxPairedKeys)
	if err != nil {
		return nil, meta, err
	}
	if !layered.MayPair(layers, overlays) {
		_, err = view.References(namespace, layers[0], meta.Revision) // A release may lack the base.
		return nil, meta, err
	}
	keys, err := rendercache.KeysOf(view, namespace, layers, meta.Revision, MaxPairedKeys)
	return layered.Pairs(layers, keys), meta, err
}
