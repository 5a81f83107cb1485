package config

import (
	"encoding/base64"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/codec"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

const (
	// DefaultListLimit is the default number of items on a page.
	DefaultListLimit = 100
	// MaxListLimit is the largest number of items on a page.
	MaxListLimit = 1000
	// maxPageValueBytes limits the values on a page. A page still holds at least one item.
	maxPageValueBytes = MaxValueBytes
	// maxPageSteps limits the keys that one page skips: in a listing of a past revision, keys that were absent
	// then; in a diff, keys that don't differ.
	maxPageSteps = 20_000
)

// ListOptions says which keys of a namespace are listed and how. The zero
// value lists all of them, without values.
type ListOptions struct {
	// Prefix limits the listing to keys that start with it.
	Prefix string
	// Delimiter is "" or "/". With "/", keys that have a slash after Prefix are grouped:
	// "db/a" and "db/b" appear as the common prefix "db/".
	Delimiter string
	// Limit is the number of keys and common prefixes on a page, 1 to
	// MaxListLimit; 0 means DefaultListLimit.
	Limit int
	// Cursor is Next of the previous page, which must have the same namespace, Prefix and
	// Delimiter.
	Cursor string
	// Values says that the caller uses the values. A page then ends before its values exceed
	// MaxValueBytes in total.
	Values bool
}

// Page is a page of a listing, in byte order. All pages show the revision of the first. If
// that revision is pruned meanwhile, the next page fails with ErrPruned. An empty page may
// have a next one.
type Page struct {
	// Revision is the revision that the listing shows.
	Revision uint64
	Entries  []*Entry
	// Prefixes are the common prefixes, each ending with the delimiter.
	Prefixes []string
	// Next is the cursor of the next page, empty at the end of the listing.
	Next string
}

func (o *ListOptions) check() error {
	if err := CheckPrefix(o.Prefix); err != nil {
		return err
	}
	if o.Delimiter != "" && o.Delimiter != model.Delimiter {
		return input.Invalidf("delimiter", "%q is not supported; use %q", o.Delimiter, model.Delimiter)
	}
	if o.Limit < 0 || o.Limit > MaxListLimit {
		return input.Invalidf("limit", "%d is outside 1 to %d", o.Limit, MaxListLimit)
	}
	return nil
}

// list returns the page that starts at the key from, as of a readable revision. last is the item after which the
// next page starts, or empty at the end of the listing.
func (v *View) list(namespace string, o ListOptions, from string, revision uint64) (page Page, last string) {
	if o.Limit == 0 {
		o.Limit = DefaultListLimit
	}
	l := lister{options: o, page: Page{Revision: revision}}
	// The scan restarts after each common prefix, so o.Limit bounds the iterations.
	for {
		v.ascend(namespace, from, revision, func(key string, p mvcc.PackedEntry) bool {
			return l.visit(key, p.Entry(key, v.journal.Authors))
		})
		if l.skipTo == "" {
			break
		}
		from = l.skipTo
		l.skipTo = ""
	}
	if !l.full {
		return l.page, ""
	}
	return l.page, l.last
}

// lister fills a page from keys that come in order.
type lister struct {
	options ListOptions
	page    Page
	// bytes is the size of the page's values. It is counted only with options.Values.
	bytes int
	// absent counts the skipped keys, which didn't exist at the listed revision.
	absent int
	// last is the last item that was listed or skipped.
	last string
	// skipTo, if set, is where the scan resumes after a common prefix.
	skipTo string
	// full is true if the page ended before the listing did.
	full bool
}

// visit adds a key or its common prefix to the page, and reports whether the scan continues.
func (l *lister) visit(key string, e *Entry) bool {
	rest, ok := strings.CutPrefix(key, l.options.Prefix)
	if !ok {
		return false
	}
	if e == nil {
		return l.skipAbsent(key)
	}
	items := len(l.page.Entries) + len(l.page.Prefixes)
	if items == l.options.Limit {
		l.full = true
		return false
	}
	if l.options.Delimiter != "" {
		if i := strings.IndexByte(rest, model.Delimiter[0]); i >= 0 {
			common := key[:len(l.options.Prefix)+i+1]
			l.page.Prefixes = append(l.page.Prefixes, common)
			l.last = common
			l.skipTo = model.NextKey(common)
			return false
		}
	}
	if l.options.Values {
		l.bytes += len(e.Value)
		if l.bytes > maxPageValueBytes && items > 0 {
			l.full = true
			return false
		}
	}
	l.page.Entries = append(l.page.Entries, e)
	l.last = key
	return true
}

// skipAbsent skips a key that was absent, and reports whether the scan continues.
func (l *lister) skipAbsent(key string) bool {
	l.last = key
	l.absent++
	l.full = l.absent == maxPageSteps
	return !l.full
}

// cursorFields is the content of a cursor, which is a msgpack array in base64url. Only append fields: the
// array's length identifies the version.
type cursorFields struct {
	Namespace string
	Prefix    string
	Delimiter string
	// Last is the last item of the page before.
	Last string
	// Revision is the revision that all pages of the listing show.
	Revision uint64
}

const (
	cursorFieldCount = 5
	// maxCursorBytes bounds a cursor in its encoded form.
	maxCursorBytes = (MaxNamespaceBytes+2*MaxKeyBytes+32)*4/3 + 4
)

func (c *cursorFields) encode() (string, error) {
	data, err := codec.AppendMsgpack(nil, c)
	if err != nil {
		return "", err
	}
	return base64.RawURLEncoding.EncodeToString(data), nil
}

// decodeCursor reads a cursor that must continue a listing with these options.
func decodeCursor(namespace string, o ListOptions) (cursorFields, error) {
	var c cursorFields
	if len(o.Cursor) > maxCursorBytes {
		return c, input.Invalidf("cursor", "it has %d bytes; the limit is %d", len(o.Cursor), maxCursorBytes)
	}
	data, err := base64.RawURLEncoding.DecodeString(o.Cursor)
	if err != nil {
		return c, input.Invalidf("cursor", "%v", err)
	}
	if err := codec.DecodeFields(data, cursorFieldCount, &c); err != nil {
		return c, input.Invalidf("cursor", "not a cursor of this store (%v); pass next from the previous page unchanged", err)
	}
	if c.Namespace != namespace || c.Prefix != o.Prefix || c.Delimiter != o.Delimiter {
		return c, input.Invalidf("cursor", "it belongs to another listing; use namespace %q, prefix %q, delimiter %q",
			c.Namespace, c.Prefix, c.Delimiter)
	}
	if err := CheckPrefix(c.Last); err != nil {
		return c, input.Invalidf("cursor", "%v", err)
	}
	return c, nil
}
