package config

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
)

// revision reads a revision of the journal with its changes.
func (r *frameReader) revision(c *contents, fields []byte) error {
	in := fieldReader{rest: fields}
	number, timeMillis, ageMillis, reason := in.number(), in.number(), in.number(), string(in.bytes())
	namespace := string(in.bytes())
	sp, changes := c.space(namespace), in.number()
	if sp != nil {
		namespace = sp.name // One copy of a name is enough.
	}
	placed := sp != nil
	if changes == 0 {
		placed = namespace == "" || c.settings.FeatureLevel >= FloorLevel && CheckNamespace(namespace) == nil
	}
	var author, last uint64
	if len(in.rest) > 0 {
		author = in.number()
		in.short = in.short || author == 0
	}
	if n := len(r.revisions); n > 0 {
		last = r.revisions[n-1].number
	}
	if in.short || len(in.rest) > 0 || number <= last || number > c.revision || ageMillis > c.history.ageMillis ||
		len(writersReason(reason)) > MaxReasonBytes || len(reason) > MaxReasonBytes+maxEventBytes || changes > MaxRevisionChanges || !placed {
		return fmt.Errorf("%w: revision %d of age %d with %d changes follows revision %d in a store of revision %d and age %d",
			ErrBadSnapshot, number, ageMillis, changes, last, c.revision, c.history.ageMillis)
	}
	revision := &packedRevision{
		number: number, timeMillis: timeMillis, ageMillis: ageMillis, reason: reason, author: author, namespace: namespace,
		changes: make([]packedChange, changes), bytes: revisionOverheadBytes + int64(len(reason)),
	}
	for place := range revision.changes {
		if err := r.change(c, revision, place); err != nil {
			return err
		}
		if err := c.authors.restoreUse(revision.changes[place].before.author()); err != nil {
			return err
		}
	}
	r.revisions = append(r.revisions, revision)
	return c.authors.restoreUse(author)
}

// change reads a change of a revision. What it made is left out unless that is a
// tombstone: link finds it.
func (r *frameReader) change(c *contents, revision *packedRevision, place int) error {
	kind, fields, err := r.frame()
	if err != nil {
		return err
	}
	key, before, err := readEntry(fields, revision.number-1)
	if err != nil {
		return err
	}
	change := &revision.changes[place]
	change.key, change.before = key, before
	switch {
	case kind == framePut:
	case kind == frameDelete && before != nil && !before.deleted():
		change.made = pack(&Entry{ModRevision: revision.number, TimeMillis: revision.timeMillis}, place, revision.author)
		revision.deletes = true
	default:
		return fmt.Errorf("%w: a frame of kind %q and key %q where a change of revision %d belongs", ErrBadSnapshot, kind, key, revision.number)
	}
	revision.bytes += change.chargeBytes()
	kept := r.keep(c, revision.namespace, before)
	change.before, change.delta = kept.head, kept.delta
	return nil
}

// keep is history.keep for an entry in the frame's buffer. It copies only what stays, so a
// restore needs little more memory than its result.
func (r *frameReader) keep(c *contents, namespace string, p packedEntry) version {
	if c.history.mayHaveDelta(namespace, p) {
		if v, ok := p.asDelta(r.previous(p)); ok {
			return v
		}
	}
	return version{head: bytes.Clone(p)}
}

// previous is journal.previous among the revisions that were read. link checks later that it has p's key.
func (r *frameReader) previous(p packedEntry) version {
	at, found := findRevision(r.revisions, p.modRevision())
	if !found || p.place() >= uint64(len(r.revisions[at].changes)) {
		return version{}
	}
	change := &r.revisions[at].changes[p.place()]
	return version{change.before, change.delta}
}

// linker finds what the changes of a snapshot made: each entry, be it live or what a later
// change replaced, names its revision and its place there.
type linker struct {
	*contents
	revisions []*packedRevision
	// replaced holds the changes whose tombstones a later change replaced.
	replaced map[*packedChange]struct{}
}

// link completes the changes and puts the revisions into the journal. All that could have
// come of a change is known when it is looked at, from the newest back.
func (r *frameReader) link(c *contents) error {
	l := linker{contents: c, revisions: r.revisions, replaced: map[*packedChange]struct{}{}}
	var err error
	c.spaces.Scan(func(_ string, sp *space) bool {
		sp.entries.Scan(func(key string, p packedEntry) bool {
			err = l.link(sp, key, p)
			return err == nil
		})
		return err == nil
	})
	if err != nil {
		return err
	}
	for _, revision := range slices.Backward(r.revisions) {
		sp := c.space(revision.namespace)
		for at := range revision.changes {
			change := &revision.changes[at]
			if err = l.settle(sp, change); err == nil {
				err = l.link(sp, change.key, change.before)
			}
			if err != nil {
				return fmt.Errorf("%w, before revision %d", err, revision.number)
			}
		}
	}
	for i, revision := range r.revisions {
		r.revisions[i] = nil // The journal copies small entries, and the originals become garbage.
		c.history.push(revision)
	}
	c.history.journal.seal() // Only the tail keeps what its changes made, and that may lack values here.
	return c.history.resumePurges()
}

// link gives an entry of a key to the change that made it, if that is in the journal.
func (l *linker) link(sp *space, key string, p packedEntry) error {
	if p == nil || len(l.revisions) == 0 || p.modRevision() < l.revisions[0].number {
		return nil
	}
	u, _ := p.unpack()
	at, found := findRevision(l.revisions, u.modRevision)
	if !found && u.modRevision <= l.history.floors.get(sp.name) {
		return nil
	}
	if !found || u.place >= uint64(len(l.revisions[at].changes)) || l.revisions[at].namespace != sp.name || l.revisions[at].author != u.author {
		return fmt.Errorf("%w: no change %d of revision %d made key %q", ErrBadSnapshot, u.place, u.modRevision, key)
	}
	change := &l.revisions[at].changes[u.place]
	_, replaced := l.replaced[change]
	switch {
	case change.key != key, replaced, u.version > 0 && change.made != nil, u.version == 0 && !bytes.Equal(change.made, p):
		return fmt.Errorf("%w: change %d of revision %d, of key %q, didn't make an entry of key %q", ErrBadSnapshot, u.place, u.modRevision, change.key, key)
	case u.version == 0:
		l.replaced[change] = struct{}{}
	}
	change.key, change.made = key, p // One copy of a key is enough.
	return nil
}

// findRevision returns where a revision is. Nearly always no number is missing.
func findRevision(revisions []*packedRevision, number uint64) (at int, found bool) {
	if len(revisions) == 0 {
		return 0, false
	}
	if at := number - revisions[0].number; at < uint64(len(revisions)) && revisions[at].number == number {
		return int(at), true
	}
	return slices.BinarySearchFunc(revisions, number, func(r *packedRevision, n uint64) int { return cmp.Compare(r.number, n) })
}

// settle looks at a change to which all later entries were given.
func (l *linker) settle(sp *space, change *packedChange) error {
	if change.made == nil {
		return fmt.Errorf("%w: nothing is left of a put of key %q", ErrBadSnapshot, change.key)
	}
	if _, replaced := l.replaced[change]; replaced || !change.made.deleted() {
		return nil
	}
	_, live := sp.entries.Get(change.key)
	_, deleted := sp.deleted.Get(change.key)
	if live || deleted {
		return fmt.Errorf("%w: key %q was deleted, and later changes don't know", ErrBadSnapshot, change.key)
	}
	l.bury(sp, change.key, change.made)
	return nil
}
