package rollout

import (
	"bytes"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/releasename"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A release is a named snapshot of the keys under a prefix. A channel serves one release (Stable), may be rolling
// out another, and remembers the one before (Previous) for an undo. A rollout of the current keys first generates a
// release from them. A namespace holds only a limited number of releases, so old generated ones must be deleted.

const (
	// KeptReleases is the number of generated releases that a channel normally keeps.
	KeptReleases = 5
	// keptReleasesNearQuota replaces KeptReleases once a quota is half full. It allows for the candidate, the stable
	// release and the target of an undo.
	keptReleasesNearQuota = 3
)

// Retention says how many releases a namespace keeps.
type Retention struct {
	// Limit is the namespace's maximum number of releases.
	Limit int
	// PerChannel is the number of generated releases that each channel keeps, if Limit allows that many.
	PerChannel int
	// Reversed names the withdrawn or undone releases of the channel that generates a release. The warning that their
	// changes return needs them. So the recent ones stay in addition to PerChannel, up to KeptReleases in all.
	Reversed []string
}

// RetentionOf returns a namespace's retention. Channels keep fewer releases once the namespace's quota or the
// store's is half full, because spare releases would otherwise take the space of new ones.
func RetentionOf(view *config.View, namespace string) Retention {
	isHalfFull := func(used, quota int64) bool { return quota > 0 && 2*used >= quota }
	usage := view.Namespace(namespace)
	retention := Retention{Limit: config.MaxReleases, PerChannel: KeptReleases}
	if isHalfFull(usage.Bytes, usage.Settings.QuotaBytes) || isHalfFull(view.LiveBytes, view.Settings.QuotaBytes) {
		retention.PerChannel = keptReleasesNearQuota
	}
	return retention
}

// Surplus returns the generated releases to delete before c generates another. For example, if c has live-r1 to
// live-r5, it returns live-r1, so that c has five again afterwards. It never returns a release that is in use: a
// release that a channel serves, or can return to by an undo.
//
// releases (oldest first) and channels cover the whole namespace. If the namespace has its limit of releases,
// Surplus also prunes the other channels whose prefixes lie under allowedPrefix.
func Surplus(
	c *config.Channel, allowedPrefix string, releases []*config.Release, channels []*config.Channel, keep Retention,
) (surplus []*config.Release) {
	// The channels share the limit equally. With a limit of 64 and 20 channels, each would keep 3.
	share := min(KeptReleases, keep.Limit/max(1, len(channels)))
	namespaceIsFull := len(releases) >= keep.Limit
	for _, owner := range channels {
		isOwn := owner.Name == c.Name
		mustMakeRoom := namespaceIsFull && strings.HasPrefix(owner.Policy.Prefix, allowedPrefix)
		if !isOwn && !mustMakeRoom {
			continue
		}
		generated := generatedBy(owner, releases)
		total := len(generated)
		var spared []*config.Release
		if isOwn {
			total++ // It is about to generate one.
			spared = recentlyReversed(generated, keep)
		}
		keptPerChannel := min(keep.PerChannel+len(spared), share)
		excess := max(0, total-keptPerChannel)
		// Suppose that one release must go, but the oldest, live-r1, is in use. If space is short, live-r2 goes in
		// its place. With enough space, the channel can simply keep one more, so only the oldest are considered.
		hasEnoughSpace := keptPerChannel == KeptReleases && !namespaceIsFull
		if hasEnoughSpace {
			generated = generated[:excess]
		}
		unused := slices.DeleteFunc(generated, func(r *config.Release) bool { return isInUse(r, channels) })
		// Keep the recently reversed releases if the channel's share holds them too. Otherwise the oldest go first.
		if keep.PerChannel+len(spared) <= share {
			unused = slices.DeleteFunc(unused, func(r *config.Release) bool { return slices.Contains(spared, r) })
		}
		surplus = append(surplus, unused[:min(excess, len(unused))]...)
	}
	return surplus
}

// recentlyReversed returns the releases in keep.Reversed that a channel would keep with an ample quota.
func recentlyReversed(generated []*config.Release, keep Retention) []*config.Release {
	recent := generated[max(0, len(generated)-(KeptReleases-1)):]
	return slices.DeleteFunc(slices.Clone(recent), func(r *config.Release) bool {
		return !slices.Contains(keep.Reversed, r.Name)
	})
}

// generatedBy returns the releases that a channel has generated, which are recognized by their prefix and name.
func generatedBy(c *config.Channel, releases []*config.Release) []*config.Release {
	generated := make([]*config.Release, 0, len(releases))
	for _, r := range releases {
		if r.Prefix == c.Policy.Prefix && releasename.ChannelOf(r.Name, r.Revision) == c.Name {
			generated = append(generated, r)
		}
	}
	return generated
}

// isInUse reports whether one of the channels serves a release, or can return to it by an undo.
func isInUse(r *config.Release, channels []*config.Channel) bool {
	return slices.ContainsFunc(channels, func(c *config.Channel) bool {
		return c.Serves(r.Name) || c.Previous == r.Ref()
	})
}

// NoDifference reports whether the two sides that o names, such as two releases, have the same values for all keys
// that a channel's policy covers. It returns false if the diff fails, as when a release doesn't exist.
func NoDifference(view *config.View, namespace string, policy *config.ChannelPolicy, o config.DiffOptions) bool {
	// One difference is enough to decide.
	o.Limit = 1
	for page, err := range DiffPages(view, namespace, policy, o) {
		if err != nil || len(page.Differences) > 0 {
			return false
		}
	}
	return true
}

// Reverts reports whether the release that c is rolling out has the values of its previous release, as after a git
// revert. c must come from view.
func Reverts(view *config.View, namespace string, c *config.Channel) bool {
	previous, err := view.Release(namespace, c.Previous.Name)
	// A release's name can be reused after a deletion, so compare the whole reference.
	if err != nil || previous.Ref() != c.Previous {
		return false
	}
	candidate, err := view.Release(namespace, c.Rollout.Release.Name)
	if err != nil || (previous.Layers != "" && previous.Layers != candidate.Layers) {
		return false // The same keys give other documents in other layers.
	}
	sides := config.DiffOptions{FromRelease: previous.Name, ToRelease: c.Rollout.Release.Name}
	return NoDifference(view, namespace, &WithCandidateLayers(view, namespace, c).Policy, sides)
}

// SameEntry reports whether two entries have the same value and media type. Either may be nil.
func SameEntry(a, b *config.Entry) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.MediaType == b.MediaType && bytes.Equal(a.Value, b.Value)
}
