package machine

import (
	"cmp"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config/internal/channel"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// In this file, to commit means to turn writes into a new revision of the store. Raft has already committed
// their log entry. m.current describes that entry.

// nextEntry returns the entry that a put creates at the next revision. old is the live entry, or nil if the key
// is absent.
func (m *Machine) nextEntry(old *model.Entry, key string, value []byte, mediaType string) *model.Entry {
	next := &model.Entry{
		Key: key, Value: value, MediaType: mediaType,
		CreateRevision: m.revision + 1, ModRevision: m.revision + 1, Version: 1,
		TimeMillis: m.current.stamp.TimeMillis,
	}
	if old != nil {
		next.Key = old.Key
		next.CreateRevision = old.CreateRevision
		next.Version = old.Version + 1
	}
	return next
}

// tombstone returns the entry that deletes a key with the next revision.
func (m *Machine) tombstone(old *model.Entry) *model.Entry {
	return &model.Entry{Key: old.Key, ModRevision: m.revision + 1, TimeMillis: m.current.stamp.TimeMillis}
}

// tryCommit commits writes to distinct keys of a namespace. It rejects them if the schemas have changed since
// validation, or if they exceed a quota. Without writes, it creates no revision.
func (m *Machine) tryCommit(namespace, reason string, writes ...mvcc.Write) model.Outcome {
	if len(writes) == 0 {
		return model.OutcomeApplied
	}
	ns := m.namespace(namespace)
	if !m.isValidationCurrent(ns, writes) {
		return model.OutcomeSchemaRace
	}
	growth := ns.Growth(writes...)
	if outcome := mvcc.CheckQuota(&m.settings, ns, m.bytes, growth); outcome != model.OutcomeApplied {
		return outcome
	}
	m.commit(namespace, reason, growth, writes...)
	return model.OutcomeApplied
}

// commit applies writes to distinct keys of a namespace as one revision. Every change of a key goes through
// commit, which can't fail. growth is the number of live bytes that the writes add.
func (m *Machine) commit(namespace, reason string, growth int64, writes ...mvcc.Write) {
	m.revision++
	ns := m.mutableNamespace(namespace)
	m.bytes += growth
	ns.Bytes += growth
	// The namespace's new number of keys is added back after the loop.
	m.keys -= ns.Entries.Len()
	revision := &mvcc.PackedRevision{
		Namespace: ns.Name, Reason: reason, Changes: make([]mvcc.PackedChange, len(writes)),
	}
	author := m.authorID()
	for i, w := range writes {
		c := &revision.Changes[i]
		c.Key = w.Next.Key
		c.After = mvcc.Pack(w.Next, i, author)
		if w.Next.Deleted() {
			c.Before, _ = ns.Entries.Delete(c.Key)
			m.addTombstone(ns, c.Key, c.After)
			revision.Deletes = true
		} else {
			c.Before, _ = ns.Entries.Set(c.Key, c.After)
			// If the key had been deleted, the put replaces its tombstone.
			if c.Before == nil {
				c.Before = m.removeTombstone(ns, c.Key)
			}
		}
		m.authors.RetainChange(c)
		m.changes.Add(ns.Name, c.Key)
		revision.Bytes += c.QuotaBytes()
		// To save memory, history may keep a large replaced value as a delta: edits of an earlier version.
		// Limits must not depend on that form, so the change was charged at its full size above.
		version := m.history.Compact(ns.Name, c.Before)
		c.Before = version.Head
		c.Delta = version.Delta
	}
	m.keys += ns.Entries.Len()
	m.recordRevision(revision)
}

// mutableNamespace returns a namespace, creating it if needed, and marks it for the next Freeze.
func (m *Machine) mutableNamespace(namespace string) *mvcc.Namespace {
	ns := m.namespace(namespace)
	if ns == nil {
		ns = mvcc.NewNamespace(namespace)
		m.namespaces.Set(ns.Name, ns)
	}
	m.dirty[ns.Name] = struct{}{}
	return ns
}

// deleteIfEmpty removes a namespace that holds nothing any more.
func (m *Machine) deleteIfEmpty(ns *mvcc.Namespace) {
	if ns.Empty() {
		m.namespaces.Delete(ns.Name)
	}
}

// recordRevision completes r from the current command, and appends it to history. r.Bytes must already count r's
// changes.
func (m *Machine) recordRevision(r *mvcc.PackedRevision) {
	r.Number = m.revision
	r.TimeMillis = m.current.stamp.TimeMillis
	r.AgeMillis = m.history.AgeMillis
	// From FloorLevel on, a revision without keys belongs to its command's namespace, and is pruned with it.
	if len(r.Changes) == 0 && m.settings.FeatureLevel >= feature.FloorLevel {
		r.Namespace = m.current.namespace
	}
	r.Reason = cmp.Or(r.Reason, m.current.reason)
	r.Bytes += model.RevisionOverheadBytes + int64(len(r.Reason))
	r.Author = m.authorID()
	m.authors.Retain(r.Author)
	m.history.Push(r)
	m.current.added += r.Bytes
}

// addTombstone stores the tombstone of a deleted key. Tombstones keep a namespace in memory even without live
// keys, when the quota no longer counts it. So history is charged a namespace's overhead while it has any.
func (c *contents) addTombstone(ns *mvcc.Namespace, key string, tombstone mvcc.PackedEntry) {
	if ns.Tombstones.Len() == 0 {
		c.history.Bytes += model.NamespaceOverheadBytes
	}
	ns.Tombstones.Set(key, tombstone)
}

// removeTombstone removes and returns a key's tombstone, or nil if there is none.
func (c *contents) removeTombstone(ns *mvcc.Namespace, key string) mvcc.PackedEntry {
	tombstone, found := ns.Tombstones.Delete(key)
	if found && ns.Tombstones.Len() == 0 {
		c.history.Bytes -= model.NamespaceOverheadBytes
	}
	return tombstone
}

// authorID returns the ID of the current command's author, and assigns one to a new name. An anonymous author
// has ID 0. IDs are reference-counted, so the caller must call Retain.
func (m *Machine) authorID() uint64 {
	id := m.authors.Ids[m.current.Author]
	if id == 0 && m.current.Author != "" {
		last, _, _ := m.authors.Names.Max()
		id = last + 1
		m.authors.Add(id, m.current.Author)
	}
	return id
}

// commitEmptyRevision creates a revision that changes no key, and wakes all watchers. The journal records it too, so
// that no revision number is missing.
func (m *Machine) commitEmptyRevision() {
	m.revision++
	m.changes.Overflow()
	m.recordRevision(&mvcc.PackedRevision{})
}

// commitEmptyRevisionIn is commitEmptyRevision for a change that can affect only the readers of one namespace. It
// wakes the watchers of that namespace's keys and channels, and those that wait for any revision. Waking all watchers
// would make every team's readers pay for each release of another team.
func (m *Machine) commitEmptyRevisionIn(namespace string) {
	m.revision++
	m.changes.AddNamespace(namespace)
	m.changes.AddNamespace(channel.WatchNamespace(namespace))
	m.recordRevision(&mvcc.PackedRevision{})
}
