package config

import (
	"fmt"

	"github.com/tidwall/btree"
)

// MaxAuthorBytes is the length of the longest author.
const MaxAuthorBytes = 512

const (
	// authorOverheadBytes is what an author counts beside its name.
	authorOverheadBytes = 192
	// maxAuthorID leaves room for the place in a packedEntry.
	maxAuthorID = 1<<(64-placeBits) - 1
)

// authorNames maps IDs to names. ID 0 is the empty author. Nil has no names.
type authorNames = btree.Map[uint64, *author]

type author struct {
	name string
	// uses counts the live, replaced and released entries and the revisions with this
	// author. Only the goroutine that calls Apply may access it.
	uses uint64
}

func authorName(names *authorNames, id uint64) string {
	if id != 0 && names != nil {
		if a, ok := names.Get(id); ok {
			return a.name
		}
	}
	return ""
}

// authorTable holds each author's name once, until its last use is pruned.
type authorTable struct {
	ids   map[string]uint64
	names authorNames
	bytes int64
}

// authorID returns the ID of the current command's author. The caller must retain it.
func (s *State) authorID() uint64 {
	id := s.authors.ids[s.turn.author]
	if id == 0 && s.turn.author != "" {
		last, _, _ := s.authors.names.Max()
		id = last + 1
		s.authors.add(id, s.turn.author)
	}
	return id
}

func (t *authorTable) add(id uint64, name string) {
	if t.ids == nil {
		t.ids = map[string]uint64{}
	}
	t.ids[name] = id
	t.names.Set(id, &author{name: name})
	t.bytes += authorOverheadBytes + int64(len(name))
}

// retain counts one use of an ID and reports whether the ID is valid.
func (t *authorTable) retain(id uint64) bool {
	if id == 0 {
		return true
	}
	a, ok := t.names.Get(id)
	if ok {
		a.uses++
	}
	return ok
}

// retainChange counts the uses that a change adds. A live entry keeps its use
// when it is replaced. A tombstone relies on its revision until then.
func (t *authorTable) retainChange(c *packedChange) {
	if len(t.ids) == 0 {
		return
	}
	if !c.made.deleted() {
		t.retain(c.made.author())
	}
	if c.before != nil && c.before.deleted() {
		t.retain(c.before.author())
	}
}

// releaseRevision ends the uses of a pruned revision.
func (t *authorTable) releaseRevision(r pastRevision) {
	if len(t.ids) == 0 {
		return
	}
	t.release(r.author)
	for place := range r.changes {
		t.release(r.beforeHead(place).author())
	}
}

func (t *authorTable) release(id uint64) {
	a, ok := t.names.Get(id)
	if !ok {
		return
	}
	a.uses--
	if a.uses == 0 {
		t.names.Delete(id)
		delete(t.ids, a.name)
		t.bytes -= authorOverheadBytes + int64(len(a.name))
	}
}

// freeze returns the names for a view, in constant time.
func (t *authorTable) freeze() *authorNames {
	if len(t.ids) == 0 {
		return nil
	}
	return t.names.Copy()
}

// authorFields is the frame of an author.
type authorFields struct {
	ID   uint64
	Name string
}

func (s *Snapshot) writeAuthors(out *frameWriter) error {
	names := s.view.journal.authors
	if names == nil {
		return out.frame(frameSection, &sectionFields{})
	}
	err := out.frame(frameSection, &sectionFields{Frames: uint64(names.Len())})
	if err != nil {
		return err
	}
	names.Scan(func(id uint64, a *author) bool {
		err = out.frame(frameAuthor, &authorFields{id, a.name})
		return err == nil
	})
	return err
}

func (r *frameReader) authors(c *contents, section sectionFields) error {
	if section.Revision != 0 {
		return fmt.Errorf("%w: the authors have revision %d instead of 0", ErrBadSnapshot, section.Revision)
	}
	for range section.Frames {
		var f authorFields
		if err := r.expect(frameAuthor, &f); err != nil {
			return err
		}
		last, _, _ := c.authors.names.Max()
		if f.ID <= last || f.ID > maxAuthorID || f.Name == "" || len(f.Name) > MaxAuthorBytes || c.authors.ids[f.Name] != 0 {
			return fmt.Errorf("%w: author %d, %.80q, follows author %d", ErrBadSnapshot, f.ID, f.Name, last)
		}
		c.authors.add(f.ID, f.Name)
	}
	return nil
}

// restoreUse is retain for an ID from a snapshot.
func (t *authorTable) restoreUse(id uint64) error {
	if !t.retain(id) {
		return fmt.Errorf("%w: author %d has no name", ErrBadSnapshot, id)
	}
	return nil
}

// checkUsed refuses a snapshot with an author that pruning would never remove.
func (t *authorTable) checkUsed() (err error) {
	t.names.Scan(func(id uint64, a *author) bool {
		if a.uses == 0 {
			err = fmt.Errorf("%w: author %d is unused", ErrBadSnapshot, id)
		}
		return err == nil
	})
	return err
}

func (b *scrubber) authorNames() {
	b.authors.names.Ascend(b.scrub.at+1, func(id uint64, a *author) bool {
		b.numbers(id, a.uses)
		b.texts(a.name)
		return b.took(scrubCursor{at: id}, len(a.name))
	})
}
