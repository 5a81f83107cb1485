package config

import (
	"bytes"
	"iter"
	"slices"
	"strings"
)

// Rollback restores the keys under a prefix to an earlier revision, as a new revision. It
// puts back changed and deleted keys, deletes newer ones, and keeps history.
//
// It fails with ErrTooLarge if the change exceeds MaxRevisionChanges or MaxRevisionBytes.
// It also does if the store has had more than 65,536 changes since then, and the prefix
// has more than 65,536 keys, live or in history.
type Rollback struct {
	Namespace string
	// Prefix may be empty, for the whole namespace.
	Prefix string
	// To is the revision to restore. It must be within history.
	To uint64
	// ToRelease replaces To with a release, which must cover Prefix.
	ToRelease string
	// From is the revision at which the caller reviewed the diff. It is at least To. If a key
	// under the prefix has changed since, the rollback fails with ErrConflict. 0 skips this
	// check.
	From uint64
	// Reason is kept with the revision: up to MaxReasonBytes of UTF-8 without
	// control characters.
	Reason string
	// Idempotency is as in Put.
	Idempotency string
}

// maxChangeSteps is how many changes in the journal, and after them how many keys
// of the namespace, a rollback looks at to find what has changed; beyond both it
// is too large. Apply does nothing else meanwhile.
const maxChangeSteps = 1 << 16

// rollbackFields is a rollback in the log. Append only.
type rollbackFields struct {
	Namespace string
	Prefix    string
	To        uint64
	Reason    string
	From      uint64
}

// Encode checks the rollback and returns it as a command. It returns an
// InvalidError when it can never succeed.
func (r *Rollback) Encode() ([]byte, error) { return encodeGuarded(r.command()) }

func (r *Rollback) command() ([]byte, guard, error) {
	if r.ToRelease != "" {
		return nil, guard{}, invalid("release", "a rollback to a release depends on the state; use Store.Rollback")
	}
	fields := r.fields()
	if err := fields.check(); err != nil {
		return nil, guard{}, err
	}
	command, err := encodeCommand(kindRollback, &fields, len(r.Prefix)+len(r.Reason))
	return command, newGuard(r.Namespace, r.Idempotency, kindRollback, &fields), err
}

func (r *Rollback) fields() rollbackFields {
	return rollbackFields{Namespace: r.Namespace, Prefix: r.Prefix, To: r.To, Reason: r.Reason, From: r.From}
}

func (f *rollbackFields) check() error {
	if err := CheckNamespace(f.Namespace); err != nil {
		return err
	}
	if err := CheckPrefix(f.Prefix); err != nil {
		return err
	}
	if f.To > maxRevision {
		return invalid("revision", "%d is above the highest possible revision", f.To)
	}
	if f.From != 0 && f.From < f.To {
		return invalid("revision", "from (%d) must not be lower than to (%d)", f.From, f.To)
	}
	return CheckReason(f.Reason)
}

// rollback carries a rollback out. Result.Current is the oldest revision that
// could be gone back to when To is pruned.
func (s *State) rollback(f *rollbackFields) Result {
	result := Result{Outcome: OutcomeApplied, Revision: s.revision}
	switch {
	case f.To < s.history.floor(f.Namespace):
		result.Outcome, result.Current = OutcomePruned, s.history.floor(f.Namespace)
		return result
	case max(f.From, f.To) > s.revision:
		result.Outcome = OutcomeFutureRevision
		return result
	}
	return s.writeBack(f, nil)
}

// writeBack restores the keys from a release, or from f.To if that is nil.
func (s *State) writeBack(f *rollbackFields, release *Release) Result {
	result := Result{Revision: s.revision}
	sp := s.space(f.Namespace)
	result.Outcome, result.Current = sp.asSeen(f, &s.history.journal, s.revision)
	if result.Outcome != OutcomeApplied {
		return result
	}
	writes, ok := sp.backTo(f, release, &s.history.journal, s.revision, func(now, then *Entry) *Entry {
		if then == nil {
			return s.tombstone(now)
		}
		return s.successor(now, then.Key, then.Value, then.MediaType)
	})
	if !ok {
		result.Outcome = OutcomeTooLarge
		return result
	}
	result.Outcome = s.offer(f.Namespace, f.Reason, writes...)
	if result.Outcome == OutcomeApplied {
		result.Revision, result.Changes = s.revision, uint32(len(writes))
	}
	return result
}

// asSeen is OutcomeApplied when the keys of a rollback read as they did at the
// revision that it was decided at, and otherwise why not, with the revision of the
// first that doesn't.
func (s *space) asSeen(f *rollbackFields, j *journal, revision uint64) (is Outcome, current uint64) {
	if f.From == 0 {
		return OutcomeApplied, 0
	}
	steps := 0
	for key := range s.mayDiffer(j, f.Prefix, f.Prefix, f.From, revision, maxChangeSteps) {
		steps++
		if steps > maxChangeSteps {
			return OutcomeTooLarge, 0
		}
		if now := s.get(key); !sameContent(now, s.at(j, key, f.From)) {
			return OutcomeConflict, now.revision()
		}
	}
	return OutcomeApplied, 0
}

// backTo returns the writes that take the keys of a rollback back, each with what
// next makes of the live entry and the one to put back, nil for none; and not ok
// when they are more than one revision takes.
func (s *space) backTo(
	f *rollbackFields, release *Release, j *journal, revision uint64, next func(now, then *Entry) *Entry,
) (writes []write, ok bool) {
	var keys iter.Seq[string]
	source, to := s, f.To
	if release == nil {
		keys = s.mayDiffer(j, f.Prefix, f.Prefix, to, revision, maxChangeSteps)
	} else {
		source, to = release.content, release.Revision
		keys = unionOfKeys(f.Prefix, "", &s.entries, &source.entries)
	}
	steps, size := 0, int64(0)
	for key := range keys {
		steps++
		if steps > maxChangeSteps {
			return nil, false
		}
		now, then := s.get(key), source.at(j, key, to)
		if sameContent(now, then) {
			continue
		}
		w := write{old: now, next: next(now, then)}
		writes = append(writes, w)
		size += w.next.chargeBytes()
		if len(writes) > MaxRevisionChanges || size > MaxRevisionBytes {
			return nil, false
		}
	}
	return writes, true
}

// mayDiffer yields keys under a prefix in byte order, starting at from. They include
// all that differ between two revisions. It takes them from the journal if that names
// at most most of them, and otherwise yields every key. So the start of a walk has a
// bounded cost, which a paged caller pays for each page.
func (s *space) mayDiffer(j *journal, prefix, from string, after, upTo uint64, most int) iter.Seq[string] {
	if s == nil {
		return func(func(string) bool) {}
	}
	if keys, all := changedKeys(j, s.name, prefix, from, after, upTo, most); all {
		return slices.Values(keys)
	}
	return func(yield func(string) bool) {
		for key := range s.keys(max(prefix, from)) {
			if !strings.HasPrefix(key, prefix) || !yield(key) {
				return
			}
		}
	}
}

// changedKeys returns the sorted keys under a prefix, starting at from, that the
// revisions in (after, upTo] changed. It returns false if it finds more than most, or
// if those revisions have more than maxChangeSteps changes in all namespaces.
func changedKeys(j *journal, namespace, prefix, from string, after, upTo uint64, most int) (keys []string, all bool) {
	seen := map[string]struct{}{}
	steps := 0
	for r := range j.from(after + 1) {
		if r.number > upTo {
			break
		}
		steps += max(1, r.changes)
		if steps > maxChangeSteps {
			return nil, false
		}
		if r.namespace() != namespace {
			continue
		}
		for place := range r.changes {
			if key := r.key(place); key >= from && strings.HasPrefix(key, prefix) {
				seen[key] = struct{}{}
			}
			if len(seen) > most {
				return nil, false
			}
		}
	}
	keys = make([]string, 0, len(seen))
	for key := range seen {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys, true
}

// sameContent tells whether two entries, nil for an absent key, read the same.
func sameContent(a, b *Entry) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a == b || a.MediaType == b.MediaType && bytes.Equal(a.Value, b.Value)
}
