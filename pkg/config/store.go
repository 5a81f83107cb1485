package config

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/pkg/config/internal/barrier"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// DefaultMaxWatches is the default of StoreOptions.MaxWatches.
const DefaultMaxWatches = 20_000

// StoreOptions configures a Store. The zero value works.
type StoreOptions struct {
	// MaxWatches limits the open watches, including waiting reads; 0 means DefaultMaxWatches. The slots of
	// TakePlace have a separate limit of the same size.
	MaxWatches int
	// Ready returns an error while the local state may not be served yet. Each local read
	// calls it. Nil means always ready.
	Ready func() error
	// Parked returns an ErrParked while the member is quarantined, and may serve nothing. Each read calls it.
	// Nil means never parked.
	Parked func() error
	// BeforeFirstWrite is called before each write while the local state is at revision 0, or below feature.MinLevel.
	// It lets the owner finish setting up a new store, or raising an old one. Its error refuses the write.
	BeforeFirstWrite func(context.Context) error
	// Now is the monotonic clock for Standing.Staleness. Nil means time.Now.
	Now func() time.Time
	// Memory limits what the store takes of this member's memory.
	Memory MemoryOptions
}

// Validate returns an error that names the field that is out of range.
func (o StoreOptions) Validate() error {
	if o.MaxWatches < 0 {
		return fmt.Errorf("MaxWatches is %d and can't be negative", o.MaxWatches)
	}
	return nil
}

// Store reads and writes the configuration. It is safe for concurrent use.
type Store struct {
	state      *State
	replicator Replicator
	maxWatches int64
	ready      func() error
	parked     func() error
	now        func() time.Time
	// createdAt is the time at which NewStore ran.
	createdAt time.Time
	// lastBarrierNanos is the start of the newest successful read barrier, counted from createdAt. It is
	// negative before the first.
	lastBarrierNanos atomic.Int64
	// boundedReads is the barrier that bounded reads share.
	boundedReads barrier.Shared
	// linearReads batches the barriers of linear reads.
	linearReads barrier.Batcher
	// schemas caches recently used schemas in compiled form.
	schemas SchemaCache
	// searches and bulkWrites limit the calls that cost far more than their requests.
	searches, bulkWrites semaphore
	// slots holds the watch slots of waiting clients.
	slots slotTable
	// plainWatches counts the watches without a Place.
	plainWatches atomic.Int64

	// beforeFirstWrite is StoreOptions.BeforeFirstWrite.
	beforeFirstWrite func(context.Context) error
	// memory refuses the writes that don't fit StoreOptions.Memory.
	memory admission
}

// NewStore returns a store that reads state and writes through replicator,
// which must be the one that drives state.
func NewStore(state *State, replicator Replicator, o StoreOptions) (*Store, error) {
	if err := o.Validate(); err != nil {
		return nil, fmt.Errorf("store options: %w", err)
	}
	s := &Store{
		state:      state,
		replicator: replicator,
		maxWatches: int64(o.MaxWatches),
		ready:      o.Ready,
		parked:     o.Parked,
		now:        o.Now,
	}
	if s.maxWatches == 0 {
		s.maxWatches = DefaultMaxWatches
	}
	if s.now == nil {
		s.now = time.Now
	}
	s.beforeFirstWrite = o.BeforeFirstWrite
	s.memory.MemoryOptions = o.Memory
	s.schemas.maxBytes = int(o.Memory.MaxCachedSchemaBytes)
	s.linearReads.Barrier = s.barrier
	s.searches = make(semaphore, MaxSearches)
	s.bulkWrites = make(semaphore, MaxBulkWrites)
	s.createdAt = s.now()
	s.lastBarrierNanos.Store(int64(NeverFresh))
	return s, nil
}

// Run delivers changes to watches until ctx ends. Run it in one goroutine while the store
// is in use. It always returns nil.
func (s *Store) Run(ctx context.Context) error {
	s.state.hub.Run(ctx)
	return nil
}

// Deliver delivers the published changes to watches. A single-threaded owner calls it
// instead of Run.
func (s *Store) Deliver() { s.state.hub.Deliver() }

// Put writes a value. A nil error means that it is durable on a majority and
// that every later linear read, and every read of this member, sees it.
// Errors: ErrInvalid, ErrTooLarge, ErrConflict, ErrQuota, ErrSchema,
// ErrSchemaRace, ErrIdempotencyReused, ErrIdempotencyFull, ErrFeatureLevel,
// ErrNoLeader, ErrOverloaded, ErrDiskFull, ErrMemoryFull, ErrStopping, ErrParked,
// ErrOutcomeUnknown, ErrAccessRace, and the error of Authority.Allow.
func (s *Store) Put(ctx context.Context, p Put) (Result, error) {
	command, meta, err := p.command()
	if err != nil {
		return Result{}, err
	}
	result, err := s.submit(ctx, meta, command, addsData, s.validatorFor(ctx, p.Namespace, p.values()))
	if err != nil {
		return result, fmt.Errorf("put %s/%s: %w", p.Namespace, p.Key, err)
	}
	return result, nil
}

// Delete removes a key. Success means the same as for Put. Errors: ErrNotFound if the key
// is absent, and the errors of Put.
func (s *Store) Delete(ctx context.Context, d Delete) (Result, error) {
	command, meta, err := d.command()
	if err != nil {
		return Result{}, err
	}
	result, err := s.submit(ctx, meta, command, freesSpace, nil)
	if err != nil {
		return result, fmt.Errorf("delete %s/%s: %w", d.Namespace, d.Key, err)
	}
	return result, nil
}

// Txn executes a transaction. It also returns one entry for each executed operation: what
// a put wrote or a get found. The entry is nil for an absent key, after a delete, and if
// history has already lost it.
//
// Success means the same as for Put, in either branch. The puts of both branches are
// validated. Errors: ErrConflict if a condition fails and there is no Else, and the errors of
// Put.
func (s *Store) Txn(ctx context.Context, t Txn) (Result, []*Entry, error) {
	command, meta, err := t.command()
	if err != nil {
		return Result{}, nil, err
	}
	result, err := s.submit(ctx, meta, command, spaceEffect(t.freesSpace()), s.validatorFor(ctx, t.Namespace, t.values()))
	if err != nil {
		return result, nil, fmt.Errorf("transaction in %s: %w", t.Namespace, err)
	}
	return result, s.state.View().txnEntries(&t, result.Txn), nil
}

// txnEntries looks up the entry of each executed operation, because the result identifies the entries but
// lacks their values.
func (v *View) txnEntries(t *Txn, result *TxnResult) []*Entry {
	operations := t.Then
	if !result.Succeeded {
		operations = t.Else
	}
	entries := make([]*Entry, len(operations))
	for i, done := range result.Operations {
		key := operations[i].Key
		entry := v.Get(t.Namespace, key)
		if model.ModRevisionOf(entry) != done.Revision {
			// The key has changed since the transaction, so read it from history. A get may have found an entry
			// that is older than the floor, the oldest readable revision. That entry is then read at the floor.
			readAt := max(done.Revision, v.Floor(t.Namespace))
			entry = v.namespace(t.Namespace).At(&v.journal, key, readAt)
		}
		if model.ModRevisionOf(entry) == done.Revision {
			entries[i] = entry
		}
	}
	return entries
}

// Rollback restores keys to an earlier revision or a release. It validates the restored
// values against the current schemas. Success means the same as for Put. Errors: ErrPruned
// if history lacks the revision, ErrTooLarge if too much would change or has changed since
// r.From, and the errors of Put.
func (s *Store) Rollback(ctx context.Context, r Rollback) (Result, error) {
	if r.ToRelease != "" {
		return s.rollbackToRelease(ctx, r)
	}
	command, meta, err := r.command()
	if err != nil {
		return Result{}, err
	}
	result, err := s.submit(ctx, meta, command, addsData, func(v *View) (uint64, error) {
		// The restore of a backup skips revision numbers. Apply doesn't check for those, so refuse them here.
		if err := cmp.Or(v.checkSkipped(r.To), v.checkSkipped(r.From)); err != nil {
			return 0, err
		}
		return s.validate(ctx, v, r.Namespace, r.values(v))
	})
	// A PrunedError from Apply lacks the requested revision, so fill it in.
	if pruned, ok := errors.AsType[*PrunedError](err); ok {
		err = &PrunedError{Revision: cmp.Or(pruned.Revision, r.To), Oldest: pruned.Oldest}
	}
	if errors.Is(err, ErrConflict) {
		err = fmt.Errorf("a key has changed since revision %d: %w", r.From, err)
	}
	if err != nil {
		return result, fmt.Errorf("rollback of %s/%s to %d: %w", r.Namespace, r.Prefix, r.To, err)
	}
	return result, nil
}

// checkServing returns an ErrParked if the view has a fatal error, or the member is parked.
func (s *Store) checkServing(view *View) error {
	if view.fault != nil {
		return fmt.Errorf("%w: %w", ErrParked, view.fault)
	}
	if s.parked != nil {
		return s.parked()
	}
	return nil
}

// Revision returns the revision of the local state.
func (s *Store) Revision() uint64 { return s.state.View().Revision }

// LeaderKnown reports whether this member knows a leader.
func (s *Store) LeaderKnown() bool {
	_, known := s.replicator.Leader()
	return known
}
