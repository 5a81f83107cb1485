package gate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rendercache"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file serves renders with ?channel=. A reader asks for a document, such as "base/ and prod/, merged,
// as YAML" (a rendercache.Key). The channel chooses the release, an immutable copy of the keys, from which
// it is rendered: the stable release, or the candidate if a rollout has reached that reader.

// Served describes the release that a channel chose for a reader.
type Served struct {
	// Choice has the release's name. Its field Rollout is nonzero only if that release is the candidate.
	rollout.Choice
	// Channel is the channel as it was when the release was chosen.
	Channel *config.Channel
	// Level is the store's feature level.
	Level uint64
	// Candidate is set if the document comes from the candidate, and differs from the stable document.
	Candidate bool
}

// RenderChannel renders the release that the named channel chooses for a reader. A nil reader gets the stable
// release. The returned Standing has the store's revision, and the document has the release's revision.
//
// Served is valid even if the chosen release fails to render, so that the failure can be reported to the leader.
func (c *Call) RenderChannel(
	ctx context.Context, renderKey rendercache.Key, readOpts config.ReadOptions, name string, reader *readertable.Report,
) (*rendercache.Document, config.Standing, Served, error) {
	var served Served
	deadline := time.Now().Add(c.gate.options.ReadTimeout)
	for {
		view, meta, err := c.View(ctx, readOpts)
		if err != nil {
			return nil, meta, served, fmt.Errorf("render channel %s of %s: %w", name, renderKey.Namespace, err)
		}
		channel := view.Channel(renderKey.Namespace, name)
		if err := c.checkChannelServes(channel, name, renderKey); err != nil {
			return nil, meta, served, err
		}
		served = Served{Choice: rollout.Choose(channel, reader), Channel: channel, Level: view.Settings.FeatureLevel}
		if served.Release == "" {
			return nil, meta, served, fmt.Errorf("%w: channel %s has none yet; its first rollout must start and complete",
				config.ErrNoRelease, name)
		}
		// The candidate's changes might not affect this reader at all. To detect that, compare its document
		// with the stable one. If that one can't be rendered, stableETag stays empty, and the two count as
		// different.
		choseCandidate := served.Rollout != 0
		stableETag := ""
		if choseCandidate {
			stableETag, _, _ = c.gate.releaseETag(ctx, deadline, renderKey, view, channel.Stable.Name)
		}
		doc, err := c.gate.renderRelease(ctx, deadline, renderKey, view, served.Release)
		if errors.Is(err, rendercache.ErrAbandoned) {
			// Another request was rendering this document, and ended early. Start over.
			continue
		}
		if err != nil {
			// A render error can name keys, so a caller that has lost its permissions gets a denial instead.
			return nil, meta, served, c.accessErrorOr(err)
		}
		// Plain.Tag[0] is the ETag of the uncompressed document. An Absent document, whose release has none of
		// the requested files, has no ETag to compare, and counts as different.
		served.Candidate = choseCandidate && (doc.Absent || doc.Plain.Tag[0] != stableETag)
		return doc, meta, served, nil
	}
}

// checkChannelServes returns an error unless the named channel exists, covers the requested prefixes, and
// is not suspended.
func (c *Call) checkChannelServes(channel *config.Channel, name string, renderKey rendercache.Key) error {
	if channel == nil || !coversLayers(channel, renderKey.Layers) {
		return c.noChannelError(renderKey.Namespace, name, channel)
	}
	// Held says why the channel is suspended, as after a restore from a backup.
	if channel.Held != "" {
		return problem.ChannelHeld.Because("channel %s is held (%s); %s", name, channel.Held, heldChannelRemedy(channel))
	}
	return nil
}

// MatchesReporters reports whether the caller passes a channel's list of reporters, the identities whose
// feedback counts in rollouts. An empty list lets everyone pass.
func (c *Call) MatchesReporters(channel *config.Channel) bool {
	return len(channel.Policy.Reporters) == 0 || c.policy.Matches(channel.Policy.Reporters, c.caller)
}

// releaseETag returns the ETag of a release's document, and whether the document violates a schema. The ETag is
// "" if the document is absent or can't be rendered. It returns an error only for a temporary failure, such as
// overload.
func (g *Gate) releaseETag(
	ctx context.Context, deadline time.Time, renderKey rendercache.Key, view *config.View, release string,
) (tag string, breaksSchema bool, err error) {
	doc, err := g.renderRelease(ctx, deadline, renderKey, view, release)
	if errors.Is(err, rendercache.ErrAbandoned) || errors.Is(err, config.ErrOverloaded) ||
		errors.Is(err, config.ErrMemoryFull) {
		return "", false, err
	}
	if err != nil {
		return "", false, nil // The release's keys don't render, and a retry wouldn't help.
	}
	defer doc.Release()
	if doc.Absent {
		return "", false, nil
	}
	return doc.Plain.Tag[0], doc.BreaksSchema, nil
}

// coversLayers reports whether a channel serves all the prefixes in layers, a list that is joined by
// rendercache.LayerSeparator.
func coversLayers(channel *config.Channel, layers string) bool {
	for layer := range strings.SplitSeq(layers, rendercache.LayerSeparator) {
		if !channel.Policy.Covers(layer) {
			return false
		}
	}
	return true
}

// renderRelease renders a document from the named release. The caller must return the document to the cache with
// its Release method, which has nothing to do with a channel's releases.
func (g *Gate) renderRelease(
	ctx context.Context, deadline time.Time, renderKey rendercache.Key, view *config.View, release string,
) (*rendercache.Document, error) {
	releaseView, err := view.AtRelease(renderKey.Namespace, release)
	if err != nil {
		return nil, err
	}
	renderKey.At = 0 // At would select a past revision instead of the release.
	// The cache knows a release by the revision that created it, because a deleted release's name can be reused.
	renderKey.Release = releaseView.Pinned().CreateRevision
	return g.renders.Get(ctx, deadline, renderKey, releaseView, releaseView.Revision)
}

// MaxReaderWait returns how long a long poll may last for a channel's named readers (those that send
// Conclave-Reader). A reader reports to the leader only when it starts a poll, so after a longer wait the leader
// might take it for dead.
func (c *Call) MaxReaderWait(namespace, name string) time.Duration {
	if channel := c.gate.store.Current().Channel(namespace, name); channel != nil {
		// MaxWait is the same for all readers, so none is passed.
		return rollout.Choose(channel, nil).MaxWait
	}
	return readertable.MaxPoll
}
