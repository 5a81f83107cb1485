package gate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A channel serves its readers a stable release, which is a named, immutable copy of some keys. A rollout moves
// the readers to a candidate release in steps. The action promote skips the remaining steps, withdraw moves the
// readers back, and retry starts a withdrawn release again. undo returns to the previous stable release, and
// hold makes the channel serve nothing. A check is an external test that must pass in every step.
//
// The caller has permissions either on queryPrefix, the prefix in the request's query, or on the channel's
// layers, the folders that it serves.

// RolloutAction is a request to a channel's rollout.
type RolloutAction struct {
	// Action is start, approve, promote, withdraw, retry, undo or hold, or a check's result: pass, pending or
	// fail.
	Action string `json:"action"`
	// Release or Revision selects the content that a start rolls out. The default is the live keys.
	Release  string `json:"release"`
	Revision uint64 `json:"revision"`
	// Now makes a start skip the rollout's steps.
	Now bool `json:"now"`
	// Rollout, unless 0, is the ID that the channel's rollout must have. The ID is its start revision.
	Rollout uint64 `json:"rollout"`
	Reason  string `json:"reason"`
	// Check is the name of the check whose result is reported.
	Check string `json:"check"`
	// Step is the rollout step during which the check ran.
	Step uint64 `json:"step"`
	// Cause classifies a withdrawal or a failed check.
	Cause config.WithdrawalCause `json:"cause"`
	// Retry says why a release is retried: on schedule, or because readers fail on the stable release.
	Retry config.RetryKind `json:"retry"`
}

// Act returns a channel's record after an action, for SetChannel to write. It returns channel itself if there is
// nothing to write. The channel must come from AuthorizeChannel with the same queryPrefix. A start may create
// and delete releases, and Act writes those changes itself.
func (c *Call) Act(
	ctx context.Context, view *config.View, queryPrefix string, channel *config.Channel, a *RolloutAction,
) (*config.Channel, error) {
	next, err := c.applyAction(ctx, view, queryPrefix, channel, a)
	if err != nil || next == channel {
		return next, err
	}
	level := view.Settings.FeatureLevel
	// Record the caller if it asked to end the rollout, or changed the cause of its withdrawal. The states after
	// RolloutRunning are completed, withdrawn and undone. A start or an approval also completes a rollout that
	// needs no steps, but isn't a request to end it.
	changesOutcome := next.Rollout.State != channel.Rollout.State || next.Attempt.Cause != channel.Attempt.Cause
	endsOnRequest := changesOutcome && next.Rollout.State > config.RolloutRunning &&
		a.Action != "start" && a.Action != ActionApprove
	if endsOnRequest && level >= config.FleetLevel {
		next.Fleet.EndedBy = c.author()
	}
	// Drop the fields that the store's feature level can't hold.
	return rollout.AtLevel(next, level), nil
}

// applyAction returns the channel after an action, or rollout.ErrState if its state doesn't allow the action.
func (c *Call) applyAction(
	ctx context.Context, view *config.View, queryPrefix string, channel *config.Channel, a *RolloutAction,
) (*config.Channel, error) {
	r, namespace := &channel.Rollout, c.request.Namespace
	switch {
	// To resume a held channel, the user must start a release and skip the steps.
	case channel.Held != "" && ((a.Action == "start" && !a.Now) || a.Action == "undo" || a.Action == "retry"):
		return nil, fmt.Errorf("%w: it is held (%s); %s", rollout.ErrState, channel.Held, heldChannelRemedy(channel))
	case a.Action == "start":
		return c.startRollout(ctx, view, queryPrefix, channel, a)
	case a.Action == "hold":
		return rollout.Hold(channel, a.Reason), nil
	case a.Rollout != 0 && a.Rollout != r.Start:
		return nil, fmt.Errorf("%w: its rollout is %d, not %d", rollout.ErrState, r.Start, a.Rollout)
	case a.Action == "undo":
		return rollout.Undo(channel, view.Releases(namespace))
	case a.Action == "retry":
		return rollout.Retry(channel, a.Retry)
	// A reader or check has already withdrawn the rollout, which allows a retry. Now a person withdraws it too,
	// which rules the retry out.
	case a.Action == "withdraw" && !a.Cause.AllowsRetry() && rollout.AllowsRetry(channel):
		return rollout.EndRetries(channel), nil
	case r.State == config.RolloutCompleted && a.Action == "withdraw" && channel.Previous != config.ReleaseRef{}:
		return nil, fmt.Errorf("%w: release %s is already stable; undo returns to the previous one",
			rollout.ErrState, r.Release.Name)
	case r.State != config.RolloutRunning:
		return nil, fmt.Errorf("%w: no rollout is running (last state: %v)", rollout.ErrState, r.State)
	case a.Action == ActionApprove:
		return c.WithApproval(view, namespace, channel)
	case a.Action == "promote" && channel.AwaitsApproval():
		return nil, fmt.Errorf("%w: release %s must first be approved by %s",
			rollout.ErrState, r.Release.Name, strings.Join(channel.Policy.Approvers, " or "))
	case a.Action == "promote":
		return rollout.Complete(channel, "it was promoted on request"), nil
	case a.Action == "withdraw":
		return rollout.Withdraw(channel, cmp.Or(a.Reason, "it was withdrawn on request"),
			cmp.Or(a.Cause, config.CausePerson)), nil
	case a.Action == "fail":
		return rollout.Fail(channel, a.Reason, cmp.Or(a.Cause, config.CauseEvidence)), nil
	// Only the actions pass and pending remain. They must name a known check, and a step that has begun.
	case !slices.Contains(channel.Policy.Checks, a.Check) || a.Step > r.Step:
		return nil, fmt.Errorf("%w: it is at step %d and has the checks %q", rollout.ErrState, r.Step, channel.Policy.Checks)
	}
	// The result goes to the leader's memory, and the record stays unchanged.
	return channel, c.reportCheck(ctx, CheckResult{
		Start:   r.Start,
		Step:    a.Step,
		Check:   a.Check,
		Pending: a.Action == "pending",
	})
}

// heldChannelRemedy says how to resume a held channel, which serves no release.
func heldChannelRemedy(channel *config.Channel) string {
	return "run conclave rollout start with --now to serve the live keys, or with --now --release " +
		cmp.Or(channel.Stable.Name, "NAME") + " to serve that release"
}

// startRollout returns the channel with a rollout of the requested release or keys.
func (c *Call) startRollout(
	ctx context.Context, view *config.View, queryPrefix string, channel *config.Channel, a *RolloutAction,
) (*config.Channel, error) {
	// A channel with approvers must not allow anonymous writes. SetChannel checks that too, but by then a
	// refused start would have left a new release behind.
	if err := c.RequireNamedAuthors(c.request.Namespace, channel); err != nil {
		return nil, err
	}
	release, err := c.releaseFor(ctx, view, queryPrefix, channel, a)
	if err != nil {
		return nil, err
	}
	if r := &channel.Rollout; r.State == config.RolloutRunning && r.Release == release && (!a.Now || r.Now) {
		// This release is already rolling out, and the request doesn't newly ask to skip the steps. Don't
		// restart it.
		return channel, nil
	}
	next := rollout.Start(channel, release, a.Now)
	next.Rollout.Message = a.Reason
	// releaseFor reused the stable release, so the keys have its values at the requested revision. Record that
	// revision, so that the release's readers count as having reached it.
	if release == channel.Stable && a.Release == "" && view.Settings.FeatureLevel >= config.FleetLevel {
		next.StableThrough = max(next.StableThrough, cmp.Or(a.Revision, view.Revision))
	}
	return next, nil
}

// releaseFor returns the release that a start rolls out. If the action names none, it needs a release with the
// keys' values at the requested revision. It reuses one if it can, and otherwise creates one under a generated
// name.
func (c *Call) releaseFor(
	ctx context.Context, view *config.View, queryPrefix string, channel *config.Channel, a *RolloutAction,
) (config.ReleaseRef, error) {
	namespace, none := c.request.Namespace, config.ReleaseRef{}
	if a.Release != "" {
		release, err := NamedRelease(view, namespace, queryPrefix, channel, a.Release)
		if err != nil {
			return none, err
		}
		return release.Ref(), nil
	}
	revision := cmp.Or(a.Revision, view.Revision)
	if err := view.CheckRevisionIn(namespace, revision); err != nil {
		return none, err
	}
	name := rollout.GeneratedName(channel.Name, revision)
	policy := &channel.Policy
	for _, release := range slices.Backward(view.Releases(namespace)) {
		// Consider the stable release, the candidate, and a release that an earlier attempt made for this
		// revision.
		isReusable := release.Prefix == policy.Prefix && (channel.Serves(release.Name) || release.Name == name)
		diffOptions := config.DiffOptions{FromRelease: release.Name, To: revision}
		if isReusable && rollout.NoDifference(view, namespace, policy, diffOptions) {
			return release.Ref(), nil
		}
	}
	if err := c.deleteSurplus(ctx, view, queryPrefix, channel); err != nil {
		return none, err
	}
	made, err := c.MakeRelease(ctx, config.MakeRelease{
		Namespace: namespace, Name: name, Revision: revision,
		Prefix: policy.Prefix, Layers: config.JoinLayers(policy.Layers),
	})
	return config.ReleaseRef{Name: name, CreateRevision: made.Revision}, err
}

// NamedRelease returns the release that a start names. The caller must not roll out keys that it may not read.
// So for a channel without layers, the release must lie under queryPrefix. A channel with layers serves only
// those, so the release just has to contain them. Any other release counts as missing.
func NamedRelease(
	view *config.View, namespace, queryPrefix string, channel *config.Channel, name string,
) (*config.Release, error) {
	release, err := view.Release(namespace, name)
	if err != nil && !errors.Is(err, config.ErrNoRelease) {
		return nil, err
	}
	layers := channel.Policy.Layers
	switch {
	case len(layers) > 0 && (release == nil || !release.CanServe(&channel.Policy)):
		return nil, fmt.Errorf("%w: %s in %s that holds the layers %q", config.ErrNoRelease, name, namespace, layers)
	case len(layers) == 0 && (release == nil || !strings.HasPrefix(release.Prefix, queryPrefix)):
		return nil, fmt.Errorf("%w: %s in %s/%s", config.ErrNoRelease, name, namespace, queryPrefix)
	}
	return release, nil
}

// deleteSurplus deletes old generated releases to make room for a channel's next one. If the namespace is at its
// limit, that includes releases of the other channels under queryPrefix. Those are skipped if the caller was
// admitted only for this channel's layers.
func (c *Call) deleteSurplus(
	ctx context.Context, view *config.View, queryPrefix string, channel *config.Channel,
) error {
	namespace := c.request.Namespace
	admittedByPrefix := slices.Equal(c.needs, needsOnPrefixes(namespace, access.Write, queryPrefix))
	limit := config.ReleaseLimit(view.Settings.FeatureLevel)
	for _, old := range rollout.Surplus(channel, queryPrefix, view.Releases(namespace), view.Channels(namespace), limit) {
		isOwn := old.Name == rollout.GeneratedName(channel.Name, old.Revision)
		if !isOwn && !admittedByPrefix {
			continue
		}
		_, err := c.DeleteRelease(ctx, config.DeleteRelease{Namespace: namespace, Name: old.Name, Within: old.Prefix})
		// Meanwhile, another request may have deleted the release, or begun to serve it.
		if err != nil && !errors.Is(err, config.ErrNoRelease) && !errors.Is(err, config.ErrReleaseInUse) {
			return err
		}
	}
	return nil
}
