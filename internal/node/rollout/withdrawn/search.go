package withdrawn

import (
	"iter"
	"maps"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/textfile"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file decides whether a new release repeats a change that was withdrawn or undone. For example, a release
// changed "pool: 8" to "pool: 0", and was withdrawn. A new release with the line "pool: 0" repeats that change,
// whatever else was edited in the file.

// maxSearchBytes limits the text that one search splits into tokens. After that, it compares only whole values.
const maxSearchBytes = 8 << 20

// changeSearch finds a release's change in later versions of a key. Another part of the file may have been
// edited since, so it compares tokens: lines, and the items within a line. That works in every text format, even
// for a file that doesn't parse.
type changeSearch struct {
	namespace string
	// tokenizedBytes is the total size of the values that the method tokens has split.
	tokenizedBytes int
}

func (s *changeSearch) exhausted() bool { return s.tokenizedBytes > maxSearchBytes }

// entryIn returns a key's entry in a release, or nil if the release lacks the key.
func (s *changeSearch) entryIn(release *config.View, key string) *config.Entry {
	entry, _ := release.GetAt(s.namespace, key, release.Revision) // A release is never pruned.
	return entry
}

// reintroduces reports whether a new release brings back the change that the withdrawn or undone rollout r made
// to one key. It compares these versions of the key, each of which is nil if the key is absent:
//   - original: in the release to which r's readers returned ("pool: 8").
//   - withdrawn: in r's own release ("pool: 0").
//   - stable: in today's stable release.
//   - proposed: in the new release.
func (s *changeSearch) reintroduces(r Reversal, d config.Difference) bool {
	original := s.entryIn(r.fallback, d.Key)
	withdrawn := s.entryIn(r.candidate, d.Key)
	stable, proposed := d.Before, d.After
	if rollout.SameEntry(original, withdrawn) {
		// The withdrawn release didn't change this key.
		return false
	}
	// The change has since proved to work if the stable release has it, or any release that completed after r.
	working := []*config.Entry{stable}
	for _, release := range r.completedSince {
		working = append(working, s.entryIn(release, d.Key))
	}
	for _, entry := range working {
		if rollout.SameEntry(entry, withdrawn) {
			return false
		}
	}
	if rollout.SameEntry(proposed, withdrawn) {
		return true
	}
	// The whole values differ. Compare their tokens only if both are text, and maxSearchBytes is not used up.
	if s.exhausted() || !isText(withdrawn) || !isText(proposed) {
		return false
	}
	change := s.diffTokens(original, withdrawn)
	if len(change) == 0 {
		// Both versions have the same tokens, so look for a change of their order.
		return s.repeatsReordering(withdrawn, proposed, append(working, original))
	}
	return s.repeatsTokenChange(change, proposed, working)
}

// repeatsTokenChange reports whether proposed has one of a change's additions or removals that no working version has.
func (s *changeSearch) repeatsTokenChange(
	change map[string]tokenCounts, proposed *config.Entry, working []*config.Entry,
) bool {
	repeated := s.partsInEffect(change, proposed)
	for _, entry := range working {
		for token := range s.partsInEffect(repeated, entry) {
			delete(repeated, token)
		}
	}
	return len(repeated) > 0
}

// repeatsReordering reports whether proposed repeats a change that only moved tokens, such as two swapped lines.
// It looks for a pair of adjacent tokens that occurs in withdrawn and in proposed, but in no working version.
func (s *changeSearch) repeatsReordering(withdrawn, proposed *config.Entry, working []*config.Entry) bool {
	suspect := map[[2]string]bool{}
	for pair := range s.adjacentPairs(withdrawn) {
		suspect[pair] = true
	}
	for _, entry := range working {
		for pair := range s.adjacentPairs(entry) {
			delete(suspect, pair)
		}
	}
	for pair := range s.adjacentPairs(proposed) {
		if suspect[pair] {
			return true
		}
	}
	return false
}

// adjacentPairs yields each token together with its predecessor.
func (s *changeSearch) adjacentPairs(entry *config.Entry) iter.Seq[[2]string] {
	return func(yield func([2]string) bool) {
		previous := ""
		for token := range s.tokens(entry) {
			if !yield([2]string{previous, token}) {
				return
			}
			previous = token
		}
	}
}

// tokenCounts says how often a token occurred before and after a change.
type tokenCounts struct{ before, after int }

func (c tokenCounts) added() bool   { return c.after > c.before }
func (c tokenCounts) removed() bool { return c.after < c.before }

// diffTokens returns the tokens that withdrawn added to original, and those that it removed without a
// replacement.
//
// If "pool: 8" became "pool: 0", it returns only the added "pool: 0". A corrected version with "pool: 16" lacks
// "pool: 8" too, so counting that removal would make the correction look like a repeat.
func (s *changeSearch) diffTokens(original, withdrawn *config.Entry) map[string]tokenCounts {
	change := map[string]tokenCounts{}
	for token := range s.tokens(original) {
		counts := change[token]
		counts.before++
		change[token] = counts
	}
	for token := range s.tokens(withdrawn) {
		counts := change[token]
		counts.after++
		change[token] = counts
	}
	maps.DeleteFunc(change, func(_ string, c tokenCounts) bool { return c.before == c.after })
	// Drop each removed token whose field name also has an added token. Tokens without a name, such as list
	// items, share the name "", so any added one counts as their replacement.
	addedFields := map[string]bool{}
	for token, c := range change {
		if c.added() {
			addedFields[fieldName(token)] = true
		}
	}
	maps.DeleteFunc(change, func(token string, c tokenCounts) bool {
		return c.removed() && addedFields[fieldName(token)]
	})
	return change
}

// partsInEffect returns the additions and removals of a change that are still in effect in an entry.
func (s *changeSearch) partsInEffect(change map[string]tokenCounts, entry *config.Entry) map[string]tokenCounts {
	if len(change) == 0 || entry == nil {
		return nil
	}
	occurrences := map[string]int{}
	hasField := map[string]bool{}
	for token := range s.tokens(entry) {
		occurrences[token]++
		hasField[fieldName(token)] = true
	}
	part := map[string]tokenCounts{}
	for token, c := range change {
		name := fieldName(token)
		stillAdded := c.added() && occurrences[token] > c.before
		// A removed "pool: 8" counts as restored if the entry has the field pool, whatever its value. A token
		// without a field name is restored only by the same token.
		restored := occurrences[token] >= c.before || (name != "" && hasField[name])
		stillRemoved := c.removed() && !restored
		if stillAdded || stillRemoved {
			part[token] = c
		}
	}
	return part
}

// tokens splits a text at line ends, commas and brackets: "ports: [80,443]" yields "ports: ", "80" and "443".
// Indentation stays, because it may be the change. Each pass adds the text's size to s.tokenizedBytes.
func (s *changeSearch) tokens(entry *config.Entry) iter.Seq[string] {
	return func(yield func(string) bool) {
		if entry == nil {
			return
		}
		s.tokenizedBytes += len(entry.Value)
		text, _ := textfile.Comparable(entry.Value)
		isSeparator := func(r rune) bool { return strings.ContainsRune("\r\n,[]{}", r) }
		for token := range strings.FieldsFuncSeq(string(text), isSeparator) {
			if strings.TrimSpace(token) != "" && !yield(token) {
				return
			}
		}
	}
}

// fieldName returns the name in "pool: 8" or "POOL=8", or "" if the token has no name.
func fieldName(token string) string {
	end := strings.IndexAny(token, ":=")
	if end < 0 {
		return ""
	}
	return strings.TrimSpace(token[:end])
}

func isText(entry *config.Entry) bool {
	if entry == nil {
		return false
	}
	_, ok := textfile.Comparable(entry.Value)
	return ok
}
