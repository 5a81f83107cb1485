package gate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/internal/node/serving/readerdoc"
	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file serves the short form of a render, which names a channel, but neither prefix nor overlay. It merges
// the layers that the served release records, so a change of a channel's layers needs a rollout to reach readers.
// From there on, it is the long form: it has the same permissions, cache key and group of readers.
//
// A caller that may not read the layers gets what it would get if the channel didn't exist.
//
// A release of another channel can serve a channel with fewer layers. The short form refuses it with 409, because
// merging its extra layers would give prod another environment's values, and would bypass the approvers.

// AdmitShortForm is the first permission check of a short form, whose key has no layers. It uses this member's
// state, which may be old, so RenderChannel checks the layers that it merges again.
func (c *Call) AdmitShortForm(ctx context.Context, key rendercache.Key, name string) error {
	admitted := c.tryStableLayers(key, name)
	if !admitted && !c.tryLayers(key, "") {
		// The channel or the rule may be so new that this member lacks it.
		c.catchUp(ctx)
		admitted = c.tryStableLayers(key, name)
	}
	if admitted {
		return c.checkReadsBlocked()
	}
	return c.admitWithoutChannel(ctx, key, name)
}

// tryStableLayers calls tryLayers for the stable release of a channel. It returns false if the channel is missing.
func (c *Call) tryStableLayers(key rendercache.Key, name string) bool {
	view := c.gate.store.Current()
	channel := view.Channel(key.Namespace, name)
	if channel == nil {
		return false
	}
	// RenderChannel returns the error.
	layers, _ := readerdoc.ShortFormLayers(view, key.Namespace, channel, channel.Stable.Name)
	return c.tryLayers(key, layers)
}

// tryLayers makes the call require the permissions of the long form with these layers, and reports whether the
// caller has them. After false, the caller must replace them before it returns, because a denial names them.
func (c *Call) tryLayers(key rendercache.Key, layers string) bool {
	key.Layers = layers
	c.shortFormLayers = layers
	c.needs = appendRenderNeeds(c.inlineNeeds[:0], key)
	c.decide()
	return c.decision != denied
}

// appendRenderNeeds appends the read permission on each file of a render in each layer, or else on each layer.
func appendRenderNeeds(needs []access.Need, key rendercache.Key) []access.Need {
	for _, source := range key.Sources() {
		needs = append(needs, access.Need{Right: access.Read, Namespace: key.Namespace, Name: source})
	}
	if key.Files == "" {
		for layer := range strings.SplitSeq(key.Layers, rendercache.LayerSeparator) {
			needs = append(needs, access.Need{Right: access.Read, Namespace: key.Namespace, Name: layer, Prefix: true})
		}
	}
	return needs
}

// admitWithoutChannel checks a short form as a render of the empty prefix, which reveals nothing about a channel. A
// reader with permissions only on the layers therefore gets 403, not 404, for a misspelled or deleted channel.
func (c *Call) admitWithoutChannel(ctx context.Context, key rendercache.Key, name string) error {
	c.tryLayers(key, "")
	err := c.Admit(ctx, c.needs)
	lacksPermission := c.decision == denied && c.authErr == nil
	if denial, ok := errors.AsType[*problem.Error](err); ok && lacksPermission {
		denial.Detail += fmt.Sprintf("; if channel %s exists, read on its layers is enough", name)
		denial.Advice = "" // Its rule would open more than the layers.
	}
	return err
}

// chooseForShortForm is chooseForLongForm for a key without layers. It also finds the layers, and checks the
// permissions on them.
func (c *Call) chooseForShortForm(
	ctx context.Context, view *config.View, key rendercache.Key, name string, reader *readertable.Report,
) (Served, error) {
	channel := view.Channel(key.Namespace, name)
	if channel == nil {
		return Served{}, c.refuseShortForm(ctx, key, name)
	}
	hasLayers := len(channel.Policy.Layers) > 0
	if reader != nil && hasLayers {
		reader = readerdoc.DescribeShortForm(view, channel, reader)
	}
	served := Served{Choice: rollout.Choose(channel, reader), Channel: channel, ShortForm: hasLayers}
	var layersErr error
	served.Layers, layersErr = readerdoc.ShortFormLayers(view, key.Namespace, channel, served.Release)
	if served.Layers != c.shortFormLayers {
		c.recorded = undecided // A long poll has audited the permissions on other layers.
		if !c.tryLayers(key, served.Layers) {
			return Served{}, c.refuseShortForm(ctx, key, name)
		}
	}
	if !hasLayers && served.Layers != "" {
		// The prefix may hold the folders of several environments, so it isn't a document by default.
		return Served{}, fmt.Errorf("%w: channel %s of namespace %s has no layers, so name what to render, as in --prefix %s",
			config.ErrNoChannel, name, key.Namespace, served.Layers)
	}
	return served, cmp.Or(checkChannelServes(&served), layersErr, c.checkSources(key))
}

// checkSources holds the files of a short form to the limits of the long form. c.needs has their full keys.
func (c *Call) checkSources(key rendercache.Key) error {
	if key.Files == "" {
		return nil
	}
	sources := make([]string, 0, 8) // This much stays on the stack.
	for _, need := range c.needs {
		if err := config.CheckKey(need.Name); err != nil {
			return fmt.Errorf("a key with its layer: %w", err)
		}
		sources = append(sources, need.Name)
	}
	return rendercache.CheckSources(sources)
}

// refuseShortForm returns the error for a channel that is missing, or whose layers the caller may not read.
func (c *Call) refuseShortForm(ctx context.Context, key rendercache.Key, name string) error {
	if err := c.admitWithoutChannel(ctx, key, name); err != nil {
		return err
	}
	if c.authErr != nil {
		return c.denialError() // Sensitive layers need valid credentials, even if the empty prefix doesn't.
	}
	return fmt.Errorf("%w: namespace %s has no channel %s whose layers the caller may read",
		config.ErrNoChannel, key.Namespace, name)
}
