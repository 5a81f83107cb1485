package replica

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// readers tracks the callers of ReadBarrier. The answer to a ReadIndex request serves every caller that came before
// the request was sent, however late it arrives. It must serve no later caller, because more writes may have been
// acknowledged by then.
type readers struct {
	// byID holds the callers that have no answer yet.
	byID map[raft.RequestID]*reader
	// queued holds the callers that came after the newest request.
	queued []*reader
	// awaitingIndex holds the other callers that have no read index, oldest first.
	awaitingIndex []*reader
	// awaitingApply holds the groups that have their read index and wait until it is applied, sorted by index.
	awaitingApply []readGroup
	// newest is the newest ReadIndex request.
	newest readRequest
	// retryTicks is how long that request may stay unanswered before another one follows.
	retryTicks int
}

// readRequest is a ReadIndex request to the core.
type readRequest struct {
	id raft.RequestID
	// ticks is the age of the request.
	ticks   int
	refused bool
}

// reader is one caller. It is confirmed once it has a read index, and done once it has its answer.
type reader struct {
	id raft.RequestID
	// firstRequest is the sequence number of the first request that was sent after the caller came.
	firstRequest uint64
	confirmed    bool
	done         bool
}

// readGroup holds the callers that share one read index.
type readGroup struct {
	readers []*reader
	index   raft.Index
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

// isRetryDue reports whether callers still wait, although the newest request was refused or has timed out.
func (r *readers) isRetryDue() bool {
	hasFailed := r.newest.refused || r.newest.ticks > r.retryTicks
	return hasFailed && len(r.awaitingIndex) > 0
}

// flushReads sends one ReadIndex request if there are new callers, or a retry is due. While callers wait for a read
// index, it sends at most one request in each tick.
func (l *Loop) flushReads() {
	r := &l.readers
	needsRequest := len(r.queued) > 0 || r.isRetryDue()
	hasJustAsked := len(r.awaitingIndex) > 0 && r.newest.ticks == 0
	if !needsRequest || hasJustAsked || l.Leader() == raft.NoMember {
		return
	}
	r.newest = readRequest{id: l.newID()}
	for _, caller := range r.queued {
		caller.firstRequest = r.newest.id.Sequence
	}
	r.awaitingIndex = append(r.awaitingIndex, r.queued...)
	r.queued = nil
	l.core.ReadIndex(r.newest.id)
}

// tickReads ages the newest request. A removed member will never have a leader, so it fails the callers that need
// another request.
//
// It also drops cancelled callers. A member that gets no read indexes or no entries never releases its
// waiting callers, so they would otherwise accumulate without limit.
func (l *Loop) tickReads() {
	r := &l.readers
	r.newest.ticks++
	if !l.isMember() {
		l.failReads(r.queued, ErrNoLeader)
		if r.isRetryDue() {
			l.failReads(r.awaitingIndex, ErrNoLeader)
		}
	}
	r.queued = withoutDone(r.queued)
	r.awaitingIndex = withoutDone(r.awaitingIndex)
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
	if !l.isOwnID(result.ID) {
		return
	}
	switch {
	case result.Reason == raft.ReasonNone:
		r.confirm(readGroup{readers: r.takeCallersBefore(result.ID), index: result.Index})
	case result.Reason == raft.ReasonNotMember:
		// This member was removed, so it won't get the entries up to any read index.
		l.failReads(r.takeCallersBefore(result.ID), ErrNoLeader)
	case result.ID == r.newest.id:
		r.newest.refused = true
	}
}

// takeCallersBefore removes and returns the callers in awaitingIndex that came before a request was sent.
func (r *readers) takeCallersBefore(request raft.RequestID) []*reader {
	n := 0
	for n < len(r.awaitingIndex) && r.awaitingIndex[n].firstRequest <= request.Sequence {
		n++
	}
	callers := r.awaitingIndex[:n:n]
	r.awaitingIndex = r.awaitingIndex[n:]
	return callers
}

// confirm makes a group's callers wait until its read index is applied.
func (r *readers) confirm(group readGroup) {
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

// failReads answers callers with an error.
func (l *Loop) failReads(callers []*reader, err error) {
	for _, caller := range callers {
		l.finishRead(caller, Answer{Err: err})
	}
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
