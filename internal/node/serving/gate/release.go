package gate

import (
	"context"
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/internal/contract/releasename"
	"github.com/conclave-dev/conclave/internal/node/serving/limits"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A release is a named, immutable copy of some keys. All environments of a namespace, such as staging and prod,
// share the releases' names and their limit. This file keeps one environment from blocking another unnoticed.
//
// Permissions are checked against the request's prefix. If the release's own prefix decided, a 403 would reveal
// that the release exists.

// MakeRelease creates a release.
func (c *Call) MakeRelease(ctx context.Context, change config.MakeRelease) (config.Result, error) {
	result, err := write(ctx, c, change, c.gate.store.MakeRelease)
	if errors.Is(err, config.ErrTooMany) {
		err = fmt.Errorf("%w; all environments of the namespace share this limit%s", err,
			c.describeLargestUser(change.Namespace))
		advice := limits.PruneAdvice(c.gate.store.Current(), change.Namespace)
		if advice != "" && c.mayReadAll(change.Namespace, "") {
			err = fmt.Errorf("%w; %s", err, advice)
		}
	}
	return result, err
}

// WarnOfLostUndo adds a Conclave-Warning for each channel whose undo would have returned to a deleted release.
// The deletion itself is allowed, because a purge of a leaked value needs it.
func (c *Call) WarnOfLostUndo(release string) {
	for _, channel := range c.gate.store.Current().Channels(c.request.Namespace) {
		if channel.Previous.Name == release && c.CanSee("", ChannelExtent(channel)) {
			c.request.ReplyHeader.Add("Conclave-Warning", fmt.Sprintf(
				"release %s was the previous release of channel %s, so rollout undo fails there until its next rollout completes",
				release, channel.Name))
		}
	}
}

// generateRelease creates the release for a channel's rollout, and chooses its name.
func (c *Call) generateRelease(
	ctx context.Context, channel string, release config.MakeRelease,
) (config.ReleaseRef, error) {
	release.Name = releasename.Plain(channel, release.Revision)
	made, err := c.MakeRelease(ctx, release)
	if errors.Is(err, config.ErrReleaseExists) {
		// A concurrent start may have made the same release.
		for _, other := range c.gate.store.Current().Releases(release.Namespace) {
			sameKeys := other.Revision == release.Revision && other.Prefix == release.Prefix
			if other.Name == release.Name && sameKeys && other.Layers == release.Layers {
				return other.Ref(), nil
			}
		}
		release.Name = releasename.WithSuffix(channel, release.Revision)
		made, err = c.MakeRelease(ctx, release)
	}
	return config.ReleaseRef{Name: release.Name, CreateRevision: made.Revision}, err
}

// releaseUser is an author of releases, with the folder of the environment that they hold.
type releaseUser struct{ author, folder string }

// describeLargestUser returns a clause that says who has the most releases of a namespace, or "" if it has no releases.
// It names their folder only if the caller may read it.
func (c *Call) describeLargestUser(namespace string) string {
	counts := map[releaseUser]int{}
	var largest releaseUser
	for _, release := range c.gate.store.Current().Releases(namespace) {
		user := releaseUser{author: release.Author, folder: release.Prefix}
		if layers := release.Layers.List(); len(layers) > 0 {
			user.folder = layers[len(layers)-1]
		}
		counts[user]++
		if counts[user] > counts[largest] {
			largest = user
		}
	}
	if len(counts) == 0 {
		return ""
	}
	author := largest.author
	if author == "" {
		author = access.Anonymous
	}
	text := fmt.Sprintf(", and its largest user is %s, with %d releases", author, counts[largest])
	if largest.folder != "" && c.mayReadAll(namespace, largest.folder) {
		text += fmt.Sprintf(" of %q", largest.folder)
	}
	return text
}
