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
// the readers to a candidate release in steps. This file applies users' actions to a rollout.

// RolloutAction is a request to a channel's rollout.
type RolloutAction struct {
	// Action is one of:
	//   - start: begin to roll out a release.
	//   - approve: let a rollout proceed that waits for a second person.
	//   - promote: skip the remaining steps, and make the candidate stable.
	//   - withdraw: stop the rollout, and move its readers back to the stable release.
	//   - retry: start the withdrawn release again.
	//   - undo: make the previous stable release stable again.
	//   - hold: serve no release at all, as after a restore from a backup that has outdated values.
	//   - pass, pending or fail: report the result of a check, an external test that must pass in every step.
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

// Act returns a copy of the channel with an action applied, for SetChannel to write. It returns channel itself
// if there is nothing to write. queryPrefix is the request's ?prefix=, with which AuthorizeChannel must have
// returned the channel.
//
// Some actions have side effects: start may create and delete releases in the store, and pass and pending notify
// the leader.
func (c *Call) Act(
	ctx context.Context, view *config.View, queryPrefix string, channel *config.Channel, a *RolloutAction,
) (*config.Channel, error) {
	next, err := c.applyAction(ctx, view, queryPrefix, channel, a)
	if err != nil || next == channel {
		return next, err
	}
	level := view.Settings.FeatureLevel
	// EndedBy names the user who asked to end the rollout. The states after RolloutRunning (completed, withdrawn
	// and undone) are the ended ones. A changed Cause counts too: a user has made an automatic withdrawal final.
	// A start or an approval may complete a rollout that needs no steps, but its user didn't ask to end one.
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
	lastRollout, namespace := &channel.Rollout, c.request.Namespace
	// The order of the cases matters. start and hold apply whatever the last rollout was. The other actions
	// refer to that rollout, so its ID is checked next. Then come the actions on an ended rollout, and last
	// those on a running one.
	switch {
	// A held channel serves no reader until a rollout completes, so no reader could try a candidate in steps.
	// The user must choose what to serve, with a start that skips the steps.
	case channel.Held != "" && ((a.Action == "start" && !a.Now) || a.Action == "undo" || a.Action == "retry"):
		return nil, fmt.Errorf("%w: it is held (%s); %s", rollout.ErrState, channel.Held, heldChannelRemedy(channel))
	case a.Action == "start":
		return c.startRollout(ctx, view, queryPrefix, channel, a)
	case a.Action == "hold":
		return rollout.Hold(channel, a.Reason), nil
	case a.Rollout != 0 && a.Rollout != lastRollout.Start:
		return nil, fmt.Errorf("%w: its rollout is %d, not %d", rollout.ErrState, lastRollout.Start, a.Rollout)
	case a.Action == "undo":
		return rollout.Undo(channel, view.Releases(namespace))
	case a.Action == "retry":
		return rollout.Retry(channel, a.Retry)
	// A reader or check has already withdrawn the rollout, which allows a retry. Now a person withdraws it too,
	// which rules the retry out.
	case a.Action == "withdraw" && !a.Cause.AllowsRetry() && rollout.AllowsRetry(channel):
		return rollout.EndRetries(channel), nil
	// It is too late to withdraw. The next case would refuse that too, but this error names the remedy.
	case lastRollout.State == config.RolloutCompleted && a.Action == "withdraw" &&
		channel.Previous != config.ReleaseRef{}:
		return nil, fmt.Errorf("%w: release %s is already stable; undo returns to the previous one",
			rollout.ErrState, lastRollout.Release.Name)
	case lastRollout.State != config.RolloutRunning:
		return nil, fmt.Errorf("%w: no rollout is running (last state: %v)", rollout.ErrState, lastRollout.State)
	case a.Action == ActionApprove:
		return c.WithApproval(view, namespace, channel)
	case a.Action == "promote" && channel.AwaitsApproval():
		return nil, fmt.Errorf("%w: release %s must first be approved by %s",
			rollout.ErrState, lastRollout.Release.Name, strings.Join(channel.Policy.Approvers, " or "))
	case a.Action == "promote":
		return rollout.Complete(channel, "it was promoted on request"), nil
	case a.Action == "withdraw":
		return rollout.Withdraw(channel, cmp.Or(a.Reason, "it was withdrawn on request"),
			cmp.Or(a.Cause, config.CausePerson)), nil
	case a.Action == "fail":
		return rollout.Fail(channel, a.Reason, cmp.Or(a.Cause, config.CauseEvidence)), nil
	// Only the actions pass and pending remain. They must name a known check, and a step that has begun.
	case !slices.Contains(channel.Policy.Checks, a.Check) || a.Step > lastRollout.Step:
		return nil, fmt.Errorf("%w: it is at step %d and has the checks %q",
			rollout.ErrState, lastRollout.Step, channel.Policy.Checks)
	}
	// The result goes to the leader's memory, and the stored channel stays unchanged.
	return channel, c.reportCheck(ctx, CheckResult{
		Start:   lastRollout.Start,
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
	// The user asked for the keys at, say, revision 70, and releaseFor found the same values in the stable
	// release, which copied revision 40. Set StableThrough to 70, so that the release's readers don't appear to
	// lag at 40.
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

// NamedRelease returns the release that a start names. The caller must not roll out keys that it may not read,
// so a release counts as missing unless it fits the channel:
//   - A channel with layers, such as base/ and prod/, serves only those folders, which the caller may read. The
//     release just has to contain them.
//   - For any other channel, the caller's permissions were checked on queryPrefix. The release must lie under
//     it.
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
// limit, rollout.Surplus also offers releases of the other channels under queryPrefix. Deleting those takes the
// write permission on all of queryPrefix, so they are skipped if the caller was admitted only for this channel's
// folders.
func (c *Call) deleteSurplus(
	ctx context.Context, view *config.View, queryPrefix string, channel *config.Channel,
) error {
	namespace := c.request.Namespace
	// c.needs holds the permissions that AuthorizeChannel has checked.
	admittedByPrefix := slices.Equal(c.needs, needsOnPrefixes(namespace, access.Write, queryPrefix))
	limit := config.ReleaseLimit(view.Settings.FeatureLevel)
	for _, old := range rollout.Surplus(channel, queryPrefix, view.Releases(namespace), view.Channels(namespace), limit) {
		isOfThisChannel := old.Name == rollout.GeneratedName(channel.Name, old.Revision)
		if !isOfThisChannel && !admittedByPrefix {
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
