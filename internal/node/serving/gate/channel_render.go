package gate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/internal/node/serving/readerdoc"
	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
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
	// ShortForm is set if the channel chose Layers, because the request names none.
	ShortForm bool
	// Layers are the merged prefixes, as in rendercache.Key.
	Layers string
	// Warning is set if the request's own layers give another document than the channel's.
	Warning string
	// Required has the names that must match for the reader to get the document.
	Required rendercache.Names
	// IsMisnamed is set if one of the request's names is unmatched, and no running rollout would change that.
	IsMisnamed bool
}

// RenderChannel renders the release that the named channel chooses for a reader. A nil reader gets the stable
// release. The returned Standing has the store's revision, and the document has the release's revision.
//
// A key without layers is the short form, and needs AdmitShortForm. RenderChannel then adds the layers to reader.
//
// Served is valid even if the chosen release fails to render, so that the failure can be reported to the leader.
func (c *Call) RenderChannel(
	ctx context.Context, renderKey rendercache.Key, readOpts config.ReadOptions, name string, reader *readertable.Report,
	needsBody rendercache.NeedsBody,
) (*rendercache.Document, config.Standing, Served, error) {
	var served Served
	deadline := time.Now().Add(c.gate.options.ReadTimeout)
	for {
		view, meta, err := c.View(ctx, readOpts)
		if err != nil {
			return nil, meta, served, fmt.Errorf("render channel %s of %s: %w", name, renderKey.Namespace, err)
		}
		if renderKey.Layers == "" {
			served, err = c.chooseForShortForm(ctx, view, renderKey, name, reader)
		} else {
			served, err = c.chooseForLongForm(view, renderKey, name, reader)
		}
		if err != nil {
			return nil, meta, served, err
		}
		served.Level = view.Settings.FeatureLevel
		doc, err := c.renderServed(ctx, deadline, renderKey, view, &served, needsBody)
		if errors.Is(err, rendercache.ErrAbandoned) {
			// Another request was rendering this document, and ended early. Start over.
			continue
		}
		if err != nil {
			// A render error can name keys, so a caller that has lost its permissions gets a denial instead.
			return nil, meta, served, c.accessErrorOr(err)
		}
		return doc, meta, served, nil
	}
}

// chooseForLongForm chooses the release for a reader. It fails unless the named channel serves the key's layers.
func (c *Call) chooseForLongForm(
	view *config.View, key rendercache.Key, name string, reader *readertable.Report,
) (Served, error) {
	channel := view.Channel(key.Namespace, name)
	switch {
	case channel == nil:
	case readerdoc.CoversLayers(channel, key.Layers):
		served := Served{Choice: rollout.Choose(channel, reader), Channel: channel, Layers: key.Layers}
		return served, checkChannelServes(&served)
	case readerdoc.CoversLayers(rollout.WithCandidateLayers(view, key.Namespace, channel), key.Layers):
		// With this error, the reader's report counts. If it is the only reader, the rollout would otherwise wait for
		// it, while it waits for the rollout.
		return Served{Choice: rollout.Choose(channel, nil), Channel: channel, Layers: key.Layers}, fmt.Errorf(
			"%w: channel %s is still adding one of these layers; wait for the end of its rollout, or name only the channel",
			config.ErrRender, name)
	}
	return Served{}, c.noChannelError(key.Namespace, name, channel)
}

// checkChannelServes returns an error if the channel is suspended, or has no release for the reader.
func checkChannelServes(served *Served) error {
	channel := served.Channel
	// Held says why the channel is suspended, as after a restore from a backup.
	if channel.Held != "" {
		return problem.ChannelHeld.Because("channel %s is held (%s); %s",
			channel.Name, channel.Held, rollout.HeldChannelRemedy(channel))
	}
	if served.Release == "" {
		return fmt.Errorf("%w: channel %s has none yet; its first rollout must start and complete",
			config.ErrNoRelease, channel.Name)
	}
	return nil
}

// renderServed renders the chosen release, and sets served.Candidate and served.Warning.
func (c *Call) renderServed(
	ctx context.Context, deadline time.Time, key rendercache.Key, view *config.View, served *Served,
	needsBody rendercache.NeedsBody,
) (*rendercache.Document, error) {
	channel := served.Channel
	key.Layers = served.Layers
	if !served.ShortForm { // The short form's layers always match.
		key.Required = c.RequiredNames(key) &^ ownLayers(channel, key.Layers)
	}
	served.Required = key.Required
	// The candidate's changes might not affect this reader at all. To detect that, compare its document with the
	// stable one. If that one can't be rendered, stableETag stays empty, and the two count as different.
	choseCandidate := served.Rollout != 0
	// A candidate with other layers always counts as different, because the response names them.
	changesLayers := choseCandidate && served.ShortForm && rollout.ChangesLayers(view, key.Namespace, channel)
	stableETag := ""
	if choseCandidate && !changesLayers {
		stableETag, _, _ = c.gate.releases.ETag(ctx, deadline, key, view, channel.Stable.Name)
	}
	doc, err := c.gate.releases.Render(ctx, deadline, key, view, served.Release, needsBody)
	if err != nil {
		return nil, err
	}
	// Plain.Tag[0] is the ETag of the uncompressed document. A document that lacks a name has no ETag to compare, and
	// counts as different.
	lacksName := doc.Lacks(key.Required)
	served.Candidate = choseCandidate && (lacksName || doc.Plain.Tag[0] != stableETag)
	served.IsMisnamed = lacksName && !doc.Absent && c.isUnmatchedThroughout(ctx, deadline, key, view, channel)
	if !served.ShortForm {
		key.Required = 0 // The comparison needs the bodies.
		served.Warning = c.layerWarning(ctx, deadline, key, view, channel, served.Release)
	}
	return doc, nil
}

// MatchesReporters reports whether the caller passes a channel's list of reporters, the identities whose
// feedback counts in rollouts. An empty list lets everyone pass.
func (c *Call) MatchesReporters(channel *config.Channel) bool {
	return len(channel.Policy.Reporters) == 0 || c.policy.Matches(channel.Policy.Reporters, c.caller)
}

// MaxReaderWait returns how long a long poll may last for a channel's named readers (those that send
// Conclave-Reader). A reader reports to the leader only when it starts a poll, so after a longer wait the leader
// might consider it dead.
func (c *Call) MaxReaderWait(namespace, name string) time.Duration {
	if channel := c.gate.store.Current().Channel(namespace, name); channel != nil {
		// MaxWait is the same for all readers, so none is passed.
		return rollout.Choose(channel, nil).MaxWait
	}
	return readertable.MaxPoll
}
