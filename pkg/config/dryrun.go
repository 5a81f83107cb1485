package config

import (
	"context"
	"fmt"
)

// TryPut is a dry run of Put. It checks the request, schemas, precondition and quotas
// against a linear read, and changes nothing. The result's Revision is the store's.
//
// The real write may still fail: another write may come first, the leader may be lost, or
// the disks may be full. TryPut returns ErrNotCaughtUp and the errors of Put, except
// ErrOutcomeUnknown and ErrDiskFull.
func (s *Store) TryPut(ctx context.Context, p Put) (Result, error) {
	fields, err := p.fields()
	if err != nil {
		return Result{}, err
	}
	view, _, err := s.allowedView(ctx)
	if err != nil {
		return Result{}, fmt.Errorf("dry run of put %s/%s: %w", p.Namespace, p.Key, err)
	}
	if err = s.memory.check(view, int64(len(p.Key)+len(p.Value))+writeOverheadBytes); err == nil {
		_, err = s.validate(ctx, view, p.Namespace, p.values())
	}
	if err != nil {
		return Result{}, fmt.Errorf("dry run of put %s/%s: %w", p.Namespace, p.Key, err)
	}
	result := view.tryPut(fields)
	if err := result.Err(); err != nil {
		return result, fmt.Errorf("dry run of put %s/%s: %w", p.Namespace, p.Key, err)
	}
	return result, nil
}

// tryPut is State.put without its effect.
func (v *View) tryPut(f *putFields) Result {
	result := Result{Revision: v.Revision}
	sp := v.space(f.Namespace)
	old := sp.get(f.Key)
	next := &Entry{Key: f.Key, Value: f.Value, MediaType: f.MediaType, CreateRevision: v.Revision + 1, Version: 1}
	if old != nil {
		result.Current = old.ModRevision
		next.CreateRevision, next.Version = old.CreateRevision, old.Version+1
	}
	if !(Precondition{f.IfKind, f.IfRevision}).holds(old) {
		result.Outcome = OutcomeConflict
		return result
	}
	result.Outcome = v.Settings.admit(sp, v.LiveBytes, sp.growth(write{old: old, next: next}))
	if result.Outcome == OutcomeApplied {
		result.Changes = 1
		result.CreateRevision, result.Version = next.CreateRevision, next.Version
	}
	return result
}

// TryRollback is a dry run of Rollback. It checks the request, history, schemas and quotas
// against a linear read, and returns that read's view. As with TryPut, the real write may
// still fail. It returns ErrNotCaughtUp and the errors of Rollback, except
// ErrOutcomeUnknown and ErrDiskFull.
func (s *Store) TryRollback(ctx context.Context, r Rollback) (*View, Standing, Result, error) {
	fields := r.fields()
	if err := r.Check(); err != nil {
		return nil, Standing{}, Result{}, err
	}
	view, standing, err := s.allowedView(ctx)
	if err == nil {
		if !s.bulkWrites.take(ctx) {
			return nil, Standing{}, Result{}, errNoBulkTurn
		}
		defer s.bulkWrites.release()
		_, _, err = view.side(r.Namespace, r.Prefix, r.ToRelease, r.To)
	}
	if err == nil && r.From != 0 {
		err = view.CheckRevisionIn(r.Namespace, r.From)
	}
	if err == nil {
		_, err = s.validate(ctx, view, r.Namespace, r.values(view))
	}
	if err == nil {
		err = s.memory.check(view, MaxRevisionBytes)
	}
	var result Result
	if err == nil {
		result = view.tryRollback(&fields, findRelease(view.Releases(r.Namespace), r.ToRelease))
		err = result.Err()
	}
	if err != nil {
		return nil, Standing{}, result, fmt.Errorf("dry run of rollback of %s/%s to %s: %w", r.Namespace, r.Prefix, r.target(), err)
	}
	return view, standing, result, nil
}

// tryRollback is State.rollback without its effect, to a revision that the view
// can be read at.
func (v *View) tryRollback(f *rollbackFields, release *Release) Result {
	result := Result{Revision: v.Revision}
	sp := v.space(f.Namespace)
	result.Outcome, result.Current = sp.asSeen(f, &v.journal, v.Revision)
	if result.Outcome != OutcomeApplied {
		return result
	}
	writes, ok := sp.backTo(f, release, &v.journal, v.Revision, func(now, then *Entry) *Entry {
		if then == nil {
			return &Entry{Key: now.Key}
		}
		return then
	})
	if !ok {
		result.Outcome = OutcomeTooLarge
		return result
	}
	result.Outcome = v.Settings.admit(sp, v.LiveBytes, sp.growth(writes...))
	if result.Outcome == OutcomeApplied {
		result.Changes = uint32(len(writes)) // at most MaxRevisionChanges
	}
	return result
}
