package config

import "iter"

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
	// Before is the entry at From, and After the entry at To. Each is nil if the key was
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
// those of CheckRevisionIn.
func (v *View) Diff(namespace string, o DiffOptions) (DiffPage, error) {
	if err := o.check(namespace); err != nil {
		return DiffPage{}, err
	}
	left, from, err := v.side(namespace, o.Prefix, o.FromRelease, o.From)
	if err != nil {
		return DiffPage{}, err
	}
	right, to, err := v.side(namespace, o.Prefix, o.ToRelease, o.To)
	if err != nil {
		return DiffPage{}, err
	}
	if o.Limit == 0 {
		o.Limit = DefaultListLimit
	}
	page := DiffPage{From: from, To: to}
	size, same, last := 0, 0, o.After
	var keys iter.Seq[string]
	if o.FromRelease == "" && o.ToRelease == "" {
		keys = left.mayDiffer(&v.journal, o.Prefix, after(o.After), min(from, to), max(from, to), MaxListLimit)
	} else {
		keys = unionOfKeys(o.Prefix, after(o.After), &left.entries, &left.deleted, &right.entries, &right.deleted)
	}
	for key := range keys {
		d := Difference{Key: key, Before: left.at(&v.journal, key, from), After: right.at(&v.journal, key, to)}
		if sameContent(d.Before, d.After) {
			same++
		} else {
			size += d.Before.size() + d.After.size()
			if n := len(page.Differences); n == o.Limit || n > 0 && size > maxPageValueBytes {
				page.Next = last
				break
			}
			page.Differences = append(page.Differences, d)
		}
		last = key
		if same == maxPageSteps {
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
		return invalid("limit", "%d is outside 1 to %d", o.Limit, MaxListLimit)
	}
	return nil
}
