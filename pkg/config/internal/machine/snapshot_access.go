package machine

import (
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// This file writes and reads the access documents in a snapshot. It also hashes them for the scrub, which adds
// the state to the state hash slice by slice, to detect corrupt memory. Each slice resumes at a cursor.

// accessFrameFields is the frame of an access document.
type accessFrameFields struct {
	Namespace string
	Revision  uint64
	Document  []byte
}

func (s *Snapshot) writeAccess(out *frameWriter) error {
	a := s.view.Access
	err := out.writeFrame(frameSection, &sectionFields{Frames: uint64(a.Documents.Len()), Revision: a.revision})
	if err != nil {
		return err
	}
	a.Documents.Scan(func(namespace string, d *logcmd.StoredAccess) bool {
		fields := accessFrameFields{Namespace: namespace, Revision: d.Revision, Document: []byte(d.Encoded)}
		err = out.writeFrame(frameAccess, &fields)
		return err == nil
	})
	return err
}

func (r *frameReader) readAccess(c *contents, section sectionFields) error {
	c.access.revision = section.Revision
	for range section.Frames {
		var f accessFrameFields
		if err := r.expect(frameAccess, &f); err != nil {
			return err
		}
		d, err := logcmd.DecodeAccess(f.Document, c.settings.FeatureLevel)
		if err == nil && f.Namespace != "" {
			err = model.CheckNamespace(f.Namespace)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", model.ErrBadSnapshot, err)
		}
		last, _, hasPrevious := c.access.Documents.Max()
		ordered := !hasPrevious || f.Namespace > last
		validRevision := f.Revision > 0 && f.Revision <= section.Revision
		if !ordered || !validRevision || !c.access.fits(f.Namespace, d) {
			return fmt.Errorf("%w: the access document of %q, revision %d of %d, is out of order or over the limits",
				model.ErrBadSnapshot, f.Namespace, f.Revision, section.Revision)
		}
		d.Revision = f.Revision
		c.access.set(f.Namespace, d)
	}
	return nil
}

// hashAccessDocuments hashes the documents after the cursor. The store's document has the empty name, so the
// cursor's at distinguishes "not started" (0) from "resume after this name" (1).
func (s *scrubber) hashAccessDocuments() {
	from := s.machine.scrub.namespace
	if s.machine.scrub.at != 0 {
		from += "\x00"
	}
	s.addNumbers(s.machine.access.revision, uint64(s.machine.access.bytes))
	s.machine.access.Documents.Ascend(from, func(namespace string, d *logcmd.StoredAccess) bool {
		s.addNumbers(d.Revision)
		s.addTexts(namespace, d.Encoded)
		return s.advance(scrubCursor{namespace: namespace, at: 1}, len(d.Encoded))
	})
}
