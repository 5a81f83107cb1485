package rollout

import (
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config"
)

// KeptReleases is the number of generated releases that a channel keeps. It keeps fewer if
// the namespace's channels would otherwise reach its limit of releases.
const KeptReleases = 5

// GeneratedName returns the name of the release that a start makes from the keys at a revision.
func GeneratedName(channel string, revision uint64) string {
	return channel + "-r" + strconv.FormatUint(revision, 10)
}

// Surplus returns the generated releases to delete before c generates another. releases must be sorted oldest
// first. If the namespace has reached limit, its maximum number of releases, the result includes releases of
// other channels under allowedPrefix. Surplus never returns a release that a channel serves or can return to.
func Surplus(
	c *config.Channel, allowedPrefix string, releases []*config.Release, channels []*config.Channel, limit int,
) (surplus []*config.Release) {
	kept := min(KeptReleases, limit/max(1, len(channels)))
	full := len(releases) >= limit
	for _, owner := range channels {
		// Prune c's own releases always, and another channel's only if the namespace is full and the prefix is
		// allowed.
		if owner.Name != c.Name && (!full || !strings.HasPrefix(owner.Policy.Prefix, allowedPrefix)) {
			continue
		}
		generated := slices.DeleteFunc(slices.Clone(releases), func(r *config.Release) bool {
			return r.Prefix != owner.Policy.Prefix || r.Name != GeneratedName(owner.Name, r.Revision)
		})
		total := len(generated)
		if owner.Name == c.Name {
			total++ // It is about to generate one.
		}
		excess := max(0, total-kept)
		// One of the oldest releases may still be in use. With enough space, the channel then simply keeps more
		// than KeptReleases, so consider only the oldest. If space is short, a newer release is deleted in its
		// place.
		if kept == KeptReleases && !full {
			generated = generated[:excess]
		}
		unused := slices.DeleteFunc(generated, func(r *config.Release) bool {
			return slices.ContainsFunc(channels, func(c *config.Channel) bool {
				return c.Serves(r.Name) || c.Previous == r.Ref()
			})
		})
		surplus = append(surplus, unused[:min(excess, len(unused))]...)
	}
	return surplus
}

// NoDifference reports whether both sides of a diff exist, and have the same values for a channel.
func NoDifference(view *config.View, namespace string, policy *config.ChannelPolicy, o config.DiffOptions) bool {
	o.Limit = 1
	for page, err := range DiffPages(view, namespace, policy, o) {
		if err != nil || len(page.Differences) > 0 {
			return false
		}
	}
	return true
}

// Reverts reports whether the candidate of a view's channel has the values of its previous release.
func Reverts(view *config.View, namespace string, c *config.Channel) bool {
	previous, err := view.Release(namespace, c.Previous.Name)
	// A release's name can be reused after a deletion, so compare the whole reference.
	if err != nil || previous.Ref() != c.Previous {
		return false
	}
	sides := config.DiffOptions{FromRelease: previous.Name, ToRelease: c.Rollout.Release.Name}
	return NoDifference(view, namespace, &c.Policy, sides)
}
