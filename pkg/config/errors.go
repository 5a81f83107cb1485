package config

import (
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// Errors of Store. Compare them with errors.Is.
var (
	// ErrInvalid means that the request can never succeed. An InvalidError names the wrong
	// part. Nothing was applied.
	ErrInvalid = input.ErrInvalid
	// ErrTooLarge means that a value or command exceeds its limit. Nothing was applied.
	ErrTooLarge = input.ErrTooLarge
	// ErrNotFound means that there was nothing to delete. Nothing was applied.
	ErrNotFound = model.ErrNotFound
	// ErrConflict means that a precondition failed. A ConflictError has the key's revision.
	// Nothing was applied.
	ErrConflict = model.ErrConflict
	// ErrQuota means that the write would exceed the quota of its namespace or of the store.
	// The message says which. Nothing was applied. Deletes never get it.
	ErrQuota = model.ErrQuota
	// ErrIdempotencyFull means that the store can't keep another result for an idempotency
	// key. Nothing was applied. Retry after older results have expired.
	ErrIdempotencyFull = model.ErrIdempotencyFull
	// ErrIdempotencyReused means that a different write used the idempotency key within its
	// window. Nothing was applied.
	ErrIdempotencyReused = model.ErrIdempotencyReused
	// ErrTooMany means that namespace settings, schemas or releases have reached their maximum
	// number. Nothing was applied.
	ErrTooMany = model.ErrTooMany
	// ErrFeatureLevel means that the write needs a higher feature level, or would lower the
	// store's. Nothing was applied.
	ErrFeatureLevel = model.ErrFeatureLevel
	// ErrPruned means that history lacks the requested revision. A PrunedError has the oldest
	// readable one.
	ErrPruned = model.ErrPruned
	// ErrFutureRevision means that the store hasn't reached the requested revision.
	ErrFutureRevision = model.ErrFutureRevision
	// ErrSchema means that a value violates a schema of its prefix. A SchemaError says where.
	// Nothing was applied.
	ErrSchema = document.ErrSchema
	// ErrSchemaRace means that each validation was outdated before the write was applied,
	// because schemas or values changed. Nothing was applied. Retry.
	ErrSchemaRace = model.ErrSchemaRace
	// ErrAccessRace means that the access rules changed during each attempt of the write.
	// Nothing was applied. It is an ErrOverloaded.
	ErrAccessRace = model.ErrAccessRace
	// ErrAccessFull means that a namespace's access document doesn't fit. Nothing was applied.
	// It is an ErrQuota.
	ErrAccessFull = model.ErrAccessFull
	// ErrRender means that the entries can't be rendered in the requested format. A
	// RenderError names the keys.
	ErrRender = document.ErrRender

	// ErrNoLeader means that the leader is unknown or unreachable. Nothing was applied. Retry
	// soon.
	ErrNoLeader = errors.New("no leader")
	// ErrOverloaded means that a queue is full. Nothing was applied. Retry later.
	ErrOverloaded = model.ErrOverloaded
	// ErrDiskFull means that the leader, or too many members, lack disk space for the write.
	// Nothing was applied. Deletes get it only if there is no space at all.
	ErrDiskFull = errors.New("disk full")
	// ErrMemberDiskFull means that this follower has no disk space for the write. It is an ErrDiskFull. Nothing was
	// applied. Retry at another member.
	ErrMemberDiskFull = fmt.Errorf("%w on this member", ErrDiskFull)
	// ErrMemoryFull means that the write doesn't fit the member's memory limit. Nothing was
	// applied. Reads and deletes still work.
	ErrMemoryFull = errors.New("memory full")
	// ErrStopping means that this member is shutting down. Nothing was applied. Retry at
	// another member.
	ErrStopping = errors.New("stopping")
	// ErrParked means that this member is quarantined and serves nothing, because it can't apply the log or its
	// state differs from the majority's. Nothing was applied. Retry at another member.
	ErrParked = model.ErrParked
	// ErrNotReady means that this member hasn't joined its cluster, or hasn't caught up since
	// it started. Its state may be older than what it served before. Retry soon, or at another
	// member.
	ErrNotReady = errors.New("not ready")
	// ErrOutcomeUnknown means that a write got no result in time. It may have been applied, or
	// may be applied later. Store never sends it again.
	ErrOutcomeUnknown = model.ErrOutcomeUnknown
	// ErrNotCaughtUp means that a read timed out waiting for fresh state.
	ErrNotCaughtUp = errors.New("not caught up")
	// ErrTooStale means that the local state may be older than a bounded read allows, and that
	// a read barrier failed. Retry soon, or with a larger bound.
	ErrTooStale = errors.New("too stale")
	// ErrTooManyWatches means that this member has reached its limit of open watches.
	ErrTooManyWatches = errors.New("too many watches")

	// ErrMalformedCommand means that a command in the log can't be decoded. Every member skips
	// it. Store never proposes such a command.
	ErrMalformedCommand = model.ErrMalformedCommand
	// ErrUnknownCommand means that the log has a command that only a newer program knows. This
	// member must stop applying the log; see State.Fault.
	ErrUnknownCommand = model.ErrUnknownCommand
	// ErrBadSnapshot means that a snapshot is corrupt, truncated or in an unknown format. The
	// state is unchanged.
	ErrBadSnapshot = model.ErrBadSnapshot
)

// InvalidError says which part of a request is wrong and why. It is an
// ErrInvalid. It quotes names, never values.
//
// What is the part, as in "key" or "cursor", and Reason says why.
type InvalidError = input.InvalidError

// ConflictError describes a failed precondition. It is an ErrConflict.
//
// Current is the key's modification revision, or 0 if it is absent. Revision is the store's revision.
type ConflictError = model.ConflictError

// PrunedError says where history starts. It is an ErrPruned.
//
// Revision is the requested revision, or 0 if unknown. Oldest is the oldest readable one.
type PrunedError = model.PrunedError
