package gate

import (
	"bytes"
	"iter"
	"maps"
	"strings"

	"github.com/conclave-dev/conclave/internal/format/textfile"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file decides whether a new release repeats a change that was withdrawn or undone (a reversal).
// Throughout, bad is a key's entry in the reversed release, and good its entry in the release to which readers
// returned. For example, if good has "pool: 8" and bad has "pool: 0", a new version with that line repeats the
// change, whatever else was edited.

// maxSearchBytes limits the text that one search splits. After that, it compares only whole values.
const maxSearchBytes = 8 << 20

// changeSearch finds a release's change in later versions of a key. Another part of the file may have been
// edited since, so it compares tokens: lines, and the items within a line. That works in every text format, even
// for a file that doesn't parse.
type changeSearch struct {
	namespace string
	// bytes counts the text that was split, against maxSearchBytes.
	bytes int
}

func (s *changeSearch) exhausted() bool { return s.bytes > maxSearchBytes }

func (s *changeSearch) entry(release *config.View, key string) *config.Entry {
	entry, _ := release.GetAt(s.namespace, key, release.Revision) // A release is never pruned.
	return entry
}

// reintroduces reports whether a new release brings back a change that r reversed in one key. d.Before is the
// key's entry in the stable release, and d.After its entry in the new release.
func (s *changeSearch) reintroduces(r reversal, d config.Difference) bool {
	good, bad := s.entry(r.good, d.Key), s.entry(r.bad, d.Key)
	if sameEntry(good, bad) {
		// The reversed release didn't change this key.
		return false
	}
	// The change is harmless if the stable release has it, or a release that completed later.
	knownGood := []*config.Entry{d.Before}
	for _, release := range r.completedSince {
		knownGood = append(knownGood, s.entry(release, d.Key))
	}
	for _, entry := range knownGood {
		if sameEntry(entry, bad) {
			return false
		}
	}
	if sameEntry(d.After, bad) {
		return true
	}
	if s.exhausted() || !isText(bad) || !isText(d.After) {
		return false
	}
	change := s.changeOf(good, bad)
	if len(change) == 0 {
		// good and bad have the same tokens, so the change can only have reordered them.
		return s.repeatsReordering(bad, d.After, append(knownGood, good))
	}
	// Find the parts of the change that the new version has, and no known good version does.
	returning := s.presentIn(change, d.After)
	for _, entry := range knownGood {
		for token := range s.presentIn(returning, entry) {
			delete(returning, token)
		}
	}
	return len(returning) > 0
}

// repeatsReordering reports whether next repeats a change that only moved tokens, such as two swapped lines. It
// looks for a pair of adjacent tokens that occurs in bad and in next, but in no harmless version.
func (s *changeSearch) repeatsReordering(bad, next *config.Entry, harmless []*config.Entry) bool {
	suspect := map[[2]string]bool{}
	for pair := range s.adjacentPairs(bad) {
		suspect[pair] = true
	}
	for _, entry := range harmless {
		for pair := range s.adjacentPairs(entry) {
			delete(suspect, pair)
		}
	}
	for pair := range s.adjacentPairs(next) {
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

// changeOf returns the tokens that a change added, and those that it removed without a replacement.
//
// If "pool: 8" became "pool: 0", it returns only the added "pool: 0". A corrected version with "pool: 16" lacks
// "pool: 8" too, so counting that removal would make the correction look like a repeat.
func (s *changeSearch) changeOf(good, bad *config.Entry) map[string]tokenCounts {
	change := map[string]tokenCounts{}
	for token := range s.tokens(good) {
		change[token] = tokenCounts{before: change[token].before + 1}
	}
	for token := range s.tokens(bad) {
		change[token] = tokenCounts{change[token].before, change[token].after + 1}
	}
	maps.DeleteFunc(change, func(_ string, c tokenCounts) bool { return c.before == c.after })
	added := map[string]bool{}
	for token, c := range change {
		if c.after > c.before {
			added[fieldName(token)] = true
		}
	}
	maps.DeleteFunc(change, func(token string, c tokenCounts) bool {
		return c.after < c.before && added[fieldName(token)]
	})
	return change
}

// presentIn returns the additions and removals of a change that are still in effect in an entry.
func (s *changeSearch) presentIn(change map[string]tokenCounts, entry *config.Entry) map[string]tokenCounts {
	if len(change) == 0 || entry == nil {
		return nil
	}
	counts, names := map[string]int{}, map[string]bool{}
	for token := range s.tokens(entry) {
		counts[token]++
		names[fieldName(token)] = true
	}
	part := map[string]tokenCounts{}
	for token, c := range change {
		name := fieldName(token)
		stillAdded := c.after > c.before && counts[token] > c.before
		// A removed field counts as restored if the entry has a field of that name, whatever its value.
		stillRemoved := c.after < c.before && counts[token] < c.before && (name == "" || !names[name])
		if stillAdded || stillRemoved {
			part[token] = c
		}
	}
	return part
}

// tokens splits a text at line ends, commas and brackets. Indentation stays, because it may be the change.
func (s *changeSearch) tokens(entry *config.Entry) iter.Seq[string] {
	return func(yield func(string) bool) {
		if entry == nil {
			return
		}
		s.bytes += len(entry.Value)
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

func sameEntry(a, b *config.Entry) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.MediaType == b.MediaType && bytes.Equal(a.Value, b.Value)
}
