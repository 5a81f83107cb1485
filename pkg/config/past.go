package config

import (
	"bytes"
	"iter"
	"strings"
)

// Oldest returns the oldest revision at which every namespace can be read. History after
// it is complete. Floor may be lower.
func (v *View) Oldest() uint64 { return max(v.oldest, v.highestFloor) }

// CheckRevision returns nil when every namespace can be read at a revision, and
// otherwise a PrunedError or an ErrFutureRevision.
func (v *View) CheckRevision(revision uint64) error { return v.checkFrom(v.Oldest(), revision) }

// CheckRevisionIn is CheckRevision for one namespace.
func (v *View) CheckRevisionIn(namespace string, revision uint64) error {
	return v.checkFrom(v.Floor(namespace), revision)
}

func (v *View) checkFrom(floor, revision uint64) error {
	if revision < floor {
		return &PrunedError{Revision: revision, Oldest: floor}
	}
	if revision > v.Revision {
		return futureRevision(revision, v.Revision)
	}
	return v.checkSkipped(revision)
}

// GetAt returns the entry that a key had at a revision, or nil when it was
// absent. Its errors are those of CheckRevisionIn.
func (v *View) GetAt(namespace, key string, revision uint64) (*Entry, error) {
	if err := v.pinned.checkKey(namespace, key); err != nil {
		return nil, err
	}
	if err := v.CheckRevisionIn(namespace, revision); err != nil {
		return nil, err
	}
	return v.space(namespace).at(&v.journal, key, revision), nil
}

// Scan yields the entries under a prefix at a revision, in byte order of their keys. Its
// errors are those of CheckRevisionIn.
func (v *View) Scan(namespace, prefix string, revision uint64) (iter.Seq[*Entry], error) {
	references, err := v.References(namespace, prefix, revision)
	if err != nil {
		return nil, err
	}
	return func(yield func(*Entry) bool) {
		for r := range references {
			if !yield(r.Entry()) {
				return
			}
		}
	}, nil
}

// Reference points to an entry of the store. It takes 48 bytes, less than an Entry, and
// shares the rest with the store.
type Reference struct {
	key     string
	entry   packedEntry
	authors *authorNames
}

// Entry returns the entry.
func (r Reference) Entry() *Entry { return r.entry.entry(r.key, r.authors) }

// Same reports whether two references point to the same entry.
func (r Reference) Same(other Reference) bool {
	return r.key == other.key && bytes.Equal(r.entry, other.entry)
}

// References is like Scan, but yields references.
func (v *View) References(namespace, prefix string, revision uint64) (iter.Seq[Reference], error) {
	if err := v.pinned.checkPrefix(namespace, prefix); err != nil {
		return nil, err
	}
	if err := v.CheckRevisionIn(namespace, revision); err != nil {
		return nil, err
	}
	return func(yield func(Reference) bool) {
		v.ascend(namespace, prefix, revision, func(key string, p packedEntry) bool {
			return strings.HasPrefix(key, prefix) && (p == nil || yield(Reference{key, p, v.journal.authors}))
		})
	}, nil
}

// Revisions yields the revisions after the given one, oldest first. Its errors are those
// of CheckRevision, because the successor of a pruned revision is unknown.
func (v *View) Revisions(after uint64) (iter.Seq[*Revision], error) {
	if err := v.CheckRevision(after); err != nil {
		return nil, err
	}
	return func(yield func(*Revision) bool) {
		for r := range v.journal.from(after + 1) {
			if !yield(v.revision(r, "")) {
				return
			}
		}
	}, nil
}

// RevisionAt returns a revision with all its changes, or nil if history lacks it.
func (v *View) RevisionAt(number uint64) *Revision {
	if r, ok := v.journal.get(number); ok && number > v.Floor(r.namespace()) {
		return v.revision(r, "")
	}
	return nil
}

// ReasonAt returns the reason of a revision, or "" if it has none or is pruned.
// Unlike RevisionAt, it costs the same however many keys the revision changed.
func (v *View) ReasonAt(number uint64) string {
	if r, ok := v.journal.get(number); ok && number > v.Floor(r.namespace()) {
		return writersReason(r.reason())
	}
	return ""
}

// TimeMillisAt returns Revision.TimeMillis of a revision, or 0 if history lacks it.
// A number and its time identify a revision across stores, which reuse numbers.
func (v *View) TimeMillisAt(number uint64) uint64 {
	if r, ok := v.journal.get(number); ok {
		return r.timeMillis
	}
	return 0
}

// History yields the entries of a key up to a revision, newest first, including
// tombstones. The last one is the key's entry at the namespace's floor.
func (v *View) History(namespace, key string, upTo uint64) iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		sp := v.space(namespace)
		if sp == nil {
			return
		}
		floor := v.Floor(namespace)
		for p := sp.last(&v.journal, key, max(upTo, floor)); p != nil; p = v.journal.before(p) {
			e := p.entry(key, v.journal.authors)
			if e.ModRevision > upTo || e.Deleted() && e.ModRevision <= floor || !yield(e) || e.ModRevision <= floor {
				return
			}
		}
	}
}

// ascend visits the keys of a namespace from one on, each with the entry that it
// had at a revision. At an earlier revision than the view's it also visits, with
// a nil entry, keys that were absent then, so that the visitor can count them.
func (v *View) ascend(namespace, from string, revision uint64, visit func(key string, p packedEntry) bool) {
	sp := v.space(namespace)
	if sp == nil {
		return
	}
	if revision == v.Revision {
		sp.entries.Ascend(from, visit)
		return
	}
	for key := range sp.keys(from) {
		if !visit(key, sp.packedAt(&v.journal, key, revision)) {
			return
		}
	}
}

// keys walks, in byte order, over the keys from one on that are live or were within
// history.
func (s *space) keys(from string) iter.Seq[string] {
	return func(yield func(string) bool) {
		live, deleted := s.entries.Iter(), s.deleted.Iter()
		isLive, isDeleted := live.Seek(from), deleted.Seek(from)
		for isLive || isDeleted {
			var key string
			if isLive && (!isDeleted || live.Key() < deleted.Key()) {
				key, isLive = live.Key(), live.Next()
			} else {
				key, isDeleted = deleted.Key(), deleted.Next()
			}
			if !yield(key) {
				return
			}
		}
	}
}
