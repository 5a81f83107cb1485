package gate

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/releasename"
	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file implements the action start of Call.Act. A rollout moves a channel's readers from its stable
// release, a named and immutable copy of some keys, to another one. The user either names that release, or
// asks for the keys at a revision, which are then copied into one.
//
// queryPrefix is the request's ?prefix=, under which the caller was given access to the channel.
//
// The node that takes a start generates and prunes releases, so the command line, the operator and curl behave
// alike. A start reuses a release with equal values, so it is safe to repeat.

// startRollout returns the channel with a rollout of the requested release or keys.
func (c *Call) startRollout(
	ctx context.Context, view *config.View, queryPrefix string, channel *config.Channel, a *rollout.Action,
) (*config.Channel, error) {
	target, err := c.startTarget(ctx, channel, a)
	if err != nil {
		return nil, err
	}
	// A channel with approvers must not allow anonymous writes. SetChannel checks that too, but by then a
	// refused start would have left a new release behind.
	if err := c.RequireNamedAuthors(c.request.Namespace, target); err != nil {
		return nil, err
	}
	isForced, err := c.CheckStart(ctx, view, queryPrefix, channel, a)
	if err != nil {
		return nil, err
	}
	message := a.Reason
	if isForced {
		message = markForced(message, config.MaxRolloutReasonBytes)
	}
	// History shows that message unless the revision has a reason, so a bare mark would hide it.
	if isForced && c.request.Reason != "" {
		c.request.Reason = markForced(c.request.Reason, config.MaxReasonBytes)
	}
	release, err := c.releaseFor(ctx, view, queryPrefix, target, a)
	if err != nil {
		return nil, err
	}
	alreadyRunning := channel.Rollout.State == config.RolloutRunning && channel.Rollout.Release == release
	newlySkipsSteps := a.Now && !channel.Rollout.Now
	if alreadyRunning && !newlySkipsSteps {
		return channel, nil // A repeated request doesn't restart the rollout.
	}
	next := rollout.Start(channel, release, a.Now)
	next.Rollout.Message = message
	if c.hasNothingToRollOut(view, channel, release) && !c.takesOver(channel, a) {
		if a.Release != "" {
			return channel, nil
		}
		next = new(*channel) // Only StableThrough changes.
	}
	// The user asked for the keys at, say, revision 70, and releaseFor found the same values in the stable
	// release, which copied revision 40. Set StableThrough to 70, so that the release's readers don't appear to
	// lag at 40.
	keysMatchStable := a.Release == "" && release == channel.Stable
	if keysMatchStable {
		requestedRevision := cmp.Or(a.Revision, view.Revision)
		next.StableThrough = max(next.StableThrough, requestedRevision)
	}
	return next, nil
}

// startTarget returns the channel with the layers that a start rolls out. Naming them needs the permissions for
// setting the policy. Otherwise a developer could add prod/ to the channel of staging.
func (c *Call) startTarget(ctx context.Context, channel *config.Channel, a *rollout.Action) (*config.Channel, error) {
	if a.Layers == "" {
		return channel, nil
	}
	needs := needsOnPrefixes(c.request.Namespace, access.Write, channel.Policy.Prefix)
	if err := c.Admit(ctx, needs); err != nil {
		return nil, err
	}
	return rollout.WithLayers(channel, a.Layers.List())
}

// releaseFor returns the release that a start rolls out. If the action names none, it needs a release with the
// keys' values at the requested revision. It reuses one if it can, and otherwise creates one under a generated
// name.
func (c *Call) releaseFor(
	ctx context.Context, view *config.View, queryPrefix string, channel *config.Channel, a *rollout.Action,
) (config.ReleaseRef, error) {
	namespace := c.request.Namespace
	if a.Release != "" {
		release, err := rollout.NamedRelease(view, namespace, queryPrefix, channel, a.Release)
		if err != nil {
			return config.ReleaseRef{}, err
		}
		return release.Ref(), nil
	}
	revision := cmp.Or(a.Revision, view.Revision)
	if err := view.CheckRevisionIn(namespace, revision); err != nil {
		return config.ReleaseRef{}, err
	}
	policy := &channel.Policy
	var earlierAttempt *config.Release
	for _, release := range slices.Backward(view.Releases(namespace)) {
		// Consider the stable release, the candidate, and a release that an earlier attempt made for this
		// revision.
		isEarlierAttempt := releasename.ChannelOf(release.Name, revision) == channel.Name
		// Readers that name only the channel merge the release's layers, so new layers need a new release.
		sameExtent := release.Prefix == policy.Prefix && release.Layers == config.JoinLayers(policy.Layers)
		isReusable := sameExtent && (channel.Serves(release.Name) || isEarlierAttempt)
		diffOptions := config.DiffOptions{FromRelease: release.Name, To: revision}
		if !isReusable || !rollout.NoDifference(view, namespace, policy, diffOptions) {
			continue
		}
		// Of two concurrent starts, each may have made a release. The one that loses the race must take the
		// winner's, or it would replace an equal rollout.
		if channel.Serves(release.Name) {
			return release.Ref(), nil
		}
		earlierAttempt = cmp.Or(earlierAttempt, release)
	}
	if earlierAttempt != nil {
		return earlierAttempt.Ref(), nil
	}
	return c.makeRoomAndGenerate(ctx, view, queryPrefix, channel, revision)
}

// takesOver reports whether a person starts a rollout with Now, and a ConfigChannel started the last one. That start
// must be recorded even without a change, because the operator fails the exports of a deleted ConfigChannel's channel
// until a person runs it.
func (c *Call) takesOver(channel *config.Channel, a *rollout.Action) bool {
	return a.Now && strings.HasPrefix(channel.Rollout.Starter, remedy.ConfigChannelAuthor) &&
		!strings.HasPrefix(c.author(), remedy.ConfigChannelAuthor)
}

// hasNothingToRollOut reports whether the last rollout has made a release stable, and the live keys have its values. A
// new rollout would only erase the last one's author, reason, approval and steps.
//
// Any other start of the stable release has an effect. It ends a hold, a running rollout or the retries of a withdrawn
// one, or it signals to a ConfigChannel that a person prefers the release to the live keys.
func (c *Call) hasNothingToRollOut(view *config.View, channel *config.Channel, release config.ReleaseRef) bool {
	isSettled := channel.Rollout.State == config.RolloutCompleted && channel.Held == ""
	toLiveKeys := config.DiffOptions{FromRelease: release.Name, To: view.Revision}
	return isSettled && release == channel.Stable &&
		rollout.NoDifference(view, c.request.Namespace, &channel.Policy, toLiveKeys)
}
