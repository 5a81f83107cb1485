package decision

import (
	"fmt"
	"slices"
	"strings"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// maxDropped is the number of releases that one start deletes from a full namespace.
const maxDropped = 16

// Releases are those of a store namespace, with all that may name them.
type Releases struct {
	// All has the oldest first.
	All      []store.Release
	Channels []store.Channel
	Exports  []v1.ConfigExport
}

// LeftBy returns the releases to delete with a ConfigChannel's channel.
func (r *Releases) LeftBy(resource *v1.ConfigChannel) []store.Release {
	return slices.DeleteFunc(r.unnamed(), func(release store.Release) bool {
		return release.Prefix != resource.Spec.Prefix || generatorOf(release) != resource.Name
	})
}

// Droppable returns the releases to delete from a full namespace: the oldest that the operator
// generated for channels that are gone. Without any, it returns one of a channel that remains.
func (r *Releases) Droppable() []store.Release {
	// A person may have chosen a name that looks generated, and pinned an agent to it.
	spare := slices.DeleteFunc(r.unnamed(), func(release store.Release) bool {
		return generatorOf(release) == "" || !strings.HasPrefix(release.Author, "configchannel:")
	})
	orphans := slices.DeleteFunc(slices.Clone(spare), r.hasChannel)
	if len(orphans) == 0 {
		return spare[:min(len(spare), 1)]
	}
	return orphans[:min(len(orphans), maxDropped)]
}

func (r *Releases) hasChannel(release store.Release) bool {
	name := generatorOf(release)
	return slices.ContainsFunc(r.Channels, func(c store.Channel) bool { return c.Name == name })
}

// unnamed returns the releases that no export reads, and that no channel serves, retries or can return to.
func (r *Releases) unnamed() []store.Release {
	named := map[string]bool{}
	for _, channel := range r.Channels {
		named[channel.Stable] = true
		named[channel.Previous] = true
		if channel.Rollout != nil {
			named[channel.Rollout.Release] = true
		}
	}
	for i := range r.Exports {
		named[r.Exports[i].Spec.Source.Release] = true
	}
	return slices.DeleteFunc(slices.Clone(r.All), func(release store.Release) bool { return named[release.Name] })
}

// generatorOf returns CHANNEL for a release named CHANNEL-rREVISION, and otherwise "".
func generatorOf(release store.Release) string {
	channel, generated := strings.CutSuffix(release.Name, fmt.Sprintf("-r%d", release.Revision))
	if !generated {
		return ""
	}
	return channel
}
