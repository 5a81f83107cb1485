package replica

import (
	"github.com/conclave-dev/conclave/pkg/raft"
)

// Loop is the deterministic half of a replica: the Raft core and its pending requests.
// Handle takes events, and Effects returns the resulting work. It is not safe for concurrent
// use.
type Loop struct {
	options         LoopOptions
	maxCommandBytes int
	core            *raft.Raft

	proposals     proposals
	readers       readers
	adminRequests adminRequests
	snapshots     snapshots
	// reclaim decides when to free disk space.
	reclaim    reclaim
	forkBackup forkBackup

	// sequence is the number of the last request ID that newID made.
	sequence uint64
	// applied is the index that the state machine has reached.
	applied raft.Index
	// writing is the Write in flight, or nil if the storage is idle.
	writing *raft.Write
	// queuedRestore is a received snapshot that the state machine must restore. It waits here until the
	// Write that installs it is durable.
	queuedRestore *raft.SnapshotMeta
	// restoreInFlight is true from when a restore goes to the state machine until its Applied event.
	restoreInFlight bool
	// queuedApplies holds committed entries that have not gone to the state machine yet. They go after
	// queuedRestore, in order.
	queuedApplies []ApplyWork
	// parked is set if the member was quarantined (see raft.ParkCause) at the last call of failRequestsIfParked.
	// While it is set, new proposals, reads and snapshot requests fail at once.
	parked bool

	// effects collects the work for the next call of Effects.
	effects Effects
}

// NewLoop returns a loop that resumes from the stored state in o.State.
func NewLoop(o LoopOptions) (*Loop, error) {
	o = o.withDefaults()
	o.Core.Boot = o.Boot
	core, err := raft.New(o.Core, o.State)
	if err != nil {
		return nil, err
	}
	maxCommandBytes := o.Core.MaxCommandBytes
	if maxCommandBytes == 0 {
		maxCommandBytes = raft.DefaultMaxCommandBytes
	}
	return &Loop{
		options:         o,
		maxCommandBytes: maxCommandBytes,
		core:            core,
		proposals:       newProposals(&o),
		readers:         newReaders(&o),
		adminRequests:   adminRequests{byID: map[raft.RequestID]*adminRequest{}},
		snapshots:       snapshots{newestIndex: o.State.Snapshot.Index, replayEnd: o.State.Last},
		applied:         o.State.Snapshot.Index,
		parked:          core.Parked() != raft.ParkNone,
	}, nil
}

// Handle processes one event. Effects returns the resulting work.
func (l *Loop) Handle(event Event) {
	switch e := event.(type) {
	case Tick:
		l.core.Tick()
		l.tickProposals()
		l.tickReads()
		l.snapshots.tick()
		l.forkBackup.tick()
		l.reclaim.tick(l.snapshots.inProgress)
	case TimeIs:
		l.core.SetTime(e.WallMillis, e.MonotonicMillis)
	case Received:
		l.receive(e.Message)
	case Proposed:
		l.propose(e)
	case ReadAsked:
		l.requestRead(e)
	case ChangeAsked:
		l.requestChange(e)
	case TransferAsked:
		l.requestTransfer(e)
	case SnapshotAsked:
		l.requestSnapshot(e)
	case TrimAsked:
		l.requestTrim(e)
	case Cancelled:
		l.cancel(e.ID)
	case Saved:
		l.handleSaved(e.ID)
	case SpaceMeasured:
		l.handleSpaceMeasured(e.Space)
	case HeadroomMeasured:
		l.reclaim.canTrim, l.reclaim.headroom = true, e
	case Trimmed:
		l.handleTrimmed(e)
	case Applied:
		l.handleApplied(e)
	case Restored:
		l.snapshots.newestSizeBytes = e.SizeBytes
	case Viewed:
		l.snapshots.view = &e
	case SnapshotSaved:
		l.handleSnapshotSaved(e)
	case ForkSaved:
		l.handleForkSaved(e)
	case SnapshotSent:
		l.core.SnapshotSent(e.To, e.Err == nil)
	}
}

// cancel answers the request of a caller that has stopped waiting.
func (l *Loop) cancel(id raft.RequestID) {
	// A postponed proposal did reach a leader, which wasn't ready for it, so ErrNoLeader would be wrong.
	if p := l.proposals.byID[id]; p != nil && p.postponed {
		p.giveUp(l, ErrOverloaded)
	} else if p != nil {
		p.giveUp(l, ErrNoLeader)
	}
	if caller := l.readers.byID[id]; caller != nil {
		l.cancelRead(caller)
	}
	if req := l.adminRequests.byID[id]; req != nil {
		l.cancelAdminRequest(req)
	}
	l.cancelSnapshot(id)
}

// handleApplied handles the state machine's report that an ApplyWork is done.
func (l *Loop) handleApplied(e Applied) {
	if e.Work.Restore != nil {
		l.restoreInFlight = false
		l.applied = e.Work.Restore.Index
		l.snapshots.resetAfterRestore(l.applied)
		l.resolveSnapshotRequests(l.applied)
		l.retryAfterRestore(e.Work.Restore)
		l.resolveRestoredChange(e.Work.Restore)
	} else if n := len(e.Work.Entries); n > 0 {
		restoreFollows := l.queuedRestore != nil || l.restoreInFlight
		if !restoreFollows {
			l.forwardSelfCheck(e)
		}
		l.applied = e.Work.Entries[n-1].Index
		l.snapshots.countApplied(e.Work.Entries, l.options.CommandBytes)
		l.resolveAppliedProposals(e.Work.Entries, e.Results)
		l.resolveAppliedChange(e.Work.Entries)
		if restoreFollows {
			// A snapshot will be restored after these entries. The core has already moved on to that
			// snapshot, so it must not be given their older index.
			return
		}
	}
	l.core.Applied(l.applied)
	l.failRequestsIfParked()
	l.releaseReads()
}

// isMember reports whether this member is in the active configuration.
func (l *Loop) isMember() bool {
	active := l.core.ActiveMembership()
	_, ok := active.Membership.Member(l.options.Core.ID)
	return ok
}

// newID returns a new ID for a request from the loop to the core.
func (l *Loop) newID() raft.RequestID {
	l.sequence++
	return raft.RequestID{Boot: l.options.Boot, Sequence: l.sequence}
}

func (l *Loop) answer(a Answer) {
	l.effects.Answers = append(l.effects.Answers, a)
}

// LastWord returns the final Write of a clean shutdown. It updates the commit index on disk, so that a member
// that restarts alone knows what it may apply. It also saves HardState.Parked, which a pending Write may lack.
// On a full disk, only that flag justifies a Write.
//
// LastWord returns nil if the disk is already up to date, or if a snapshot is waiting to be
// installed, because the disk then still holds the previous state.
func (l *Loop) LastWord() *raft.Write {
	hard := l.core.HardState(l.core.Durable())
	installing := (l.writing != nil && l.writing.Snapshot != nil) || l.core.InstallPending()
	parkedUnsaved := hard.Parked && (l.writing != nil || !l.core.SavedParked())
	// A shutdown may drop the pending Write, and with it the commit index that it carries.
	commitPending := l.writing != nil && l.writing.HardState.Commit == hard.Commit
	commitUnsaved := (hard.Commit > l.core.SavedCommit() || commitPending) && l.core.Space() != raft.SpaceFull
	if installing || (!parkedUnsaved && !commitUnsaved) {
		return nil
	}
	return &raft.Write{HardState: hard, HardStateChanged: true}
}

// Status returns the core's status.
func (l *Loop) Status() raft.Status { return l.core.Status() }

// Leader returns the leader that this member follows, or raft.NoMember.
func (l *Loop) Leader() raft.MemberID {
	leader, _ := l.core.Leader()
	return leader
}

// Applied returns the index that the state machine has reached.
func (l *Loop) Applied() raft.Index { return l.applied }

// Membership returns the active configuration and its index. The caller must not modify it.
func (l *Loop) Membership() raft.MembershipAt { return l.core.ActiveMembership() }
