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
	hasTexts  bool
	shortForm bool
}

// request is a Request that its rows share, with their count.
type request struct {
	Request
	id   uint64
	rows int
}

type namespace struct {
	// ring is the sentinel of a circular list of the rows, in the order in which their last reports arrived.
	// So ring.newer is the oldest row, and ring.older the newest.
	ring  row
	bytes int64
	// lostAt is when the namespace last lost a row or report.
	lostAt time.Time
}

// NewTable returns an empty table of at most maxBytes.
func NewTable(maxBytes int64, now time.Time) *Table {
	return &Table{
		maxBytes:   maxBytes,
		start:      now,
		since:      now,
		gapCause:   "the leader is new",
		rows:       map[rowKey]*row{},
		requests:   map[Request]*request{},
		namespaces: map[string]*namespace{},
		texts:      map[*row]rowTexts{},
	}
}

// Size returns the number of rows and their memory.
func (t *Table) Size() (rows int, bytes int64) { return len(t.rows), t.bytes }

// MarkIncomplete records that reports of any namespace may be missing up to now.
func (t *Table) MarkIncomplete(cause string, now time.Time) {
	t.since = now
	t.gapCause = cause
}

const gapCauseMemory = "reports were dropped for lack of memory; raise the members' memory limit"

// Add records a node's batch.
func (t *Table) Add(b *Batch, now time.Time) {
	for _, reports := range [...][]Report{b.Reports, b.Imports} {
		for i := range reports {
			t.add(b.From, &reports[i], now)
			if t.bytes > t.maxBytes {
				t.evict(now)
			}
		}
	}
	lostAll := b.LostAll
	for _, name := range b.Lost {
		if ns := t.namespaces[name]; ns != nil {
			ns.lostAt = now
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
	r, ns, existed := t.findOrCreate(report)
	// Order the reports of one node by their numbers, which is exact. Between nodes, only the times can be
	// compared, and they include the batches' transmission delays.
	sameNode := from != 0 && from == r.from
	switch {
	case !existed:
		r.JoinedAt = seen
		r.Since = seen
	case sameNode && int32(uint32(report.Number)-r.number) <= 0:
		return // The node has repeated a batch. The signed difference allows for numbers that wrap around.
	case !sameNode && seen < r.seen:
		r.recordLate(report, seen)
		return
	case r.isAbandonedPoll(report, seen):
		return
	case report.Sent && (r.hasLeft() || r.rollout == report.Rollout):
		// The member made this report itself, when it answered a poll with a candidate. The reader may have
		// abandoned that poll. If it has left since, or has already reported under this rollout, its own report
		// is better.
		return
	}
	r.record(report, seen)
	r.seen = seen
	r.revision = report.Revision
	r.rollout = report.Rollout
	// An unknown state or reason, as from a later version, becomes the first of its list.
	r.state = indexOrZero(states, report.State)
	r.reason = indexOrZero(reasons, report.Reason)
	r.shortForm = report.ShortForm
	r.from = from
	r.number = uint32(report.Number)
	t.setTexts(ns, r, rowTexts{teams: report.Teams, pods: report.Facts.Pods, group: report.Facts.Group})
	if existed {
		r.unlink()
	}
	ns.linkNewest(r)
	if report.FormerLayers != "" {
		t.dropFormerRow(ns, r, report.FormerLayers)
	}
}

// dropFormerRow removes the row that a reader had before its channel's layers changed. The next rollout would
// otherwise wait for that row.
func (t *Table) dropFormerRow(ns *namespace, current *row, layers string) {
	request := current.request.Request
	request.Layers = layers
	former := t.rows[rowKey{request: t.requests[request], readerID: current.readerID}]
	if former != nil && former != current && former.shortForm {
		t.dropRow(ns, former)
	}
}

func (ns *namespace) linkNewest(r *row) {
	r.older = ns.ring.older
	r.newer = &ns.ring
	r.older.newer = r
	ns.ring.older = r
}

func (r *row) unlink() {
	r.older.newer = r.newer
	r.newer.older = r.older
}

// findOrCreate returns a report's row and namespace, and creates them if needed. The caller must link a new row
// into the namespace's ring.
func (t *Table) findOrCreate(report *Report) (r *row, ns *namespace, existed bool) {
	ns = t.namespaces[report.Request.Namespace]
	if ns == nil {
		ns = &namespace{}
		ns.ring.older = &ns.ring
		ns.ring.newer = &ns.ring
		t.namespaces[strings.Clone(report.Request.Namespace)] = ns
		t.charge(ns, namespaceBytes)
	}
	shared := t.requests[report.Request]
	if shared == nil {
		t.lastID++
		shared = &request{Request: report.Request, id: t.lastID}
		t.requests[shared.Request] = shared
		t.charge(ns, requestBytes+shared.textBytes())
	}
	key := rowKey{request: shared, readerID: report.Name + "\x00" + report.Identity}
	r = t.rows[key]
	if r != nil {
		return r, ns, true
	}
	r = &row{rowKey: key, nameBytes: uint8(len(report.Name))}
	t.rows[key] = r
	shared.rows++
	t.charge(ns, rowBytes+int64(len(key.readerID)))
	return r, ns, false
}

func (t *Table) setTexts(ns *namespace, r *row, next rowTexts) {
	if !r.hasTexts && next == (rowTexts{}) {
		return
	}
	t.charge(ns, next.bytes()-t.texts[r].bytes())
	r.hasTexts = next != (rowTexts{})
	if r.hasTexts {
		t.texts[r] = next
	} else {
		delete(t.texts, r)
	}
}

// charge adds bytes, which may be negative, to the memory of a namespace and of the table.
func (t *Table) charge(ns *namespace, bytes int64) {
	ns.bytes += bytes
	t.bytes += bytes
}

// dropOldestRows removes a namespace's oldest rows while a condition holds, and the namespace
// with its last row.
func (t *Table) dropOldestRows(name string, while func(*row) bool) (gone bool) {
	ns := t.namespaces[name]
	for r := ns.ring.newer; r != &ns.ring; r = ns.ring.newer {
		if !while(r) {
			return false
		}
		t.dropRow(ns, r)
	}
	t.charge(ns, -namespaceBytes)
	delete(t.namespaces, name)
	return true
}

// dropRow removes a row, and its request with the last row.
func (t *Table) dropRow(ns *namespace, r *row) {
	r.unlink()
	t.setTexts(ns, r, rowTexts{})
	delete(t.rows, r.rowKey)
	t.charge(ns, -rowBytes-int64(len(r.readerID)))
	r.request.rows--
	if r.request.rows == 0 {
		delete(t.requests, r.request.Request)
		t.charge(ns, -requestBytes-r.request.textBytes())
	}
}

// evict frees 1/32 of the table at once, so that it rarely has to run.
func (t *Table) evict(now time.Time) {
	sizes := make([]int64, 0, len(t.namespaces))
	for _, ns := range t.namespaces {
		sizes = append(sizes, ns.bytes)
	}
	// share is the size to which the largest namespaces must shrink. Smaller ones lose nothing.
	share := fairShare(sizes, t.maxBytes-t.maxBytes/32)
	for name, ns := range t.namespaces {
		if ns.bytes <= share {
			continue
		}
		ns.lostAt = now
		gone := t.dropOldestRows(name, func(*row) bool { return ns.bytes > share })
		if gone { // The namespace's entry is gone, so record the loss for the whole table.
			t.MarkIncomplete(gapCauseMemory, now)
		}
	}
}

// Forget drops the rows that are older than ForgetAfter.
func (t *Table) Forget(now time.Time) {
	oldest := now.Sub(t.start) - ForgetAfter
	for name, ns := range t.namespaces {
		gone := t.dropOldestRows(name, func(r *row) bool { return r.seen <= oldest })
		// A namespace that lost reports counts as incomplete for RefillTime. Its entry, which noted the loss, is
		// gone, so note the loss for the whole table, unless the table has a newer gap.
		if gone && now.Sub(ns.lostAt) < RefillTime && ns.lostAt.After(t.since) {
			t.MarkIncomplete(gapCauseMemory, ns.lostAt)
		}
	}
}

// each yields the rows of a namespace.
func (ns *namespace) each(yield func(*row) bool) {
	if ns == nil {
		return
	}
	for r := ns.ring.newer; r != &ns.ring; r = r.newer {
		if !yield(r) {
			return
		}
	}
}

// gapOf returns the last time at which a namespace's reports may have been lost, and why.
func (t *Table) gapOf(ns *namespace) (time.Time, string) {
	if ns != nil && ns.lostAt.After(t.since) {
		return ns.lostAt, gapCauseMemory
	}
	return t.since, t.gapCause
}

// expand converts a compact row to a Row.
func (t *Table) expand(r *row, into *Row) {
	*into = Row{
		Name:          r.readerID[:r.nameBytes],
		Identity:      r.readerID[int(r.nameBytes)+1:],
		Request:       &r.request.Request,
		ShortForm:     r.shortForm,
		State:         states[r.state],
		Reason:        reasons[r.reason],
		Seen:          t.start.Add(r.seen),
		Revision:      r.revision,
		Rollout:       r.rollout,
		Failed:        r.failed,
		Failure:       reasons[r.failure],
		History:       r.History,
		FailedInTrial: r.failedInTrial,
		cause:         r.cause,
	}
	if r.hasTexts {
		texts := t.texts[r]
		into.Teams = texts.teams
		into.Pods = texts.pods
		into.Group = texts.group
	}
}

// Channel returns a copy of a channel's rows, including silent and leaving readers.
func (t *Table) Channel(namespace, channel string) Readers {
	ns := t.namespaces[namespace]
	count := 0
	for _, shared := range t.requests {
		if shared.Channel == channel && shared.Namespace == namespace {
			count += shared.rows
		}
	}
	readers := Readers{Rows: make([]Row, 0, count), Start: t.start}
	readers.Since, _ = t.gapOf(ns)
	for r := range ns.each {
		if r.request.Channel == channel {
			readers.Rows = readers.Rows[:len(readers.Rows)+1]
			t.expand(r, &readers.Rows[len(readers.Rows)-1])
		}
	}
	return readers
}
