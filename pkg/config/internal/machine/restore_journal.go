package machine

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config/internal/codec"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// This file restores the journal, the list of past revisions. A snapshot stores each entry once. If revision 5
// put a=1 and revision 8 put a=2, then a=2 is stored as a live entry, and a=1 as the Before of revision 8's
// change. Linking makes each of them the After of the change that wrote it, and so checks that history is
// consistent.

// readRevision reads a revision of the journal with its changes.
func (r *frameReader) readRevision(c *contents, fields []byte) error {
	revision, changes, ok := decodeRevision(fields)
	if ns := c.namespace(revision.Namespace); ns != nil {
		revision.Namespace = ns.Name // One copy of a name is enough.
	}
	var last uint64
	if n := len(r.revisions); n > 0 {
		last = r.revisions[n-1].Number
	}
	if !ok || revision.Number <= last || !c.isValidRevision(revision, changes) {
		return fmt.Errorf("%w: revision %d of age %d with %d changes follows revision %d in a store of revision %d and age %d",
			model.ErrBadSnapshot, revision.Number, revision.AgeMillis, changes, last, c.revision, c.history.AgeMillis)
	}

	revision.Changes = make([]mvcc.PackedChange, changes)
	revision.Bytes = model.RevisionOverheadBytes + int64(len(revision.Reason))
	for changeIndex := range revision.Changes {
		if err := r.readChange(c, revision, changeIndex); err != nil {
			return err
		}
		if err := c.authors.RestoreUse(revision.Changes[changeIndex].Before.Author()); err != nil {
			return err
		}
	}
	r.revisions = append(r.revisions, revision)
	return c.authors.RestoreUse(revision.Author)
}

// decodeRevision decodes the output of appendRevision: a revision, and the number of changes that follow
// it. If the input is malformed, ok is false, and revision holds the fields that could be read.
func decodeRevision(fields []byte) (revision *mvcc.PackedRevision, changes uint64, ok bool) {
	in := codec.Reader{Rest: fields}
	revision = &mvcc.PackedRevision{
		Number:     in.Uvarint(),
		TimeMillis: in.Uvarint(),
		AgeMillis:  in.Uvarint(),
		Reason:     string(in.Bytes()),
		Namespace:  string(in.Bytes()),
	}
	changes = in.Uvarint()
	// The author's ID is optional, and is never written as 0.
	if len(in.Rest) > 0 {
		revision.Author = in.Uvarint()
		if revision.Author == 0 {
			in.Malformed = true
		}
	}
	return revision, changes, !in.Malformed && len(in.Rest) == 0
}

// isValidRevision reports whether the store could have made a revision with that many changes.
func (c *contents) isValidRevision(revision *mvcc.PackedRevision, changes uint64) bool {
	if revision.Number > c.revision || revision.AgeMillis > c.history.AgeMillis {
		return false // It is newer than the store.
	}
	// A stored reason is the writer's comment, and may end with an event, which has its own limit.
	comment := DecodeReason(revision.Reason)
	if len(comment) > model.MaxReasonBytes || len(revision.Reason) > model.MaxReasonBytes+maxEventBytes {
		return false
	}
	if changes > 0 {
		return changes <= model.MaxRevisionChanges && c.namespace(revision.Namespace) != nil
	}
	// A revision without changes may name a namespace only from FloorLevel on. That namespace needn't exist.
	if revision.Namespace == "" {
		return true
	}
	return c.settings.FeatureLevel >= feature.FloorLevel && model.CheckNamespace(revision.Namespace) == nil
}

// readChange reads one change of a revision. The frame holds only the replaced entry. readChange rebuilds the
// tombstone of a delete, and link later finds the entry that a put wrote.
func (r *frameReader) readChange(c *contents, revision *mvcc.PackedRevision, changeIndex int) error {
	kind, fields, err := r.readFrame()
	if err != nil {
		return err
	}
	key, before, err := readEntry(fields, revision.Number-1)
	if err != nil {
		return err
	}
	change := &revision.Changes[changeIndex]
	change.Key = key
	change.Before = before
	switch {
	case kind == framePut:
		// link sets change.After.
	case kind == frameDelete && before != nil && !before.Deleted():
		tombstone := &model.Entry{ModRevision: revision.Number, TimeMillis: revision.TimeMillis}
		change.After = mvcc.Pack(tombstone, changeIndex, revision.Author)
		revision.Deletes = true
	default:
		return fmt.Errorf("%w: a frame of kind %q and key %q where a change of revision %d belongs",
			model.ErrBadSnapshot, kind, key, revision.Number)
	}
	revision.Bytes += change.QuotaBytes()
	version := r.compactEntry(c, revision.Namespace, before)
	change.Before = version.Head
	change.Delta = version.Delta
	return nil
}

// compactEntry is like History.Compact, for an entry in the frame buffer. It copies only the bytes that history
// retains, so a restore needs little more memory than its result.
func (r *frameReader) compactEntry(c *contents, namespace string, p mvcc.PackedEntry) mvcc.Version {
	if c.history.MayHaveDelta(namespace, p) {
		if v, ok := p.AsDelta(r.previous(p)); ok {
			return v
		}
	}
	return mvcc.Version{Head: bytes.Clone(p)}
}

// previous returns the version that p replaced, or the zero Version if the revision that wrote p wasn't read. It
// trusts p's revision and change index; linkEntry checks later that this change has p's key.
func (r *frameReader) previous(p mvcc.PackedEntry) mvcc.Version {
	at, found := findRevision(r.revisions, p.ModRevision())
	if !found || p.ChangeIndex() >= uint64(len(r.revisions[at].Changes)) {
		return mvcc.Version{}
	}
	change := &r.revisions[at].Changes[p.ChangeIndex()]
	return mvcc.Version{Head: change.Before, Delta: change.Delta}
}

// linker finds the entry that each change in a snapshot wrote. Every entry, live or replaced, holds its revision
// and the index of its change.
type linker struct {
	state     *contents
	revisions []*mvcc.PackedRevision
	// supersededDeletes holds the deletes whose keys were written again later. Their tombstones aren't restored.
	supersededDeletes map[*mvcc.PackedChange]struct{}
}

// link sets After in each change, and moves the revisions into the journal.
//
// The entry that a put wrote is either live, or the Before of a later change. So link starts with the live
// entries, and then goes from the newest revision to the oldest. When it reaches a change, After must already be
// set.
func (r *frameReader) link(c *contents) error {
	l := linker{state: c, revisions: r.revisions, supersededDeletes: map[*mvcc.PackedChange]struct{}{}}
	if err := l.linkLiveEntries(); err != nil {
		return err
	}
	for _, revision := range slices.Backward(r.revisions) {
		if err := l.linkReplacedEntries(revision); err != nil {
			return fmt.Errorf("%w, before revision %d", err, revision.Number)
		}
	}
	for i, revision := range r.revisions {
		r.revisions[i] = nil // The journal copies small entries, and the originals become garbage.
		c.history.Push(revision)
	}
	// The journal's last block normally serves reads from After. Here, After may come from a Before that is
	// stored as a delta, and so lack its value.
	c.history.Journal.Seal() // Sealing the block drops After.
	return c.history.ResumePurges()
}

func (l *linker) linkLiveEntries() error {
	for _, ns := range l.state.namespaces.Scan {
		for key, entry := range ns.Entries.Scan {
			if err := l.linkEntry(ns, key, entry); err != nil {
				return err
			}
		}
	}
	return nil
}

// linkReplacedEntries finishes a revision's changes, and links the entries that they replaced. All later
// revisions must be done.
func (l *linker) linkReplacedEntries(revision *mvcc.PackedRevision) error {
	ns := l.state.namespace(revision.Namespace)
	for at := range revision.Changes {
		change := &revision.Changes[at]
		if err := l.finishChange(ns, change); err != nil {
			return err
		}
		if err := l.linkEntry(ns, change.Key, change.Before); err != nil {
			return err
		}
	}
	return nil
}

// linkEntry sets p as the After of the change that wrote it. It does nothing if p is nil, or if that change was
// pruned.
func (l *linker) linkEntry(ns *mvcc.Namespace, key string, p mvcc.PackedEntry) error {
	if p == nil || len(l.revisions) == 0 || p.ModRevision() < l.revisions[0].Number {
		return nil
	}
	u, _ := p.Unpack()
	at, found := findRevision(l.revisions, u.ModRevision)
	// A revision up to the namespace's floor (its oldest readable revision) may have been pruned.
	if !found && u.ModRevision <= l.state.history.Floors.Get(ns.Name) {
		return nil
	}
	if !found || !couldHaveWritten(l.revisions[at], ns.Name, &u) {
		return fmt.Errorf("%w: no change %d of revision %d made key %q", model.ErrBadSnapshot, u.ChangeIndex,
			u.ModRevision, key)
	}
	change := &l.revisions[at].Changes[u.ChangeIndex]
	isTombstone := u.Version == 0
	if change.Key != key || !l.canLink(change, p, isTombstone) {
		return fmt.Errorf("%w: change %d of revision %d, of key %q, didn't make an entry of key %q",
			model.ErrBadSnapshot, u.ChangeIndex, u.ModRevision, change.Key, key)
	}
	if isTombstone {
		l.supersededDeletes[change] = struct{}{}
	}
	change.Key, change.After = key, p // One copy of a key is enough.
	return nil
}

// couldHaveWritten reports whether a revision has an entry's namespace and author, and a change at its index.
func couldHaveWritten(revision *mvcc.PackedRevision, namespace string, entry *mvcc.Unpacked) bool {
	return revision.Namespace == namespace && revision.Author == entry.Author &&
		entry.ChangeIndex < uint64(len(revision.Changes))
}

// canLink reports whether p can be the entry that a change wrote. Only one entry may be linked to each change.
func (l *linker) canLink(change *mvcc.PackedChange, p mvcc.PackedEntry, isTombstone bool) bool {
	if _, linked := l.supersededDeletes[change]; linked {
		return false
	}
	if isTombstone {
		return bytes.Equal(change.After, p) // readChange has rebuilt the tombstone of each delete.
	}
	return change.After == nil
}

// findRevision returns the index of a revision. Numbers are nearly always consecutive, so it tries the direct
// offset before a binary search.
func findRevision(revisions []*mvcc.PackedRevision, number uint64) (at int, found bool) {
	if len(revisions) == 0 {
		return 0, false
	}
	if at := number - revisions[0].Number; at < uint64(len(revisions)) && revisions[at].Number == number {
		return int(at), true
	}
	return slices.BinarySearchFunc(revisions, number,
		func(r *mvcc.PackedRevision, n uint64) int { return cmp.Compare(r.Number, n) })
}

// finishChange checks a change after all later entries have been linked. If the change is a delete and the key's
// last change, it restores the tombstone.
func (l *linker) finishChange(ns *mvcc.Namespace, change *mvcc.PackedChange) error {
	if change.After == nil {
		return fmt.Errorf("%w: nothing is left of a put of key %q", model.ErrBadSnapshot, change.Key)
	}
	if _, superseded := l.supersededDeletes[change]; superseded || !change.After.Deleted() {
		return nil
	}
	_, live := ns.Entries.Get(change.Key)
	_, deleted := ns.Tombstones.Get(change.Key)
	if live || deleted {
		return fmt.Errorf("%w: key %q was deleted, and later changes don't know", model.ErrBadSnapshot, change.Key)
	}
	l.state.addTombstone(ns, change.Key, change.After)
	return nil
}
