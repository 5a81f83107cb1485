package config

import (
	"bytes"
	"iter"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// DiffOptions selects the two sides of a diff, and a page of it.
type DiffOptions struct {
	// Prefix limits the diff to keys that start with it.
	Prefix string
	// From and To are revisions that the view can be read at, in any order.
	From, To uint64
	// FromRelease and ToRelease name a release for that side. Its revision must then
	// be 0 or the release's.
	FromRelease, ToRelease string
	// Limit is the number of differences on a page, 1 to MaxListLimit; 0 means
	// DefaultListLimit. A page also ends before its values exceed MaxValueBytes
	// together, but holds at least one.
	Limit int
	// After is Next of the previous page.
	After string
}

// Difference is a key whose value or media type differs between two revisions.
type Difference struct {
	Key string
	// Before is the entry at From. After is the entry at To. Each is nil if the key was
	// absent at that revision.
	Before, After *Entry
}

// DiffPage is a page of differences, in byte order of the keys. An empty page may have a
// next one.
type DiffPage struct {
	// From and To are the revisions of the two sides.
	From, To    uint64
	Differences []Difference
	// Next is the last key that was compared, empty at the end.
	Next string
}

// Diff compares a namespace at two revisions. Its errors are ErrInvalid, ErrNoRelease and
// the errors of CheckRevisionIn.
func (v *View) Diff(namespace string, o DiffOptions) (DiffPage, error) {
	if err := o.check(namespace); err != nil {
		return DiffPage{}, err
	}
	left, from, err := v.diffSide(namespace, o.Prefix, o.FromRelease, o.From)
	if err != nil {
		return DiffPage{}, err
	}
	right, to, err := v.diffSide(namespace, o.Prefix, o.ToRelease, o.To)
	if err != nil {
		return DiffPage{}, err
	}
	if o.Limit == 0 {
		o.Limit = DefaultListLimit
	}
	page := DiffPage{From: from, To: to}
	size := 0       // the bytes of the page's values
	equalKeys := 0  // the keys that didn't differ
	last := o.After // the last key that was compared
	// Between two revisions, the journal can show which keys changed. A release may be older than the journal,
	// so a diff with a release compares all keys of both sides.
	var keys iter.Seq[string]
	if o.FromRelease == "" && o.ToRelease == "" {
		keys = left.DiffCandidates(&v.journal, o.Prefix, model.NextKey(o.After), min(from, to), max(from, to),
			MaxListLimit)
	} else {
		keys = mvcc.UnionOfKeys(o.Prefix, model.NextKey(o.After), &left.Entries, &left.Tombstones, &right.Entries,
			&right.Tombstones)
	}
	for key := range keys {
		d := Difference{Key: key}
		// Most keys of a release are the same version as on the other side, and needn't be unpacked.
		before, after := left.PackedAt(&v.journal, key, from), right.PackedAt(&v.journal, key, to)
		if !bytes.Equal(before, after) {
			d.Before, d.After = before.Entry(key, v.journal.Authors), after.Entry(key, v.journal.Authors)
		}
		if model.SameContent(d.Before, d.After) {
			equalKeys++
		} else {
			size += valueBytes(d.Before) + valueBytes(d.After)
			if n := len(page.Differences); n == o.Limit || (n > 0 && size > maxPageValueBytes) {
				page.Next = last
				break
			}
			page.Differences = append(page.Differences, d)
		}
		last = key
		// Equal keys don't fill the page, so they need their own limit to bound its work.
		if equalKeys == maxPageSteps {
			page.Next = last
			break
		}
	}
	return page, nil
}

func (o *DiffOptions) check(namespace string) error {
	if err := CheckNamespace(namespace); err != nil {
		return err
	}
	if err := CheckPrefix(o.Prefix); err != nil {
		return err
	}
	if o.Limit < 0 || o.Limit > MaxListLimit {
		return input.Invalidf("limit", "%d is outside 1 to %d", o.Limit, MaxListLimit)
	}
	return nil
}

// Generation counts the snapshots that replaced this member's state. Within one
// generation, a revision always has the same keys.
func (v *View) Generation() uint64 { return v.restores }

// Unchanged scans up to minJournalSteps revisions and changes, plus journalStepsPerKey for each key that it
// would otherwise visit. A step in the journal costs a fraction of such a visit.
const (
	minJournalSteps    = 4096
	journalStepsPerKey = 4
)

// Unchanged reports whether the prefixes have the same entries as at revision since, which must belong to the
// view's Generation. keyCounts[i] is the number of keys that prefixes[i] had at that revision.
//
// It first looks for a change in the journal, the list of past revisions. If that part of the journal is pruned
// or too long, it visits the live keys instead. If keyCounts is nil it can't, and the result may be false
// although nothing changed.
func (v *View) Unchanged(namespace string, prefixes []string, keyCounts []int, since uint64) bool {
	steps := minJournalSteps
	for _, n := range keyCounts {
		steps += journalStepsPerKey * n
	}
	if changed, known := v.journalChanges(namespace, prefixes, since, steps); known {
		return !changed
	}
	// The journal didn't show the changed keys. A key that was put and still exists has an entry newer than since. Without
	// such an entry, keys can only have been deleted, which lowers their number.
	for i, n := range keyCounts {
		if !v.hasOnlyOlder(namespace, prefixes[i], n, since) {
			return false
		}
	}
	return keyCounts != nil
}

// journalChanges reports whether a key under the prefixes changed after revision since. known is false if those
// revisions are pruned, or take more than steps to scan.
func (v *View) journalChanges(namespace string, prefixes []string, since uint64, steps int) (changed, known bool) {
	if since < v.Floor(namespace) {
		return false, false
	}
	for r := range v.journal.From(since + 1) {
		steps--
		if steps < 0 {
			return false, false
		}
		if r.Changes == 0 || r.Namespace() != namespace {
			continue
		}
		for changeIndex := range r.Changes {
			key := r.Key(changeIndex)
			if slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) }) {
				return true, true
			}
		}
		steps -= r.Changes
	}
	return false, true
}

// hasOnlyOlder reports whether a prefix has exactly the given number of keys, and none was written after
// revision.
func (v *View) hasOnlyOlder(namespace, prefix string, keyCount int, revision uint64) bool {
	older := true
	v.ascend(namespace, prefix, v.Revision, func(key string, p mvcc.PackedEntry) bool {
		if !strings.HasPrefix(key, prefix) {
			return false
		}
		keyCount--
		older = p.ModRevision() <= revision
		return older
	})
	return older && keyCount == 0
}
