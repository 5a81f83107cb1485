package readertable

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// pageBytes limits the text of a page. JSON escaping may make it six times as large.
const pageBytes = 512 << 10

// Query selects readers of one namespace.
type Query struct {
	Namespace string
	// Prefix selects the readers with a layer that may contain keys under it.
	Prefix string
	// Channel, unless empty, selects the readers of one channel.
	Channel string
	// Stable is the revision at which that channel's stable release became stable (Channel.StableSince).
	Stable uint64
	// Hidden lists the channels whose readers are left out, because the caller may not see them.
	Hidden []string `json:",omitempty"`
	// Summarize asks for Page.Summaries of these channels, in any namespaces.
	Summarize []ChannelRef `json:",omitempty"`

	// State, unless empty, selects the readers in one state. It and the fields below narrow Page.Rows, but not
	// Page.Counts.
	State State
	// Behind, unless 0, omits the readers that have left, or have accepted that revision or a later one.
	Behind uint64
	After  Cursor
	Limit  int
}

// Cursor is a position in the order of rows: by name, identity and request.
type Cursor struct {
	// Who is the reader's name, a zero byte and its identity.
	Who string
	// Request is the table's ID of the reader's request.
	Request uint64
}

func (c Cursor) compare(other Cursor) int {
	return cmp.Or(strings.Compare(c.Who, other.Who), cmp.Compare(c.Request, other.Request))
}

func (r *row) cursor() Cursor { return Cursor{Who: r.readerID, Request: r.request.id} }

// Page is the result of a Query.
type Page struct {
	// Incomplete says why readers may be missing. It is empty if none are.
	Incomplete string
	// Counts has the number of selected readers in each state.
	Counts map[State]int
	// Matching is the number of rows on all pages.
	Matching int
	// Rows has the page's readers. A reader whose last report is too old has the state Silent.
	Rows []Listed
	// Now is the leader's time.
	Now time.Time
	// Next is nil on the last page.
	Next *Cursor
	// Documents counts the readers of up to MaxDocuments documents of the query's channel. Documents with only
	// failing readers come first, and documents with only working readers last. Among equals, more readers come
	// first.
	Documents []DocumentReaders
	// Summaries has an element for each of the query's Summarize.
	Summaries []Summary `json:",omitempty"`
}

// Listed is a row of a page.
type Listed struct {
	Row
	Facts         Facts
	FailsOnStable bool
}

// ImportState says how far an importer has got, in the words of client.ImportState. It is "" for another reader, and
// for an importer that is silent or has left.
func (l *Listed) ImportState() string {
	hasCandidate := l.Rollout != 0
	switch {
	case !l.Facts.isImporter(), l.State == Silent, l.State == Leaving:
		return ""
	case l.Facts.Skip != "":
		return l.Facts.Skip
	case l.State == Rejected, l.State == Accepted && hasCandidate:
		return string(l.State)
	case l.State == Accepted:
		return "current"
	case hasCandidate:
		return "trying"
	}
	return skips[SkipBehind]
}

// DocumentReaders counts the readers of a document that report, or are in a crash back-off.
type DocumentReaders struct {
	Request *Request
	// Working counts the readers that accept their document. Failing counts the readers that fail on the stable release.
	Readers, Working, Failing int
	// FailingExports counts the failing readers that are exports.
	// Rescued counts the failing readers that work on a candidate, or are updating to it.
	FailingExports, Rescued int
}

// List returns one page of the readers that match a query.
func (t *Table) List(q *Query, now time.Time) Page {
	n := t.namespaces[q.Namespace]
	page := Page{Counts: map[State]int{}, Now: now, Incomplete: t.describeGap(n, now)}
	page.Summaries = t.summarize(q.Summarize, now)
	hidden := map[string]bool{}
	for _, channel := range q.Hidden {
		hidden[channel] = true
	}
	silentCutoff := now.Sub(t.start) - SilentAfter
	maxRows := max(q.Limit, 1)
	// Collect one extra row, which shows whether another page follows.
	first := firstRows{limit: maxRows + 1}
	documents := documentCounts{}
	for r := range n.each {
		if !q.coversRequest(&r.request.Request) || hidden[r.request.Channel] {
			continue
		}
		state := q.stateOf(r, silentCutoff)
		page.Counts[state]++
		if q.Channel != "" {
			documents.add(r, state, t.failsOnStable(r, q.Stable, now))
		}
		if !q.listsRow(r, state) {
			continue
		}
		page.Matching++
		if r.cursor().compare(q.After) > 0 {
			first.add(r)
		}
	}
	first.trim()
	page.Documents = documents.worstDocuments()
	count := t.rowsThatFit(first.rows, maxRows)
	for _, r := range first.rows[:count] {
		listed := Listed{
			Facts:         r.unpack(t.texts[r]),
			FailsOnStable: r.request.Channel != "" && r.HealthOn(q.Stable) == Fails,
		}
		t.expand(r, &listed.Row)
		listed.State = q.stateOf(r, silentCutoff)
		page.Rows = append(page.Rows, listed)
	}
	if count < len(first.rows) {
		page.Next = new(first.rows[count-1].cursor())
	}
	return page
}

// describeGap says why readers of a namespace may be missing, or returns "" if none are.
func (t *Table) describeGap(ns *namespace, now time.Time) string {
	since, cause := t.gapOf(ns)
	left := RefillTime - now.Sub(since)
	if left <= 0 {
		return ""
	}
	return fmt.Sprintf("%s; all readers will have reported in %v at the earliest", cause, left.Round(time.Second))
}

// failsOnStable reports whether a reader failed on the release that became stable at a revision, and may still
// return from a crash back-off.
func (t *Table) failsOnStable(r *row, stable uint64, now time.Time) bool {
	mayReturn := now.Sub(t.start)-r.seen < MaxBackOff
	return mayReturn && r.HealthOn(stable) == Fails
}

// rowsThatFit returns how many of the rows fit on a page, given pageBytes and maxRows. A page always takes its first
// row, so that paging makes progress.
func (t *Table) rowsThatFit(rows []*row, maxRows int) int {
	size := int64(0)
	for i, r := range rows {
		size += rowBytes + int64(len(r.readerID)) + t.texts[r].bytes() + r.request.textBytes()
		tooLarge := i > 0 && size > pageBytes
		if tooLarge || i == maxRows {
			return i
		}
	}
	return len(rows)
}

type documentCounts map[*request]*DocumentReaders

// add counts a row for its document. failing says whether the reader fails on the stable release. A silent
// reader counts only if it is failing, because it may then be in a crash back-off.
func (c documentCounts) add(r *row, state State, failing bool) {
	if state == Leaving || (state == Silent && !failing) {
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

// severity ranks a document by the health of its readers. Higher is worse.
func severity(d *DocumentReaders) int {
	switch {
	case d.Failing > 0 && d.Working == 0:
		return 1
	case d.Working > 0 && d.Failing == 0:
		return -1
	}
	return 0
}

// worstDocuments returns the value of Page.Documents, with at most pageBytes/4 of text.
func (c documentCounts) worstDocuments() (list []DocumentReaders) {
	worstFirst := func(a, b *DocumentReaders) int {
		return cmp.Or(severity(b)-severity(a), b.Readers-a.Readers, a.Request.compare(b.Request))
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

// listsRow reports whether a row passes the query's State and Behind, and so belongs on its pages.
func (q *Query) listsRow(r *row, state State) bool {
	switch {
	case q.State != "" && q.State != state:
		return false
	case q.Behind == 0:
		return true
	}
	upToDate := state == Accepted && r.revision >= q.Behind
	return !upToDate && state != Leaving
}

// stateOf returns a row's state, or Silent if its last report is no later than silentCutoff. There are two
// exceptions. A reader that left stays Leaving. A reader that rejected the revision q.Behind or a later one
// stays Rejected: it may be silent because it crashed, and a caller that ignores silent readers would miss that.
func (q *Query) stateOf(r *row, silentCutoff time.Duration) State {
	state := states[r.state]
	rejectedAwaited := state == Rejected && q.Behind > 0 && r.revision >= q.Behind
	if state == Leaving || r.seen > silentCutoff || rejectedAwaited {
		return state
	}
	return Silent
}

// coversRequest reports whether a request matches the query's Channel and Prefix.
func (q *Query) coversRequest(r *Request) bool {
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
	// last is the cutoff: no later row can be among the first limit rows. It is nil until trim finds that many.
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
		f.rows = f.rows[:f.limit]
		f.last = f.rows[f.limit-1]
	}
}
