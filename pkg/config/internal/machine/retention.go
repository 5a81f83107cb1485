package machine

import (
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// PurgeSteps replaces mvcc.PruneSteps during a purge. It is larger, because a user is waiting.
const PurgeSteps = 4096

// prune removes revisions that are purged or exceed the retention limits. The work for one log index is bounded:
// a fixed number of steps, and more only until it has freed as many bytes as the index added. So history never
// exceeds its limit by more than one index can add, and no index has to clear a whole backlog.
func (m *Machine) prune() {
	h := &m.history
	stepLimit := mvcc.PruneSteps
	if h.Purge.Pending() {
		stepLimit = PurgeSteps
	}
	for steps, target := 0, h.Bytes-m.current.added; steps < stepLimit || h.Bytes > target; {
		r, namespaceOnly, ok := m.nextToPrune()
		if !ok {
			break
		}
		if !namespaceOnly || r.EndsGap() {
			h.Oldest = max(h.Oldest, r.Number)
		} else if r.Number > h.Floors.Get(r.Namespace()) {
			h.Floors.Raise(r.Namespace(), r.Number)
		}
		steps += max(1, r.Changes)
		m.dropRevision(r)
	}
	h.ForgetFloors()
	if h.Purge.Pending() && h.Purge.Namespaces.Len() == 0 {
		m.endPurge()
	}
}

// nextToPrune returns the revision to prune next, which is the oldest of its namespace. namespaceOnly reports
// that only this namespace's floor (its oldest readable revision) rises.
func (m *Machine) nextToPrune() (r mvcc.Revision, namespaceOnly, ok bool) {
	h, set := &m.history, &m.settings
	first, ok := h.Journal.First()
	if !ok {
		return first, false, false
	}
	full := h.Bytes > set.HistoryBytes
	aged := uint64(h.Journal.Length) > set.HistoryRevisions && h.AgeMillis-first.AgeMillis > set.HistoryAgeMillis
	var share mvcc.HistoryShare
	switch namespace, purging := h.Purge.Namespaces.Min(); {
	case purging:
		share, _ = h.Shares.ByName.Get(namespace)
	case first.Number <= h.Oldest, aged, full && set.FeatureLevel < model.FloorLevel:
		return first, false, true
	case full:
		share, _ = h.Shares.BySize.Max()
	default:
		return first, false, false
	}
	r, ok = h.Journal.Get(share.First)
	return r, true, ok
}

// dropRevision removes the oldest revision of a namespace, and the entries that it replaced.
func (m *Machine) dropRevision(first mvcc.Revision) {
	m.authors.ReleaseRevision(first)
	if first.Deletes {
		m.dropTombstones(first)
	}
	m.history.Remove(first)
}

// dropTombstones removes the tombstones that a revision created.
func (m *Machine) dropTombstones(first mvcc.Revision) {
	ns := m.namespace(first.Namespace())
	m.dirty[ns.Name] = struct{}{}
	for changeIndex := range first.Changes {
		key := first.Key(changeIndex)
		// The key may have been recreated and deleted again by later revisions.
		if tombstone, found := ns.Tombstones.Get(key); found && tombstone.ModRevision() == first.Number {
			m.removeTombstone(ns, key)
		}
	}
	m.deleteIfEmpty(ns)
}

// applyPurge raises the floor to the namespace's last revision rather than the store's. So a
// reader who has seen that revision is not disturbed.
func (m *Machine) applyPurge(f *logcmd.Purge) model.Result {
	h := &m.history
	if share, ok := h.Shares.ByName.Get(f.Namespace); ok {
		h.Floors.Raise(f.Namespace, share.Last)
		h.Purge.Namespaces.Insert(f.Namespace)
	}
	m.commitEmptyRevision()
	h.Purge.Purged = mvcc.Purged{Revision: m.revision}
	return model.Result{Outcome: model.OutcomeApplied, Revision: m.revision, Current: h.Floor(f.Namespace)}
}

// endPurge records that the state lacks all purged history. Snapshots hold the scrub's cursor,
// which may name a purged key. Without it, the scrub repeats its namespace, revision or release.
func (m *Machine) endPurge() {
	m.history.Purge.Index = m.index
	if m.settings.FeatureLevel >= model.ScrubResetLevel {
		m.scrub.key = ""
	}
}
