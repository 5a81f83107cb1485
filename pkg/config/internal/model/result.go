package model

import (
	"fmt"

	"github.com/conclave-dev/conclave/internal/contract/input"
)

// Outcome is a command's result code. The state's hash includes it, so a number never changes
// its meaning.
type Outcome uint8

const (
	// OutcomeNothing: there was no command at this index of the log.
	OutcomeNothing Outcome = 0
	// OutcomeApplied: the command took effect as Result.Revision.
	OutcomeApplied Outcome = 1
	// OutcomeConflict: the precondition didn't hold.
	OutcomeConflict Outcome = 2
	// OutcomeNotFound: there was nothing to delete.
	OutcomeNotFound Outcome = 3
	// OutcomeQuota: the change would have exceeded the quota of the store.
	OutcomeQuota Outcome = 4
	// OutcomeMalformed: the command can't be read, by any member.
	OutcomeMalformed Outcome = 5
	// OutcomeUnknownCommand: this program doesn't know the command, and the state stops
	// applying the log. See State.Fault.
	OutcomeUnknownCommand Outcome = 6
	// OutcomeForgotten: the command is a late copy of a proposal whose member has since
	// restarted or answered its caller. It changed nothing, and the first copy's result is
	// gone.
	OutcomeForgotten Outcome = 7
	// OutcomePruned: history no longer reaches the revision that was named.
	OutcomePruned Outcome = 8
	// OutcomeFutureRevision: the store hasn't reached the revision that was named.
	OutcomeFutureRevision Outcome = 9
	// OutcomeTooLarge: the change exceeds the limits of one revision.
	OutcomeTooLarge Outcome = 10
	// OutcomeNamespaceQuota: the change would have exceeded the quota of its
	// namespace.
	OutcomeNamespaceQuota Outcome = 11
	// OutcomeFeatureLevel: the command would have lowered the feature level.
	OutcomeFeatureLevel Outcome = 12
	// OutcomeTooMany: namespace settings, schemas, releases or channels are at their maximum number.
	OutcomeTooMany Outcome = 13
	// OutcomeIdempotencyFull: the idempotency records are at their limit, so the write wasn't
	// executed.
	OutcomeIdempotencyFull Outcome = 14
	// OutcomeIdempotencyReused: the idempotency key belongs to another write.
	OutcomeIdempotencyReused Outcome = 15
	// OutcomeSchemaRace: the schemas changed after the values were validated. For an attached
	// schema, the values under its prefix changed.
	OutcomeSchemaRace Outcome = 16
	// OutcomeAccessRace: the access rules changed after the write was decided.
	OutcomeAccessRace Outcome = 17
	// OutcomeAccessFull: the namespaces' access documents would exceed their limits.
	OutcomeAccessFull Outcome = 18
	// OutcomeNoRelease: the namespace has no such release.
	OutcomeNoRelease Outcome = 19
	// OutcomeReleaseExists: the name of the release is taken.
	OutcomeReleaseExists Outcome = 20
	// OutcomeReleaseInUse: a channel serves the release.
	OutcomeReleaseInUse Outcome = 21

	// LastOutcome is the highest valid outcome.
	LastOutcome = OutcomeReleaseInUse
)

// Result is the result of applying one command.
type Result struct {
	Outcome Outcome
	// Changes is how many keys the command changed.
	Changes uint32
	// Revision is the new revision if the command changed anything, and otherwise the store's
	// current one.
	Revision uint64
	// Current is the modification revision that the command found at its key, or 0 if the key
	// was absent. For a refused transaction, that key is the first failed condition's. For a
	// refused rollback, it is the first changed key. With OutcomePruned, Current is the oldest
	// readable revision. After a rollback to a release, it is the release's revision.
	Current uint64
	// CreateRevision and Version are the written entry's, after a put.
	CreateRevision uint64
	Version        uint64
	// Txn says what a transaction did, or which condition refused it. It is nil for other
	// commands and other failures.
	Txn *TxnResult
}

// Created reports whether an applied put created the key.
func (r Result) Created() bool { return r.Version == 1 }

// Err returns nil for a command that took effect, or for no command, and
// otherwise the error that a caller of Store gets.
func (r Result) Err() error {
	switch r.Outcome {
	case OutcomeNothing, OutcomeApplied:
		return nil
	case OutcomeConflict:
		return &ConflictError{Current: r.Current, Revision: r.Revision}
	case OutcomeNotFound:
		return ErrNotFound
	case OutcomeQuota:
		return fmt.Errorf("%w for the whole store", ErrQuota)
	case OutcomeNamespaceQuota:
		return fmt.Errorf("%w for the namespace", ErrQuota)
	case OutcomeFeatureLevel:
		return fmt.Errorf("%w: it can't be lowered; omit featureLevel", ErrFeatureLevel)
	case OutcomeTooMany:
		return ErrTooMany
	case OutcomeIdempotencyFull:
		return ErrIdempotencyFull
	case OutcomeIdempotencyReused:
		return ErrIdempotencyReused
	case OutcomeSchemaRace:
		return ErrSchemaRace
	case OutcomeAccessRace:
		return ErrAccessRace
	case OutcomeAccessFull:
		return ErrAccessFull
	case OutcomeNoRelease:
		return ErrNoRelease
	case OutcomeReleaseExists:
		return ErrReleaseExists
	case OutcomeReleaseInUse:
		return ErrReleaseInUse
	case OutcomeMalformed:
		return ErrMalformedCommand
	case OutcomeUnknownCommand:
		return fmt.Errorf("%w: %w", ErrParked, ErrUnknownCommand)
	case OutcomeForgotten:
		return ErrOutcomeUnknown
	case OutcomePruned:
		return &PrunedError{Oldest: r.Current}
	case OutcomeFutureRevision:
		return ErrFutureRevision
	case OutcomeTooLarge:
		return fmt.Errorf("%w: a revision changes at most %d keys and %d bytes, and a rollback scans at most %d changes; use a narrower prefix",
			input.ErrTooLarge, MaxRevisionChanges, MaxRevisionBytes, MaxChangeSteps)
	default:
		panic(fmt.Sprintf("config: outcome %d has no error", r.Outcome))
	}
}

// TxnResult is the result of a transaction. It is read-only.
type TxnResult struct {
	// Succeeded reports whether If held.
	Succeeded bool
	// Failed is the index of the first failed condition, if there is one.
	Failed int
	// Operations has a result for each executed operation.
	Operations []OperationResult
}

// OperationResult identifies the entry that an operation wrote or found. It is zero for an
// absent key, and after a delete.
type OperationResult struct {
	Revision       uint64
	CreateRevision uint64
	Version        uint64
}
