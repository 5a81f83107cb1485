package exchange

import "fmt"

// maxWarnings limits Source.Warnings.
const maxWarnings = 100

// Note reports one kind of artefact that a reader skipped or adjusted.
type Note struct {
	Action string
	// First is the first of Count keys or files.
	First string
	Count int
}

func (n Note) String() string {
	if n.Count == 1 {
		return fmt.Sprintf("%s: %q", n.Action, n.First)
	}
	return fmt.Sprintf("%s: %q and %d more", n.Action, n.First, n.Count-1)
}

func (s *Source) note(action, subject string) {
	for i := range s.Notes {
		if s.Notes[i].Action == action {
			s.Notes[i].Count++
			return
		}
	}
	s.Notes = append(s.Notes, Note{action, shorten(subject), 1})
}

func (s *Source) warn(at, message string) {
	if len(s.Warnings) == maxWarnings-1 {
		message += " (further warnings are omitted)"
	}
	if len(s.Warnings) < maxWarnings {
		s.Warnings = append(s.Warnings, at+": "+message)
	}
}
