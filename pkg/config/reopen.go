package config

// View returns the state that the snapshot holds.
func (s *Snapshot) View() *View { return s.view }

// Reopen turns a state that was loaded from a backup into the start of a new
// cluster. Like Recover, it moves the revision far ahead of any that the old
// cluster issued. Unlike Recover, it keeps the history. The skipped revisions
// count as pruned, and a follower that reaches them must read the state again.
//
// Reopen is no command. Call it before the new cluster's first snapshot.
func (s *State) Reopen(timeMicros uint64) error {
	if err := (&recoverFields{TimeMicros: timeMicros}).check(); err != nil {
		return err
	}
	next := max(s.revision+recoverRevisions, timeMicros)
	if next > maxRevision {
		return invalid("revision", "%d leaves no room for a new cluster's revisions", s.revision)
	}
	s.revision = next
	s.index++
	s.turn = turn{stamp: Stamp{TimeMillis: timeMicros / 1000}}
	s.record(&packedRevision{reason: "restored from a backup"})
	clear(s.sessions)
	s.changes.setMany()
	s.publish()
	return nil
}

// checkSkipped returns a PrunedError for a revision that Reopen skipped. The old
// cluster may have issued it for a write that the backup lacks.
func (v *View) checkSkipped(revision uint64) error {
	if v.Revision-v.oldest < recoverRevisions || revision <= v.oldest || revision >= v.Revision {
		return nil
	}
	for r := range v.journal.from(revision) {
		if r.number == revision {
			break
		}
		return &PrunedError{Revision: revision, Oldest: r.number}
	}
	return nil
}
