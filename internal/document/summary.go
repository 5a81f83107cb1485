package document

import "github.com/conclave-dev/conclave/internal/document/internal/summary"

// MaxSummaryValueBytes is the size of the largest value whose content a summary describes: 32 KiB.
const MaxSummaryValueBytes = summary.MaxValueBytes

// Summary describes a change of a value in a few words. It is empty for a value that is
// large or binary. Its two sides never look equal. It has these fields:
//
//	Before, After *string       // set if each side is absent or one short line
//	Fields        []FieldChange // the first changed fields of a file, or else its changed lines, such as "line 3"
//	ChangedFields int           // counts all of them
type Summary = summary.Summary

// FieldChange is a changed field, such as db.pool. It has these fields:
//
//	Path          string
//	Before, After *string // nil if that side lacks the field
type FieldChange = summary.FieldChange

// Summarizer summarizes changes. All its calls share one budget. Once the budget is spent, it parses no more files.
type Summarizer struct {
	Workspace *Workspace
	budget    summary.Budget
}

// Summarize compares two versions of a key. A side is nil if the key is absent. It shows
// the changed fields, or else two short values, or else the changed lines.
func (s *Summarizer) Summarize(before, after *Part) Summary {
	return s.budget.Summarize(s.Workspace, before, after)
}
