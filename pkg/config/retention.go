package config

// pruneSteps is how many changes each index prunes at most, if it added nothing: to the
// end of the revision that has the last of them.
const pruneSteps = 256

// prune drops what history may no longer hold, oldest first. The work of one
// index is bounded: some steps, and more only until as many bytes are freed as
// the index itself added. So history never exceeds its limit by more than what
// one index can add, and no index pays for what others did.
func (s *State) prune() {
	h := &s.history
	for steps, target := 0, h.bytes-s.turn.added; steps < pruneSteps || h.bytes > target; {
		first, ok := h.journal.first()
		if !ok {
			return
		}
		if first.number > h.oldest {
			if !s.overdue(first) {
				return
			}
			h.oldest = first.number
		}
		steps += max(1, first.changes)
		s.drop(first)
	}
}

// overdue tells whether the first revision of the journal is to be pruned.
func (s *State) overdue(first pastRevision) bool {
	h := &s.history
	return h.bytes > s.settings.HistoryBytes ||
		uint64(h.journal.length) > s.settings.HistoryRevisions && h.ageMillis-first.ageMillis > s.settings.HistoryAgeMillis
}

// drop forgets the first revision of the journal, and with it what it replaced.
func (s *State) drop(first pastRevision) {
	s.history.bytes -= first.bytes
	s.authors.releaseRevision(first)
	if first.deletes {
		s.dropTombstones(first)
	}
	s.history.journal.pop() // and with it what first refers to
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
