package machine

import (
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// This file writes and reads the namespaces' floors and the last purge of history in a snapshot. It also hashes
// them for the scrub, which adds the state to the state hash slice by slice, to detect corrupt memory. Each
// slice resumes at a cursor.

// floorFields is the frame of a namespace's floor, its oldest readable revision.
type floorFields struct {
	Namespace string
	Revision  uint64
}

// purgeFrameFields is the first frame of the floors' section.
type purgeFrameFields struct {
	// Index is the log index at which the last purge ended, or 0. The section's frame holds the purge's
	// revision.
	Index uint64
}

func (s *Snapshot) writeFloors(out *frameWriter) error {
	v := s.view
	if err := out.writeFrame(frameSection, &sectionFields{
		Frames: 1 + uint64(v.Floors.Len()), Revision: v.Purged.Revision,
	}); err != nil {
		return err
	}
	if err := out.writeFrame(framePurge, &purgeFrameFields{v.Purged.Index}); err != nil {
		return err
	}
	for namespace, floor := range v.Floors.Scan {
		if err := out.writeFrame(frameFloor, &floorFields{namespace, floor}); err != nil {
			return err
		}
	}
	return nil
}

func (r *frameReader) readFloors(c *contents, section sectionFields) error {
	var purge purgeFrameFields
	if err := r.expect(framePurge, &purge); err != nil {
		return err
	}
	endedWithoutStart := purge.Index != 0 && section.Revision == 0
	// section.Frames counts the purge's frame too.
	if section.Frames == 0 || purge.Index > c.index || endedWithoutStart {
		return fmt.Errorf("%w: the purge of revision %d ended at index %d of %d", model.ErrBadSnapshot,
			section.Revision, purge.Index, c.index)
	}
	h := &c.history
	h.Purge.Purged = mvcc.Purged{Revision: section.Revision, Index: purge.Index}
	for range section.Frames - 1 {
		var f floorFields
		if err := r.expect(frameFloor, &f); err != nil {
			return err
		}
		last, _, hasPrevious := h.Floors.ByName.Max()
		ordered := !hasPrevious || f.Namespace > last
		if !ordered || !c.canRestoreFloor(f) {
			return fmt.Errorf("%w: floor %d of %.80q follows that of %q in a store of revision %d",
				model.ErrBadSnapshot, f.Revision, f.Namespace, last, c.revision)
		}
		h.Floors.Raise(f.Namespace, f.Revision)
	}
	return nil
}

// canRestoreFloor reports whether a floor has a valid name, and a revision that no floor read so far has.
func (c *contents) canRestoreFloor(f floorFields) bool {
	// The empty name stands for the revisions that belong to no namespace.
	if f.Namespace != "" && model.CheckNamespace(f.Namespace) != nil {
		return false
	}
	// Each floor is a revision of its own namespace, so no two floors are equal.
	if _, taken := c.history.Floors.ByRevision.Get(f.Revision); taken {
		return false
	}
	return f.Revision > 0 && f.Revision <= c.revision
}

// hashFloors hashes the last purge, and then the floors in ascending order. The cursor's at is the last hashed
// floor.
func (s *scrubber) hashFloors() {
	h := &s.machine.history
	if s.machine.scrub.at == 0 {
		s.addNumbers(h.Purge.Revision, h.Purge.Index)
	}
	h.Floors.ByRevision.Ascend(s.machine.scrub.at+1, func(floor uint64, namespace string) bool {
		s.addNumbers(floor, h.Floors.Get(namespace))
		s.addTexts(namespace)
		return s.advance(scrubCursor{at: floor}, len(namespace))
	})
}
