package config

const (
	// pruneSteps is how many changes each index prunes at most, if it added nothing: to the
	// end of the revision that has the last of them.
	pruneSteps = 256
	// purgeSteps replaces it during a purge, which somebody waits for.
	purgeSteps = 4096
)

// prune drops what history may no longer hold. The work of one
// index is bounded: some steps, and more only until as many bytes are freed as
// the index itself added. So history never exceeds its limit by more than what
// one index can add, and no index pays for what others did.
func (s *State) prune() {
	h := &s.history
	most := pruneSteps
	if h.purge.Pending() {
		most = purgeSteps
	}
	for steps, target := 0, h.bytes-s.turn.added; steps < most || h.bytes > target; {
		r, alone, ok := s.surplus()
		if !ok {
			break
		}
		if !alone || r.endsSkip() {
			h.oldest = max(h.oldest, r.number)
		} else if r.number > h.floors.get(r.namespace()) {
			h.floors.raise(r.namespace(), r.number)
		}
		steps += max(1, r.changes)
		s.drop(r)
	}
	h.forgetFloors()
	if h.purge.Pending() && h.purge.pending.Len() == 0 {
		s.endPurge()
	}
}

// surplus returns the revision to prune next, which is the first of its namespace. alone
// reports that only this namespace's floor rises.
func (s *State) surplus() (r pastRevision, alone, ok bool) {
	h, set := &s.history, &s.settings
	first, ok := h.journal.first()
	if !ok {
		return first, false, false
	}
	full := h.bytes > set.HistoryBytes
	aged := uint64(h.journal.length) > set.HistoryRevisions && h.ageMillis-first.ageMillis > set.HistoryAgeMillis
	var share historyShare
	switch namespace, purging := h.purge.pending.Min(); {
	case purging:
		share, _ = h.shares.byName.Get(namespace)
	case first.number <= h.oldest, aged, full && set.FeatureLevel < FloorLevel:
		return first, false, true
	case full:
		share, _ = h.shares.bySize.Max()
	default:
		return first, false, false
	}
	r, ok = h.journal.get(share.first)
	return r, true, ok
}

// drop forgets the first revision of a namespace, and with it what it replaced.
func (s *State) drop(first pastRevision) {
	s.authors.releaseRevision(first)
	if first.deletes {
		s.dropTombstones(first)
	}
	s.history.remove(first)
}

// dropTombstones forgets those that a revision made.
func (s *State) dropTombstones(first pastRevision) {
	sp := s.space(first.namespace())
	s.touched[sp.name] = struct{}{}
	for place := range first.changes {
		key := first.key(place)
		// It may have been written since, and deleted again.
		if tombstone, there := sp.deleted.Get(key); there && tombstone.modRevision() == first.number {
			s.unbury(sp, key)
		}
	}
	s.release(sp)
}
