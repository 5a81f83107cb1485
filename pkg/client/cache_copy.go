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

func (k *Cache) source() CopySource {
	return CopySource{Namespace: k.namespace, Prefix: k.options.Prefix, Format: formatEntries}
}

// Copy returns the entries for a later Restore. It fails until the cache is ready.
func (k *Cache) Copy() (*Copy, error) {
	k.mu.RLock()
	saved := &Copy{Source: k.source(), Revision: k.revision, Time: k.confirmedAt.UTC()}
	entries, ready := slices.Collect(maps.Values(k.entries)), k.entries != nil
	k.mu.RUnlock()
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
func (k *Cache) Restore(saved *Copy) error {
	if err := saved.CheckSource(k.source()); err != nil {
		return fmt.Errorf("client: %w", err)
	}
	var entries []Entry
	if err := json.Unmarshal(saved.Document, &entries); err != nil {
		return fmt.Errorf("client: decode the copy: %w", err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.becomeReady.Do(func() {
		k.entries = make(map[string]*Entry, len(entries))
		for _, entry := range entries {
			k.entries[entry.Key] = &entry
		}
		k.revision, k.confirmedAt, k.restored = saved.Revision, saved.Time, true
		close(k.ready)
		close(k.changed)
		k.changed = make(chan struct{})
	})
	return k.accessErr
}
