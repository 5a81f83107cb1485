package pending

import (
	"sync"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// maxPendingKeys is the number at which a count stops.
	maxPendingKeys = 100
	// maxCachedCounts limits Cache.
	maxCachedCounts = 10_000
)

// Cache remembers each channel's number of pending keys. The zero value is ready to use.
type Cache struct {
	mu     sync.Mutex
	counts map[channelID]pendingCount
}

type channelID struct{ namespace, name string }

// pendingCount is a number of pending keys, with the state in which they were counted.
type pendingCount struct {
	keys                                  int
	generation, revision, channelRevision uint64
}

// Count returns the number of live keys that differ from a channel's newest release, and the number of
// released keys that it had to compare.
func (p *Cache) Count(view *config.View, namespace string, channel *config.Channel) (pending, compared int) {
	id := channelID{namespace, channel.Name}
	current := pendingCount{generation: view.Generation(), revision: view.Revision, channelRevision: channel.Revision}
	p.mu.Lock()
	cached, isCached := p.counts[id]
	p.mu.Unlock()

	isSameChannel := isCached && cached.generation == current.generation && cached.channelRevision == channel.Revision
	isOlder := cached.revision <= view.Revision
	isKnown := isSameChannel && isOlder
	if isKnown && view.Unchanged(namespace, channel.Policy.Prefixes(), nil, cached.revision) {
		current.keys = cached.keys
	} else if isKnown {
		current.keys, compared, isKnown = updateCount(view, namespace, channel, cached)
	}
	if !isKnown {
		current.keys, compared = countPendingKeys(view, namespace, channel)
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	isFull := !isCached && len(p.counts) >= maxCachedCounts
	if p.counts == nil || isFull { // Starting over also drops the deleted channels.
		p.counts = map[channelID]pendingCount{}
	}
	p.counts[id] = current
	return current.keys, compared
}

// newestRelease returns the name of the running rollout's candidate, or else of the stable release.
func newestRelease(channel *config.Channel) string {
	if channel.Rollout.State == config.RolloutRunning {
		return channel.Rollout.Release.Name
	}
	return channel.Stable.Name
}

// HasLayers reports whether a channel's layers differ from the layers of its newest release.
func HasLayers(view *config.View, namespace string, channel *config.Channel) bool {
	if len(channel.Policy.Layers) == 0 {
		return false
	}
	release, err := view.Release(namespace, newestRelease(channel))
	return err == nil && release.Layers != config.JoinLayers(channel.Policy.Layers)
}

// updateCount corrects an earlier count by the keys that have changed since. Otherwise one write to a base would make
// each of its channels compare all keys again. ok is false if a full count is needed, or would be quicker.
func updateCount(
	view *config.View, namespace string, channel *config.Channel, earlier pendingCount,
) (pending, compared int, ok bool) {
	pinned, err := view.AtRelease(namespace, newestRelease(channel))
	if err != nil || earlier.keys == maxPendingKeys || HasLayers(view, namespace, channel) {
		return 0, 0, false
	}
	// Searching one revision costs a fraction of comparing one key.
	const revisionsPerKey = 4
	revisions := view.Revision - earlier.revision
	if revisions > uint64(revisionsPerKey*pinned.Pinned().Keys()) {
		return 0, 0, false
	}
	pending, compared = earlier.keys, int(revisions/revisionsPerKey)
	sides := config.DiffOptions{From: earlier.revision, To: view.Revision, Limit: maxPendingKeys}
	for page, err := range rollout.DiffPages(view, namespace, &channel.Policy, sides) {
		if err != nil || page.Next != "" {
			return 0, 0, false
		}
		for _, change := range page.Differences {
			released, _ := pinned.GetAt(namespace, change.Key, pinned.Revision) // A release is never pruned.
			if rollout.SameEntry(released, change.Before) {
				pending++
			} else if rollout.SameEntry(released, change.After) {
				pending--
			}
			compared++
		}
	}
	return min(pending, maxPendingKeys), compared, true
}

// countPendingKeys is Cache.count without the cache.
func countPendingKeys(view *config.View, namespace string, channel *config.Channel) (pending, compared int) {
	newest := newestRelease(channel)
	release, err := view.Release(namespace, newest)
	if err != nil {
		return 0, 0 // The channel has no release yet.
	}
	sides := config.DiffOptions{FromRelease: newest, To: view.Revision, Limit: maxPendingKeys}
	for page, err := range rollout.DiffPages(view, namespace, &channel.Policy, sides) {
		if err != nil {
			break // The store ensures that a channel's releases hold its prefixes, so this isn't expected.
		}
		pending += len(page.Differences)
		if pending >= maxPendingKeys {
			break
		}
	}
	return min(pending, maxPendingKeys), release.Keys()
}

// ReleaseLacksChange reports whether a release differs from a revision's writes to a channel's keys.
func ReleaseLacksChange(
	view *config.View, revision *config.Revision, policy *config.ChannelPolicy, release string,
) bool {
	for change := range revision.Changes() {
		if !policy.Covers(change.Entry.Key) {
			continue
		}
		pinned, err := view.AtRelease(change.Namespace, release)
		if err != nil {
			return true
		}
		released, _ := pinned.GetAt(change.Namespace, change.Entry.Key, pinned.Revision) // A release is never pruned.
		written := change.Entry
		if written.Deleted() {
			written = nil // GetAt, too, returns nil for an absent key.
		}
		if !rollout.SameEntry(released, written) {
			return true
		}
	}
	return false
}
