package gate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rendercache"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A channel serves its readers a stable release, which is a named, immutable copy of some keys. A rollout moves
// the readers to a candidate release in steps. Each reader asks for the release rendered as one document, such
// as "the prefixes base/ and prod/, merged, as YAML". A rendercache.Key holds that request.

// Rollouts gives access to the leader's in-memory state of running rollouts. A rollout's ID is its start
// revision.
type Rollouts interface {
	// Progress returns the rollout's progress as of the leader's last evaluation, or nil if there is none yet.
	Progress(ctx context.Context, start uint64) (*rollout.Progress, error)
	// Pass records a check's result.
	Pass(context.Context, CheckResult) error
}

// CheckResult says that a check passed during a step or, if Pending is set, has no result yet. A check is an
// external test that the channel's policy names.
type CheckResult struct {
	// Start is the rollout's ID, and Step the step during which the check ran.
	Start, Step uint64
	Check       string
	Pending     bool `json:"-"`
}

// progressTimeout limits the request to the leader for a rollout's progress. It is short, because a response can
// do without the progress.
const progressTimeout = time.Second

// SetChannel creates, replaces or removes a channel. old is the channel before the change, or nil if it is new.
//
// If a channel lists approvers, its rollouts need a second person's approval. A writer must not bypass that, so
// changing such a channel's policy needs the permission to manage access. The approval checks run again when the
// store proposes the write, because the access rules may have changed.
func (c *Call) SetChannel(ctx context.Context, old *config.Channel, change config.SetChannel) (config.Result, error) {
	if err := c.admitApprovalPolicyChange(ctx, old, &change); err != nil {
		return config.Result{}, err
	}
	ctx, cancel := c.writeContext(ctx, func(*config.View) error { return c.recheckApproval(old, &change) })
	defer cancel()
	result, err := c.gate.store.SetChannel(ctx, change)
	return result, problem.WithResult(result, err)
}

// SetAction tells the audit log which rollout action, such as "promote", the request asks for. changesStore is
// false if the action writes nothing.
func (c *Call) SetAction(action string, changesStore bool) {
	c.request.Method, c.request.Changes = action, changesStore
}

// Progress asks the leader for the progress of a channel's rollout. It returns nil if no rollout is running, or
// the leader doesn't respond. The caller's permissions on the channel must have been checked.
func (c *Call) Progress(ctx context.Context, channel *config.Channel) (*rollout.Progress, error) {
	if c.gate.options.Rollouts == nil || channel.Rollout.State != config.RolloutRunning {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	progress, _ := c.gate.options.Rollouts.Progress(ctx, channel.Rollout.Start)
	// The caller may have lost its permissions during the wait for the leader. Only that fails the request.
	if err := c.accessErrorOr(nil); err != nil {
		return nil, err
	}
	return progress, nil
}

// reportCheck sends a check's result to the leader, if the newest access rules still allow the call. The leader
// keeps the result only in memory, so a failure is marked as having written nothing to the store.
func (c *Call) reportCheck(ctx context.Context, result CheckResult) error {
	if err := c.accessErrorOr(nil); err != nil || c.gate.options.Rollouts == nil {
		return err
	}
	return problem.NotApplied(c.gate.options.Rollouts.Pass(ctx, result))
}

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
	for deadline := time.Now().Add(c.gate.options.ReadTimeout); ; {
		view, meta, err := c.View(ctx, readOpts)
		if err != nil {
			return nil, meta, served, fmt.Errorf("render channel %s of %s: %w", name, renderKey.Namespace, err)
		}
		channel := view.Channel(renderKey.Namespace, name)
		switch {
		case channel == nil || !coversLayers(channel, renderKey.Layers):
			return nil, meta, served, c.noChannelError(renderKey.Namespace, name, channel)
		// The channel is suspended, as after a restore from a backup. Held is the reason.
		case channel.Held != "":
			return nil, meta, served, problem.ChannelHeld.Because("channel %s is held (%s); %s",
				name, channel.Held, heldChannelRemedy(channel))
		}
		served = (Served{Choice: rollout.Choose(channel, reader), Channel: channel, Level: view.Settings.FeatureLevel})
		if served.Release == "" {
			return nil, meta, served, fmt.Errorf("%w: channel %s has none yet; its first rollout must start and complete",
				config.ErrNoRelease, name)
		}
		// The candidate's changes might not affect this reader at all. To detect that, compare its document
		// with the stable one. If that one can't be rendered, stableETag stays empty, and the two count as
		// different.
		stableETag := ""
		if served.Rollout != 0 {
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
		served.Candidate = served.Rollout != 0 && (doc.Absent || doc.Plain.Tag[0] != stableETag)
		return doc, meta, served, nil
	}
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
	} else if err != nil {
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
	// The cache knows a release by the revision that created it, because a deleted release's name can be reused.
	// Pinned returns that release. At would select a past revision instead, so clear it.
	renderKey.At, renderKey.Release = 0, releaseView.Pinned().CreateRevision
	return g.renders.Get(ctx, deadline, renderKey, releaseView, releaseView.Revision)
}

// Compare reports how a channel's candidate release would change the document that a reader requests. It reveals
// no value, so it needs no Call. Errors are temporary.
func (g *Gate) Compare(
	ctx context.Context, view *config.View, channel *config.Channel, r *readertable.Request,
) (rollout.Effect, error) {
	if !coversLayers(channel, r.Layers) {
		// The channel doesn't serve this request, whichever release is stable.
		return rollout.Unchanged, nil
	}
	renderKey := renderKeyOf(r)
	// Index 0 is the stable release, and index 1 the candidate.
	var tags [2]string
	var breaksSchema [2]bool
	for i, release := range []string{channel.Stable.Name, channel.Rollout.Release.Name} {
		var err error
		if tags[i], breaksSchema[i], err = g.releaseETag(ctx, time.Now().Add(g.options.ReadTimeout),
			renderKey, view, release); err != nil {
			return rollout.Uncompared, err
		}
	}
	switch {
	case tags[0] == tags[1]:
		return rollout.Unchanged, nil
	// The candidate doesn't render, or it violates a schema that the stable document satisfies.
	case tags[1] == "", tags[0] != "" && !breaksSchema[0] && breaksSchema[1]:
		return rollout.Broken, nil
	}
	return rollout.Changed, nil
}

func renderKeyOf(r *readertable.Request) rendercache.Key {
	return rendercache.Key{
		Namespace: r.Namespace, Layers: r.Layers, Files: r.Keys, Profile: r.Profile, Separator: r.Separator,
		Format: config.RenderFormat(r.Format), KeepCase: r.KeepCase,
	}
}

// RenderFailure explains why Compare returned rollout.Broken, or returns "". It names the key and field at
// fault. The text goes into logs and statuses, which need no permission on the keys. So it never contains a
// value, and omits the field names if a key is marked as sensitive.
func (g *Gate) RenderFailure(
	ctx context.Context, view *config.View, channel *config.Channel, r *readertable.Request,
) string {
	renderKey := renderKeyOf(r)
	doc, err := g.renderRelease(ctx, time.Now().Add(g.options.ReadTimeout),
		renderKey, view, channel.Rollout.Release.Name)
	if failure, ok := errors.AsType[*config.RenderError](err); ok {
		isSensitive := func(key string) bool {
			return len(view.Access().Sensitive(access.Need{Right: access.Read, Namespace: r.Namespace, Name: key})) > 0
		}
		if slices.ContainsFunc(failure.Keys, isSensitive) {
			failure = failure.WithoutNames()
		}
		return asciiLine(strings.TrimPrefix(failure.Error(), config.ErrRender.Error()+": "))
	}
	if err != nil {
		return ""
	}
	defer doc.Release()
	switch {
	case doc.Absent:
		return fmt.Sprintf("it has none of the keys %+q; restore one of them", renderKey.Sources())
	case doc.BreaksSchema:
		// The first warning describes the violation. It is safe to show, because it names only fields that the
		// schema declares.
		return doc.Warnings[0]
	}
	return ""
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
