package remedy

import "fmt"

// KeyLabel names a key in the warning of a dry run, as in `key "app.yaml"`. It truncates a long key.
func KeyLabel(key string) string { return fmt.Sprintf("key %+.200q", key) }

// Location starts the warning of a dry run, as in `key "app.yaml", line 3, column 7`. An unknown line or column is 0.
func Location(key string, line, column int) string {
	switch {
	case column > 0:
		return fmt.Sprintf("%s, line %d, column %d", KeyLabel(key), line, column)
	case line > 0:
		return fmt.Sprintf("%s, line %d", KeyLabel(key), line)
	}
	return KeyLabel(key)
}

// TruncateWarnings keeps the warnings that fit into maxBytes of headers, and replaces the rest with their count.
// advice says how to see them.
func TruncateWarnings(warnings []string, maxBytes int, advice string) []string {
	const header = len("Conclave-Warning: \r\n")
	const summary = "%d more warnings don't fit into the headers; %s, or fix the others"
	maxBytes -= header + len(fmt.Sprintf(summary, len(warnings), advice))
	for i, warning := range warnings {
		maxBytes -= header + len(warning)
		if maxBytes < 0 {
			return append(warnings[:i:i], fmt.Sprintf(summary, len(warnings)-i, advice))
		}
	}
	return warnings
}
