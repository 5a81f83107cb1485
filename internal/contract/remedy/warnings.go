package remedy

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// A warning is only a line of text. This file has the writer and the parser of each part that a program acts on.

// ThisRender starts each warning that a render omits or reorders layers of its channel, and no other warning.
const ThisRender = "this render "

// IsLayersWarning reports whether a render's warning says that it omits or reorders layers of its channel.
func IsLayersWarning(warning string) bool { return strings.HasPrefix(warning, ThisRender) }

// KeyLabel names a key in the warning of a dry run, as in `key "app.yaml"`. It truncates a long key.
func KeyLabel(key string) string { return fmt.Sprintf("key %+.200q", key) }

const afterKeyLabel = ", line "

// Location starts the warning of a dry run, as in `key "app.yaml", line 3, column 7`. An unknown line or column is 0.
func Location(key string, line, column int) string {
	switch {
	case column > 0:
		return fmt.Sprintf("%s%s%d, column %d", KeyLabel(key), afterKeyLabel, line, column)
	case line > 0:
		return fmt.Sprintf("%s%s%d", KeyLabel(key), afterKeyLabel, line)
	}
	return KeyLabel(key)
}

// RenderWarning returns a render's warning about a key, and about moreKeys others with the same cause.
func RenderWarning(quotedKey string, moreKeys int, cause string) string {
	if moreKeys > 0 {
		return fmt.Sprintf("key %s (and %d more) %s", quotedKey, moreKeys, cause)
	}
	return fmt.Sprintf("key %s %s", quotedKey, cause)
}

// AtLine adds a line number to the cause of a RenderWarning.
func AtLine(line int, cause string) string { return fmt.Sprintf("line %d: %s", line, cause) }

// lineWarning captures the quoted key and the cause of a RenderWarning about one line of one key.
var lineWarning = regexp.MustCompile(`(?s)^key ("(?:[^"\\]|\\.)*") (line \d+: .*)$`)

// ParseLineWarning splits a RenderWarning about one line of one key. causeAtLine is the result of AtLine. ok is false
// for any other warning.
func ParseLineWarning(warning string) (key, causeAtLine string, ok bool) {
	match := lineWarning.FindStringSubmatch(warning)
	if match == nil {
		return "", "", false
	}
	key, err := strconv.Unquote(match[1])
	return key, match[2], err == nil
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
