package explain

import (
	"maps"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	// stepsMax and fieldStepsMax limit a search through history. The latter counts each step once for each field,
	// because each step renders all of them.
	stepsMax      = 100
	fieldStepsMax = 30_000
	// deepSearch multiplies both limits in a search for a named field.
	deepSearch = 10
	// bulkKeys is the number of changed keys beyond which one read of all keys is cheaper than their histories.
	bulkKeys = 8
)

// change is a revision of the store.
type change struct {
	Namespace string    `json:"namespace"`
	Revision  uint64    `json:"revision"`
	Time      time.Time `json:"time,omitzero"`
	By        string    `json:"by,omitempty"`
	Reason    string    `json:"reason,omitempty"`

	// origins are the changes in the source, if this change has only imported them.
	origins []*change
	// keys are those that the revision has changed in its source. It may have changed others too.
	keys   []string
	source *source
}

// changesOnly reports whether the store confirms that a revision has changed no more than some keys.
func (c *change) changesOnly(keys map[string]bool) bool {
	conn := c.source.conn
	for r, err := range conn.Revisions(conn.Ctx, c.Namespace, client.RevisionsOptions{Before: c.Revision + 1}) {
		return err == nil && r.Revision == c.Revision && r.Changed <= len(keys)
	}
	return false
}

// keyHistory holds the newest versions of a key, newest first. isWhole is set if the store has no other versions.
type keyHistory struct {
	versions []*client.Change
	isWhole  bool
}

// versionAt returns a key's last write or deletion up to a revision, or nil if history doesn't have it.
func (s *source) versionAt(key string, revision uint64) *client.Change {
	isOldEnough := func(c *client.Change) bool { return c.Entry.Revision <= revision }
	h := s.histories[key]
	if h == nil || (!h.isWhole && !slices.ContainsFunc(h.versions, isOldEnough)) {
		h = s.readHistory(key, revision)
		s.histories[key] = h
	}
	if at := slices.IndexFunc(h.versions, isOldEnough); at >= 0 {
		return h.versions[at]
	}
	return nil
}

// readHistory reads a key's versions, until it has enough for a search that begins at a revision.
func (s *source) readHistory(key string, revision uint64) *keyHistory {
	h, older := &keyHistory{isWhole: true}, 0
	if s.err != nil {
		return h
	}
	for c, err := range s.conn.History(s.conn.Ctx, s.namespace, key, client.ReadOptions{}) {
		if !s.succeeded(err, client.ErrNotFound) {
			break
		}
		h.versions = append(h.versions, c)
		if c.Entry.Revision <= revision {
			older++
		}
		if older == stepsMax/4 {
			h.isWhole = false
			break
		}
	}
	return h
}

// changeAt describes a revision that wrote or deleted a key. A pruned revision may be among the key's last writes.
func (s *source) changeAt(key string, revision uint64, author string) *change {
	if s.changes[revision] == nil {
		c := &change{Namespace: s.namespace, Revision: revision, By: author}
		if write := s.versionAt(key, revision); write != nil && write.Entry.Revision == revision {
			c.Time, c.Reason = write.Time, write.Reason
		}
		s.changes[revision] = c
	}
	return s.changes[revision]
}

// readRevisions reads the recent changes of some layers, and the keys that they deleted. No version shows those, but
// the deletion of an overlay changes a field too.
func (s *source) readRevisions(layers []string) {
	s.deletions = map[uint64][]string{}
	for _, item := range s.items(layers) {
		seen, query := 0, client.RevisionsOptions{Prefix: item.Prefix + item.Key}
		for r, err := range s.conn.Revisions(s.conn.Ctx, s.namespace, query) {
			seen++
			if !s.succeeded(err) || seen > stepsMax*deepSearch {
				break
			}
			s.changes[r.Revision] = &change{
				Namespace: s.namespace, Revision: r.Revision, Time: r.Time, By: r.Author, Reason: r.Reason,
			}
			for _, changed := range r.Changes {
				if changed.Deleted && (item.Key == "" || item.Key == changed.Key) {
					s.deletions[r.Revision] = append(s.deletions[r.Revision], changed.Key)
				}
			}
		}
	}
}

// stepBack returns a version's last change, and the version before it. Both are nil if there is no earlier change.
// pruned lists the keys whose earlier value history has lost. They keep their value in all older versions.
func (s *source) stepBack(v *version) (older *version, last *change, pruned []string) {
	if s.deletions == nil && s.err == nil {
		s.readRevisions(v.layers)
	}
	changed := map[uint64][]string{}
	for revision, keys := range s.deletions {
		changed[revision] = slices.Clone(keys)
	}
	for key, e := range v.entries {
		changed[e.Revision] = append(changed[e.Revision], key)
	}
	maps.DeleteFunc(changed, func(revision uint64, _ []string) bool { return revision > v.revision })
	if len(changed) == 0 || s.err != nil {
		return nil, nil, nil
	}
	revision := slices.Max(slices.Collect(maps.Keys(changed)))
	keys := changed[revision]
	last = s.changeAt(keys[0], revision, v.entries[keys[0]].Author)
	last.keys, last.source = keys, s
	if len(keys) > bulkKeys && revision > 1 {
		if older = s.read(v.layers, client.ReadOptions{Revision: revision - 1}); older != nil {
			return older, last, nil
		}
	}
	older = &version{entries: maps.Clone(v.entries), layers: v.layers, revision: revision - 1}
	for _, key := range keys {
		if v.entries[key].Version == 1 {
			delete(older.entries, key)
			continue
		}
		// Each write raises the key's Version by one, so a gap in history shows.
		before, current := s.versionAt(key, revision-1), v.entries[key]
		if before == nil || before.Deleted || (current.Version > 0 && before.Entry.Version != current.Version-1) {
			pruned = append(pruned, key)
			continue
		}
		older.entries[key] = before.Entry
	}
	if s.err != nil {
		return nil, nil, nil
	}
	return older, last, pruned
}
