package decision

import (
	"slices"
	"strings"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/releasename"
	"github.com/conclave-dev/conclave/internal/contract/remedy"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// Each rollout of a channel's keys generates a release, a snapshot with a name such as live-r42. A store namespace
// holds only a limited number of releases. This file chooses which ones the operator may delete.
//
// The operator, not the node, deletes the releases of deleted channels, because only it knows which releases
// exports name.

// maxDropped is the number of releases that one start deletes from a full namespace.
const maxDropped = 16

// Releases holds the releases of a store namespace, and the channels and exports that may refer to them.
type Releases struct {
	// All lists the releases, oldest first.
	All      []store.Release
	Channels []store.Channel
	Exports  []v1.ConfigExport
	// LacksSharedBytes is set if a quota is full. Releases share the versions of keys, which count once.
	LacksSharedBytes bool
	// Shortfall says by how much the new release exceeds a quota. It comes from the store's error, and is the zero
	// value if the error doesn't say.
	Shortfall store.Shortfall
}

// LeftBy returns the releases to delete with a ConfigChannel's channel.
func (r *Releases) LeftBy(resource *v1.ConfigChannel) []store.Release {
	return slices.DeleteFunc(r.unused(), func(release store.Release) bool {
		return release.Prefix != resource.Spec.Prefix || generatorOf(release) != resource.Name
	})
}

// Droppable returns the releases to delete from a full namespace: the oldest unused releases that the operator
// generated for deleted channels. If there are none, it returns the oldest such release of an existing channel. With
// LacksSharedBytes, it adds the other channels' releases of the same keys. It returns none if a quota would refuse
// the new release even without all of them.
func (r *Releases) Droppable() []store.Release {
	// Check the author as well as the name, because a person may have chosen a name that looks generated, and
	// pinned an agent to that release.
	generated := slices.DeleteFunc(r.unused(), func(release store.Release) bool {
		return generatorOf(release) == "" || !strings.HasPrefix(release.Author, remedy.ConfigChannelAuthor)
	})
	if r.mostFreedBy(generated) < r.Shortfall.MissingBytes {
		return nil
	}
	orphans := slices.DeleteFunc(slices.Clone(generated), r.hasChannel)
	if len(orphans) > 0 {
		return orphans[:min(len(orphans), maxDropped)]
	}
	if len(generated) == 0 || !r.LacksSharedBytes {
		return generated[:min(len(generated), 1)]
	}
	return r.oldestGeneration(generated)
}

// mostFreedBy returns an upper bound on the bytes that deleting all candidates frees. It takes the smaller of two
// estimates. The store's UnusedBytes is too high if it includes releases that exports read. The sum of the candidates'
// sizes is too high if releases share versions.
func (r *Releases) mostFreedBy(candidates []store.Release) int64 {
	var sizes int64
	for _, release := range candidates {
		sizes += release.Bytes
	}
	return min(sizes, r.Shortfall.UnusedBytes)
}

// oldestGeneration returns the first of the candidates, and the releases that other channels made of the same revision
// of its keys. Releases share the versions that they have in common, so deleting one of them frees almost nothing.
//
// Their Revision may differ, because each channel reads the keys at its own time. For example, dev-r100 and
// prod-r103 belong together if dev's next release is dev-r200.
func (r *Releases) oldestGeneration(candidates []store.Release) []store.Release {
	oldest := candidates[0]
	end := oldest.Revision + 1
	next := slices.IndexFunc(r.All, func(release store.Release) bool {
		return generatorOf(release) == generatorOf(oldest) && release.Revision > oldest.Revision
	})
	if next >= 0 {
		end = r.All[next].Revision
	}

	var generation []store.Release
	seen := map[string]bool{}
	for _, release := range candidates {
		channel := generatorOf(release)
		belongs := !seen[channel] && release.Revision < end && shareKeys(oldest, release)
		seen[channel] = true
		if belongs && len(generation) < maxDropped {
			generation = append(generation, release)
		}
	}
	return generation
}

// shareKeys reports whether two releases cover a common key.
func shareKeys(a, b store.Release) bool {
	for _, x := range a.Prefixes() {
		overlaps := func(y string) bool { return strings.HasPrefix(x, y) || strings.HasPrefix(y, x) }
		if slices.ContainsFunc(b.Prefixes(), overlaps) {
			return true
		}
	}
	return false
}

// hasChannel reports whether the channel for which a release was generated still exists.
func (r *Releases) hasChannel(release store.Release) bool {
	name := generatorOf(release)
	return slices.ContainsFunc(r.Channels, func(c store.Channel) bool { return c.Name == name })
}

// unused returns the releases that no export reads, and that no channel serves, retries or can return to.
func (r *Releases) unused() []store.Release {
	used := map[string]bool{}
	for _, channel := range r.Channels {
		used[channel.Stable] = true
		used[channel.Previous] = true
		if channel.Rollout != nil {
			used[channel.Rollout.Release] = true
		}
	}
	for i := range r.Exports {
		used[r.Exports[i].Spec.Source.Release] = true
	}
	return slices.DeleteFunc(slices.Clone(r.All), func(release store.Release) bool { return used[release.Name] })
}

// generatorOf returns the channel for which a release was generated, as its name says, and otherwise "".
func generatorOf(release store.Release) string {
	return releasename.ChannelOf(release.Name, release.Revision)
}
