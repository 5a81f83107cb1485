package cluster

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// traceKind is the kind of event in a record.
type traceKind uint8

const (
	traceSent traceKind = iota
	traceReceived
	traceLost
	traceWritten
	traceStarted
	traceCrashed
	traceStopped
	traceResumed
	traceRestored
	traceSnapshot
	traceApplied
	traceRequest
	traceResponse
	traceFault
	traceCommitted
	traceHealed
	traceWatch
	traceWatchEvent
)

// record is one event of a run. Which fields are used depends on the kind.
type record struct {
	at   time.Duration
	kind traceKind
	node *node
	// id is the node's member ID at the time of the event.
	id raft.MemberID
	// a, b and c are the event's numbers. description shows their meaning for each kind.
	a, b, c uint64
	message *raft.Message
	write   *raft.Write
	text    string
}

// maxRecentRecords is how many of the last events a failure shows.
const maxRecentRecords = 80

// trace keeps the most recent events of a run, and a hash of all its events. Two runs of one seed must have the
// same hash.
type trace struct {
	world *world
	// writer, unless nil, gets every event as a line of text.
	writer io.Writer
	hash   uint64
	// recent is a ring buffer.
	recent [maxRecentRecords]record
	total  int
}

func (t *trace) add(r record) {
	r.at = t.world.now
	if r.node != nil {
		r.id = r.node.id
	}
	t.mix(uint64(r.at), uint64(r.kind), uint64(r.id), r.a, r.b, r.c)
	t.recent[t.total%maxRecentRecords] = r
	t.total++
	if t.writer != nil {
		fmt.Fprintln(t.writer, r.String())
	}
}

// mix adds numbers to the hash.
func (t *trace) mix(numbers ...uint64) {
	h := t.hash
	for _, x := range numbers {
		h = (h ^ x) * 0x9e3779b97f4a7c15
		h ^= h >> 29
	}
	t.hash = h
}

// note records an event with up to three numbers. record.description shows their meaning for each kind.
func (t *trace) note(kind traceKind, n *node, a, b, c uint64) {
	t.add(record{kind: kind, node: n, a: a, b: b, c: c})
}

// logf records an event with a formatted text. The text goes into the hash too.
func (t *trace) logf(kind traceKind, n *node, format string, args ...any) {
	r := record{kind: kind, node: n, text: fmt.Sprintf(format, args...)}
	for _, b := range []byte(r.text) {
		r.a = r.a*31 + uint64(b)
	}
	t.add(r)
}

func (t *trace) message(kind traceKind, n *node, m *raft.Message) {
	t.mix(uint64(m.Kind), uint64(m.From), uint64(m.To), uint64(m.Term), uint64(m.LogIndex), uint64(m.LogTerm),
		uint64(m.Commit), uint64(len(m.Entries)), m.Round, uint64(m.Reason), m.Session, m.Boot)
	t.add(record{kind: kind, node: n, message: m})
}

func (t *trace) write(n *node, w *raft.Write) {
	t.mix(uint64(w.ID), uint64(w.HardState.Term), uint64(w.HardState.Vote), uint64(w.HardState.Commit),
		uint64(w.TruncateFrom), uint64(len(w.Entries)))
	t.add(record{kind: traceWritten, node: n, write: w})
}

// last formats the most recent events, one on each line.
func (t *trace) last() string {
	var text strings.Builder
	for i := max(0, t.total-maxRecentRecords); i < t.total; i++ {
		fmt.Fprintln(&text, t.recent[i%maxRecentRecords].String())
	}
	return text.String()
}

// String formats the event as one line.
func (r record) String() string {
	name := r.node.String()
	if r.node == nil {
		name = "-"
	}
	return fmt.Sprintf("%12.4f ms  %-5s %s", float64(r.at)/float64(time.Millisecond), name, r.description())
}

func (r *record) description() string {
	switch r.kind {
	case traceSent:
		return fmt.Sprintf("-> %s  %s", memberText(r.message.To), messageText(r.message))
	case traceReceived:
		return fmt.Sprintf("<- %s  %s", memberText(r.message.From), messageText(r.message))
	case traceLost:
		return fmt.Sprintf("lost, from %s to %s: %s",
			memberText(r.message.From), memberText(r.message.To), messageText(r.message))
	case traceWritten:
		return "disk: " + writeText(r.write)
	case traceStarted:
		return fmt.Sprintf("starts in term %d with a log up to %d", r.a, r.b)
	case traceCrashed:
		return "crashes"
	case traceStopped:
		return "stops"
	case traceResumed:
		return fmt.Sprintf("goes on with %d events", r.a)
	case traceRestored:
		return fmt.Sprintf("restores the snapshot at %d", r.a)
	case traceSnapshot:
		return fmt.Sprintf("snapshot at %d, log begins after %d, taken: %d", r.a, r.b, r.c)
	case traceApplied:
		return fmt.Sprintf("applied up to %d", r.a)
	case traceCommitted:
		return fmt.Sprintf("has committed up to %d in term %d", r.a, r.b)
	case traceWatchEvent:
		return fmt.Sprintf("watcher %d is told revision %d, %d changes", r.a, r.b, r.c)
	default:
		return r.text
	}
}

func boolToUint(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}
