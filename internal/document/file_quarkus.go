package document

import (
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
)

// This file checks a merged file that Quarkus will read. A field with a higher precedence comes from a later source.

// checkProfileLines warns of a Quarkus override that stops working after the merge. Quarkus applies %prod.a
// instead of a in the profile prod. Among files it prefers the later one, but within a file it prefers the more
// specific name. So a later a, or %prod,eu.a, overrides an earlier %prod.a only while the files are separate.
func (f *fileMerge) checkProfileLines(fields []flatField) {
	lessSpecific := latestLessSpecific(fields)
	requested := f.requestedProfiles()
	for _, field := range fields {
		profiles, name := splitQuarkusName(field.name)
		for _, profile := range profiles {
			// If the options name no profile, any may be active.
			if requested != nil && !slices.Contains(requested, profile) {
				continue
			}
			for _, override := range []*tree.Node{lessSpecific[name], lessSpecific["%"+profile+"."+name]} {
				if override == nil || override.From.Precedence <= field.From.Precedence {
					continue
				}
				// Lists aren't compared, so assume that they differ.
				if override.Text != field.Text || listItem.MatchString(field.name) {
					f.warn(field.Node, warnProfileLine)
				}
			}
		}
	}
}

// latestLessSpecific returns, by name, the latest field that has no profile or several. The field %prod,eu.a appears
// under both %prod.a and %eu.a.
func latestLessSpecific(fields []flatField) map[string]*tree.Node {
	latest := map[string]*tree.Node{}
	keepLatest := func(name string, n *tree.Node) {
		if latest[name] == nil || latest[name].From.Precedence < n.From.Precedence {
			latest[name] = n
		}
	}
	for _, field := range fields {
		profiles, name := splitQuarkusName(field.name)
		if profiles == nil {
			keepLatest(name, field.Node)
		}
		if len(profiles) > 1 {
			for _, profile := range profiles {
				keepLatest("%"+profile+"."+name, field.Node)
			}
		}
	}
	return latest
}

// splitQuarkusName splits %prod,eu.a into the profiles prod and eu, and the name a. For an item of a list, it returns
// the name of the list.
func splitQuarkusName(flatName string) (profiles []string, name string) {
	const maxProfiles = 8
	flatName = listItem.ReplaceAllString(docmodel.Clip(flatName), "")
	prefix, name, _ := strings.Cut(flatName, ".")
	if !strings.HasPrefix(prefix, "%") {
		return nil, flatName
	}
	return strings.SplitN(prefix[1:], ",", maxProfiles), name
}
