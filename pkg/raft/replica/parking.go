package replica

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// A parked member is quarantined, because its state may be wrong (see raft.ParkCause). It fails pending and new
// requests. The state machine still applies the entries that it already has, but no caller sees the results.
// Parking ends when another member's snapshot replaces the state.

// forwardSelfCheck passes the result of the state machine's SelfCheck to the core, which may park
// the member.
func (l *Loop) forwardSelfCheck(e Applied) {
	for _, s := range e.Hashes {
		l.core.StateHashed(s)
	}
	if e.Stuck {
		l.core.StateStuck()
	}
	l.failRequestsIfParked()
}

// failRequestsIfParked fails the pending requests if the member has just parked. It also replaces the answers
// that are ready but have not left the loop. It must run before answers are handed out, so that no
// caller gets a result from a state that is known to be wrong.
func (l *Loop) failRequestsIfParked() {
	parked := l.core.Parked() != raft.ParkNone
	// l.parked still holds the result of the previous call.
	if parked && !l.parked {
		for i, a := range l.effects.Answers {
			if a.Err == nil && a.errIfParked != nil {
				l.effects.Answers[i] = Answer{ID: a.ID, Err: a.errIfParked}
			}
		}
		for _, id := range sortedIDs(l.proposals.byID) {
			l.proposals.byID[id].giveUp(l, ErrParked)
		}
		for _, id := range sortedIDs(l.readers.byID) {
			l.finishRead(l.readers.byID[id], Answer{Err: ErrParked})
		}
		// A membership change that has begun may still be committed.
		if req := l.adminRequests.changing; req != nil {
			l.finishAdminRequest(req, Answer{Err: ErrOutcomeUnknown})
		}
		l.failSnapshotRequests(ErrParked)
	}
	l.parked = parked
}

// maxHeldSnapshots bounds the InstallSnapshot messages that receive holds back. It drops the oldest,
// because the storage keeps only the snapshots that arrived last.
const maxHeldSnapshots = 2

// receive passes a message to the core, with one exception. A parked member holds back an InstallSnapshot while
// its storage trims the log or writes a local snapshot. The local snapshot may hold the wrong state. If it were
// finished after the leader's was installed, it would count as the newer one.
func (l *Loop) receive(m raft.Message) {
	if m.Kind == raft.KindInstallSnapshot && l.snapshots.storageBusy && l.core.Parked() != raft.ParkNone {
		if len(l.snapshots.held) == maxHeldSnapshots {
			l.snapshots.held = slices.Delete(l.snapshots.held, 0, 1)
		}
		l.snapshots.held = append(l.snapshots.held, m)
		return
	}
	l.core.Step(m)
}

// releaseHeldSnapshots passes the messages that receive held back to the core.
func (l *Loop) releaseHeldSnapshots() {
	held := l.snapshots.held
	l.snapshots.held = nil
	for _, m := range held {
		l.core.Step(m)
	}
}

// Parked returns why the member is parked, or raft.ParkNone.
func (l *Loop) Parked() raft.ParkCause { return l.core.Parked() }

// Parked returns why the member is parked, or raft.ParkNone. It is cheap.
func (r *Replica) Parked() raft.ParkCause { return raft.ParkCause(r.parked.Load()) }

// publishParking updates the value that Parked returns. It logs when the member parks or recovers,
// and when the states of members differ.
func (r *Replica) publishParking() {
	if at := r.loop.core.Disagreement(); at != r.disagreement {
		if at > r.disagreement {
			r.options.Logger.Error("the states of members differ", "index", uint64(at))
		}
		r.disagreement = at
	}
	now, before := r.loop.Parked(), r.Parked()
	if now == before {
		return
	}
	r.parked.Store(uint32(now))
	switch now {
	case raft.ParkNone:
		r.options.Logger.Info("the member is no longer parked", "applied", uint64(r.loop.Applied()))
	default:
		r.options.Logger.Error("the member is parked and serves nothing",
			"reason", now.String(), "applied", uint64(r.loop.Applied()))
	}
}
