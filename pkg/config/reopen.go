package config

import (
	"errors"
	"fmt"
)

// reopenReason is the reason of the revision that Reopen makes.
const reopenReason = "restored from a backup"

// endsSkip reports whether Reopen made the revision. The numbers that the journal lacks
// before any other revision were pruned from single namespaces.
func (r pastRevision) endsSkip() bool {
	return r.changes == 0 && r.number >= recoverRevisions && r.namespace() == "" && r.reason() == reopenReason
}

// View returns the state that the snapshot holds.
func (s *Snapshot) View() *View { return s.view }

// Reopen turns a state that was loaded from a backup into the start of a new
// cluster. Like Recover, it moves the revision far ahead of any that the old
// cluster issued. Unlike Recover, it keeps the history. The skipped revisions
// count as pruned, and a follower that reaches them must read the state again.
//
// The new revision grows by one for each microsecond of timeMicros. No cluster writes
// that fast, so two restores of one backup issue different revisions.
//
// Reopen is no command. Call it before the new cluster's first snapshot.
func (s *State) Reopen(timeMicros uint64) error {
	if err := (&recoverFields{TimeMicros: timeMicros}).check(); err != nil {
		return err
	}
	next := max(s.revision+recoverRevisions+s.idleMicros(timeMicros), timeMicros)
	if next > maxRevision {
		return invalid("revision", "%d leaves no room for a new cluster's revisions", s.revision)
	}
	s.revision = next
	s.index++
	s.turn = turn{stamp: Stamp{TimeMillis: timeMicros / 1000}}
	s.record(&packedRevision{reason: reopenReason})
	clear(s.sessions)
	s.changes.setMany()
	s.publish()
	return nil
}

// idleMicros returns the time since the last revision. If that is unknown, it returns
// another number that grows with the clock.
func (s *State) idleMicros(nowMicros uint64) uint64 {
	if last, ok := s.history.journal.get(s.revision); ok && last.timeMillis != 0 && last.timeMillis <= nowMicros/1000 {
		return nowMicros - last.timeMillis*1000
	}
	return nowMicros % recoverRevisions
}

// checkSkipped returns a PrunedError for a revision that Reopen skipped. The old
// cluster may have issued it for a write that the backup lacks.
func (v *View) checkSkipped(revision uint64) error {
	if v.Revision-v.oldest < recoverRevisions || revision <= v.oldest || revision >= v.Revision {
		return nil
	}
	for r := range v.journal.from(revision) {
		if r.number == revision || !r.endsSkip() {
			break
		}
		return &PrunedError{Revision: revision, Oldest: r.number}
	}
	return nil
}

// ErrSessionLost accompanies the PrunedError of a session's minimum revision.
var ErrSessionLost = errors.New("the store was restored or recovered")

// checkSession returns a PrunedError if a restore or recovery may have lost the
// revision that a session has seen. That is a skipped revision, or one so far before
// history that such a jump lies between them.
func (v *View) checkSession(seen uint64) error {
	err := v.checkSkipped(seen)
	if seen != 0 && seen+recoverRevisions/2 <= v.oldest {
		err = &PrunedError{Revision: seen, Oldest: v.oldest}
	}
	if err != nil {
		return fmt.Errorf("%w and may have lost revision %d; start a new session without a minimum revision: %w", ErrSessionLost, seen, err)
	}
	return nil
}
