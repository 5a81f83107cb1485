package access

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// These prefixes mark the subjects that come from an OpenID Connect provider: its users and its groups.
const (
	PersonPrefix = "person:"
	TeamPrefix   = "team:"
)

const (
	maxProviderNameBytes = 253
	personPunctuation    = "-._@+'#|=:/~"
)

// Teams is an immutable set of team names. It is comparable, and its zero value is empty.
type Teams struct {
	// lines has one sorted line "team:NAME" for each team.
	lines string
}

// NewTeams returns a set of the names. It omits names that would be invalid in a rule.
func NewTeams(names ...string) Teams {
	var lines strings.Builder
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if checkTeam(name) == nil {
			lines.WriteString(TeamPrefix + name + "\n")
		}
	}
	return Teams{lines.String()}
}

// Has reports whether the set has the name.
func (t Teams) Has(name string) bool {
	for subject := range t.subjects() {
		if subject[len(TeamPrefix):] == name {
			return true
		}
	}
	return false
}

// Names returns the sorted names, without TeamPrefix.
func (t Teams) Names() []string {
	var names []string
	for subject := range t.subjects() {
		names = append(names, subject[len(TeamPrefix):])
	}
	return names
}

func (t Teams) subjects() iter.Seq[string] {
	return func(yield func(string) bool) {
		for line := range strings.Lines(t.lines) {
			if !yield(line[:len(line)-1]) {
				return
			}
		}
	}
}

// checkPerson validates a person's name. It is strict because the name is recorded as the author of writes, and
// appears in logs and terminals.
func checkPerson(name string) error {
	allowed := func(r rune) bool {
		return unicode.In(r, unicode.L, unicode.M, unicode.N) || strings.ContainsRune(personPunctuation, r)
	}
	if !isProviderName(name, allowed) {
		return fmt.Errorf("the person's name %+.80q must be 1 to %d bytes of letters, digits and %s",
			name, maxProviderNameBytes, personPunctuation)
	}
	return nil
}

func checkTeam(name string) error {
	if !isProviderName(name, unicode.IsPrint) || strings.TrimSpace(name) != name {
		return fmt.Errorf("the team's name %+.80q must be 1 to %d bytes of visible characters, with spaces only between them",
			name, maxProviderNameBytes)
	}
	return nil
}

// isProviderName reports whether a name has a valid length, and only allowed characters that aren't invisible.
func isProviderName(name string, allowed func(rune) bool) bool {
	refused := func(r rune) bool {
		// JSON decoders turn different invalid bytes into the same RuneError.
		return r == utf8.RuneError || !allowed(r) ||
			unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector)
	}
	return name != "" && len(name) <= maxProviderNameBytes && !strings.ContainsFunc(name, refused)
}
