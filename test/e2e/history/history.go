package history

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Kind is the type of an operation.
type Kind string

// The kinds.
const (
	Get Kind = "get"
	Put Kind = "put"
	// Swap is a compare-and-swap: a put that requires the key to have a given revision, or not to exist.
	Swap   Kind = "swap"
	Delete Kind = "delete"
	// Txn is a transaction over several keys.
	Txn Kind = "txn"
	// txnDelete is a delete within a transaction. Unlike Delete, it succeeds even if the key doesn't exist.
	txnDelete Kind = "remove"
)

// Level is the consistency level of a read. The zero value means linearizable.
type Level string

// The consistency levels that are weaker than linearizable.
const (
	Session Level = "session"
	Bounded Level = "bounded"
	Local   Level = "local"
)

// Outcome is an operation's result, as the client saw it.
type Outcome string

const (
	// Done means that the write was acknowledged, or that the read succeeded. A read that is Done with revision
	// 0 is equivalent to Absent.
	Done Outcome = "done"
	// Absent means that a read or a delete found no such key.
	Absent Outcome = "absent"
	// Conflict means that the condition of a swap or a transaction didn't hold.
	Conflict Outcome = "conflict"
	// Rejected means that the write was certainly not applied, or that the read failed.
	Rejected Outcome = "rejected"
	// Unknown means that the write may have taken effect, or may do so at any later time.
	Unknown Outcome = "unknown"
)

// Operation is a read or write of one key, or a transaction.
type Operation struct {
	// Worker identifies the client. A worker runs one operation at a time.
	Worker int    `json:"worker"`
	Kind   Kind   `json:"kind"`
	Key    string `json:"key"`
	// Value is the value written or read. Every write in a history must have a unique value.
	Value string `json:"value,omitempty"`
	// Txn holds a transaction's steps and results. A transaction has no Key, Value or ExpectedRevision.
	Txn *Transaction `json:"txn,omitempty"`
	// ExpectedRevision is the key revision that a swap requires, or 0 if the key must not exist. For a session
	// read, it is the minimum store revision.
	ExpectedRevision uint64 `json:"demand,omitempty"`
	// ExpectedValue is the value that the worker had seen at a swap's ExpectedRevision.
	ExpectedValue string `json:"demanded,omitempty"`
	// Revision is the key revision that a write created, a read returned or a conflict found. It is 0 if the key
	// didn't exist, or if a transaction changed nothing.
	Revision uint64 `json:"revision,omitempty"`
	// StoreRevision is the revision of the whole store at which a read, or a transaction that changed nothing,
	// was served. It is 0 if unknown.
	StoreRevision uint64 `json:"standing,omitempty"`
	// Level is the consistency level that a read requested.
	Level Level `json:"level,omitempty"`
	// Bound is the maximum staleness of a bounded read.
	Bound time.Duration `json:"bound,omitempty"`
	// Age is the staleness that the response to a non-linearizable read reported. It is negative if unknown.
	Age time.Duration `json:"age,omitempty"`
	// Start and End are the times just before the request and just after the response. They count from the start
	// of the history, on the recorder's monotonic clock.
	Start   time.Duration `json:"start"`
	End     time.Duration `json:"end"`
	Outcome Outcome       `json:"outcome"`
	// Error is the client's error message if Outcome is Rejected or Unknown.
	Error string `json:"error,omitempty"`
}

// Acknowledged reports whether o is a write that the store confirmed. A transaction counts only if it changed a
// key.
func (o Operation) Acknowledged() bool {
	if o.Kind == Get || o.Outcome != Done {
		return false
	}
	return o.Kind != Txn || o.Revision != 0
}

// absent reports whether o is a read or a delete that found no such key.
func (o Operation) absent() bool {
	return o.Outcome == Absent || (o.Kind == Get && o.Outcome == Done && o.Revision == 0)
}

// isSuccessfulRead reports whether o is a read that returned a value or found no such key.
func (o Operation) isSuccessfulRead() bool {
	return o.Kind == Get && (o.Outcome == Done || o.Outcome == Absent)
}

// deletes reports whether o is a delete, inside or outside a transaction.
func (o Operation) deletes() bool { return o.Kind == Delete || o.Kind == txnDelete }

// String formats the operation as one line.
func (o Operation) String() string {
	text := fmt.Sprintf("%12v %12v worker %2d  ", o.Start, o.End, o.Worker)
	switch o.Kind {
	case Txn:
		text += o.Txn.String()
	case Put, Swap:
		text += fmt.Sprintf("%s %s %q", o.Kind, o.Key, o.Value)
	default:
		text += fmt.Sprintf("%s %s", o.Kind, o.Key)
	}
	if o.Kind == Swap {
		text += fmt.Sprintf(" in place of %q at %d", o.ExpectedValue, o.ExpectedRevision)
	}
	switch o.Level {
	case Session:
		text += fmt.Sprintf(" (session, from %d on)", o.ExpectedRevision)
	case Bounded:
		text += fmt.Sprintf(" (bounded by %v, of age %v)", o.Bound, o.Age)
	case Local:
		text += fmt.Sprintf(" (local, of age %v)", o.Age)
	}
	text += ": " + string(o.Outcome)
	switch {
	case o.Error != "":
		return text + ": " + o.Error
	case o.Kind == Get:
		return text + fmt.Sprintf(" at %d: %q of %d", o.Revision, o.Value, o.StoreRevision)
	case o.Kind == Txn && o.Revision == 0:
		return text + fmt.Sprintf(" of %d", o.StoreRevision)
	default:
		return text + fmt.Sprintf(" at %d", o.Revision)
	}
}

// Mark is a named point in time, on the recorder's clock.
type Mark struct {
	Name string        `json:"name"`
	At   time.Duration `json:"at"`
}

// History holds the recorded operations, ordered by their end, and the marks.
type History struct {
	Operations []Operation `json:"operations"`
	Marks      []Mark      `json:"marks"`
}

// Count holds the number of writes with each outcome.
type Count struct{ Acknowledged, Rejected, Unknown int }

// String formats the counts for a log.
func (c Count) String() string {
	return fmt.Sprintf("%d writes acknowledged, %d rejected, %d of unknown outcome", c.Acknowledged, c.Rejected, c.Unknown)
}

// Count counts the writes that ended at or after from. It ignores writes with the outcome Conflict or Absent.
func (h *History) Count(from time.Duration) Count {
	var count Count
	for _, o := range h.Operations {
		switch {
		case o.Kind == Get || o.End < from:
		case o.Acknowledged():
			count.Acknowledged++
		case o.Outcome == Rejected:
			count.Rejected++
		case o.Outcome == Unknown:
			count.Unknown++
		}
	}
	return count
}

// At returns the time of a mark. It panics if the mark doesn't exist, because callers look up only marks that
// they have set.
func (h *History) At(name string) time.Duration {
	for _, mark := range h.Marks {
		if mark.Name == name {
			return mark.At
		}
	}
	panic(fmt.Sprintf("history: no mark %q", name))
}

// Pause is an interval in which no write was acknowledged.
type Pause struct{ From, To time.Duration }

// Length returns the duration of the pause.
func (p Pause) Length() time.Duration { return p.To - p.From }

// Pauses returns the intervals between consecutive write acknowledgements in [from, to). The first interval
// starts at from, and the last ends at to.
func (h *History) Pauses(from, to time.Duration) []Pause {
	var pauses []Pause
	last := from
	for _, o := range h.Operations {
		if o.Acknowledged() && o.End >= last && o.End < to {
			pauses = append(pauses, Pause{last, o.End})
			last = o.End
		}
	}
	return append(pauses, Pause{last, to})
}

// LongestPause returns the longest of Pauses(from, to).
func (h *History) LongestPause(from, to time.Duration) Pause {
	return slices.MaxFunc(h.Pauses(from, to), func(a, b Pause) int { return cmp.Compare(a.Length(), b.Length()) })
}
