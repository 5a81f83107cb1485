package client

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"
)

// Cache holds the keys under a prefix in memory, and a watch keeps them current. Reads need
// no network, so they work during an outage; Staleness says how old the data may be. It is safe
// for concurrent use.
//
// Reads from a Cache are not linearizable: another program may have seen a newer revision.
// The cache never moves to an older revision of the same store. If the cluster is restored
// or re-created, the cache replaces all entries, and its revision may drop.
type Cache struct {
	client    *Client
	namespace string
	options   WatchOptions

	mu sync.RWMutex
	// entries holds the keys that Get and Entries return. loading collects a new initial state, which replaces
	// entries at its EventSync. loading is nil at other times.
	entries, loading map[string]*Entry
	revision         uint64
	// confirmedAt is when the watched node last confirmed that entries have all the changes that the node has, up to
	// revision. Age counts from it. It advances even if that node is cut off from its cluster.
	confirmedAt time.Time
	// currentAt is a time up to which entries have every write that the cluster acknowledged, or zero. Staleness
	// counts from it. It doesn't advance while the watched node is cut off.
	currentAt time.Time
	// changed is closed at the next change of entries, and ready when they are first loaded.
	changed, ready chan struct{}
	becomeReady    sync.Once
	// accessErr is set before ready is closed, if Run was denied access before it loaded the keys.
	accessErr error
	// restored is set while the entries come from a saved Copy (see Restore), and not from the store.
	restored bool
}

// NewCache returns a cache, which is empty until Run fills it.
func (c *Client) NewCache(namespace, prefix string) *Cache {
	return &Cache{client: c, namespace: namespace, options: WatchOptions{Prefix: prefix, Initial: true},
		loading: map[string]*Entry{}, changed: make(chan struct{}), ready: make(chan struct{})}
}

// Run keeps the cache current until ctx ends or the watch fails permanently, and returns the
// cause. The cache keeps its entries afterwards, but no longer updates them, so report the error.
// Call Run only once.
func (c *Cache) Run(ctx context.Context) error {
	watch := c.client.newWatch(c.namespace, c.options)
	for event, err := range watch.events(ctx) {
		if err != nil {
			if errors.Is(err, CodeForbidden) || errors.Is(err, CodeUnauthenticated) {
				c.becomeReady.Do(func() {
					c.accessErr = err
					close(c.ready)
				})
			}
			return err
		}
		c.apply(event, watch.currentAt)
	}
	return nil
}

// apply updates the cache with an event of its watch. currentAt is the last time at which the watched node is
// known to have had every acknowledged write, or zero.
func (c *Cache) apply(event *Event, currentAt time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// A watch sends the initial keys as EventChanges, then EventSync, and then later changes and periodic
	// bookmarks. EventResync starts that sequence again.
	switch event.Kind {
	case EventResync:
		c.loading = map[string]*Entry{}
		return
	case EventBookmark:
		// A bookmark confirms only what the watch has sent, so it says nothing about restored entries.
		if c.restored {
			return
		}
		// While a new state is loading, the old entries get no changes, and so don't become more current.
		if c.loading == nil && currentAt.After(c.currentAt) {
			c.currentAt = currentAt
		}
	case EventSync:
		c.currentAt = currentAt
		c.restored = false
		c.revision = 0 // Reset the revision, because a re-created store may have a lower one.
		if c.loading != nil {
			c.entries = c.loading
			c.loading = nil
		}
		c.becomeReady.Do(func() { close(c.ready) })
	case EventChange:
		into := c.entries
		if c.loading != nil {
			into = c.loading
		}
		for i := range event.Changes {
			// Copy the change, so that one entry doesn't keep all values of its revision in memory.
			change := event.Changes[i]
			if change.Deleted {
				delete(into, change.Entry.Key)
			} else {
				into[change.Entry.Key] = &change.Entry
			}
		}
		if c.loading != nil {
			return
		}
	}
	// The events of a state that is still loading don't get here: they don't confirm the old
	// entries.
	c.confirmedAt = time.Now()
	c.revision = max(c.revision, event.Revision)
	if event.Kind != EventBookmark {
		close(c.changed)
		c.changed = make(chan struct{})
	}
}

// Ready waits until the cache has loaded its keys, or until ctx ends. If access is denied
// before that, it returns Run's error.
func (c *Cache) Ready(ctx context.Context) error {
	select {
	case <-c.ready:
		return c.accessErr
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Get returns a key's entry, or false if the key is absent. The caller must not modify the
// entry.
func (c *Cache) Get(key string) (*Entry, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	entry, ok := c.entries[key]
	return entry, ok
}

// Entries returns all entries at one revision, in byte order of their keys. The caller must
// not modify them.
func (c *Cache) Entries() (entries []*Entry, revision uint64) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	entries = slices.SortedFunc(maps.Values(c.entries), func(a, b *Entry) int { return cmp.Compare(a.Key, b.Key) })
	return entries, c.revision
}

// Revision returns the store's revision that the cache has reached, or 0 before it is ready.
func (c *Cache) Revision() uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.revision
}

// Age returns the time since a node last confirmed that the cache is complete up to
// Revision, or Unproven if none has. It stays below about ten seconds while a node is
// reachable, and grows during a resync. Age is a lower bound, because that node may itself
// lag behind the cluster; Staleness includes that lag.
func (c *Cache) Age() time.Duration {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.confirmedAt.IsZero() {
		return Unproven
	}
	return time.Since(c.confirmedAt)
}

// Staleness returns how old the entries may be. They include every write that the cluster acknowledged more than
// that long ago, not counting the network delay of the watch's last bookmark. It stays below about 12 s while
// the cache follows a current member. Unlike Age, it grows without a quorum.
//
// It is Unproven until the store has sent the keys, also after Restore.
func (c *Cache) Staleness() time.Duration {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.currentAt.IsZero() {
		return Unproven
	}
	return time.Since(c.currentAt)
}

// Changed returns a channel that is closed at the next change. To miss no change, call it
// before you read the entries.
func (c *Cache) Changed() <-chan struct{} {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.changed
}
