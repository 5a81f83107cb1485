package model

import (
	"errors"
	"fmt"
)

// Errors of config.Store. Compare them with errors.Is.
var (
	// ErrNotFound means that there was nothing to delete. Nothing was applied.
	ErrNotFound = errors.New("no such key")
	// ErrConflict means that a precondition failed. A ConflictError has the key's revision.
	// Nothing was applied.
	ErrConflict = errors.New("precondition failed")
	// ErrQuota means that the write would exceed the quota of its namespace or of the store.
	// The message says which. Nothing was applied. Deletes never get it.
	ErrQuota = errors.New("quota exceeded")
	// ErrIdempotencyFull means that the store can't keep another result for an idempotency
	// key. Nothing was applied. Retry after older results have expired.
	ErrIdempotencyFull = errors.New("too many idempotency keys in use")
	// ErrIdempotencyReused means that a different write used the idempotency key within its
	// window. Nothing was applied.
	ErrIdempotencyReused = errors.New("idempotency key belongs to another write")
	// ErrTooMany means that namespace settings, schemas or releases have reached their maximum
	// number. Nothing was applied.
	ErrTooMany = errors.New("too many schemas or namespaces with settings")
	// ErrFeatureLevel means that the write needs a higher feature level, or would lower the
	// store's. Nothing was applied.
	ErrFeatureLevel = errors.New("feature level")
	// ErrPruned means that history lacks the requested revision. A PrunedError has the oldest
	// readable one.
	ErrPruned = errors.New("revision is pruned")
	// ErrFutureRevision means that the store hasn't reached the requested revision.
	ErrFutureRevision = errors.New("revision not reached")
	// ErrSchemaRace means that each validation was outdated before the write was applied,
	// because schemas or values changed. Nothing was applied. Retry.
	ErrSchemaRace = errors.New("schemas or values changed during validation")
	// ErrAccessRace means that the access rules changed during each attempt of the write.
	// Nothing was applied. It is an ErrOverloaded.
	ErrAccessRace = fmt.Errorf("%w: the access rules kept changing during the write; retry", ErrOverloaded)
	// ErrAccessFull means that a namespace's access document doesn't fit. Nothing was applied.
	// It is an ErrQuota.
	ErrAccessFull = fmt.Errorf("%w: namespaces may have %d access documents with %d MiB of memory in all; "+
		"shorten or remove one, or use the store's document", ErrQuota, MaxAccessDocuments, MaxAccessBytes>>20)
	// ErrOverloaded means that a queue is full. Nothing was applied. Retry later.
	ErrOverloaded = errors.New("overloaded")
	// ErrParked means that this member is quarantined and serves nothing, because it can't apply the log or its
	// state differs from the majority's. Nothing was applied. Retry at another member.
	ErrParked = errors.New("parked")
	// ErrOutcomeUnknown means that a write got no result in time. It may have been applied, or
	// may be applied later. Store never sends it again.
	ErrOutcomeUnknown = errors.New("outcome unknown")

	// ErrMalformedCommand means that a command in the log can't be decoded. Every member skips
	// it. Store never proposes such a command.
	ErrMalformedCommand = errors.New("malformed command")
	// ErrUnknownCommand means that the log has a command that only a newer program knows. This
	// member must stop applying the log; see State.Fault.
	ErrUnknownCommand = errors.New("unknown command")
	// ErrBadSnapshot means that a snapshot is corrupt, truncated or in an unknown format. The
	// state is unchanged.
	ErrBadSnapshot = errors.New("bad snapshot")
)

// ConflictError describes a failed precondition. It is an ErrConflict.
type ConflictError struct {
	// Current is the key's modification revision, 0 when the key is absent.
	Current uint64
	// Revision is the store's revision at that moment.
	Revision uint64
}

func (e *ConflictError) Error() string {
	if e.Current == 0 {
		return fmt.Sprintf("%v: it does not exist at revision %d", ErrConflict, e.Revision)
	}
	return fmt.Sprintf("%[1]v: it was last written at revision %[3]d, and the store is at revision %[2]d",
		ErrConflict, e.Revision, e.Current)
}

// Is makes errors.Is(err, ErrConflict) hold.
func (e *ConflictError) Is(target error) bool { return target == ErrConflict }

// PrunedError says where history starts. It is an ErrPruned.
type PrunedError struct {
	// Revision is the requested revision, or 0 if unknown. Oldest is the oldest readable one.
	Revision, Oldest uint64
}

func (e *PrunedError) Error() string {
	if e.Revision == 0 {
		return fmt.Sprintf("%v: history starts at revision %d", ErrPruned, e.Oldest)
	}
	return fmt.Sprintf("%v: requested revision %d, but history starts at revision %d", ErrPruned, e.Revision, e.Oldest)
}

// Is makes errors.Is(err, ErrPruned) hold.
func (e *PrunedError) Is(target error) bool { return target == ErrPruned }

// FutureRevisionError is an ErrFutureRevision with both revisions.
func FutureRevisionError(asked, reached uint64) error {
	return fmt.Errorf("%w: requested revision %d, but this member is at revision %d", ErrFutureRevision, asked, reached)
}

var (
	// ErrNoRelease means that the namespace has no release of that name. Nothing was applied.
	ErrNoRelease = errors.New("no such release")
	// ErrReleaseExists means that the name is taken. Nothing was applied.
	ErrReleaseExists = errors.New("the release exists and never changes; choose another name")
)

// ErrReleaseInUse means that a channel serves the release. Nothing was applied.
var ErrReleaseInUse = errors.New("a channel serves the release; move or delete the channel first")
