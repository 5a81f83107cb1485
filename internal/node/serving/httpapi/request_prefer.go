package httpapi

import (
	"net/http"
	"strings"
)

// preference returns the value of a preference in a request's Prefer headers (RFC 7240). A client or a proxy may
// join several preferences in one line.
func preference(r *http.Request, name string) (value string, isPresent bool) {
	for _, line := range r.Header["Prefer"] {
		for item := range strings.SplitSeq(line, ",") {
			itemName, value, _ := strings.Cut(item, "=")
			if strings.EqualFold(strings.TrimSpace(itemName), name) {
				return strings.Trim(value, " \t\""), true
			}
		}
	}
	return "", false
}

// wantedFieldWarnings reports whether a request gets the field warnings, and whether it also learns what their check
// has skipped. A real write must ask, because the check parses the files and their other layers.
func wantedFieldWarnings(r *http.Request, isDryRun bool) (wantsWarnings, wantsSkipped bool) {
	value, hasAsked := preference(r, "field-warnings")
	// The Go client must ask in a dry run too. Released imports compare the fields themselves, so they would print each
	// warning twice. They also send one dry run for each key, so a rename in all layers would get false warnings.
	isGoClient := strings.HasPrefix(r.UserAgent(), "Go-http-client/")
	return hasAsked || (isDryRun && !isGoClient), value == "strict"
}
