package rollout

import (
	"strings"
	"time"
)

// The memory that the table counts for each part, besides its text. A row's includes
// part of the copy that Channel makes.
const (
	rowBytes       = 272
	requestBytes   = 768
	namespaceBytes = 256
)

// Table is the leader's record of readers: one row for each identity, name and request.
// When it is full, the namespaces that take most memory lose their oldest rows, and are
// incomplete. It is not safe for concurrent use.
type Table struct {
	maxBytes, bytes int64
	// start is the zero of the rows' times.
	start time.Time
	// since is Readers.Since for all namespaces, and gap its cause.
	since time.Time
	gap   string

	rows       map[rowKey]*row
	requests   map[Request]*request
	namespaces map[string]*namespace
	// texts is apart from the rows, because few readers are people or exports.
	texts map[*row]texts
	// lastID is the id of the newest request.
	lastID uint64
}

type texts struct{ teams, pods string }

func (t texts) bytes() int64 { return int64(len(t.teams) + len(t.pods)) }

type rowKey struct {
	request *request
	// who is the name, a zero byte and the identity.
	who string
}

// row is a compact Row.
type row struct {
	rowKey
	older, newer              *row
	seen                      time.Duration
	revision, rollout, failed uint64
	past
	// from and number identify the last report.
	from, number           uint32
	state, reason, failure uint8
	nameBytes              uint8
	hasTexts               bool
}

type request struct {
	Request
	id   uint64
	rows int
}

type namespace struct {
	// ring links the rows in the order in which their last reports arrived.
	ring  row
	bytes int64
	// lost is when it last lost a row or report.
	lost time.Time
}

// NewTable returns an empty table of at most maxBytes.
func NewTable(maxBytes int64, now time.Time) *Table {
	return &Table{
		maxBytes: maxBytes, start: now, since: now, gap: "the leader is new",
		rows: map[rowKey]*row{}, requests: map[Request]*request{}, namespaces: map[string]*namespace{}, texts: map[*row]texts{},
	}
}

// Size returns the number of rows and their memory.
func (t *Table) Size() (rows int, bytes int64) { return len(t.rows), t.bytes }

// Doubt records that reports of any namespace may be missing up to now.
func (t *Table) Doubt(cause string, now time.Time) { t.since, t.gap = now, cause }

const gapMemory = "reports were dropped for lack of memory; raise the members' memory limit"

// Add records a node's batch.
func (t *Table) Add(b *Batch, now time.Time) {
	for i := range b.Reports {
		t.add(b.From, &b.Reports[i], now)
		if t.bytes > t.maxBytes {
			t.evict(now)
		}
	}
	lostAll := b.LostAll
	for _, name := range b.Lost {
		if n := t.namespaces[name]; n != nil {
			n.lost = now
		} else {
			lostAll = true
		}
	}
	if lostAll {
		t.Doubt(gapMemory, now)
	}
}

func (t *Table) add(from uint32, report *Report, now time.Time) {
	if len(report.Name) > MaxNameBytes {
		return
	}
	seen := now.Sub(t.start) - max(report.Age, 0)
	r, n, known := t.find(report)
	late := known && seen < r.seen
	if known && from != 0 && from == r.from {
		// One node's order is exact. Times are not, because batches take time to arrive.
		if late = false; int32(uint32(report.Number)-r.number) <= 0 {
			return
		}
	}
	switch {
	case !known:
		r.born, r.since = seen, seen
	case late:
		r.noteLate(report, seen)
		return
	case report.Sent && (states[r.state] == Leaving || r.rollout == report.Rollout): // That poll may be an abandoned one.
		return
	}
	r.note(report, seen)
	// A state or reason of a later version becomes the first of its list.
	r.seen, r.state, r.reason, r.revision, r.rollout = seen, index(states, report.State), index(reasons, report.Reason), report.Revision, report.Rollout
	t.setTexts(n, r, texts{report.Teams, report.Facts.Pods})
	r.from, r.number = from, uint32(report.Number)
	if known {
		r.unlink()
	}
	r.older, r.newer = n.ring.older, &n.ring
	r.older.newer, n.ring.older = r, r
}

func (r *row) unlink() { r.older.newer, r.newer.older = r.newer, r.older }

// find returns a report's row. A row that wasn't known isn't linked yet.
func (t *Table) find(report *Report) (r *row, n *namespace, known bool) {
	if n = t.namespaces[report.Request.Namespace]; n == nil {
		n = &namespace{}
		n.ring.older, n.ring.newer = &n.ring, &n.ring
		t.namespaces[strings.Clone(report.Request.Namespace)] = n
		t.charge(n, namespaceBytes)
	}
	q := t.requests[report.Request]
	if q == nil {
		t.lastID++
		q = &request{Request: report.Request, id: t.lastID}
		t.requests[q.Request] = q
		t.charge(n, requestBytes+q.textBytes())
	}
	key := rowKey{q, report.Name + "\x00" + report.Identity}
	if r = t.rows[key]; r != nil {
		return r, n, true
	}
	r = &row{rowKey: key, nameBytes: uint8(len(report.Name))}
	t.rows[key] = r
	q.rows++
	t.charge(n, rowBytes+int64(len(key.who)))
	return r, n, false
}

func (t *Table) setTexts(n *namespace, r *row, next texts) {
	if !r.hasTexts && next == (texts{}) {
		return
	}
	t.charge(n, next.bytes()-t.texts[r].bytes())
	if r.hasTexts = next != (texts{}); r.hasTexts {
		t.texts[r] = next
	} else {
		delete(t.texts, r)
	}
}

func (t *Table) charge(n *namespace, bytes int64) {
	n.bytes += bytes
	t.bytes += bytes
}

// drop removes a namespace's oldest rows while a condition holds, and the namespace
// with its last row.
func (t *Table) drop(name string, while func(*row) bool) (gone bool) {
	n := t.namespaces[name]
	for r := n.ring.newer; r != &n.ring; r = n.ring.newer {
		if !while(r) {
			return false
		}
		r.unlink()
		t.setTexts(n, r, texts{})
		delete(t.rows, r.rowKey)
		t.charge(n, -rowBytes-int64(len(r.who)))
		if r.request.rows--; r.request.rows == 0 {
			delete(t.requests, r.request.Request)
			t.charge(n, -requestBytes-r.request.textBytes())
		}
	}
	t.charge(n, -namespaceBytes)
	delete(t.namespaces, name)
	return true
}

// evict frees 1/32 of the table, so that it runs seldom.
func (t *Table) evict(now time.Time) {
	sizes := make([]int64, 0, len(t.namespaces))
	for _, n := range t.namespaces {
		sizes = append(sizes, n.bytes)
	}
	share := fairShare(sizes, t.maxBytes-t.maxBytes/32)
	for name, n := range t.namespaces {
		if n.bytes <= share {
			continue
		}
		if n.lost = now; t.drop(name, func(*row) bool { return n.bytes > share }) {
			t.Doubt(gapMemory, now)
		}
	}
}

// Forget drops the rows that are older than ForgetAfter.
func (t *Table) Forget(now time.Time) {
	oldest := now.Sub(t.start) - ForgetAfter
	for name, n := range t.namespaces {
		if t.drop(name, func(r *row) bool { return r.seen <= oldest }) && now.Sub(n.lost) < RefillTime {
			t.Doubt(gapMemory, n.lost)
		}
	}
}

// each yields the rows of a namespace.
func (n *namespace) each(yield func(*row) bool) {
	if n == nil {
		return
	}
	for r := n.ring.newer; r != &n.ring && yield(r); r = r.newer {
	}
}

// gapOf returns the last time at which a namespace's reports may have been lost, and why.
func (t *Table) gapOf(n *namespace) (time.Time, string) {
	if n != nil && n.lost.After(t.since) {
		return n.lost, gapMemory
	}
	return t.since, t.gap
}

func (t *Table) expand(r *row, into *Row) {
	*into = Row{
		Name: r.who[:r.nameBytes], Identity: r.who[int(r.nameBytes)+1:], Request: &r.request.Request,
		State: states[r.state], Reason: reasons[r.reason], Seen: t.start.Add(r.seen),
		Revision: r.revision, Rollout: r.rollout, Failed: r.failed, Failure: reasons[r.failure], past: r.past,
	}
	if r.hasTexts {
		into.Teams, into.pods = t.texts[r].teams, t.texts[r].pods
	}
}

// Channel returns a copy of a channel's rows, with those of silent and leaving readers.
func (t *Table) Channel(namespace, channel string) Readers {
	n, count := t.namespaces[namespace], 0
	for _, q := range t.requests {
		if q.Channel == channel && q.Namespace == namespace {
			count += q.rows
		}
	}
	readers := Readers{Rows: make([]Row, 0, count), start: t.start}
	readers.Since, _ = t.gapOf(n)
	for r := range n.each {
		if r.request.Channel == channel {
			readers.Rows = readers.Rows[:len(readers.Rows)+1]
			t.expand(r, &readers.Rows[len(readers.Rows)-1])
		}
	}
	return readers
}
