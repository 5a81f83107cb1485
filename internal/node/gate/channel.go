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
// the readers to a candidate release in steps. A held channel serves no release at all. Readers get a document,
// which is rendered from their release's keys.

// Rollouts gives access to the leader's in-memory state of running rollouts. A rollout's ID is its start
// revision.
type Rollouts interface {
	// Progress returns the last decision's progress, or nil if there is none yet.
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

// progressTimeout limits the request to the leader for a rollout's progress, which a response can omit.
const progressTimeout = time.Second

// SetChannel replaces or removes a channel. old is the record at the change's IfRevision.
// For a channel with approvers, it also runs the checks in approval.go.
func (c *Call) SetChannel(ctx context.Context, old *config.Channel, change config.SetChannel) (config.Result, error) {
	if err := c.admitApprovalPolicyChange(ctx, old, &change); err != nil {
		return config.Result{}, err
	}
	ctx, cancel := c.authorize(ctx, func(*config.View) error { return c.recheckApproval(old, &change) })
	defer cancel()
	result, err := c.gate.store.SetChannel(ctx, change)
	return result, problem.Refused(result, err)
}

// SetAction names the action of a request to a rollout, for the audit log. changes is
// false if it writes nothing.
func (c *Call) SetAction(action string, changes bool) {
	c.request.Method, c.request.Changes = action, changes
}

// Progress returns the leader's view of a running rollout, or nil if it is unavailable.
// The call must have been admitted for the channel.
func (c *Call) Progress(ctx context.Context, channel *config.Channel) (*rollout.Progress, error) {
	if c.gate.options.Rollouts == nil || channel.Rollout.State != config.RolloutRunning {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	progress, _ := c.gate.options.Rollouts.Progress(ctx, channel.Rollout.Start)
	if err := c.reauthorize(nil); err != nil {
		return nil, err
	}
	return progress, nil
}

// reportCheck sends a check's result to the leader.
func (c *Call) reportCheck(ctx context.Context, result CheckResult) error {
	if err := c.reauthorize(nil); err != nil || c.gate.options.Rollouts == nil {
		return err
	}
	return problem.NotApplied(c.gate.options.Rollouts.Pass(ctx, result))
}

// Served describes the release that a channel chose for a reader.
type Served struct {
	rollout.Choice
	// Channel is the record on which the choice is based.
	Channel *config.Channel
	// Level is the store's feature level.
	Level uint64
	// Candidate is set if the document comes from the candidate, and differs from the stable document.
	Candidate bool
}

// RenderChannel renders the release that a channel chooses for a reader. reader may be nil. The read metadata
// has the store's revision, and the document has the release's revision. A failed render still returns the
// choice.
func (c *Call) RenderChannel(
	ctx context.Context, key rendercache.Key, readOpts config.ReadOptions, name string, reader *readertable.Report,
) (*rendercache.Document, config.Standing, Served, error) {
	var served Served
	for deadline := time.Now().Add(c.gate.options.ReadTimeout); ; {
		view, meta, err := c.View(ctx, readOpts)
		if err != nil {
			return nil, meta, served, fmt.Errorf("render channel %s of %s: %w", name, key.Namespace, err)
		}
		channel := view.Channel(key.Namespace, name)
		switch {
		case channel == nil || !coversLayers(channel, key.Layers):
			return nil, meta, served, c.noChannelError(key.Namespace, name, channel)
		case channel.Held != "":
			return nil, meta, served, problem.ChannelHeld.Because("channel %s is held (%s); %s",
				name, channel.Held, heldChannelRemedy(channel))
		}
		served = (Served{Choice: rollout.Choose(channel, reader), Channel: channel, Level: view.Settings.FeatureLevel})
		if served.Release == "" {
			return nil, meta, served, fmt.Errorf("%w: channel %s has none yet; its first rollout must start and complete",
				config.ErrNoRelease, name)
		}
		stableETag := ""
		if served.Rollout != 0 { // After an error, the document counts as changed.
			stableETag, _, _ = c.gate.releaseETag(ctx, deadline, key, view, channel.Stable.Name)
		}
		doc, err := c.gate.renderRelease(ctx, deadline, key, view, served.Release)
		if errors.Is(err, rendercache.ErrAbandoned) {
			// Another request was rendering this document, and ended early. Start over.
			continue
		}
		if err != nil {
			return nil, meta, served, c.reauthorize(err)
		}
		served.Candidate = served.Rollout != 0 && (doc.Absent || doc.Plain.Tag[0] != stableETag)
		return doc, meta, served, nil
	}
}

// IsReporter reports whether a channel's list of reporters is empty or includes the caller.
func (c *Call) IsReporter(channel *config.Channel) bool {
	return len(channel.Policy.Reporters) == 0 || c.policy.Matches(channel.Policy.Reporters, c.caller)
}

// releaseETag returns the ETag of a release's document, or "" if the document is absent or can't be rendered. It
// returns an error only for a temporary failure, such as overload.
func (g *Gate) releaseETag(
	ctx context.Context, deadline time.Time, key rendercache.Key, view *config.View, release string,
) (tag string, breaksSchema bool, err error) {
	doc, err := g.renderRelease(ctx, deadline, key, view, release)
	if errors.Is(err, rendercache.ErrAbandoned) || errors.Is(err, config.ErrOverloaded) ||
		errors.Is(err, config.ErrMemoryFull) {
		return "", false, err
	} else if err != nil {
		return "", false, nil // A permanent render failure is a result, not an error.
	}
	defer doc.Release()
	if doc.Absent {
		return "", false, nil
	}
	return doc.Plain.Tag[0], doc.BreaksSchema, nil
}

// coversLayers reports whether a channel serves all prefixes that a render names.
func coversLayers(channel *config.Channel, layers string) bool {
	for layer := range strings.SplitSeq(layers, rendercache.LayerSeparator) {
		if !channel.Policy.Covers(layer) {
			return false
		}
	}
	return true
}

// renderRelease returns the document with a release's values. The caller must call its Release method.
func (g *Gate) renderRelease(
	ctx context.Context, deadline time.Time, key rendercache.Key, view *config.View, release string,
) (*rendercache.Document, error) {
	pinned, err := view.AtRelease(key.Namespace, release)
	if err != nil {
		return nil, err
	}
	key.At, key.Release = 0, pinned.Pinned().CreateRevision
	return g.renders.Get(ctx, deadline, key, pinned, pinned.Revision)
}

// Compare reports how a channel's candidate release would change the document that a reader requests. It reveals
// no value, so it needs no Call. Errors are temporary.
func (g *Gate) Compare(
	ctx context.Context, view *config.View, channel *config.Channel, r *readertable.Request,
) (rollout.Effect, error) {
	if !coversLayers(channel, r.Layers) {
		return rollout.Unchanged, nil
	}
	key := renderKeyOf(r)
	// Index 0 is the stable release, and index 1 the candidate.
	var tags [2]string
	var breaksSchema [2]bool
	for i, release := range []string{channel.Stable.Name, channel.Rollout.Release.Name} {
		var err error
		if tags[i], breaksSchema[i], err = g.releaseETag(ctx, time.Now().Add(g.options.ReadTimeout),
			key, view, release); err != nil {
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

// RenderFailure names the key and field because of which Compare returned rollout.Broken, or returns "".
// The text goes into logs and statuses, so it has no value, and no field of a sensitive key.
func (g *Gate) RenderFailure(
	ctx context.Context, view *config.View, channel *config.Channel, r *readertable.Request,
) string {
	key := renderKeyOf(r)
	doc, err := g.renderRelease(ctx, time.Now().Add(g.options.ReadTimeout), key, view, channel.Rollout.Release.Name)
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
		return fmt.Sprintf("it has none of the keys %+q; restore one of them", key.Sources())
	case doc.BreaksSchema:
		return doc.Warnings[0] // It names only fields that the schema declares.
	}
	return ""
}

// ChannelWait returns the maximum duration of a long poll by a channel's named readers (those that send
// Conclave-Reader), according to the local state. A reader reports only when it polls, so a longer wait would
// make it look silent.
func (c *Call) ChannelWait(namespace, name string) time.Duration {
	if channel := c.gate.store.Current().Channel(namespace, name); channel != nil {
		return rollout.Choose(channel, nil).MaxWait
	}
	return readertable.MaxPoll
}
