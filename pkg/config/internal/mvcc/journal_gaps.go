package mvcc

import "github.com/conclave-dev/conclave/pkg/config/internal/model"

// A forced recovery, or the restore of a backup (Reopen), makes the revision jump ahead, so that the store
// reuses no number that clients may have seen. The skipped numbers form a gap, and count as pruned.

// RevisionGap is the minimum number of revisions that a recovery skips. No lost member can have been that far
// ahead.
const RevisionGap = 1_000_000_000

// ReopenReason is the reason of the revision that Reopen makes.
const ReopenReason = "restored from a backup"

// EndsGap reports whether the revision records the restore of a backup, and so follows a gap of skipped numbers.
// Numbers that the journal lacks before any other revision were pruned from single namespaces.
func (r Revision) EndsGap() bool {
	return r.Changes == 0 && r.Number >= RevisionGap && r.Namespace() == "" && r.Reason() == ReopenReason
}

// CheckSkipped returns a PrunedError for a revision between oldest and newest that the restore
// of a backup skipped.
func (j *Journal) CheckSkipped(oldest, newest, revision uint64) error {
	// A gap has at least RevisionGap numbers, so a shorter history contains none.
	if newest-oldest < RevisionGap || revision <= oldest || revision >= newest {
		return nil
	}
	// Only the first revision at or after the number matters. If it ends a gap, the number is in that gap.
	for r := range j.From(revision) {
		if r.Number == revision || !r.EndsGap() {
			break
		}
		return &model.PrunedError{Revision: revision, Oldest: r.Number}
	}
	return nil
}

// CheckReadable returns an error for a revision that is below floor, above newest, or skipped.
// The store's history runs from oldest to newest.
func (j *Journal) CheckReadable(oldest, newest, floor, revision uint64) error {
	if revision < floor {
		return &model.PrunedError{Revision: revision, Oldest: floor}
	}
	if revision > newest {
		return model.FutureRevisionError(revision, newest)
	}
	return j.CheckSkipped(oldest, newest, revision)
}
