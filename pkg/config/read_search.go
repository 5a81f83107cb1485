package config

import (
	"bytes"
	"cmp"
	"context"
	"unicode"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/access"
)

const (
	// MaxSearchBytes is the length of the longest search text.
	MaxSearchBytes = 512
	// maxSearchPages is how many full pages of a listing one call searches.
	maxSearchPages = 8
	// foldWindowBytes is how much of a value is case-folded at a time.
	foldWindowBytes = 16 << 10
)

// Search is List for the entries whose key or UTF-8 value contains text, ignoring
// case. It returns the matches of the first 1,000 keys or 2 MiB of values that have
// any. After eight such pages without a match, it returns an empty page with a cursor.
// It never looks at a value under a sensitive prefix.
//
// Two searches run at a time. A search that waits too long fails with ErrOverloaded.
// The other errors are the same as for List.
func (s *Store) Search(
	ctx context.Context, namespace, text string, list ListOptions, o ReadOptions,
) (Page, Standing, error) {
	if err := cmp.Or(checkSearch(text, list), list.check()); err != nil {
		return Page{}, Standing{}, err
	}
	// Before acquiring the semaphore, list one key to pass the read barrier and fix the revision.
	limit := cmp.Or(list.Limit, DefaultListLimit)
	list.Values = true
	list.Limit = 1
	_, meta, err := s.List(ctx, namespace, list, o)
	if err != nil {
		return Page{}, Standing{}, err
	}
	ctx, cancel := o.withTimeout(ctx)
	defer cancel()
	if !s.searches.acquire(ctx) {
		return Page{}, Standing{}, errSearchesBusy
	}
	defer s.searches.release()
	if meta.Revision == 0 {
		// The store is empty, and an At of 0 below would mean the newest revision.
		return Page{}, meta, nil
	}
	// Read all pages at that revision. The level Session avoids a read barrier for each page.
	atRevision := ReadOptions{Level: Session, At: meta.Revision, Release: o.Release}
	page, err := s.searchPages(ctx, namespace, newMatcher(text), limit, list, atRevision)
	return page, meta, err
}

func checkSearch(text string, list ListOptions) error {
	if len(text) > MaxSearchBytes || !utf8.ValidString(text) {
		return input.Invalidf("search", "it must be at most %d bytes of UTF-8", MaxSearchBytes)
	}
	if list.Delimiter != "" {
		return input.Invalidf("search", "use a search or a delimiter, not both")
	}
	return nil
}

// searchPages returns up to limit matches of the first full page that has any.
func (s *Store) searchPages(
	ctx context.Context, namespace string, m *matcher, limit int, list ListOptions, o ReadOptions,
) (Page, error) {
	list.Limit = MaxListLimit
	for pages := 1; ; pages++ {
		page, _, err := s.List(ctx, namespace, list, o)
		if err != nil {
			return Page{}, err
		}
		var matches []*Entry
		policy := s.Current().Access()
		for i, e := range page.Entries {
			sensitive := len(policy.Sensitive(access.Need{Right: access.Read, Namespace: namespace, Name: e.Key})) > 0
			isMatch := m.contains([]byte(e.Key)) || (!sensitive && m.contains(e.Value))
			if !isMatch {
				continue
			}
			if len(matches) == limit {
				// A shorter page gives the cursor that leads to this match.
				list.Limit = i
				page, _, err = s.List(ctx, namespace, list, o)
				break
			}
			matches = append(matches, e)
		}
		if len(matches) > 0 || page.Next == "" || pages == maxSearchPages || ctx.Err() != nil {
			page.Entries = matches
			return page, err
		}
		list.Cursor = page.Next
	}
}

// matcher finds one text in values of any size, ignoring case, in constant memory.
type matcher struct {
	// wanted is the case-folded text. window is a reused buffer for the case-folded part of a value.
	wanted, window []byte
}

func newMatcher(text string) *matcher {
	return &matcher{wanted: bytes.Map(foldRune, []byte(text)), window: make([]byte, 0, foldWindowBytes+utf8.UTFMax)}
}

// contains reports whether value is UTF-8 and contains the text.
func (m *matcher) contains(value []byte) bool {
	if !utf8.Valid(value) {
		return false
	}
	window := m.window[:0]
	for {
		window, value = fillWindow(window, value)
		if bytes.Contains(window, m.wanted) {
			return true
		}
		if len(value) == 0 {
			return false
		}
		// A match may start in this window and end in the next.
		overlap := window[len(window)-len(m.wanted):]
		window = append(window[:0], overlap...)
	}
}

// fillWindow appends the case-folded start of value to window, until window has foldWindowBytes. rest is the remainder
// of value.
func fillWindow(window, value []byte) (filled, rest []byte) {
	for len(value) > 0 && len(window) < foldWindowBytes {
		if c := value[0]; c < utf8.RuneSelf {
			if 'A' <= c && c <= 'Z' {
				c += 'a' - 'A'
			}
			window = append(window, c)
			value = value[1:]
			continue
		}
		r, size := utf8.DecodeRune(value)
		window = utf8.AppendRune(window, foldRune(r))
		value = value[size:]
	}
	return window, value
}

// foldRune returns the case-folded form of r. It converts to upper case first, because some letters have two
// lower-case forms.
func foldRune(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) }
