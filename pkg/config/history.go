package config

import (
	"cmp"
	"iter"
	"strings"
)

// Change is what a revision did to one key.
type Change struct {
	Namespace string
	// Entry is the key's new entry, or a tombstone if it was deleted.
	Entry *Entry
}

// Revision is one committed change of the store. It never changes.
type Revision struct {
	Number uint64
	// TimeMillis is the leader's wall clock at the revision, in Unix milliseconds. It is
	// informational.
	TimeMillis uint64
	// Reason is the writer's optional comment.
	Reason string
	// Author is as in Entry.
	Author string

	namespace string
	changes   []Reference
}

// Changes yields one change for each changed key.
func (r *Revision) Changes() iter.Seq[Change] {
	return func(yield func(Change) bool) {
		for _, c := range r.changes {
			if !yield(Change{r.namespace, c.Entry()}) {
				return
			}
		}
	}
}

// revision returns a revision with those of its changes whose keys have a prefix.
func (v *View) revision(r pastRevision, prefix string) *Revision {
	told := &Revision{Number: r.number, TimeMillis: r.timeMillis, Reason: writersReason(r.reason()), namespace: r.namespace()}
	told.Author = authorName(v.journal.authors, r.author)
	sp := v.space(told.namespace)
	for place := range r.changes {
		if key := r.key(place); strings.HasPrefix(key, prefix) {
			told.changes = append(told.changes, Reference{key, sp.made(&v.journal, r, place), v.journal.authors})
		}
	}
	return told
}

const (
	// MaxRevisionChanges limits the keys that one revision changes.
	MaxRevisionChanges = 10_000
	// MaxRevisionBytes limits the size of their keys, values and overhead.
	MaxRevisionBytes = 8 << 20
	// MaxReasonBytes is the length of the longest reason of a revision.
	MaxReasonBytes = 1024
)

// What history is charged beside the entries that are no longer live, so that
// its limit in bytes bounds the memory that it takes.
const (
	revisionOverheadBytes = 192
	changeOverheadBytes   = 64
)

// chargeBytes is what a change adds to its revision's weight in the limit of history:
// that of what it replaced, and that of its own tombstone.
func (c *packedChange) chargeBytes() int64 {
	bytes := int64(changeOverheadBytes)
	if c.before != nil {
		bytes += c.before.chargeBytes(c.key)
	}
	if c.made != nil && c.made.deleted() {
		bytes += c.made.chargeBytes(c.key)
	}
	return bytes
}

// history is what the state remembers of before: the revisions after each namespace's
// floor, each with what it replaced. So a namespace can be read at its floor and later.
type history struct {
	// journal also holds revisions up to a floor that prune hasn't got to yet.
	journal journal
	// oldest is the floor of all namespaces, and floors holds those that are higher.
	oldest uint64
	floors floorTable
	bytes  int64
	shares shareTable
	purge  purgeProgress
	// ageMillis is the sum of ElapsedMillis of all indexes: a clock that only
	// grows, and that all members read alike.
	ageMillis uint64
}

// record adds the newest revision to the journal, with the weight of its changes.
func (s *State) record(r *packedRevision) {
	r.number, r.timeMillis, r.ageMillis = s.revision, s.turn.stamp.TimeMillis, s.history.ageMillis
	if len(r.changes) == 0 && s.settings.FeatureLevel >= FloorLevel {
		r.namespace = s.turn.namespace
	}
	r.reason = cmp.Or(r.reason, s.turn.reason)
	r.bytes += revisionOverheadBytes + int64(len(r.reason))
	r.author = s.authorID()
	s.authors.retain(r.author)
	s.history.push(r)
	s.turn.added += r.bytes
}

// push adds a revision to the journal and to its namespace's share.
func (h *history) push(r *packedRevision) {
	h.journal.push(r)
	h.bytes += r.bytes
	if previous := h.shares.add(r); previous != 0 {
		last, _ := h.journal.get(previous)
		last.following = r.number
	}
}

// remove undoes push for the first revision of a namespace. r is invalid afterwards.
func (h *history) remove(r pastRevision) {
	h.bytes -= r.bytes
	h.shares.remove(r)
	if r.following == 0 || r.following > h.floors.get(r.namespace()) {
		h.purge.pending.Delete(r.namespace())
	}
	h.journal.remove(r)
}

// bury keeps the tombstone of a key that is no longer live.
func (c *contents) bury(sp *space, key string, tombstone packedEntry) {
	if sp.deleted.Len() == 0 {
		c.history.bytes += namespaceOverheadBytes
	}
	sp.deleted.Set(key, tombstone)
}

// unbury forgets the tombstone of a key and returns it, nil if there is none.
func (c *contents) unbury(sp *space, key string) packedEntry {
	tombstone, there := sp.deleted.Delete(key)
	if there && sp.deleted.Len() == 0 {
		c.history.bytes -= namespaceOverheadBytes
	}
	return tombstone
}
