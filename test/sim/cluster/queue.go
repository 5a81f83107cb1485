package cluster

import (
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// event delivers a message or runs a function at a moment of virtual time. If node is set, the event applies
// only to the given incarnation (process run) of that node.
type event struct {
	at          time.Duration
	sequence    uint64
	node        *node
	incarnation int
	message     *raft.Message
	run         func()
}

// queue is a binary min-heap of events, ordered by time and then by insertion.
type queue struct {
	events []event
	pushed uint64
}

func (q *queue) less(a, b int) bool {
	x, y := &q.events[a], &q.events[b]
	return x.at < y.at || (x.at == y.at && x.sequence < y.sequence)
}

func (q *queue) push(e event) {
	q.pushed++
	e.sequence = q.pushed
	q.events = append(q.events, e)
	for child := len(q.events) - 1; child > 0; {
		parent := (child - 1) / 2
		if !q.less(child, parent) {
			return
		}
		q.events[child], q.events[parent] = q.events[parent], q.events[child]
		child = parent
	}
}

// pop removes and returns the earliest event. The queue must not be empty.
func (q *queue) pop() event {
	first, last := q.events[0], len(q.events)-1
	q.events[0] = q.events[last]
	q.events[last] = event{}
	q.events = q.events[:last]
	for parent := 0; ; {
		child := 2*parent + 1
		if child >= last {
			return first
		}
		if child+1 < last && q.less(child+1, child) {
			child++
		}
		if !q.less(child, parent) {
			return first
		}
		q.events[child], q.events[parent] = q.events[parent], q.events[child]
		parent = child
	}
}
