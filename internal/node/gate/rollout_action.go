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
// the readers to a candidate release in steps. The action promote skips the remaining steps, and withdraw moves
// the readers back. undo returns to the previous stable release, and hold makes the channel serve nothing.
// queryPrefix is the request's parameter prefix, on which the caller's permissions are checked.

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
	// Rollout, unless 0, is the ID that the channel's rollout must have.
	Rollout uint64 `json:"rollout"`
	Reason  string `json:"reason"`
	// Check is the name of the check whose result is reported.
	Check string `json:"check"`
	// Step is the rollout step during which the check ran.
	Step uint64 `json:"step"`
	// Cause classifies a withdrawal or a failed check.
	Cause config.WithdrawalCause `json:"cause"`
	// Retry is the kind of a retry.
	Retry config.RetryKind `json:"retry"`
}

// Act applies an action to a channel, and returns the new record for SetChannel. The channel must come from
// Call.Channel with the same queryPrefix. A start may create and delete releases.
func (c *Call) Act(
	ctx context.Context, view *config.View, queryPrefix string, channel *config.Channel, a *RolloutAction,
) (*config.Channel, error) {
	next, err := c.applyAction(ctx, view, queryPrefix, channel, a)
	if err != nil || next == channel {
		return next, err
	}
	level := view.Settings.FeatureLevel
	// Record the caller if its action ended the rollout, or changed how it ended. The states after
	// RolloutRunning are completed, withdrawn and undone.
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
	// The rollout is already withdrawn, but may be retried. This second withdrawal makes it final.
	case a.Action == "withdraw" && !a.Cause.AllowsRetry() && rollout.AllowsRetry(channel):
		return rollout.EndRetries(channel), nil
	case r.State == config.RolloutCompleted && a.Action == "withdraw" && channel.Previous != config.ReleaseRef{}:
		return nil, fmt.Errorf("%w: release %s is already stable; undo returns to the previous one",
			rollout.ErrState, r.Release.Name)
	case r.State != config.RolloutRunning:
		return nil, fmt.Errorf("%w: no rollout is running (last state: %v)", rollout.ErrState, r.State)
	case a.Action == ActionApprove:
		return c.Approve(view, namespace, channel)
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
	case !slices.Contains(channel.Policy.Checks, a.Check) || a.Step > r.Step:
		return nil, fmt.Errorf("%w: it is at step %d and has the checks %q", rollout.ErrState, r.Step, channel.Policy.Checks)
	}
	// Only the actions pass and pending remain.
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
	if err := c.RequireNamedAuthors(c.request.Namespace, channel); err != nil { // A refused start must leave no release.
		return nil, err
	}
	release, err := c.releaseFor(ctx, view, queryPrefix, channel, a)
	if err != nil {
		return nil, err
	}
	if r := &channel.Rollout; r.State == config.RolloutRunning && r.Release == release && (!a.Now || r.Now) {
		return channel, nil // A repeated request joins the rollout.
	}
	next := rollout.Start(channel, release, a.Now)
	next.Rollout.Message = a.Reason
	// The requested keys have the stable release's values. Record up to which revision that is true.
	if release == channel.Stable && a.Release == "" && view.Settings.FeatureLevel >= config.FleetLevel {
		next.StableThrough = max(next.StableThrough, cmp.Or(a.Revision, view.Revision))
	}
	return next, nil
}

// releaseFor returns the release that a start rolls out. If the action names none, releaseFor reuses the
// candidate or the stable release if its values are the same, and otherwise creates a release.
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
		isReusable := release.Prefix == policy.Prefix && (channel.Serves(release.Name) || release.Name == name)
		sides := config.DiffOptions{FromRelease: release.Name, To: revision}
		if isReusable && rollout.NoDifference(view, namespace, policy, sides) {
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

// NamedRelease returns the release that a start names. If the channel has no layers, the release must lie under
// queryPrefix. Otherwise it must contain the layers. Either way, the caller may read everything that the channel
// would serve.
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

// deleteSurplus deletes old generated releases to make room for a channel's next one. A caller with permissions
// on only the channel's layers deletes only that channel's releases.
func (c *Call) deleteSurplus(
	ctx context.Context, view *config.View, queryPrefix string, channel *config.Channel,
) error {
	namespace := c.request.Namespace
	admittedByPrefix := slices.Equal(c.needs, layerNeeds(namespace, access.Write, queryPrefix))
	limit := config.ReleaseLimit(view.Settings.FeatureLevel)
	for _, old := range rollout.Surplus(channel, queryPrefix, view.Releases(namespace), view.Channels(namespace), limit) {
		isOwn := old.Name == rollout.GeneratedName(channel.Name, old.Revision)
		if !isOwn && !admittedByPrefix {
			continue
		}
		_, err := c.DeleteRelease(ctx, config.DeleteRelease{Namespace: namespace, Name: old.Name, Within: old.Prefix})
		if err != nil && !errors.Is(err, config.ErrNoRelease) && !errors.Is(err, config.ErrReleaseInUse) {
			return err
		}
	}
	return nil
}
