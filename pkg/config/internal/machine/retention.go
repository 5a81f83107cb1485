package machine

import (
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// PurgeSteps replaces it during a purge, which somebody waits for.
const PurgeSteps = 4096

// prune drops what history may no longer hold. The work of one
// index is bounded: some steps, and more only until as many bytes are freed as
// the index itself added. So history never exceeds its limit by more than what
// one index can add, and no index pays for what others did.
func (m *Machine) prune() {
	h := &m.history
	most := mvcc.PruneSteps
	if h.Purge.Pending() {
		most = PurgeSteps
	}
	for steps, target := 0, h.Bytes-m.turn.added; steps < most || h.Bytes > target; {
		r, alone, ok := m.surplus()
		if !ok {
			break
		}
		if !alone || r.EndsGap() {
			h.Oldest = max(h.Oldest, r.Number)
		} else if r.Number > h.Floors.Get(r.Namespace()) {
			h.Floors.Raise(r.Namespace(), r.Number)
		}
		steps += max(1, r.Changes)
		m.drop(r)
	}
	h.ForgetFloors()
	if h.Purge.Pending() && h.Purge.Namespaces.Len() == 0 {
		m.endPurge()
	}
}

// surplus returns the revision to prune next, which is the first of its namespace. alone
// reports that only this namespace's floor rises.
func (m *Machine) surplus() (r mvcc.Revision, alone, ok bool) {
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

// drop forgets the first revision of a namespace, and with it what it replaced.
func (m *Machine) drop(first mvcc.Revision) {
	m.authors.ReleaseRevision(first)
	if first.Deletes {
		m.dropTombstones(first)
	}
	m.history.Remove(first)
}

// dropTombstones forgets those that a revision made.
func (m *Machine) dropTombstones(first mvcc.Revision) {
	sp := m.space(first.Namespace())
	m.touched[sp.Name] = struct{}{}
	for place := range first.Changes {
		key := first.Key(place)
		// It may have been written since, and deleted again.
		if tombstone, there := sp.Tombstones.Get(key); there && tombstone.ModRevision() == first.Number {
			m.unbury(sp, key)
		}
	}
	m.release(sp)
}

// purge raises the floor to the namespace's last revision rather than the store's. So a
// reader who has seen that revision is not disturbed.
func (m *Machine) purge(f *logcmd.Purge) model.Result {
	h := &m.history
	if share, ok := h.Shares.ByName.Get(f.Namespace); ok {
		h.Floors.Raise(f.Namespace, share.Last)
		h.Purge.Namespaces.Insert(f.Namespace)
	}
	m.mark()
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
