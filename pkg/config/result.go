package config

import "github.com/conclave-dev/conclave/pkg/config/internal/model"

// Outcome is a command's result code. The state's hash includes it, so a number never changes
// its meaning.
type Outcome = model.Outcome

const (
	// OutcomeNothing: there was no command at this index of the log.
	OutcomeNothing = model.OutcomeNothing // 0
	// OutcomeApplied: the command took effect as Result.Revision.
	OutcomeApplied = model.OutcomeApplied // 1
	// OutcomeConflict: the precondition didn't hold.
	OutcomeConflict = model.OutcomeConflict // 2
	// OutcomeNotFound: there was nothing to delete.
	OutcomeNotFound = model.OutcomeNotFound // 3
	// OutcomeQuota: the change would have exceeded the quota of the store.
	OutcomeQuota = model.OutcomeQuota // 4
	// OutcomeMalformed: the command can't be read, by any member.
	OutcomeMalformed = model.OutcomeMalformed // 5
	// OutcomeUnknownCommand: this program doesn't know the command, and the state stops
	// applying the log. See State.Fault.
	OutcomeUnknownCommand = model.OutcomeUnknownCommand // 6
	// OutcomeForgotten: the command is a late copy of a proposal whose member has since
	// restarted or answered its caller. It changed nothing, and the first copy's result is
	// gone.
	OutcomeForgotten = model.OutcomeForgotten // 7
	// OutcomePruned: history no longer reaches the revision that was named.
	OutcomePruned = model.OutcomePruned // 8
	// OutcomeFutureRevision: the store hasn't reached the revision that was named.
	OutcomeFutureRevision = model.OutcomeFutureRevision // 9
	// OutcomeTooLarge: the change exceeds the limits of one revision.
	OutcomeTooLarge = model.OutcomeTooLarge // 10
	// OutcomeNamespaceQuota: the change would have exceeded the quota of its
	// namespace.
	OutcomeNamespaceQuota = model.OutcomeNamespaceQuota // 11
	// OutcomeFeatureLevel: the command would have lowered the feature level.
	OutcomeFeatureLevel = model.OutcomeFeatureLevel // 12
	// OutcomeTooMany: namespace settings, schemas, releases or channels are at their maximum number.
	OutcomeTooMany = model.OutcomeTooMany // 13
	// OutcomeIdempotencyFull: the idempotency records are at their limit, so the write wasn't
	// executed.
	OutcomeIdempotencyFull = model.OutcomeIdempotencyFull // 14
	// OutcomeIdempotencyReused: the idempotency key belongs to another write.
	OutcomeIdempotencyReused = model.OutcomeIdempotencyReused // 15
	// OutcomeSchemaRace: the schemas changed after the values were validated. For an attached
	// schema, the values under its prefix changed.
	OutcomeSchemaRace = model.OutcomeSchemaRace // 16
	// OutcomeAccessRace: the access rules changed after the write was decided.
	OutcomeAccessRace = model.OutcomeAccessRace // 17
	// OutcomeAccessFull: the namespaces' access documents would exceed their limits.
	OutcomeAccessFull = model.OutcomeAccessFull // 18
	// OutcomeNoRelease: the namespace has no such release.
	OutcomeNoRelease = model.OutcomeNoRelease // 19
	// OutcomeReleaseExists: the name of the release is taken.
	OutcomeReleaseExists = model.OutcomeReleaseExists // 20
	// OutcomeReleaseInUse: a channel serves the release.
	OutcomeReleaseInUse = model.OutcomeReleaseInUse // 21
)

// Result is the result of applying one command.
//
// Outcome says what happened, and the method Err turns it into an error. Revision is the store's
// afterwards, and Changes counts the changed keys. Current is the revision that a precondition was
// compared with. CreateRevision and Version describe a put's entry; see the method Created. Txn
// is set for a transaction.
type Result = model.Result
