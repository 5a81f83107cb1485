package arch

import (
	"regexp"
	"strings"
	"testing"
)

var nolintDirective = regexp.MustCompile(`^//nolint:([a-z,]+)`)

// The linter reports a needless exception only for a linter that it runs.
func TestEachNolintNamesAnEnabledLinter(t *testing.T) {
	enabled, _, _ := strings.Cut(readPage(t, ".golangci.yml"), "  settings:")
	tree := load(t)
	for _, f := range tree.Files {
		for _, group := range f.syntax.Comments {
			for _, comment := range group.List {
				match := nolintDirective.FindStringSubmatch(comment.Text)
				if match == nil {
					continue
				}
				for linter := range strings.SplitSeq(match[1], ",") {
					if !strings.Contains(enabled, "- "+linter) {
						t.Errorf("%s: %s isn't enabled; remove the directive", tree.position(comment), linter)
					}
				}
			}
		}
	}
}
