package raft

import (
	"cmp"
	"slices"
)

// Members compare hashes of their state machines at equal indexes, to detect divergence. This is not in the
// paper, which assumes that the same log produces the same state. The rules are:
//
//   - At indexes that the state machine chooses, the same on every member, a member broadcasts the hash of its
//     state. It resends its newest hash periodically.
//   - If a majority of the voters (of both halves of a joint configuration) has one hash and this member has
//     another, this member parks: it quarantines itself. See parking.go.
//   - If hashes differ and none has a majority, the correct state is unknown and no member parks. Every
//     disagreement raises an alarm (Status.Disagreement).
//
// A hash carries the version of its hash function, and only hashes of the same version are compared. During a
// rolling upgrade, a member therefore compares with the members that use its version. A member may also use
// several functions, such as a frequent cheap hash and a rare checksum of everything. Each version is kept,
// resent and compared separately.
//
// A member retracts its earlier hashes when it restarts or a snapshot replaces its state. For that purpose, each
// message carries the sender's boot number and how often its state was replaced since that boot. A member that
// was parked sends the retraction at once, because its next hash may be far off.
//
// A lagging member compares when it reaches an index for which it has the others' hashes. Only the last
// hashesKept hashes of each member are kept, so a member that lags further must catch up first. A lost message
// only delays a comparison, and a late or duplicate message is still true of its index.

// StateHash is a hash of the state machine's state.
type StateHash struct {
	// Index is the last index applied to the state.
	Index Index
	// Version identifies the hash function that computed Sum. The highest value is reserved.
	Version uint32
	// Sum is the hash. Every member must use the same function. A shorter hash is padded
	// with zeros.
	Sum [32]byte
}

// contradicts reports whether two hashes have the same index and version but different sums.
func (s StateHash) contradicts(other StateHash) bool {
	return s.Index == other.Index && s.Version == other.Version && s.Sum != other.Sum
}

// hashKey identifies the hashes that can be compared with each other.
type hashKey struct {
	version uint32
	index   Index
}

func (s StateHash) key() hashKey { return hashKey{version: s.Version, index: s.Index} }

const (
	// hashesKept is how many hashes of each member and version are kept.
	hashesKept = 16
	// maxHashes limits a member's hashes of all versions together.
	maxHashes = 4 * hashesKept
)

// hashRepeatTimeouts is the interval at which a member resends its newest hashes, in multiples of
// ElectionTicksMax.
const hashRepeatTimeouts = 4

// hashList holds a member's latest hashes, sorted by version and then by index.
type hashList []StateHash

// add stores a hash, and replaces an earlier hash of the same version and index.
func (h *hashList) add(s StateHash) {
	i, found := h.find(s.key())
	if found {
		(*h)[i] = s
		return
	}
	*h = slices.Insert(*h, i, s)
	// If a limit is exceeded, evict the oldest hash of this version. A search for index 0 finds that hash. The
	// version has too many hashes if the one that is hashesKept positions later still belongs to it.
	oldest, _ := h.find(hashKey{version: s.Version})
	surplus := oldest + hashesKept
	versionFull := surplus < len(*h) && (*h)[surplus].Version == s.Version
	if versionFull || len(*h) > maxHashes {
		*h = slices.Delete(*h, oldest, oldest+1)
	}
}

func (h *hashList) find(key hashKey) (int, bool) {
	return slices.BinarySearchFunc(*h, key, func(s StateHash, key hashKey) int {
		return cmp.Or(cmp.Compare(s.Version, key.version), cmp.Compare(s.Index, key.index))
	})
}

// hashComparison holds the state hashes of this member and its peers, and the result of comparing them.
type hashComparison struct {
	localHashes hashList
	peers       []memberHashes
	// replacedCount counts how often a snapshot has replaced this member's state since it started.
	replacedCount uint64
	// retracting is set from the repair of a parked member until its next hash. Meanwhile the member keeps
	// resending the retraction of its old hashes.
	retracting bool
	// repeatTicks counts the ticks since the newest hashes were resent.
	repeatTicks int
	// disagreementIndex is the last index at which two members' hashes differed, or 0 once all voters agree again.
	disagreementIndex Index
	// disagreementVersion is the version of the hashes that differed.
	disagreementVersion uint32
}

// memberHashes holds the hashes that one peer has reported.
type memberHashes struct {
	member MemberID
	hashes hashList
	// boot is the peer's boot number when it reported the hashes.
	boot uint64
	// replacedCount is how often the peer's state had been replaced since that boot.
	replacedCount uint64
}

// update drops the stored hashes if m shows that the peer has restarted or replaced its state. It returns false
// if m is stale, that is, from before such an event.
func (o *memberHashes) update(m *Message) bool {
	if m.Boot < o.boot || (m.Boot == o.boot && m.Replaced < o.replacedCount) {
		return false
	}
	if m.Boot > o.boot || m.Replaced > o.replacedCount {
		o.hashes = nil
	}
	o.boot = m.Boot
	o.replacedCount = m.Replaced
	return true
}

// StateHashed records the hash of the state machine at an index. The driver calls it before
// it reports that index with Applied, or later if no snapshot has replaced the state since.
func (r *Raft) StateHashed(s StateHash) {
	if r.knowsStateIsWrong() {
		return
	}
	r.agreement.localHashes.add(s)
	r.agreement.retracting = false
	r.broadcastHash(s)
	r.compareAt(s.key())
}

// knowsStateIsWrong reports whether this member must stay out of comparisons: it has stopped applying entries,
// or it is forked (its log has another history than the leader's). A forked member must not park for its hash
// too: it would stop applying, and the backup that it saves before its repair would lack the newest writes.
func (r *Raft) knowsStateIsWrong() bool { return r.park.blocksApply() || r.park.forked() }

// broadcastHash sends a hash to all other members. The zero hash only retracts the hashes of an earlier state.
func (r *Raft) broadcastHash(s StateHash) {
	// All versions share one resend timer. If every broadcast reset it, a frequent hash would postpone the
	// resending of a rare one forever. So it is reset only if this is the member's only version.
	hasOtherVersion := slices.ContainsFunc(r.agreement.localHashes, func(stored StateHash) bool {
		return stored.Version != s.Version
	})
	if !hasOtherVersion {
		r.agreement.repeatTicks = 0
	}
	for _, member := range r.membership().Members {
		if member.ID != r.id {
			r.send(Message{
				Kind:     KindStateHash,
				To:       member.ID,
				State:    s,
				Boot:     r.config.Boot,
				Replaced: r.agreement.replacedCount,
			})
		}
	}
}

// tickHashResend periodically resends the newest hash of each version, because a peer may have missed it.
func (r *Raft) tickHashResend() {
	r.agreement.repeatTicks++
	if r.knowsStateIsWrong() || r.agreement.repeatTicks < hashRepeatTimeouts*r.config.ElectionTicksMax {
		return
	}
	r.agreement.repeatTicks = 0
	hashes := r.agreement.localHashes
	for i, s := range hashes {
		newestOfVersion := i == len(hashes)-1 || hashes[i+1].Version != s.Version
		if newestOfVersion {
			r.broadcastHash(s)
		}
	}
	if r.agreement.retracting {
		r.broadcastHash(StateHash{})
	}
}

// handleStateHash stores a peer's hash and compares the hashes at its index.
func (r *Raft) handleStateHash(m *Message) {
	membership := r.membership()
	if _, isMember := membership.Member(m.From); !isMember {
		return
	}
	a := &r.agreement
	i := slices.IndexFunc(a.peers, func(o memberHashes) bool { return o.member == m.From })
	if i < 0 {
		// Forget removed members before adding a new one, so that the list stays bounded.
		a.peers = slices.DeleteFunc(a.peers, func(o memberHashes) bool {
			_, isMember := membership.Member(o.member)
			return !isMember
		})
		i = len(a.peers)
		a.peers = append(a.peers, memberHashes{member: m.From})
	}
	if isCurrent := a.peers[i].update(m); !isCurrent {
		return
	}
	if m.State.Index == 0 {
		return // The message is only a retraction, which update has handled.
	}
	a.peers[i].hashes.add(m.State)
	r.compareAt(m.State.key())
}

// dropHashesOf forgets the hashes that another member has reported.
func (r *Raft) dropHashesOf(id MemberID) {
	for i := range r.agreement.peers {
		if other := &r.agreement.peers[i]; other.member == id {
			other.hashes = nil
		}
	}
}

// hashesOf returns the hashes that a member has reported.
func (r *Raft) hashesOf(id MemberID) hashList {
	if id == r.id {
		return r.agreement.localHashes
	}
	for _, other := range r.agreement.peers {
		if other.member == id {
			return other.hashes
		}
	}
	return nil
}

// reportedHash returns a member's hash of one version at an index.
func (r *Raft) reportedHash(id MemberID, key hashKey) (StateHash, bool) {
	reported := r.hashesOf(id)
	n, found := reported.find(key)
	if !found {
		return StateHash{}, false
	}
	return reported[n], true
}

// compareAt compares the hashes of one index and version. It parks this member if a majority agrees on a hash
// that contradicts the member's own.
func (r *Raft) compareAt(key hashKey) {
	membership := r.membership()
	if _, isMember := membership.Member(r.id); !isMember {
		return
	}
	r.updateDisagreement(key)
	majorityHash, found := r.majorityAt(key)
	if !found {
		return
	}
	localHash, known := r.reportedHash(r.id, key)
	if known && localHash.contradicts(majorityHash) && !r.knowsStateIsWrong() {
		r.parkDiverged(majorityHash)
	}
	// A member that is parked because its state differs keeps the majority's newest hash. A leader checks its
	// own state against that hash before it sends a repair snapshot. The first such hash also sets the lowest
	// index that the snapshot may have.
	if r.park.stateDiffers && key.index > r.park.majorityHash.Index {
		r.park.majorityHash = majorityHash
		if r.park.minSnapshotIndex == 0 {
			r.park.minSnapshotIndex = key.index
		}
	}
}

// majorityAt returns the hash that a majority of the voters has at an index.
func (r *Raft) majorityAt(key hashKey) (StateHash, bool) {
	membership := r.membership()
	for _, member := range membership.Members {
		candidate, known := r.reportedHash(member.ID, key)
		if !known {
			continue
		}
		result := tally(membership, func(id MemberID) ballot {
			if s, known := r.reportedHash(id, key); known && s == candidate {
				return ballotGranted
			}
			return ballotRefused
		})
		if result == outcomeWon {
			return candidate, true
		}
	}
	return StateHash{}, false
}

// compareMembers reports whether any two members' hashes differ, and whether all voters have reported one.
func (r *Raft) compareMembers(key hashKey) (differ, allVotersReported bool) {
	var previous StateHash
	allVotersReported = true
	for _, member := range r.membership().Members {
		s, known := r.reportedHash(member.ID, key)
		if known {
			differ = differ || s.contradicts(previous)
			previous = s
		} else if r.membership().IsVoter(member.ID) {
			allVotersReported = false
		}
	}
	return differ, allVotersReported
}

// updateDisagreement raises the alarm if the hashes for key differ. It clears the alarm if all voters agree at
// the alarm's index or later. The same index must be enough, because an idle log doesn't grow after a repair.
func (r *Raft) updateDisagreement(key hashKey) {
	a := &r.agreement
	differ, allVotersReported := r.compareMembers(key)
	if differ && key.index > a.disagreementIndex {
		a.disagreementIndex = key.index
		a.disagreementVersion = key.version
		r.counts.Disagreements++
	}
	if differ || !allVotersReported || key.index < a.disagreementIndex {
		return
	}
	// All voters agree, but perhaps by another hash function than the one that raised the alarm, and that
	// function may miss the difference. Its result therefore counts only once the conflicting hashes are gone,
	// as after the member that differed has replaced its state.
	stillDiffer, _ := r.compareMembers(hashKey{version: a.disagreementVersion, index: a.disagreementIndex})
	if key.version == a.disagreementVersion || !stillDiffer {
		a.disagreementIndex = 0
	}
}

// Disagreement returns the last index at which two members' states differed. It returns 0
// once all voters agree again.
func (r *Raft) Disagreement() Index { return r.agreement.disagreementIndex }
