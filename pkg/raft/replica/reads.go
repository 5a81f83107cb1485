package replica

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// readers tracks the callers of ReadBarrier. All callers that are queued at one flushReads share one
// ReadIndex request to the core.
type readers struct {
	// byID holds the callers that have no answer yet.
	byID map[raft.RequestID]*reader
	// queued holds the callers for the next flushReads.
	queued []*reader
	// refused holds the callers whose request the core refused, until the next tick.
	refused []*reader
	// awaitingIndex holds the ReadIndex requests that the core has not answered, oldest first.
	awaitingIndex []readGroup
	// awaitingApply holds the groups that have their read index and wait until it is applied, sorted by index.
	awaitingApply []readGroup
	// retryTicks is how long a ReadIndex request may stay unanswered before it is repeated.
	retryTicks int
}

// reader is one caller. It is confirmed once it has a read index, and done once it has its answer.
type reader struct {
	id        raft.RequestID
	confirmed bool
	done      bool
}

// readGroup holds the callers that share one ReadIndex request.
type readGroup struct {
	id      raft.RequestID
	readers []*reader
	// ticks is the age of the request.
	ticks int
	// index is the read index, once the core has answered.
	index raft.Index
}

// minRetryTicks is the lower bound of readers.retryTicks. A reply should arrive within the minimum
// election timeout, but may be lost. Repeating a ReadIndex request is always safe.
const minRetryTicks = 15

func newReaders(o *LoopOptions) readers {
	return readers{byID: map[raft.RequestID]*reader{}, retryTicks: max(o.Core.ElectionTicksMin, minRetryTicks)}
}

// requestRead queues a caller, or refuses it at once.
func (l *Loop) requestRead(e ReadAsked) {
	if l.parked {
		l.answer(Answer{ID: e.ID, Err: ErrParked})
		return
	}
	if len(l.readers.byID) >= l.options.MaxReads {
		l.answer(Answer{ID: e.ID, Err: ErrOverloaded})
		return
	}
	caller := &reader{id: e.ID}
	l.readers.byID[e.ID] = caller
	l.readers.queued = append(l.readers.queued, caller)
}

// flushReads sends one ReadIndex request for all queued callers. While a request is in flight, new
// callers collect for the next one, but only until the next tick.
func (l *Loop) flushReads() {
	leader, _ := l.core.Leader()
	if leader == raft.NoMember || len(l.readers.queued) == 0 {
		return
	}
	if n := len(l.readers.awaitingIndex); n > 0 && l.readers.awaitingIndex[n-1].ticks == 0 {
		return
	}
	group := readGroup{id: l.newID(), readers: l.readers.queued}
	l.readers.queued = nil
	l.readers.awaitingIndex = append(l.readers.awaitingIndex, group)
	l.core.ReadIndex(group.id)
}

// tickReads queues the callers again whose request was refused or timed out. A removed member will
// never have a leader, so it fails its queued callers.
//
// It also drops cancelled callers. A member that gets read indexes but no entries never releases its
// waiting groups, so they would otherwise grow without limit.
func (l *Loop) tickReads() {
	r := &l.readers
	if !l.isMember() {
		for _, caller := range append(r.queued, r.refused...) {
			l.finishRead(caller, Answer{Err: ErrNoLeader})
		}
		r.queued, r.refused = nil, nil
	}
	r.queued = append(r.queued, r.refused...)
	r.refused = nil
	for i := range r.awaitingIndex {
		r.awaitingIndex[i].ticks++
	}
	for len(r.awaitingIndex) > 0 && r.awaitingIndex[0].ticks > r.retryTicks {
		r.queued = append(r.queued, r.awaitingIndex[0].readers...)
		r.awaitingIndex = r.awaitingIndex[1:]
	}
	r.queued = withoutDone(r.queued)
	for i := range r.awaitingApply {
		r.awaitingApply[i].readers = withoutDone(r.awaitingApply[i].readers)
	}
	r.awaitingApply = slices.DeleteFunc(r.awaitingApply, func(g readGroup) bool { return len(g.readers) == 0 })
}

// withoutDone removes the callers that were answered.
func withoutDone(readers []*reader) []*reader {
	return slices.DeleteFunc(readers, func(caller *reader) bool { return caller.done })
}

// resolveRead handles the core's answer to a ReadIndex request.
func (l *Loop) resolveRead(result raft.ReadResult) {
	r := &l.readers
	i := slices.IndexFunc(r.awaitingIndex, func(g readGroup) bool { return g.id == result.ID })
	if i < 0 {
		// The request has timed out, and tickReads has queued its callers again.
		return
	}
	group := r.awaitingIndex[i]
	r.awaitingIndex = slices.Delete(r.awaitingIndex, i, i+1)
	if result.Reason == raft.ReasonNotMember {
		// This member was removed, so it won't get the entries up to any read index.
		for _, caller := range group.readers {
			l.finishRead(caller, Answer{Err: ErrNoLeader})
		}
		return
	}
	if result.Reason != raft.ReasonNone {
		r.refused = append(r.refused, group.readers...)
		return
	}
	group.index = result.Index
	for _, caller := range group.readers {
		caller.confirmed = true
	}
	// The comparison never returns 0, so the group goes after all groups with the same index.
	at, _ := slices.BinarySearchFunc(r.awaitingApply, group.index, func(g readGroup, index raft.Index) int {
		if g.index <= index {
			return -1
		}
		return 1
	})
	r.awaitingApply = slices.Insert(r.awaitingApply, at, group)
}

// releaseReads answers the callers whose index has been applied.
func (l *Loop) releaseReads() {
	r := &l.readers
	n := 0
	for n < len(r.awaitingApply) && r.awaitingApply[n].index <= l.applied {
		for _, caller := range r.awaitingApply[n].readers {
			l.finishRead(caller, Answer{Index: l.applied, errIfParked: ErrParked})
		}
		n++
	}
	r.awaitingApply = slices.Delete(r.awaitingApply, 0, n)
}

// cancelRead answers a caller that has stopped waiting. The error says what it was waiting for: the entries up
// to its read index, or a leader to give it that index.
func (l *Loop) cancelRead(caller *reader) {
	if caller.confirmed {
		l.finishRead(caller, Answer{Err: ErrNotCaughtUp})
		return
	}
	l.finishRead(caller, Answer{Err: ErrNoLeader})
}

func (l *Loop) finishRead(caller *reader, a Answer) {
	if caller.done {
		return
	}
	caller.done = true
	delete(l.readers.byID, caller.id)
	a.ID = caller.id
	l.answer(a)
}
