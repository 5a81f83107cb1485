package raft

import (
	"cmp"
	"slices"
)

// Members compare the hashes of their state machines' states at equal indexes. The
// paper has no such thing: it takes for granted that the same log makes the same
// state. The rules here are ours:
//
//   - at indexes that the state machine chooses, the same ones everywhere, a member
//     tells all others the hash of its state, and tells the newest one again and again;
//   - where a majority of the voters (of both halves of a joint configuration) has one
//     hash and this member another, this member parks (parking.go);
//   - where hashes differ and none has a majority, nobody can tell who is right: then
//     there is only the alarm, which every disagreement raises (Status.Disagreement).
//
// A hash names the version of the function that made it. Those of two versions say nothing
// of each other: while a cluster is upgraded node by node, members compare with those that
// run the same version. A member may also use several functions, such as a frequent cheap hash
// and a rare checksum of everything. Each version is kept, repeated and compared separately.
//
// A member whose state was replaced, or that has restarted, takes back what it said of
// its state before: each hash tells its start and how often its state was replaced since.
// One that was parked says so at once, for else it may be long until its next hash.
//
// A lagging member compares when it comes to an index of which it has others' hashes.
// Each member's last hashesKept are kept, so one that lags by more indexes than that
// compares once it lags by fewer. A lost message costs nothing but time, and a late or
// repeated one says what was true once.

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

// contradicts tells whether two hashes can't be of the same state.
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

// hashRepeatTimeouts is how many of the longest election timeouts lie between two times
// that a member tells its newest hash.
const hashRepeatTimeouts = 4

// hashes holds a member's latest hashes, sorted by version and then by index.
type hashes []StateHash

// add stores a hash, and replaces an earlier hash of the same version and index.
func (h *hashes) add(s StateHash) {
	i, found := h.find(s.key())
	if found {
		(*h)[i] = s
		return
	}
	*h = slices.Insert(*h, i, s)
	oldest, _ := h.find(hashKey{version: s.Version})
	surplus := oldest + hashesKept
	versionFull := surplus < len(*h) && (*h)[surplus].Version == s.Version
	if versionFull || len(*h) > maxHashes {
		*h = slices.Delete(*h, oldest, oldest+1)
	}
}

func (h *hashes) find(key hashKey) (int, bool) {
	return slices.BinarySearchFunc(*h, key, func(s StateHash, key hashKey) int {
		return cmp.Or(cmp.Compare(s.Version, key.version), cmp.Compare(s.Index, key.index))
	})
}

// agreement is what a member knows of its own state and those of the others.
type agreement struct {
	own    hashes
	others []memberHashes
	// replaced counts how often the own state was replaced since the start. takesBack
	// tells that the last time it had been found to be wrong, and no hash was told since.
	replaced  uint64
	takesBack bool
	// repeatTicks counts the ticks since the newest hashes were resent.
	repeatTicks int
	// disagreement is the last index at which two members' hashes differed, or 0 once all
	// voters agree again. disagreementVersion is the version of those hashes.
	disagreement        Index
	disagreementVersion uint32
}

type memberHashes struct {
	member MemberID
	hashes hashes
	// boot is the member's start, and replaced how often its state was replaced since,
	// when it said so.
	boot     uint64
	replaced uint64
}

// update takes what a message says of when its hash was made. It drops the hashes of an
// earlier state, and tells whether the message itself is not of one.
func (o *memberHashes) update(m *Message) bool {
	if m.Boot < o.boot || m.Boot == o.boot && m.Replaced < o.replaced {
		return false
	}
	if m.Boot > o.boot || m.Replaced > o.replaced {
		o.hashes = nil
	}
	o.boot, o.replaced = m.Boot, m.Replaced
	return true
}

// StateHashed records the hash of the state machine at an index. The driver calls it before
// it reports that index with Applied, or later if no snapshot has replaced the state since.
func (r *Raft) StateHashed(s StateHash) {
	if r.knowsStateIsWrong() {
		return
	}
	r.agreement.own.add(s)
	r.agreement.takesBack = false
	r.tellHash(s)
	r.compareAt(s.key())
}

// knowsStateIsWrong reports whether this member must stay out of comparisons. A forked member must
// not park for its hash too: it would stop applying, and its backup would lack the newest writes.
func (r *Raft) knowsStateIsWrong() bool { return r.park.held() || r.park.forked() }

// tellHash sends a hash to all other members. The zero one only takes back those of an
// earlier state.
func (r *Raft) tellHash(s StateHash) {
	// A frequent hash must not postpone the resending of a rare one.
	hasOtherVersion := slices.ContainsFunc(r.agreement.own, func(own StateHash) bool { return own.Version != s.Version })
	if !hasOtherVersion {
		r.agreement.repeatTicks = 0
	}
	for _, member := range r.membership().Members {
		if member.ID != r.id {
			r.send(Message{Kind: KindStateHash, To: member.ID, State: s, Boot: r.config.Boot, Replaced: r.agreement.replaced})
		}
	}
}

// tickAgreement resends the newest hash of each version: the others may have been away.
func (r *Raft) tickAgreement() {
	r.agreement.repeatTicks++
	if r.knowsStateIsWrong() || r.agreement.repeatTicks < hashRepeatTimeouts*r.config.ElectionTicksMax {
		return
	}
	r.agreement.repeatTicks = 0
	own := r.agreement.own
	for i, s := range own {
		newestOfVersion := i == len(own)-1 || own[i+1].Version != s.Version
		if newestOfVersion {
			r.tellHash(s)
		}
	}
	if r.agreement.takesBack {
		r.tellHash(StateHash{})
	}
}

// handleStateHash takes another member's hash.
func (r *Raft) handleStateHash(m *Message) {
	membership := r.membership()
	if _, member := membership.Member(m.From); !member {
		return
	}
	a := &r.agreement
	i := slices.IndexFunc(a.others, func(o memberHashes) bool { return o.member == m.From })
	if i < 0 {
		a.others = slices.DeleteFunc(a.others, func(o memberHashes) bool {
			_, member := membership.Member(o.member)
			return !member
		})
		i = len(a.others)
		a.others = append(a.others, memberHashes{member: m.From})
	}
	if !a.others[i].update(m) || m.State.Index == 0 {
		return
	}
	a.others[i].hashes.add(m.State)
	r.compareAt(m.State.key())
}

// dropHashesOf forgets the hashes that another member has reported.
func (r *Raft) dropHashesOf(id MemberID) {
	for i := range r.agreement.others {
		if other := &r.agreement.others[i]; other.member == id {
			other.hashes = nil
		}
	}
}

// hashesOf returns the hashes that a member has reported.
func (r *Raft) hashesOf(id MemberID) hashes {
	if id == r.id {
		return r.agreement.own
	}
	for _, other := range r.agreement.others {
		if other.member == id {
			return other.hashes
		}
	}
	return nil
}

// reportedHash returns a member's hash of one version at an index.
func (r *Raft) reportedHash(id MemberID, key hashKey) (StateHash, bool) {
	known := r.hashesOf(id)
	n, found := known.find(key)
	if !found {
		return StateHash{}, false
	}
	return known[n], true
}

// compareAt looks at what is known of an index, and parks this member if it must.
func (r *Raft) compareAt(key hashKey) {
	membership := r.membership()
	if _, member := membership.Member(r.id); !member {
		return
	}
	r.noteDisagreement(key)
	right, found := r.majorityAt(key)
	if !found {
		return
	}
	if own, known := r.reportedHash(r.id, key); known && own.contradicts(right) && !r.knowsStateIsWrong() {
		r.parkDiffering(right)
	}
	if r.park.differs && key.index > r.park.proof.Index {
		r.park.proof = right
		if r.park.least == 0 {
			r.park.least = key.index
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
		won := tally(membership, func(id MemberID) ballot {
			if s, known := r.reportedHash(id, key); known && s == candidate {
				return ballotGranted
			}
			return ballotRefused
		})
		if won == outcomeWon {
			return candidate, true
		}
	}
	return StateHash{}, false
}

// compareMembers reports whether any two members' hashes differ, and whether all voters have reported one.
func (r *Raft) compareMembers(key hashKey) (differ, complete bool) {
	var previous StateHash
	complete = true
	for _, member := range r.membership().Members {
		s, known := r.reportedHash(member.ID, key)
		if known {
			differ = differ || s.contradicts(previous)
			previous = s
		} else if r.membership().IsVoter(member.ID) {
			complete = false
		}
	}
	return differ, complete
}

// noteDisagreement raises the alarm if hashes differ, and clears it if all voters agree. They may
// agree at the alarm's own index, because an idle log doesn't grow after a repair.
func (r *Raft) noteDisagreement(key hashKey) {
	a := &r.agreement
	differ, complete := r.compareMembers(key)
	if differ && key.index > a.disagreement {
		a.disagreement = key.index
		a.disagreementVersion = key.version
		r.counts.Disagreements++
	}
	if differ || !complete || key.index < a.disagreement {
		return
	}
	// Another hash function may miss the difference. Its result counts only after the member
	// that differed has replaced its state.
	stillDiffer, _ := r.compareMembers(hashKey{version: a.disagreementVersion, index: a.disagreement})
	if key.version == a.disagreementVersion || !stillDiffer {
		a.disagreement = 0
	}
}

// Disagreement returns the last index at which two members' states differed. It returns 0
// once all voters agree again.
func (r *Raft) Disagreement() Index { return r.agreement.disagreement }
