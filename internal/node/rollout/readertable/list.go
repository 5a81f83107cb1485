package readertable

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// pageBytes limits the text of a page. JSON may take six times as much.
const pageBytes = 512 << 10

// Query selects readers of one namespace.
type Query struct {
	Namespace string
	// Prefix selects the readers with a layer that may contain keys under it.
	Prefix string
	// Channel, unless empty, selects the readers of one channel.
	Channel string
	// Stable is that channel's StableSince.
	Stable uint64

	// The other fields narrow the page, not the counts. Behind, unless 0, omits the
	// readers that have left, or have accepted that revision or a later one.
	State  State
	Behind uint64
	After  Cursor
	Limit  int
}

// Cursor is a position in the order of rows: by name, identity and request.
type Cursor struct {
	Who     string
	Request uint64
}

func (c Cursor) compare(other Cursor) int {
	return cmp.Or(strings.Compare(c.Who, other.Who), cmp.Compare(c.Request, other.Request))
}

func (r *row) cursor() Cursor { return Cursor{r.who, r.request.id} }

// Page is the answer to a Query.
type Page struct {
	// Incomplete says why readers may be missing. It is empty if none are.
	Incomplete string
	// Counts has the number of selected readers in each state.
	Counts map[State]int
	// Matching is the number of rows on all pages.
	Matching int
	// Rows have the state Silent where it applies. Now is the leader's time.
	Rows []Listed
	Now  time.Time
	// Next is nil on the last page.
	Next *Cursor
	// Documents has up to MaxDocuments documents of the query's channel. Those without a
	// working reader come first, and then the largest.
	Documents []DocumentReaders
}

// Listed is a row of a page.
type Listed struct {
	Row
	Facts         Facts
	FailsOnStable bool
}

// DocumentReaders counts the readers of a document that report, or are in a crash back-off.
type DocumentReaders struct {
	Request                   *Request
	Readers, Working, Failing int
	// These count failing readers: the exports, and those that work on a candidate or update to it.
	FailingExports, Rescued int
}

type documentCounts map[*request]*DocumentReaders

func (c documentCounts) add(r *row, state State, failing bool) {
	if state == Leaving || state == Silent && !failing {
		return
	}
	d := c[r.request]
	if d == nil {
		d = &DocumentReaders{Request: &r.request.Request}
		c[r.request] = d
	}
	d.Readers++
	if !failing {
		if state == Accepted {
			d.Working++
		}
		return
	}
	d.Failing++
	if r.Kind == Export {
		d.FailingExports++
	}
	if r.rollout != 0 && (state == Accepted || r.Update == UpdateShared) {
		d.Rescued++
	}
}

// first returns Page.Documents. They take at most pageBytes/4.
func (c documentCounts) first() (list []DocumentReaders) {
	// trouble is 1 with only failing readers, -1 with only working ones, and 0 with both or neither.
	trouble := func(d *DocumentReaders) int { return min(d.Failing, 1) - min(d.Working, 1) }
	worstFirst := func(a, b *DocumentReaders) int {
		return cmp.Or(trouble(b)-trouble(a), b.Readers-a.Readers, a.Request.compare(b.Request))
	}
	size := int64(0)
	for _, d := range slices.SortedFunc(maps.Values(c), worstFirst) {
		size += d.Request.textBytes()
		if len(list) == MaxDocuments || size > pageBytes/4 {
			break
		}
		list = append(list, *d)
	}
	return list
}

// List answers a query.
func (t *Table) List(q *Query, now time.Time) Page {
	n := t.namespaces[q.Namespace]
	page := Page{Counts: map[State]int{}, Now: now}
	if since, cause := t.gapOf(n); now.Sub(since) < RefillTime {
		page.Incomplete = fmt.Sprintf("%s; all readers will have reported in %v at the earliest", cause, (RefillTime - now.Sub(since)).Round(time.Second))
	}
	silent := now.Sub(t.start) - SilentAfter
	first, documents := firstRows{limit: max(q.Limit, 1) + 1}, documentCounts{}
	for r := range n.each {
		if !q.selects(&r.request.Request) {
			continue
		}
		state := q.stateOf(r, silent)
		page.Counts[state]++
		if q.Channel != "" {
			mayReturn := now.Sub(t.start)-r.seen < MaxBackOff
			documents.add(r, state, mayReturn && r.HealthOn(q.Stable) == Fails)
		}
		if !q.matches(r, state) {
			continue
		}
		page.Matching++
		if r.cursor().compare(q.After) > 0 {
			first.add(r)
		}
	}
	first.trim()
	page.Documents = documents.first()
	size := int64(0)
	for i, r := range first.rows {
		size += rowBytes + int64(len(r.who)) + t.texts[r].bytes() + r.request.textBytes()
		tooLarge := i > 0 && size > pageBytes
		if tooLarge || i == first.limit-1 {
			page.Next = new(first.rows[i-1].cursor())
			break
		}
		listed := Listed{Facts: r.facts(t.texts[r]), FailsOnStable: r.request.Channel != "" && r.HealthOn(q.Stable) == Fails}
		t.expand(r, &listed.Row)
		listed.State = q.stateOf(r, silent)
		page.Rows = append(page.Rows, listed)
	}
	return page
}

// matches reports whether a selected row belongs on the query's pages.
func (q *Query) matches(r *row, state State) bool {
	switch {
	case q.State != "" && q.State != state:
		return false
	case q.Behind == 0:
		return true
	}
	upToDate := state == Accepted && r.revision >= q.Behind
	return !upToDate && state != Leaving
}

// stateOf keeps a rejection of the revision that the query waits for. A crashed reader
// falls silent, and a caller may ignore silent readers.
func (q *Query) stateOf(r *row, silent time.Duration) State {
	state := states[r.state]
	rejectedAwaited := state == Rejected && q.Behind > 0 && r.revision >= q.Behind
	if state == Leaving || r.seen > silent || rejectedAwaited {
		return state
	}
	return Silent
}

func (q *Query) selects(r *Request) bool {
	if q.Channel != "" && q.Channel != r.Channel {
		return false
	}
	for layer := range strings.SplitSeq(r.Layers, "\x00") {
		if strings.HasPrefix(layer, q.Prefix) || strings.HasPrefix(q.Prefix, layer) {
			return true
		}
	}
	return false
}

// firstRows keeps the first rows in the order of cursors, without sorting all of them.
type firstRows struct {
	limit int
	rows  []*row
	// last is the last row that can still be among the first, once there are enough.
	last *row
}

func (f *firstRows) add(r *row) {
	if f.last != nil && r.cursor().compare(f.last.cursor()) > 0 {
		return
	}
	f.rows = append(f.rows, r)
	if len(f.rows) == 2*f.limit {
		f.trim()
	}
}

func (f *firstRows) trim() {
	slices.SortFunc(f.rows, func(a, b *row) int { return a.cursor().compare(b.cursor()) })
	if len(f.rows) >= f.limit {
		f.rows, f.last = f.rows[:f.limit], f.rows[f.limit-1]
	}
}
