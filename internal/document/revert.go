package document

import "github.com/conclave-dev/conclave/internal/document/internal/revert"

// MergeRevert undoes one revision of a file with a three-way merge. It takes the file before the revision, after
// the revision and at present, and keeps the later changes, comments and layout. An error says why the merge is
// impossible. It names a field or a line of the current version, and quotes no value.
//
// If all versions parse, exactly the fields that the revision changed are reverted. An item of a list is found by its
// content or its name, never by its position. Other texts merge by lines, and the result must parse if the current
// version does.
func (w *Workspace) MergeRevert(before, after, current Part) (Part, error) {
	return revert.Merge(w, before, after, current)
}
