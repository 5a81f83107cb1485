package replica

import (
	"cmp"
	"maps"
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// This file alone defines the order of effects:
//
//	send Messages -> enqueue the Write -> once it is Saved, send its Messages
//	-> apply Committed (after Restore) -> report Applied -> answer

// Effects returns the work that follows from the events since the last call. After an error,
// the replica must stop.
func (l *Loop) Effects() (Effects, error) {
	l.failRequestsIfParked()
	for {
		l.flushBatch()
		l.flushReads()
		canWrite := l.canTakeWrite()
		if !l.core.HasReady(canWrite) {
			break
		}
		ready, err := l.core.Ready(canWrite)
		if err != nil {
			return Effects{}, err
		}
		l.handleReady(ready)
	}
	l.releaseWork()
	l.releaseReads()
	l.planSnapshot()
	l.planForkBackup()
	// Tell the core whether proposals should wait while this member frees disk space.
	l.core.SetReclaiming(l.shouldDelayWrites())
	effects := l.effects
	l.effects = Effects{}
	return effects, nil
}

// canTakeWrite reports whether the loop may take the next Write from the core.
func (l *Loop) canTakeWrite() bool {
	if l.writing != nil {
		// Changes collect in the meantime, and form the next batch.
		return false
	}
	// A restore opens the storage's newest snapshot, and must find the one that it expects. So no Write may
	// install another snapshot meanwhile.
	wouldDisturbRestore := l.restoreInFlight && l.core.InstallPending()
	return !wouldDisturbRestore
}

// handleReady turns one raft.Ready into effects.
func (l *Loop) handleReady(ready raft.Ready) {
	l.send(ready.Messages)
	if ready.Write != nil {
		l.writing = ready.Write
		l.effects.Write = ready.Write
	}
	if ready.Restore != nil {
		// The snapshot replaces the log, so drop the committed entries that still wait here. The
		// state machine finishes the work that it already has before it restores.
		l.queuedRestore = ready.Restore
		l.queuedApplies = nil
	}
	if len(ready.Committed) > 0 {
		l.queuedApplies = append(l.queuedApplies, ApplyWork{Entries: ready.Committed})
	}
	for _, result := range ready.Results {
		if !l.resolveAdminRequest(result) {
			l.handleProposalResult(result)
		}
	}
	for _, result := range ready.Reads {
		l.resolveRead(result)
	}
}

// send adds messages to the effects. An InstallSnapshot goes to Stream, because it travels with the
// snapshot's file.
func (l *Loop) send(messages []raft.Message) {
	for _, m := range messages {
		if m.Kind == raft.KindInstallSnapshot {
			l.stream(m)
		} else {
			l.effects.Send = append(l.effects.Send, m)
		}
	}
}

// handleSaved handles the storage's report that a Write is durable, and sends the messages that waited for
// it.
func (l *Loop) handleSaved(id raft.WriteID) {
	w := l.writing
	if w == nil || w.ID != id {
		return
	}
	l.writing = nil
	l.core.Saved(id)
	l.send(w.Messages)
}

// releaseWork passes waiting work to the state machine. A restore waits until the Write that
// installs its snapshot is durable, and later entries wait behind the restore.
func (l *Loop) releaseWork() {
	if l.queuedRestore != nil {
		if l.isInstallInFlight() {
			return
		}
		l.effects.Apply = append(l.effects.Apply, ApplyWork{Restore: l.queuedRestore})
		l.queuedRestore, l.restoreInFlight = nil, true
	}
	l.effects.Apply = append(l.effects.Apply, l.queuedApplies...)
	l.queuedApplies = nil
}

// Abandon answers all pending requests when the replica stops. Requests that never reached
// the core certainly have no effect.
func (l *Loop) Abandon() []Answer {
	for _, id := range sortedIDs(l.proposals.byID) {
		l.proposals.byID[id].giveUp(l, ErrStopping)
	}
	for _, id := range sortedIDs(l.readers.byID) {
		l.finishRead(l.readers.byID[id], Answer{Err: ErrStopping})
	}
	for _, id := range sortedIDs(l.adminRequests.byID) {
		l.finishAdminRequest(l.adminRequests.byID[id], Answer{Err: ErrOutcomeUnknown})
	}
	l.failSnapshotRequests(ErrStopping)
	answers := l.effects.Answers
	l.effects.Answers = nil
	return answers
}

// sortedIDs returns the IDs of requests in the order of their sequence numbers.
func sortedIDs[T any](requests map[raft.RequestID]T) []raft.RequestID {
	return slices.SortedFunc(maps.Keys(requests), func(a, b raft.RequestID) int {
		return cmp.Compare(a.Sequence, b.Sequence)
	})
}
