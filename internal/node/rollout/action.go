package rollout

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config"
)

// This file holds the changes of a channel that callers and the decision share. Each
// function returns a changed copy.

// ErrState means that the channel's state doesn't allow an action.
var ErrState = errors.New("not possible in the channel's state")

// Start begins a rollout, and replaces a running one with its approval. Once it needs no
// approval, it completes at once if now is set, or if it has no stable release to protect.
func Start(c *config.Channel, release config.ReleaseRef, now bool) *config.Channel {
	next := *c
	next.Rollout, next.Fleet = config.Rollout{State: config.RolloutRunning, Release: release, Now: now}, config.Fleet{}
	if c.Stable == release {
		return Complete(&next, "the release was already stable")
	}
	return skipSteps(&next)
}

// skipSteps completes a running rollout that needs neither an approval nor steps. It
// returns any other channel as it is.
func skipSteps(c *config.Channel) *config.Channel {
	switch {
	case c.Rollout.State != config.RolloutRunning || c.AwaitsApproval():
	case c.Stable == config.ReleaseRef{}:
		return Complete(c, "it is the channel's first release")
	case c.Rollout.Now:
		return Complete(c, "the starter skipped the steps")
	}
	return c
}

// Complete makes the candidate of a running rollout the stable release. It must not await approval.
// It ends a hold.
func Complete(c *config.Channel, reason string) *config.Channel {
	next := end(c, config.RolloutCompleted, reason)
	if next.Held = ""; c.Stable != c.Rollout.Release {
		next.Previous, next.Stable, next.StableThrough = c.Stable, c.Rollout.Release, 0
	}
	return next
}

func end(c *config.Channel, state config.RolloutState, reason string) *config.Channel {
	next := *c
	next.Rollout.State, next.Rollout.Reason, next.Fleet = state, clip(reason, config.MaxRolloutReasonBytes), config.Fleet{Steps: c.Fleet.Steps}
	return &next
}

// Withdraw returns all readers of a running rollout to the stable release.
func Withdraw(c *config.Channel, reason string) *config.Channel {
	return end(c, config.RolloutWithdrawn, reason)
}

// Fail is Withdraw for a failed check. During a rescue, it halts the rollout. The leader
// then withdraws it if no reader needs the candidate.
func Fail(c *config.Channel, reason string) *config.Channel {
	switch {
	case c.Fleet.Halted != "":
		return c
	case !slices.ContainsFunc(c.Fleet.Documents, func(d config.RolloutDocument) bool { return d.Rescuer != 0 }):
		return Withdraw(c, reason)
	}
	next := *c
	next.Fleet.Halted = reason
	return &next
}

// Hold makes a channel refuse its readers, and withdraws a running rollout. It returns a held channel as it is.
func Hold(c *config.Channel, reason string) *config.Channel {
	if c.Held != "" {
		return c
	}
	next := *c
	if c.Rollout.State == config.RolloutRunning {
		next = *Withdraw(c, "the channel is held: "+reason)
	}
	next.Held = reason
	return &next
}

// Undo makes the previous release stable. releases are those of the namespace. The
// channel then has no previous release, so a repeated request can't restore the bad one.
func Undo(c *config.Channel, releases []*config.Release) (*config.Channel, error) {
	switch {
	case c.Rollout.State == config.RolloutRunning:
		return nil, fmt.Errorf("%w: release %s is still rolling out; withdraw it instead", ErrState, c.Rollout.Release.Name)
	case c.Previous == config.ReleaseRef{}:
		return nil, fmt.Errorf("%w: it has no previous release; start the release that you want, and skip the steps", ErrState)
	case !slices.ContainsFunc(releases, func(r *config.Release) bool { return r.Ref() == c.Previous }):
		return nil, fmt.Errorf("%w: its previous release %s was deleted; start the release that you want, and skip the steps", ErrState, c.Previous.Name)
	}
	next := end(c, config.RolloutUndone, fmt.Sprintf("the channel returned from %s to %s", c.Stable.Name, c.Previous.Name))
	next.Stable, next.Previous, next.StableThrough, next.Rollout.EndMillis = c.Previous, config.ReleaseRef{}, 0, 0
	return next, nil
}

// KeptReleases is the number of generated releases that a channel keeps. It keeps fewer if
// the namespace's channels would otherwise reach its limit of releases.
const KeptReleases = 5

// GeneratedName returns the name of the release that a start makes from the keys at a revision.
func GeneratedName(channel string, revision uint64) string {
	return channel + "-r" + strconv.FormatUint(revision, 10)
}

// Surplus returns the generated releases that must go before c generates another. In a full
// namespace, those include the releases of the other channels under the prefix within. It
// spares every release that one of the namespace's channels serves or can return to.
func Surplus(c *config.Channel, within string, releases []*config.Release, channels []*config.Channel) (surplus []*config.Release) {
	kept := min(KeptReleases, config.MaxReleases/max(1, len(channels)))
	full := len(releases) >= config.MaxReleases
	for _, owner := range channels {
		if owner.Name != c.Name && (!full || !strings.HasPrefix(owner.Policy.Prefix, within)) {
			continue
		}
		generated := slices.DeleteFunc(slices.Clone(releases), func(r *config.Release) bool {
			return r.Prefix != owner.Policy.Prefix || r.Name != GeneratedName(owner.Name, r.Revision)
		})
		excess := max(0, len(generated)-kept+count(owner.Name == c.Name))
		if kept == KeptReleases && !full { // Otherwise newer releases go in place of those that must stay.
			generated = generated[:excess]
		}
		unused := slices.DeleteFunc(generated, func(r *config.Release) bool {
			return slices.ContainsFunc(channels, func(c *config.Channel) bool { return c.Serves(r.Name) || c.Previous == r.Ref() })
		})
		surplus = append(surplus, unused[:min(excess, len(unused))]...)
	}
	return surplus
}

// NoDifference reports whether both sides of a diff exist and have the same values.
func NoDifference(view *config.View, namespace string, o config.DiffOptions) bool {
	for o.Limit = 1; ; {
		page, err := view.Diff(namespace, o)
		if o.After = page.Next; err != nil || len(page.Differences) > 0 || page.Next == "" {
			return err == nil && len(page.Differences) == 0
		}
	}
}

// Reverts reports whether the candidate of a view's channel has the values of its previous release.
func Reverts(view *config.View, namespace string, c *config.Channel) bool {
	previous, err := view.Release(namespace, c.Previous.Name)
	return err == nil && previous.Ref() == c.Previous &&
		NoDifference(view, namespace, config.DiffOptions{Prefix: c.Policy.Prefix, FromRelease: previous.Name, ToRelease: c.Rollout.Release.Name})
}
