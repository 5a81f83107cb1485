package readertable

import (
	"strings"
	"time"
)

// These are the bytes that the table counts for each object, excluding its strings. rowBytes includes part of
// the copy that Channel makes.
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
	// start is when the table was created. The rows' times are durations since then.
	start time.Time
	// since is the last time at which reports of any namespace may have been lost.
	since time.Time
	// gapCause says why they may have been lost.
	gapCause string

	rows       map[rowKey]*row
	requests   map[Request]*request
	namespaces map[string]*namespace
	// texts is stored outside the rows to save memory: only people and exports have such strings.
	texts map[*row]rowTexts
	// lastID is the id of the newest request.
	lastID uint64
}

type rowTexts struct{ teams, pods, group string }

func (t rowTexts) bytes() int64 { return int64(len(t.teams) + len(t.pods) + len(t.group)) }

type rowKey struct {
	request *request
	// readerID is the name, a zero byte and the identity.
	readerID string
}

// row is a compact Row.
type row struct {
	rowKey
	older, newer              *row
	seen                      time.Duration
	revision, rollout, failed uint64
	History
	// from and number identify the last report: its outbox, and the low bits of its Report.Number.
	from, number uint32
	// state is an index into states, and reason and failure are indexes into reasons.
	state, reason, failure uint8
	// cause and failedInTrial belong to failure.
	cause         uint8
	failedInTrial bool
	// nameBytes is the length of the name in readerID.
	nameBytes uint8
	// hasTexts is set if Table.texts has an entry for the row.
	hasTexts bool
}

// request is a Request that its rows share, with their count.
type request struct {
	Request
	id   uint64
	rows int
}

type namespace struct {
	// ring is the sentinel of a circular list of the rows, in the order in which their last reports arrived.
	ring  row
	bytes int64
	// lostAt is when the namespace last lost a row or report.
	lostAt time.Time
}

// NewTable returns an empty table of at most maxBytes.
func NewTable(maxBytes int64, now time.Time) *Table {
	return &Table{
		maxBytes: maxBytes, start: now, since: now, gapCause: "the leader is new",
		rows: map[rowKey]*row{}, requests: map[Request]*request{},
		namespaces: map[string]*namespace{}, texts: map[*row]rowTexts{},
	}
}

// Size returns the number of rows and their memory.
func (t *Table) Size() (rows int, bytes int64) { return len(t.rows), t.bytes }

// MarkIncomplete records that reports of any namespace may be missing up to now.
func (t *Table) MarkIncomplete(cause string, now time.Time) { t.since, t.gapCause = now, cause }

const gapCauseMemory = "reports were dropped for lack of memory; raise the members' memory limit"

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
			n.lostAt = now
		} else {
			// The namespace has no entry in which to note the loss, so note it for the whole table.
			lostAll = true
		}
	}
	if lostAll {
		t.MarkIncomplete(gapCauseMemory, now)
	}
}

// add applies one report to its row. from identifies the outbox that sent it.
func (t *Table) add(from uint32, report *Report, now time.Time) {
	if len(report.Name) > MaxNameBytes {
		return
	}
	seen := now.Sub(t.start) - max(report.Age, 0)
	r, n, existed := t.findOrCreate(report)
	// Order the reports of one node by their numbers, which is exact. Between nodes, only the times can be
	// compared, and they include the batches' transmission delays.
	sameNode := from != 0 && from == r.from
	switch {
	case !existed:
		r.JoinedAt, r.Since = seen, seen
	case sameNode && int32(uint32(report.Number)-r.number) <= 0:
		return // The node has repeated a batch. The signed difference allows for numbers that wrap around.
	case !sameNode && seen < r.seen:
		r.recordLate(report, seen)
		return
	case report.Sent && (r.hasLeft() || r.rollout == report.Rollout):
		// The member made this report itself, when it answered a poll with a candidate. The reader may have
		// abandoned that poll. If it has left since, or has already reported under this rollout, its own report
		// is better.
		return
	}
	r.record(report, seen)
	r.seen, r.revision, r.rollout = seen, report.Revision, report.Rollout
	// An unknown state or reason, as from a later version, becomes the first of its list.
	r.state, r.reason = indexOrZero(states, report.State), indexOrZero(reasons, report.Reason)
	r.from, r.number = from, uint32(report.Number)
	t.setTexts(n, r, rowTexts{report.Teams, report.Facts.Pods, report.Facts.Group})
	if existed {
		r.unlink()
	}
	n.linkNewest(r)
}

func (n *namespace) linkNewest(r *row) {
	r.older, r.newer = n.ring.older, &n.ring
	r.older.newer, n.ring.older = r, r
}

func (r *row) unlink() { r.older.newer, r.newer.older = r.newer, r.older }

// findOrCreate returns a report's row and namespace, and creates them if needed. The caller must link a new row
// into the namespace's ring.
func (t *Table) findOrCreate(report *Report) (r *row, n *namespace, existed bool) {
	n = t.namespaces[report.Request.Namespace]
	if n == nil {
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
	r = t.rows[key]
	if r != nil {
		return r, n, true
	}
	r = &row{rowKey: key, nameBytes: uint8(len(report.Name))}
	t.rows[key] = r
	q.rows++
	t.charge(n, rowBytes+int64(len(key.readerID)))
	return r, n, false
}

func (t *Table) setTexts(n *namespace, r *row, next rowTexts) {
	if !r.hasTexts && next == (rowTexts{}) {
		return
	}
	t.charge(n, next.bytes()-t.texts[r].bytes())
	r.hasTexts = next != (rowTexts{})
	if r.hasTexts {
		t.texts[r] = next
	} else {
		delete(t.texts, r)
	}
}

// charge adds bytes, which may be negative, to the memory of a namespace and of the table.
func (t *Table) charge(n *namespace, bytes int64) {
	n.bytes += bytes
	t.bytes += bytes
}

// dropOldestRows removes a namespace's oldest rows while a condition holds, and the namespace
// with its last row.
func (t *Table) dropOldestRows(name string, while func(*row) bool) (gone bool) {
	n := t.namespaces[name]
	for r := n.ring.newer; r != &n.ring; r = n.ring.newer {
		if !while(r) {
			return false
		}
		r.unlink()
		t.setTexts(n, r, rowTexts{})
		delete(t.rows, r.rowKey)
		t.charge(n, -rowBytes-int64(len(r.readerID)))
		r.request.rows--
		if r.request.rows == 0 {
			delete(t.requests, r.request.Request)
			t.charge(n, -requestBytes-r.request.textBytes())
		}
	}
	t.charge(n, -namespaceBytes)
	delete(t.namespaces, name)
	return true
}

// evict frees 1/32 of the table at once, so that it rarely has to run.
func (t *Table) evict(now time.Time) {
	sizes := make([]int64, 0, len(t.namespaces))
	for _, n := range t.namespaces {
		sizes = append(sizes, n.bytes)
	}
	// share is the size to which the largest namespaces must shrink. Smaller ones lose nothing.
	share := fairShare(sizes, t.maxBytes-t.maxBytes/32)
	for name, n := range t.namespaces {
		if n.bytes <= share {
			continue
		}
		n.lostAt = now
		gone := t.dropOldestRows(name, func(*row) bool { return n.bytes > share })
		if gone { // The namespace's entry is gone, so record the loss for the whole table.
			t.MarkIncomplete(gapCauseMemory, now)
		}
	}
}

// Forget drops the rows that are older than ForgetAfter.
func (t *Table) Forget(now time.Time) {
	oldest := now.Sub(t.start) - ForgetAfter
	for name, n := range t.namespaces {
		gone := t.dropOldestRows(name, func(r *row) bool { return r.seen <= oldest })
		// A namespace that lost reports counts as incomplete for RefillTime. Its entry, which noted the loss, is
		// gone, so note the loss for the whole table.
		if gone && now.Sub(n.lostAt) < RefillTime {
			t.MarkIncomplete(gapCauseMemory, n.lostAt)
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
	if n != nil && n.lostAt.After(t.since) {
		return n.lostAt, gapCauseMemory
	}
	return t.since, t.gapCause
}

// expand converts a compact row to a Row.
func (t *Table) expand(r *row, into *Row) {
	*into = Row{
		Name: r.readerID[:r.nameBytes], Identity: r.readerID[int(r.nameBytes)+1:], Request: &r.request.Request,
		State: states[r.state], Reason: reasons[r.reason], Seen: t.start.Add(r.seen),
		Revision: r.revision, Rollout: r.rollout, Failed: r.failed, Failure: reasons[r.failure], History: r.History,
		FailedInTrial: r.failedInTrial, cause: r.cause,
	}
	if r.hasTexts {
		texts := t.texts[r]
		into.Teams, into.Pods, into.Group = texts.teams, texts.pods, texts.group
	}
}

// Channel returns a copy of a channel's rows, including silent and leaving readers.
func (t *Table) Channel(namespace, channel string) Readers {
	n, count := t.namespaces[namespace], 0
	for _, q := range t.requests {
		if q.Channel == channel && q.Namespace == namespace {
			count += q.rows
		}
	}
	readers := Readers{Rows: make([]Row, 0, count), Start: t.start}
	readers.Since, _ = t.gapOf(n)
	for r := range n.each {
		if r.request.Channel == channel {
			readers.Rows = readers.Rows[:len(readers.Rows)+1]
			t.expand(r, &readers.Rows[len(readers.Rows)-1])
		}
	}
	return readers
}
