package machine

import (
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// floorFields is the frame of a floor.
type floorFields struct {
	Namespace string
	Revision  uint64
}

// purgeFrameFields is the first frame of the floors' section.
type purgeFrameFields struct {
	// Index is Purged.Index.
	Index uint64
}

func (s *Snapshot) writeFloors(out *frameWriter) error {
	v := s.view
	if err := out.frame(frameSection, &sectionFields{
		Frames: 1 + uint64(v.Floors.Len()), Revision: v.Purged.Revision,
	}); err != nil {
		return err
	}
	if err := out.frame(framePurge, &purgeFrameFields{v.Purged.Index}); err != nil {
		return err
	}
	for namespace, floor := range v.Floors.Scan {
		if err := out.frame(frameFloor, &floorFields{namespace, floor}); err != nil {
			return err
		}
	}
	return nil
}

func (r *frameReader) floors(c *contents, section sectionFields) error {
	var purge purgeFrameFields
	if err := r.expect(framePurge, &purge); err != nil {
		return err
	}
	if section.Frames == 0 || purge.Index > c.index || purge.Index != 0 && section.Revision == 0 {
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
		last, _, follows := h.Floors.ByName.Max()
		_, taken := h.Floors.ByRevision.Get(f.Revision)
		if follows && f.Namespace <= last || f.Namespace != "" && model.CheckNamespace(f.Namespace) != nil || taken ||
			f.Revision == 0 || f.Revision > c.revision {
			return fmt.Errorf("%w: floor %d of %.80q follows that of %q in a store of revision %d",
				model.ErrBadSnapshot, f.Revision, f.Namespace, last, c.revision)
		}
		h.Floors.Raise(f.Namespace, f.Revision)
	}
	return nil
}

func (b *scrubber) floors() {
	h := &b.history
	if b.scrub.at == 0 {
		b.numbers(h.Purge.Revision, h.Purge.Index)
	}
	h.Floors.ByRevision.Ascend(b.scrub.at+1, func(floor uint64, namespace string) bool {
		b.numbers(floor, h.Floors.Get(namespace))
		b.texts(namespace)
		return b.took(scrubCursor{at: floor}, len(namespace))
	})
}
