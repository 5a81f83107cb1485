package remedy

import "strings"

// These start the messages of the schema violations in which a value has too little. A node's finding has no keyword,
// so the command line recognizes them by their text.
const (
	// Lacks precedes the names of missing fields.
	Lacks = "lacks "
	// HasFewerThan precedes the least number of members, items or characters.
	HasFewerThan = "has fewer than "
)

// HasTooLittle reports whether a violation's message, with or without its subject, says that something is missing.
func HasTooLittle(message string) bool {
	return strings.Contains(message, Lacks) || strings.Contains(message, HasFewerThan)
}
