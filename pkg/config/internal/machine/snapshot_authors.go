package machine

import (
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// This file writes and reads the authors in a snapshot: the writers' names, to which entries refer by ID. It
// also hashes them for the scrub, which adds the state to the state hash slice by slice, to detect corrupt
// memory. Each slice resumes at a cursor.

// authorFields is the frame of an author.
type authorFields struct {
	ID   uint64
	Name string
}

func (s *Snapshot) writeAuthors(out *frameWriter) error {
	names := s.view.Journal.Authors
	if names == nil {
		return out.writeFrame(frameSection, &sectionFields{})
	}
	err := out.writeFrame(frameSection, &sectionFields{Frames: uint64(names.Len())})
	if err != nil {
		return err
	}
	names.Scan(func(id uint64, a *mvcc.Author) bool {
		err = out.writeFrame(frameAuthor, &authorFields{id, a.Name})
		return err == nil
	})
	return err
}

func (r *frameReader) readAuthors(c *contents, section sectionFields) error {
	if section.Revision != 0 {
		return fmt.Errorf("%w: the authors have revision %d instead of 0", model.ErrBadSnapshot, section.Revision)
	}
	for range section.Frames {
		var f authorFields
		if err := r.expect(frameAuthor, &f); err != nil {
			return err
		}
		last, _, _ := c.authors.Names.Max()
		validID := f.ID > last && f.ID <= mvcc.MaxAuthorID
		validName := f.Name != "" && len(f.Name) <= model.MaxAuthorBytes
		duplicate := c.authors.Ids[f.Name] != 0
		if !validID || !validName || duplicate {
			return fmt.Errorf("%w: author %d, %.80q, follows author %d", model.ErrBadSnapshot, f.ID, f.Name, last)
		}
		c.authors.Add(f.ID, f.Name)
	}
	return nil
}

func (s *scrubber) hashAuthorNames() {
	s.machine.authors.Names.Ascend(s.machine.scrub.at+1, func(id uint64, a *mvcc.Author) bool {
		s.addNumbers(id, a.Uses)
		s.addTexts(a.Name)
		return s.advance(scrubCursor{at: id}, len(a.Name))
	})
}
