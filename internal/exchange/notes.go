package exchange

import "fmt"

// maxWarnings limits Source.Warnings.
const maxWarnings = 100

// Note reports one kind of harmless input that an import skipped or adjusted, such as Consul's folder markers.
type Note struct {
	// Action says what the import did.
	Action string
	// First is the first affected key or file, and Count is the number of them.
	First string
	Count int
}

func (n Note) String() string {
	if n.Count == 1 {
		return fmt.Sprintf("%s: %q", n.Action, n.First)
	}
	return fmt.Sprintf("%s: %q and %d more", n.Action, n.First, n.Count-1)
}

// note counts one key or file under the Note for an action.
func (s *Source) note(action, subject string) {
	for i := range s.Notes {
		if s.Notes[i].Action == action {
			s.Notes[i].Count++
			return
		}
	}
	s.Notes = append(s.Notes, Note{Action: action, First: shorten(subject), Count: 1})
}

// warn records a probable mistake at origin, a file and position, up to maxWarnings.
func (s *Source) warn(origin, message string) {
	if len(s.Warnings) == maxWarnings-1 {
		message += " (further warnings are omitted)"
	}
	if len(s.Warnings) < maxWarnings {
		s.Warnings = append(s.Warnings, origin+": "+message)
	}
}
