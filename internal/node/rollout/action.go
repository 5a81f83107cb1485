package rollout

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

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
	next.Rollout = config.Rollout{State: config.RolloutRunning, Release: release, Now: now}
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
func Complete(c *config.Channel, reason string) *config.Channel {
	next := *c
	if c.Stable != c.Rollout.Release {
		next.Previous, next.Stable = c.Stable, c.Rollout.Release
	}
	next.Rollout.State, next.Rollout.Reason = config.RolloutCompleted, reason
	return &next
}

// Withdraw returns all readers of a running rollout to the stable release.
func Withdraw(c *config.Channel, reason string) *config.Channel {
	next := *c
	next.Rollout.State, next.Rollout.Reason = config.RolloutWithdrawn, reason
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
	next := *c
	next.Stable, next.Previous = c.Previous, config.ReleaseRef{}
	next.Rollout.State, next.Rollout.EndMillis = config.RolloutUndone, 0
	next.Rollout.Reason = fmt.Sprintf("the channel returned from %s to %s", c.Stable.Name, c.Previous.Name)
	return &next, nil
}

// KeptReleases is the number of generated releases that a channel keeps.
const KeptReleases = 5

// GeneratedName returns the name of the release that a start makes from the keys at a revision.
func GeneratedName(channel string, revision uint64) string {
	return channel + "-r" + strconv.FormatUint(revision, 10)
}

// Surplus returns the generated releases of c that must go before it generates another.
// It spares every release that one of the namespace's channels serves or can return to.
func Surplus(c *config.Channel, releases []*config.Release, channels []*config.Channel) []*config.Release {
	generated := slices.DeleteFunc(slices.Clone(releases), func(r *config.Release) bool {
		return r.Prefix != c.Policy.Prefix || r.Name != GeneratedName(c.Name, r.Revision)
	})
	return slices.DeleteFunc(generated[:max(0, len(generated)-KeptReleases+1)], func(r *config.Release) bool {
		return slices.ContainsFunc(channels, func(c *config.Channel) bool { return c.Serves(r.Name) || c.Previous == r.Ref() })
	})
}
