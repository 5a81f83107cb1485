package mvcc

import "github.com/conclave-dev/conclave/pkg/config/internal/model"

// RevisionGap is the minimum number of revisions that a recovery skips. No lost member can have been that far
// ahead.
const RevisionGap = 1_000_000_000

// ReopenReason is the reason of the revision that Reopen makes.
const ReopenReason = "restored from a backup"

// EndsGap reports whether Reopen made the revision. The numbers that the journal lacks
// before any other revision were pruned from single namespaces.
func (r Revision) EndsGap() bool {
	return r.Changes == 0 && r.Number >= RevisionGap && r.Namespace() == "" && r.Reason() == ReopenReason
}

// CheckSkipped returns a PrunedError for a revision between oldest and newest that the restore
// of a backup skipped.
func (j *Journal) CheckSkipped(oldest, newest, revision uint64) error {
	if newest-oldest < RevisionGap || revision <= oldest || revision >= newest {
		return nil
	}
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
