package writereason

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"unicode/utf8"
)

// maxBytes is the store's limit for a reason.
const maxBytes = 1024

// Reverted is the reason with which a ConfigSet overwrites a manual change of its keys.
const Reverted = "reverted a change that the ConfigSet doesn't declare"

// Join returns the reason of a write that has several causes. It cuts the reason at the store's limit.
func Join(causes []string) string {
	reason := strings.Join(causes, "; ")
	return strings.ToValidUTF8(reason[:min(len(reason), maxBytes)], "")
}

// A Source is a channel from which a ConfigSet imports files.
type Source struct{ Namespace, Channel string }

const importStart = "imported release "

var importPattern = regexp.MustCompile(importStart + `\S+ of ([^/\s]+)/([^;\s]+)`)

// Import returns the cause of a write that imports a release.
func Import(release string, from Source) string {
	return fmt.Sprintf("%s%s of %s/%s", importStart, release, from.Namespace, from.Channel)
}

// IsOnlyImport reports whether a write has no other cause than imports.
func IsOnlyImport(reason string) bool { return strings.HasPrefix(reason, importStart) }

// Imports returns the sources that a reason names. isCut is set if Join may have cut the list. The write may then have
// imported from any other source too.
func Imports(reason string) (sources []Source, isCut bool) {
	for _, match := range importPattern.FindAllStringSubmatch(reason, -1) {
		sources = append(sources, Source{Namespace: match[1], Channel: match[2]})
	}
	// spec.message is much shorter than the limit, so a cut list keeps its first source.
	return sources, len(sources) > 0 && len(reason) > maxBytes-utf8.UTFMax
}

// commitPattern matches spec.message as the recipe in docs/use/git.md writes it.
var commitPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^commit ([0-9a-f]{7,64}) by `)
})

// Commit returns the hash of the git commit that a reason names, or "".
func Commit(reason string) string {
	match := commitPattern().FindStringSubmatch(reason)
	if match == nil {
		return ""
	}
	return match[1]
}
