package raft

import "slices"

// A member is parked, that is, quarantined, if its state differs from the majority's or its state machine can't
// apply the next entry. Its log is still valid, so it continues to store entries, acknowledge them and vote. But
// its state must not reach any client or peer, so a parked member:
//
//   - applies nothing, and its driver serves nothing;
//   - creates and sends no snapshot;
//   - never campaigns, not even when its leader asks it to. A leader transfers leadership to a member that is
//     not parked, or steps down;
//   - asks its leader for a repair snapshot if its state differs.
//
// Heartbeat replies carry that request. For example, a member that parked at index 100, and has since seen a
// majority agree at 200, asks for a snapshot at 100 or later, and sends the majority's hash at 200. A leader
// whose own hash contradicts that hash ignores the request. Otherwise it sends such a snapshot, creating one if
// necessary, while replication continues. The minimum stays at 100, because the newest hash may advance again
// while the snapshot is being written.
//
// If the member's log holds the snapshot's last entry, the member adopts the snapshot: it replaces its own
// snapshots, keeps its log, and applies the later entries again. It stays parked until it has applied as much as
// before, so that its reads never go back in time.
//
// HardState.Parked records on disk that the state differs, because the disk may hold a snapshot of the wrong
// state. The Write that adopts the repair snapshot clears the flag. A stuck state machine is not recorded,
// because another version of the program may be able to continue from the same disk.
//
// If a parked member is the only running member with the end of the log, elections may fail until another member
// with those entries returns. Letting it lead briefly would require a leader that must not reveal what it has
// applied.

// parkState records why a member is parked, and the progress of its repair.
type parkState struct {
	// stateDiffers is set if the state differs from the majority's.
	stateDiffers bool
	// stuck is set if the state machine can't apply the next entry.
	stuck bool
	// majorityHash is the newest hash that a majority is known to agree on, and is zero unless stateDiffers is set. It
	// is stored as HardState.Proof, because after a restart of all members there may be no new hash until the log has
	// grown.
	majorityHash StateHash
	// minSnapshotIndex is the lowest index of a snapshot that can repair this member: the index of the first
	// majorityHash since the member parked or started.
	minSnapshotIndex Index
	// reapplyUntil, unless 0, is the index that must be applied after a repair snapshot before this member
	// serves again.
	reapplyUntil Index
	// fork is set while the log has another history than the leader's. See fork.go.
	fork fork
}

// loadParkState returns the parkState that a stored HardState records.
func loadParkState(hard *HardState) parkState {
	if !hard.Parked {
		return parkState{}
	}
	if hard.Proof.Version == forkProofVersion {
		return parkState{fork: decodeForkProof(hard.Proof)}
	}
	return parkState{stateDiffers: true, majorityHash: hard.Proof, minSnapshotIndex: hard.Proof.Index}
}

// stored returns the values of HardState.Parked and HardState.Proof.
func (p *parkState) stored() (parked bool, proof StateHash) {
	if p.forked() {
		return true, p.fork.encodeProof()
	}
	return p.stateDiffers, p.majorityHash
}

// blocksApply reports whether the member must not apply entries, because its state differs or is stuck. A
// differing state doesn't stop a forked member: the fork explains the difference, and the backup that the member
// saves before its repair needs the whole committed log.
func (p *parkState) blocksApply() bool { return (p.stateDiffers && !p.forked()) || p.stuck }

// parked reports whether the member must not serve its state.
func (p *parkState) parked() bool { return p.blocksApply() || p.forked() || p.reapplyUntil != 0 }

// ParkCause says why a member is quarantined ("parked"). A parked member serves nothing and never campaigns.
type ParkCause uint8

const (
	// ParkNone: the member is not parked.
	ParkNone ParkCause = 0
	// ParkDiffers: its state differs from the majority's.
	ParkDiffers ParkCause = 1
	// ParkStuck: its state machine can't apply the next entry.
	ParkStuck ParkCause = 2
	// ParkRestoring: a snapshot has replaced the wrong state, and the member is applying the
	// log after it.
	ParkRestoring ParkCause = 3
	// ParkForked: its log has another history than the leader's, as after a restore of disks from
	// different moments. It acknowledges nothing until the leader's snapshot has replaced that log.
	ParkForked ParkCause = 4
)

// String returns the cause in words that complete "parked: ...".
func (c ParkCause) String() string {
	if int(c) < len(parkCauseTexts) {
		return parkCauseTexts[c]
	}
	return "unknown"
}

var parkCauseTexts = [...]string{
	ParkNone:      "not parked",
	ParkDiffers:   "its state differs from that of the majority",
	ParkStuck:     "its state can't follow the log any further",
	ParkRestoring: "the log behind the snapshot of another member is being applied",
	ParkForked:    "its history has forked from the leader's",
}

// Parked returns why this member is parked, or ParkNone. It is cheap.
func (r *Raft) Parked() ParkCause {
	// Several causes may hold at once, and the first is reported.
	switch {
	case r.park.forked():
		return ParkForked
	case r.park.stateDiffers:
		return ParkDiffers
	case r.park.stuck:
		return ParkStuck
	case r.park.reapplyUntil != 0:
		return ParkRestoring
	default:
		return ParkNone
	}
}

// StateStuck records that the state machine can't apply the next entry.
func (r *Raft) StateStuck() {
	if r.park.stuck {
		return
	}
	r.park.stuck = true
	r.resignAfterParking()
}

// parkDiverged parks this member because its state contradicts the majority's hash.
func (r *Raft) parkDiverged(majorityHash StateHash) {
	r.park.stateDiffers = true
	r.park.majorityHash = majorityHash
	r.park.minSnapshotIndex = majorityHash.Index
	r.resignAfterParking()
}

// resignAfterParking ends the campaign or leadership of a member that has just parked. A leader transfers
// leadership if it has a successor, and otherwise steps down.
func (r *Raft) resignAfterParking() {
	r.counts.Parked++
	// A follower may still have requests queued, from a campaign that has just ended.
	r.dropVoteRequests()
	switch {
	case r.transfer != nil:
		// A transfer is already running, so there is nothing to start. A parked leader steps down when its
		// transfer ends, even if the transfer fails.
	case r.role == Leader:
		to := r.bestSuccessor()
		if to == NoMember {
			r.becomeFollower(r.term, NoMember)
			return
		}
		r.transfer = &transfer{target: to}
		r.sendAppends(r.follower(to))
		r.continueTransfer()
	case r.role != Follower:
		r.becomeFollower(r.term, NoMember)
	}
}

// dropVoteRequests removes the vote and pre-vote requests that have not been sent yet.
func (r *Raft) dropVoteRequests() {
	isVoteRequest := func(m Message) bool { return m.Kind == KindPreVote || m.Kind == KindRequestVote }
	r.out.messages = slices.DeleteFunc(r.out.messages, isVoteRequest)
	r.out.messagesAfterSync = slices.DeleteFunc(r.out.messagesAfterSync, isVoteRequest)
}

// minRepairIndex returns the lowest index of a snapshot that would repair this member. It returns 0 if the
// member's state doesn't differ, if it doesn't know the majority's hash yet, or if a received snapshot already
// awaits adoption.
func (r *Raft) minRepairIndex() Index {
	if r.park.majorityHash.Index == 0 || r.out.adopt != nil {
		return 0
	}
	// Adoption needs the log after the snapshot, so a snapshot from before the compacted base is of no use.
	return max(r.park.minSnapshotIndex, r.log.base)
}

// addParkStatus adds to a heartbeat reply whether this member is parked, and its request for a repair snapshot.
func (r *Raft) addParkStatus(reply *Message) {
	reply.Parked = r.park.parked()
	if wanted := r.minRepairIndex(); wanted != 0 {
		reply.LogIndex = wanted
		reply.State = r.park.majorityHash
	}
}

// isRepairSnapshot reports whether a snapshot satisfies this member's repair request, and the log holds the
// snapshot's last entry.
func (r *Raft) isRepairSnapshot(meta *SnapshotMeta) bool {
	minIndex := r.minRepairIndex()
	if minIndex == 0 || meta.Index < minIndex {
		return false
	}
	return r.hasEntry(LogPosition{Index: meta.Index, Term: meta.Term})
}

// scheduleAdoption arranges for a received snapshot to replace this member's own snapshots. The adoption waits
// until the snapshot's last entry is durable in the log.
func (r *Raft) scheduleAdoption(meta *SnapshotMeta) {
	// A snapshot holds only committed entries.
	r.commitTo(meta.Index)
	r.out.adopt = meta
}

// adoptDue reports whether the next Write adopts a snapshot. The stored log must hold the snapshot's last entry,
// and no truncation may be waiting. While another snapshot awaits its installation, no entry counts as durable.
func (r *Raft) adoptDue() bool {
	if r.out.adopt == nil {
		return false
	}
	return r.log.truncateFrom == 0 && r.log.durable >= r.out.adopt.Index
}

// rewindToSnapshot resets the applied index to a snapshot that is about to be adopted, so that the entries after
// it are applied again.
func (r *Raft) rewindToSnapshot(meta *SnapshotMeta) {
	// Clients may have seen every entry that was handed out to be applied, also before an earlier repair that is
	// still unfinished. The member must not serve again until it has reached that point.
	reapplyUntil := max(r.log.handedOut, meta.Index, r.park.reapplyUntil)
	r.log.handedOut, r.log.applied = meta.Index, meta.Index
	r.out.unappliedBatchEnds = nil
	r.snapshot = *meta
	r.compactLog(meta.Index)
	r.beginRestore(reapplyUntil)
}

// beginRestore records that a snapshot is replacing the state, which invalidates this member's hashes. A parked
// member stays parked until it has applied the given index.
func (r *Raft) beginRestore(until Index) {
	r.agreement.localHashes = nil
	r.agreement.replacedCount++
	if r.park.parked() {
		r.park = parkState{reapplyUntil: until}
		// The zero hash instructs the peers to forget the hashes of the wrong state.
		r.agreement.retracting = true
		r.broadcastHash(StateHash{})
	}
}

// maybeUnpark ends the quarantine once a repaired member has applied enough of the log.
func (r *Raft) maybeUnpark(applied Index) {
	if applied >= r.park.reapplyUntil {
		r.park.reapplyUntil = 0
	}
}

// repairBackoffTimeouts is how long a leader waits between repair snapshots for one member, in multiples of
// ElectionTicksMax.
const repairBackoffTimeouts = 4

// recordParkStatus records whether a follower's reply says that it is parked, and which snapshot it asks for.
func (p *progress) recordParkStatus(m *Message) {
	p.parked = m.Parked
	p.minRepairIndex = 0
	p.majorityHash = StateHash{}
	if m.Parked {
		p.minRepairIndex = m.LogIndex
		p.majorityHash = m.State
	}
}

// canRepair reports whether a follower asks for a repair snapshot, and this leader's state is recent enough and
// doesn't contradict the majority's hash in that request.
func (r *Raft) canRepair(p *progress) bool {
	if p.minRepairIndex == 0 || r.park.parked() || r.log.applied < max(p.minRepairIndex, p.majorityHash.Index) {
		return false
	}
	localHash, known := r.reportedHash(r.id, p.majorityHash.key())
	// The leader may lack a hash at that index, for example if it started from a later snapshot. It then repairs
	// the follower anyway. If the leader's state is wrong, its next hash shows that.
	return !known || !localHash.contradicts(p.majorityHash)
}

// maybeSendRepair sends the newest snapshot to a parked follower if it satisfies the follower's request.
// Replication to the follower continues meanwhile.
func (r *Raft) maybeSendRepair(p *progress) {
	snapshotInFlight := p.repairInFlight || p.state == stateSnapshot
	if snapshotInFlight || p.repairBackoffTicks > 0 {
		return
	}
	if !r.canRepair(p) || r.snapshot.Index < p.minRepairIndex {
		return
	}
	meta := r.snapshot
	r.send(Message{Kind: KindInstallSnapshot, To: p.id, Session: p.session, Snapshot: &meta})
	p.repairInFlight = true
}

// SnapshotWanted reports whether a parked member needs a newer snapshot than this leader
// has.
func (r *Raft) SnapshotWanted() bool {
	for i := range r.followers {
		if p := &r.followers[i]; r.canRepair(p) && p.minRepairIndex > r.snapshot.Index {
			return true
		}
	}
	return false
}

// majorityUnparked reports whether a majority of voters is not parked, as far as this leader knows. Without such
// a majority, the voters could not agree on a hash for repairing the parked members.
func (r *Raft) majorityUnparked(voters []MemberID) bool {
	return majorityTally(voters, func(id MemberID) ballot {
		if id == r.id && r.park.parked() {
			return ballotRefused
		}
		if p := r.follower(id); p != nil && p.parked {
			return ballotRefused
		}
		return ballotGranted
	}) == outcomeWon
}
