package machine

import (
	"bytes"
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// This file writes and reads the archive (the last writes of each key below its floor) in a snapshot, and hashes it
// for the scrub.

// archiveFields is the first frame of the archive's section. The section's own frame holds Archive.TrimFrom.
type archiveFields struct {
	// HistoryVersions is the field of model.Settings. The frame of the settings can't grow within this format.
	HistoryVersions int64
}

// archivedFields is the frame of an archived change. A put's frame with the key and the replaced entry follows.
type archivedFields struct {
	Namespace, Reason        string
	Revision, Index, Changes uint64
	// Purged is true if the change is unreadable, and awaits removal.
	Purged bool
}

func (s *Snapshot) writeArchive(out *frameWriter) error {
	a := &s.view.Archive
	if err := out.writeFrame(frameSection, &sectionFields{Frames: uint64(a.Len()), Revision: a.TrimFrom}); err != nil {
		return err
	}
	if err := out.writeFrame(frameArchive, &archiveFields{s.view.Settings.HistoryVersions}); err != nil {
		return err
	}
	for c := range a.From(mvcc.Position{}) {
		fields := archivedFields{
			Namespace: c.Namespace, Reason: c.Reason, Revision: c.Revision, Index: c.Index, Changes: c.Changes,
			Purged: a.Purging.Contains(c.Namespace),
		}
		if err := out.writeFrame(frameArchived, &fields); err != nil {
			return err
		}
		if err := out.writePayload(appendEntry(out.begin(framePut), c.Key, c.Before)); err != nil {
			return err
		}
	}
	return nil
}

func (r *frameReader) readArchive(c *contents, section sectionFields) error {
	var head archiveFields
	if err := r.expect(frameArchive, &head); err != nil {
		return err
	}
	if err := model.CheckHistoryVersions(head.HistoryVersions); err != nil {
		return fmt.Errorf("%w: %w", model.ErrBadSnapshot, err)
	}
	c.settings.HistoryVersions = head.HistoryVersions
	if section.Frames == 0 && section.Revision != 0 {
		return fmt.Errorf("%w: an empty archive is trimmed from revision %d", model.ErrBadSnapshot, section.Revision)
	}
	c.history.Archive.TrimFrom = section.Revision
	last := &mvcc.ArchivedChange{}
	for range section.Frames {
		change, purged, err := r.readArchivedChange(c, last)
		if err != nil {
			return err
		}
		c.history.AddArchived(change)
		if purged {
			c.history.Archive.Purging.Insert(change.Namespace)
		}
		last = change
	}
	return nil
}

// readArchivedChange reads the two frames of the change after last.
func (r *frameReader) readArchivedChange(
	c *contents, last *mvcc.ArchivedChange,
) (change *mvcc.ArchivedChange, purged bool, err error) {
	var f archivedFields
	if err := r.expect(frameArchived, &f); err != nil {
		return nil, false, err
	}
	change = &mvcc.ArchivedChange{
		Position:  mvcc.Position{Revision: f.Revision, Index: f.Index},
		Namespace: f.Namespace, Reason: f.Reason, Changes: f.Changes,
	}
	if !c.canRestoreArchived(&f) || !canFollow(change, last) {
		return nil, false, fmt.Errorf("%w: archived change %d of %d in revision %d follows change %d of revision %d",
			model.ErrBadSnapshot, f.Index, f.Changes, f.Revision, last.Index, last.Revision)
	}
	if change.Revision == last.Revision {
		change.Namespace, change.Reason = last.Namespace, last.Reason // One copy of each is enough.
	}
	kind, fields, err := r.readFrame()
	if err != nil {
		return nil, false, err
	}
	key, before, err := readEntry(fields, f.Revision-1)
	if err != nil {
		return nil, false, err
	}
	if kind != framePut || (before != nil && before.Deleted()) {
		return nil, false, fmt.Errorf("%w: a frame of kind %q and key %q where an archived put of revision %d belongs",
			model.ErrBadSnapshot, kind, key, f.Revision)
	}
	change.Key, change.Before = key, bytes.Clone(before)
	return change, f.Purged, c.authors.RestoreUse(before.Author())
}

// canRestoreArchived reports whether the store could have archived a change. The floors precede the archive in a
// snapshot, so they have been read.
func (c *contents) canRestoreArchived(f *archivedFields) bool {
	if model.CheckNamespace(f.Namespace) != nil || len(f.Reason) > model.MaxReasonBytes {
		return false
	}
	if f.Index >= f.Changes || f.Changes > model.MaxRevisionChanges {
		return false
	}
	if f.Purged && !c.history.Purge.Pending() {
		return false
	}
	return f.Revision > 0 && f.Revision <= c.history.Floor(f.Namespace)
}

// canFollow reports whether a change comes after last, and agrees with it if both have the same revision.
func canFollow(change, last *mvcc.ArchivedChange) bool {
	if change.Revision != last.Revision {
		return change.Revision > last.Revision
	}
	agrees := change.Namespace == last.Namespace && change.Reason == last.Reason && change.Changes == last.Changes
	return agrees && change.Index > last.Index
}

// hashArchive hashes the archive's setting, and the changes after the cursor.
func (s *scrubber) hashArchive() {
	a := &s.machine.history.Archive
	s.addNumbers(uint64(s.machine.settings.HistoryVersions), a.TrimFrom)
	for c := range a.From(s.machine.scrub.nextPosition()) {
		s.addNumbers(c.Revision, c.Index, c.Changes)
		s.addTexts(c.Namespace, c.Key, c.Reason)
		s.addBytes(c.Before)
		if !s.advance(cursorAtPosition("", c.Position), len(c.Reason)+len(c.Before)) {
			return
		}
	}
}
