package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// formatEntries marks the copy of a Cache: a JSON array of entries.
const formatEntries Format = "entries"

func (c *Cache) source() CopySource {
	return CopySource{Namespace: c.namespace, Prefix: c.options.Prefix, Format: formatEntries}
}

// Copy returns the entries for a later Restore. It fails until the cache is ready.
func (c *Cache) Copy() (*Copy, error) {
	c.mu.RLock()
	saved := &Copy{Source: c.source(), Revision: c.revision, Time: c.confirmedAt.UTC()}
	entries := slices.Collect(maps.Values(c.entries))
	ready := c.entries != nil
	c.mu.RUnlock()
	if !ready {
		return nil, errors.New("client: the cache has nothing to copy; wait for Ready")
	}
	var err error
	saved.Document, err = json.Marshal(entries)
	return saved, err
}

// Restore fills the cache from the result of Copy and makes it ready. Call it when
// Ready has timed out. Age then counts from the copy's time. The first state from
// the store replaces the copy, even if its revision is lower.
//
// Restore leaves a ready cache unchanged. If access was denied before the cache
// was ready, it returns that error.
func (c *Cache) Restore(saved *Copy) error {
	if err := saved.CheckSource(c.source()); err != nil {
		return fmt.Errorf("client: %w", err)
	}
	var entries []Entry
	if err := json.Unmarshal(saved.Document, &entries); err != nil {
		return fmt.Errorf("client: decode the copy: %w", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	// becomeReady runs once, so the copy can't replace keys that Run has loaded.
	c.becomeReady.Do(func() {
		c.entries = make(map[string]*Entry, len(entries))
		for _, entry := range entries {
			c.entries[entry.Key] = &entry
		}
		c.revision = saved.Revision
		c.confirmedAt = saved.Time
		c.restored = true
		close(c.ready)
		close(c.changed)
		c.changed = make(chan struct{})
	})
	return c.accessErr
}
