package config

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
)

// maxConflictKeys limits the keys that the error of a revert names.
const maxConflictKeys = 5

// Revert undoes one revision, as a new revision. Each key that the revision changed gets
// back what it had before. If one of them no longer has what the revision wrote, the revert
// fails with ErrConflict and changes nothing. It needs ReasonLevel.
type Revert struct {
	Namespace string
	Revision  uint64
	// Idempotency is as in Put.
	Idempotency string
}

// revertFields is a revert in the log. Append only.
type revertFields struct {
	Namespace string
	Revision  uint64
}

// Encode checks the revert and returns it as a command.
func (r *Revert) Encode() ([]byte, error) { return encodeGuarded(r.command()) }

func (r *Revert) command() ([]byte, guard, error) {
	fields := revertFields{r.Namespace, r.Revision}
	if err := fields.check(); err != nil {
		return nil, guard{}, err
	}
	command, err := encodeCommand(kindRevert, &fields, 0)
	return command, newGuard(r.Namespace, r.Idempotency, kindRevert, &fields), err
}

func (f *revertFields) check() error {
	if f.Revision == 0 || f.Revision > maxRevision {
		return invalid("revision", "%d is outside 1 to %d", f.Revision, uint64(maxRevision))
	}
	return CheckNamespace(f.Namespace)
}

func (f *revertFields) ruledBy() (string, bool)  { return f.Namespace, true }
func (f *revertFields) describe(sum fingerprint) { sum.number(f.Revision) }

// Undo is what a revert does to one key.
type Undo struct {
	Key string
	// Now is the live entry, and Then the one to restore. Nil stands for an absent key.
	Now, Then *Entry
	// Conflict reports that Now differs from what the revision wrote.
	Conflict bool
	// Merged is Now without the revision's change, or nil. Store.MergeConflicts sets it.
	Merged *Entry
	// Refusal says why Store.MergeConflicts didn't merge a conflict.
	Refusal string
}

// undos leaves out the keys that the revision wrote without changing their content.
func (s *space) undos(j *journal, r pastRevision) (undos []Undo) {
	for place := range r.changes {
		key := r.key(place)
		then, made := s.sides(j, r, place)
		now := s.getWithAuthor(key, j.authors)
		if !sameContent(then, made) {
			undos = append(undos, Undo{Key: key, Now: now, Then: then, Conflict: !sameContent(now, made)})
		}
	}
	return undos
}

// sides returns a key's entries before and after a change. Nil stands for an absent key.
func (s *space) sides(j *journal, r pastRevision, place int) (before, after *Entry) {
	live := func(p packedEntry) *Entry {
		if p == nil || p.deleted() {
			return nil
		}
		return p.entry(r.key(place), j.authors)
	}
	return live(r.before(place)), live(s.made(j, r, place))
}

// revert applies a revert. With OutcomeConflict, Result.Current is the first changed key's revision.
func (s *State) revert(f *revertFields) Result {
	result := Result{Revision: s.revision}
	if floor := s.history.floor(f.Namespace); f.Revision <= floor {
		result.Outcome, result.Current = OutcomePruned, floor
		return result
	}
	r, ok := s.history.journal.get(f.Revision)
	if !ok || r.changes == 0 || r.namespace() != f.Namespace {
		result.Outcome = OutcomeNotFound
		return result
	}
	undos := s.space(f.Namespace).undos(&s.history.journal, r)
	if at := slices.IndexFunc(undos, func(u Undo) bool { return u.Conflict }); at >= 0 {
		result.Outcome, result.Current = OutcomeConflict, undos[at].Now.revision()
		return result
	}
	if exceedsRevision(undos) {
		result.Outcome = OutcomeTooLarge
		return result
	}
	writes := make([]write, len(undos))
	for i, u := range undos {
		if u.Then == nil {
			writes[i] = write{u.Now, s.tombstone(u.Now)}
		} else {
			writes[i] = write{u.Now, s.successor(u.Now, u.Key, u.Then.Value, u.Then.MediaType)}
		}
	}
	reason := cmp.Or(s.turn.reason, fmt.Sprintf("revert of revision %d", f.Revision))
	result.Outcome = s.offer(f.Namespace, reason, writes...)
	if result.Outcome == OutcomeApplied {
		result.Revision, result.Changes = s.revision, uint32(len(writes)) // at most MaxRevisionChanges
	}
	return result
}

// target returns the entry to restore, or a tombstone.
func (u Undo) target() *Entry {
	if u.Then == nil {
		return &Entry{Key: u.Key}
	}
	return u.Then
}

func exceedsRevision(undos []Undo) bool {
	size := int64(0)
	for _, u := range undos {
		size += u.target().chargeBytes()
	}
	return size > MaxRevisionBytes
}

var errRevertTooLarge = fmt.Errorf("%w: it would restore more than %d bytes; roll back one prefix at a time", ErrTooLarge, MaxRevisionBytes)

// RevertPlan is what a revert would do.
type RevertPlan struct {
	// TimeMillis, Author and Reason are those of the revision to undo.
	TimeMillis     uint64
	Author, Reason string
	// Keys are all keys of that revision.
	Keys []string
	// Undos starts with the conflicts. Conflicts counts them.
	Undos     []Undo
	Conflicts int
}

// PlanRevert returns what a revert would do. Errors: a PrunedError, and an InvalidError if
// the revision changed no key of the namespace.
func (v *View) PlanRevert(revert Revert) (RevertPlan, error) {
	if err := (&revertFields{revert.Namespace, revert.Revision}).check(); err != nil {
		return RevertPlan{}, err
	}
	if floor := v.Floor(revert.Namespace); revert.Revision <= floor {
		return RevertPlan{}, &PrunedError{Revision: revert.Revision - 1, Oldest: floor}
	}
	r, ok := v.journal.get(revert.Revision)
	if !ok || r.changes == 0 || r.namespace() != revert.Namespace {
		return RevertPlan{}, invalid("revision", "%d changed no key of namespace %s; list its revisions with conclave log %[2]s", revert.Revision, revert.Namespace)
	}
	plan := RevertPlan{TimeMillis: r.timeMillis, Author: authorName(v.journal.authors, r.author), Reason: r.reason()}
	for place := range r.changes {
		plan.Keys = append(plan.Keys, r.key(place))
	}
	var clean []Undo
	for _, u := range v.space(revert.Namespace).undos(&v.journal, r) {
		if u.Conflict {
			plan.Undos = append(plan.Undos, u)
		} else {
			clean = append(clean, u)
		}
	}
	plan.Conflicts, plan.Undos = len(plan.Undos), append(plan.Undos, clean...)
	return plan, nil
}

// values are the entries that the revert restores.
func (p *RevertPlan) values() iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		for _, u := range p.Undos {
			if u.Then != nil && !yield(u.Then) {
				return
			}
		}
	}
}

// Revert undoes a revision. It validates the restored values against the current schemas.
// Success means the same as for Put. Errors: ErrConflict, which names the keys, ErrPruned,
// ErrTooLarge, an InvalidError as from PlanRevert, and those of Put.
func (s *Store) Revert(ctx context.Context, r Revert) (Result, error) {
	command, g, err := r.command()
	if err != nil {
		return Result{}, err
	}
	result, err := s.submit(ctx, g, command, addsData, func(v *View) (uint64, error) {
		if v.Revision < r.Revision { // This member may lag.
			if err := s.catchUp(ctx); err != nil {
				return 0, err
			}
			v = s.Current()
		}
		plan, err := v.PlanRevert(r)
		if err != nil && !errors.Is(err, ErrPruned) { // A retry may still get its first answer.
			return 0, err
		}
		return s.validate(ctx, v, r.Namespace, plan.values())
	})
	switch result.Outcome {
	case OutcomeConflict:
		plan, _ := s.Current().PlanRevert(r) // Without a plan, the error names no key.
		err = &revertConflict{plan.describeConflicts(), err}
	case OutcomePruned:
		err = &PrunedError{Revision: r.Revision - 1, Oldest: result.Current}
	case OutcomeTooLarge:
		err = errRevertTooLarge
	default:
	}
	if err != nil {
		return result, fmt.Errorf("revert revision %d of %s: %w", r.Revision, r.Namespace, err)
	}
	return result, nil
}

// CheckRevert returns the error that the size, the schemas or the quotas of a view would
// give a revert. It checks nothing if the plan has conflicts.
func (s *Store) CheckRevert(ctx context.Context, v *View, namespace string, plan RevertPlan) error {
	if plan.Conflicts > 0 {
		return nil
	}
	if exceedsRevision(plan.Undos) {
		return errRevertTooLarge
	}
	if _, err := s.validate(ctx, v, namespace, plan.values()); err != nil {
		return err
	}
	writes := make([]write, len(plan.Undos))
	for i, u := range plan.Undos {
		writes[i] = write{u.Now, u.target()}
	}
	sp := v.space(namespace)
	return Result{Outcome: v.Settings.admit(sp, v.LiveBytes, sp.growth(writes...))}.Err()
}

// revertConflict is a ConflictError that names keys.
type revertConflict struct {
	keys  string
	cause error
}

func (e *revertConflict) Error() string {
	return e.keys + "; nothing was written"
}

func (e *revertConflict) Unwrap() error { return e.cause }

func (p *RevertPlan) describeConflicts() string {
	var parts []string
	for _, u := range p.Undos[:min(p.Conflicts, maxConflictKeys)] {
		if u.Now == nil {
			parts = append(parts, fmt.Sprintf("key %q was deleted since", u.Key))
		} else {
			parts = append(parts, fmt.Sprintf("key %q changed since, at revision %d", u.Key, u.Now.ModRevision))
		}
	}
	if more := p.Conflicts - len(parts); more > 0 {
		parts = append(parts, fmt.Sprintf("%d more changed too", more))
	}
	return cmp.Or(strings.Join(parts, "; "), "a key changed since")
}
