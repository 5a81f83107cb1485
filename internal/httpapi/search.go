package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	maxSearchBytes = 512
	// maxSearchPages is how many full pages of a listing one request searches.
	maxSearchPages = 8
)

// search returns the matches of the first full page that has any. After
// maxSearchPages without one, it returns an empty page with a cursor.
func (h *Handler) search(ctx context.Context, to target, list config.ListOptions, fresh config.ReadOptions) (config.Page, config.Standing, error) {
	text, limit := to.query.Get("search"), cmp.Or(list.Limit, config.DefaultListLimit)
	if err := checkSearch(text, list); err != nil {
		return config.Page{}, config.Standing{}, err
	}
	wanted := foldCase([]byte(text))
	misses := func(e *config.Entry) bool {
		return !containsFolded([]byte(e.Key), wanted) && !containsFolded(e.Value, wanted)
	}
	list.Values, list.Limit = true, config.MaxListLimit
	page, standing, err := h.Store.List(ctx, to.namespace, list, fresh)
	same := config.ReadOptions{Level: config.Session, MinRevision: standing.Revision, At: standing.Revision, Release: fresh.Release}
	for pages := 1; err == nil; pages++ {
		matches := slices.DeleteFunc(slices.Clone(page.Entries), misses)
		if len(matches) > limit {
			// A shorter page gives the cursor that leads to the first match left out.
			list.Limit, matches = slices.Index(page.Entries, matches[limit]), matches[:limit]
			page, _, err = h.Store.List(ctx, to.namespace, list, same)
		}
		if len(matches) > 0 || page.Next == "" || pages == maxSearchPages {
			page.Entries = matches
			break
		}
		list.Cursor = page.Next
		page, _, err = h.Store.List(ctx, to.namespace, list, same)
	}
	return page, standing, err
}

func checkSearch(text string, list config.ListOptions) error {
	switch {
	case len(text) > maxSearchBytes || !utf8.ValidString(text):
		return errMalformed.because("search must be at most %d bytes of UTF-8", maxSearchBytes)
	case list.Delimiter != "":
		return errUnsupported.because("use search or delimiter, not both")
	case list.Limit < 0 || list.Limit > config.MaxListLimit:
		return errBadLimit(list.Limit)
	}
	return nil
}

func containsFolded(text, folded []byte) bool {
	return utf8.Valid(text) && bytes.Contains(foldCase(text), folded)
}

// foldCase goes through upper case, because some letters have two lower-case forms.
func foldCase(text []byte) []byte {
	return bytes.Map(func(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) }, text)
}
