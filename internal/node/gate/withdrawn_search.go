package gate

import (
	"bytes"
	"iter"
	"maps"
	"strings"

	"github.com/conclave-dev/conclave/internal/format/textfile"
	"github.com/conclave-dev/conclave/pkg/config"
)

// maxSearchBytes limits the text that one search splits. After that, it compares only whole values.
const maxSearchBytes = 8 << 20

// changeSearch finds a release's change in later versions of a key. Somebody may have edited
// another part of the file since, so it follows pieces: lines, and the items within a line.
// That works in every text format, also for a file that doesn't parse.
type changeSearch struct {
	namespace string
	bytes     int
}

func (s *changeSearch) exhausted() bool { return s.bytes > maxSearchBytes }

func (s *changeSearch) entry(release *config.View, key string) *config.Entry {
	entry, _ := release.GetAt(s.namespace, key, release.Revision) // A release is never pruned.
	return entry
}

// returns reports whether a difference from the stable release brings back a change of a retreat.
func (s *changeSearch) returns(r retreat, d config.Difference) bool {
	good, bad := s.entry(r.good, d.Key), s.entry(r.bad, d.Key)
	if sameEntry(good, bad) {
		return false
	}
	proved := []*config.Entry{d.Before}
	for _, release := range r.provedSince {
		proved = append(proved, s.entry(release, d.Key))
	}
	for _, entry := range proved {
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
		return s.keepsOrder(bad, d.After, append(proved, good))
	}
	returning := s.partIn(change, d.After)
	for _, entry := range proved {
		for piece := range s.partIn(returning, entry) {
			delete(returning, piece)
		}
	}
	return len(returning) > 0
}

// keepsOrder follows a change that only moved pieces, such as two swapped values. It reports
// whether next has a pair of neighbours that bad has, and no harmless version.
func (s *changeSearch) keepsOrder(bad, next *config.Entry, harmless []*config.Entry) bool {
	suspect := map[[2]string]bool{}
	for pair := range s.neighbours(bad) {
		suspect[pair] = true
	}
	for _, entry := range harmless {
		for pair := range s.neighbours(entry) {
			delete(suspect, pair)
		}
	}
	for pair := range s.neighbours(next) {
		if suspect[pair] {
			return true
		}
	}
	return false
}

// neighbours yields each piece with the one before it.
func (s *changeSearch) neighbours(entry *config.Entry) iter.Seq[[2]string] {
	return func(yield func([2]string) bool) {
		previous := ""
		for piece := range s.pieces(entry) {
			if !yield([2]string{previous, piece}) {
				return
			}
			previous = piece
		}
	}
}

// pieceChange says how often a piece occurred before and after a change.
type pieceChange struct{ before, after int }

// changeOf returns the pieces that a change added, and those that it removed without a replacement.
// The old side of an edited line doesn't count, because a correction lacks it too.
func (s *changeSearch) changeOf(good, bad *config.Entry) map[string]pieceChange {
	change := map[string]pieceChange{}
	for piece := range s.pieces(good) {
		change[piece] = pieceChange{before: change[piece].before + 1}
	}
	for piece := range s.pieces(bad) {
		change[piece] = pieceChange{change[piece].before, change[piece].after + 1}
	}
	maps.DeleteFunc(change, func(_ string, c pieceChange) bool { return c.before == c.after })
	added := map[string]bool{}
	for piece, c := range change {
		if c.after > c.before {
			added[fieldName(piece)] = true
		}
	}
	maps.DeleteFunc(change, func(piece string, c pieceChange) bool { return c.after < c.before && added[fieldName(piece)] })
	return change
}

// partIn returns the part of a change that an entry has.
func (s *changeSearch) partIn(change map[string]pieceChange, entry *config.Entry) map[string]pieceChange {
	if len(change) == 0 || entry == nil {
		return nil
	}
	// A removed field is back if its name is, whatever its value.
	counts, names := map[string]int{}, map[string]bool{}
	for piece := range s.pieces(entry) {
		counts[piece]++
		names[fieldName(piece)] = true
	}
	part := map[string]pieceChange{}
	for piece, c := range change {
		name := fieldName(piece)
		stillAdded := c.after > c.before && counts[piece] > c.before
		stillRemoved := c.after < c.before && counts[piece] < c.before && (name == "" || !names[name])
		if stillAdded || stillRemoved {
			part[piece] = c
		}
	}
	return part
}

// pieces splits a text at line ends, commas and brackets. Indentation stays, because it may be the change.
func (s *changeSearch) pieces(entry *config.Entry) iter.Seq[string] {
	return func(yield func(string) bool) {
		if entry == nil {
			return
		}
		s.bytes += len(entry.Value)
		text, _ := textfile.Comparable(entry.Value)
		isSeparator := func(r rune) bool { return strings.ContainsRune("\r\n,[]{}", r) }
		for piece := range strings.FieldsFuncSeq(string(text), isSeparator) {
			if strings.TrimSpace(piece) != "" && !yield(piece) {
				return
			}
		}
	}
}

// fieldName returns the name in "pool: 8" or "POOL=8", or "" for a piece without one.
func fieldName(piece string) string {
	end := strings.IndexAny(piece, ":=")
	if end < 0 {
		return ""
	}
	return strings.TrimSpace(piece[:end])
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
