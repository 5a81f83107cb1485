package machine

import (
	"cmp"

	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// successor returns the entry that a put makes of a key with the next revision;
// old is the live one, nil when the key is absent.
func (m *Machine) successor(old *model.Entry, key string, value []byte, mediaType string) *model.Entry {
	next := &model.Entry{
		Key: key, Value: value, MediaType: mediaType,
		CreateRevision: m.revision + 1, ModRevision: m.revision + 1, Version: 1,
		TimeMillis: m.turn.stamp.TimeMillis,
	}
	if old != nil {
		next.Key, next.CreateRevision, next.Version = old.Key, old.CreateRevision, old.Version+1
	}
	return next
}

// tombstone returns the entry that deletes a key with the next revision.
func (m *Machine) tombstone(old *model.Entry) *model.Entry {
	return &model.Entry{Key: old.Key, ModRevision: m.revision + 1, TimeMillis: m.turn.stamp.TimeMillis}
}

// offer commits writes of different keys of a namespace, unless their values
// were validated by other schemas or the quotas don't allow what they add. No
// writes make no revision.
func (m *Machine) offer(namespace, reason string, writes ...mvcc.Write) model.Outcome {
	if len(writes) == 0 {
		return model.OutcomeApplied
	}
	sp := m.space(namespace)
	if !m.validated(sp, writes) {
		return model.OutcomeSchemaRace
	}
	growth := sp.Growth(writes...)
	if refusal := mvcc.CheckQuota(&m.settings, sp, m.bytes, growth); refusal != model.OutcomeApplied {
		return refusal
	}
	m.commit(namespace, reason, growth, writes...)
	return model.OutcomeApplied
}

// commit carries out writes of different keys of a namespace as one revision.
// Whatever changes keys comes through here, and nothing is refused any more:
// growth is what the writes were found to add.
func (m *Machine) commit(namespace, reason string, growth int64, writes ...mvcc.Write) {
	m.revision++
	sp := m.open(namespace)
	m.bytes += growth
	sp.Bytes += growth
	m.keys -= sp.Entries.Len()
	revision := &mvcc.PackedRevision{
		Namespace: sp.Name, Reason: reason, Changes: make([]mvcc.PackedChange, len(writes)),
	}
	author := m.authorID()
	for i, w := range writes {
		c := &revision.Changes[i]
		c.Key, c.After = w.Next.Key, mvcc.Pack(w.Next, i, author)
		if w.Next.Deleted() {
			c.Before, _ = sp.Entries.Delete(c.Key)
			m.bury(sp, c.Key, c.After)
			revision.Deletes = true
		} else {
			c.Before, _ = sp.Entries.Set(c.Key, c.After)
			if c.Before == nil {
				c.Before = m.unbury(sp, c.Key)
			}
		}
		m.authors.RetainChange(c)
		m.changes.Add(sp.Name, c.Key)
		revision.Bytes += c.QuotaBytes()
		kept := m.history.Compact(sp.Name, c.Before)
		c.Before, c.Delta = kept.Head, kept.Delta
	}
	m.keys += sp.Entries.Len()
	m.record(revision)
}

// open returns the content of a namespace, made if it has none, to be changed.
func (m *Machine) open(namespace string) *mvcc.Namespace {
	sp := m.space(namespace)
	if sp == nil {
		sp = mvcc.NewNamespace(namespace)
		m.spaces.Set(sp.Name, sp)
	}
	m.touched[sp.Name] = struct{}{}
	return sp
}

// release forgets a namespace that holds nothing any more.
func (m *Machine) release(sp *mvcc.Namespace) {
	if sp.Empty() {
		m.spaces.Delete(sp.Name)
	}
}

// record adds the newest revision to the journal, with the weight of its changes.
func (m *Machine) record(r *mvcc.PackedRevision) {
	r.Number, r.TimeMillis, r.AgeMillis = m.revision, m.turn.stamp.TimeMillis, m.history.AgeMillis
	if len(r.Changes) == 0 && m.settings.FeatureLevel >= model.FloorLevel {
		r.Namespace = m.turn.namespace
	}
	r.Reason = cmp.Or(r.Reason, m.turn.reason)
	r.Bytes += model.RevisionOverheadBytes + int64(len(r.Reason))
	r.Author = m.authorID()
	m.authors.Retain(r.Author)
	m.history.Push(r)
	m.turn.added += r.Bytes
}

// bury keeps the tombstone of a key that is no longer live.
func (c *contents) bury(sp *mvcc.Namespace, key string, tombstone mvcc.PackedEntry) {
	if sp.Tombstones.Len() == 0 {
		c.history.Bytes += model.NamespaceOverheadBytes
	}
	sp.Tombstones.Set(key, tombstone)
}

// unbury forgets the tombstone of a key and returns it, nil if there is none.
func (c *contents) unbury(sp *mvcc.Namespace, key string) mvcc.PackedEntry {
	tombstone, there := sp.Tombstones.Delete(key)
	if there && sp.Tombstones.Len() == 0 {
		c.history.Bytes -= model.NamespaceOverheadBytes
	}
	return tombstone
}

// authorID returns the ID of the current command's author. The caller must retain it.
func (m *Machine) authorID() uint64 {
	id := m.authors.Ids[m.turn.Author]
	if id == 0 && m.turn.Author != "" {
		last, _, _ := m.authors.Names.Max()
		id = last + 1
		m.authors.Add(id, m.turn.Author)
	}
	return id
}

// mark makes a revision that changes no key. It has its place in the journal, so
// that no number is missing there.
func (m *Machine) mark() {
	m.revision++
	m.changes.Overflow() // Whoever waits for the revision is to look.
	m.record(&mvcc.PackedRevision{})
}
