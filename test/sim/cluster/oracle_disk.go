package cluster

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// shadowDisk is the oracle's copy of a member's disk, built from the completed writes. It outlives the member.
type shadowDisk struct {
	id        raft.MemberID
	hardState raft.HardState
	// base is the index of the last installed snapshot. Compaction doesn't change it.
	base raft.Index
	// terms holds the terms of the entries after base.
	terms []raft.Term
	// memberships holds the configurations in the log, starting with the one in effect at base.
	memberships []raft.MembershipAt
	// writing is the write in flight, or nil.
	writing *raft.Write
	// prevMembership is the configuration in effect at the member's previous step.
	prevMembership raft.MembershipAt
	// prevLastIndex is the last index that the member had written or sent by that step.
	prevLastIndex raft.Index
	// prevLeaderTerm is the last term that the member had led by that step.
	prevLeaderTerm raft.Term
	// rejectedStaleLog is set if the member refused its vote to a candidate whose log was behind, and hasn't
	// accepted a leader since. Even a learner may campaign then.
	rejectedStaleLog bool
	// heardLeaderSinceRejection is set once a leader's message has arrived after that rejection. A reply doesn't
	// prove that: it waits for the disk, so it may answer an append from before the rejection.
	heardLeaderSinceRejection bool
	// logUnchangedSinceVote is set while the log is unchanged since the last vote.
	logUnchangedSinceVote bool
	// beforeLoss is the log from before a fault removed entries, or nil. The member may have acknowledged those
	// entries, and a leader may still count them towards a quorum. So the oracle keeps the old log until the
	// current log is as up to date. Repeated losses form a chain, with the latest loss first.
	beforeLoss *shadowDisk
	// oldCopy is an earlier log, to which a fault may revert the disk.
	oldCopy *shadowDisk
}

func (o *oracle) newDisk(id raft.MemberID) { o.disks[id] = &shadowDisk{id: id} }

func (s *shadowDisk) last() raft.Index { return s.base + raft.Index(len(s.terms)) }

// lastPlanned returns the last index of the write in flight, or of the log if no entries are being written.
func (s *shadowDisk) lastPlanned() raft.Index {
	if w := s.writing; w != nil && len(w.Entries) > 0 {
		return w.Entries[len(w.Entries)-1].Index
	}
	return s.last()
}

// termAt returns the term of entry i, or false if the log is shorter. An entry that a snapshot covers has the
// committed term.
func (s *shadowDisk) termAt(o *oracle, i raft.Index) (raft.Term, bool) {
	switch {
	case i == 0:
		return 0, true
	case i > s.last():
		return 0, false
	case i <= s.base:
		return o.committed[i], true
	default:
		return s.terms[i-s.base-1], true
	}
}

// holds reports whether the log has an entry with index i and term t.
func (s *shadowDisk) holds(o *oracle, i raft.Index, t raft.Term) bool {
	have, ok := s.termAt(o, i)
	return ok && have == t
}

// holdsOrLost reports whether the disk holds an entry, or held it before a loss.
func (s *shadowDisk) holdsOrLost(o *oracle, i raft.Index, t raft.Term) bool {
	for ; s != nil; s = s.beforeLoss {
		if s.holds(o, i, t) {
			return true
		}
	}
	return false
}

// clone returns a copy of the log alone.
func (s *shadowDisk) clone() *shadowDisk {
	return &shadowDisk{id: s.id, base: s.base, terms: slices.Clone(s.terms), memberships: slices.Clone(s.memberships)}
}

// truncate removes all entries from an index on.
func (s *shadowDisk) truncate(from raft.Index) {
	s.terms = slices.Clone(s.terms[:min(int(from-s.base)-1, len(s.terms))])
	for len(s.memberships) > 0 && s.memberships[len(s.memberships)-1].Index >= from {
		s.memberships = s.memberships[:len(s.memberships)-1]
	}
}

// end returns the index and term of the last entry.
func (s *shadowDisk) end(o *oracle) (raft.Index, raft.Term) {
	t, _ := s.termAt(o, s.last())
	return s.last(), t
}

// membership returns the newest configuration in the log.
func (s *shadowDisk) membership() raft.MembershipAt {
	if len(s.memberships) == 0 {
		return raft.MembershipAt{}
	}
	return s.memberships[len(s.memberships)-1]
}

// plannedMembership returns the newest configuration that the log will hold once the write in flight is saved.
func (s *shadowDisk) plannedMembership() raft.MembershipAt {
	newest := s.membership()
	w := s.writing
	if w == nil {
		return newest
	}
	if w.TruncateFrom != 0 && newest.Index >= w.TruncateFrom {
		newest = s.membershipBefore(w.TruncateFrom)
	}
	for i := range w.Entries {
		if w.Entries[i].Kind == raft.EntryMembership {
			newest = raft.MembershipAt{Index: w.Entries[i].Index, Membership: *w.Entries[i].Membership}
		}
	}
	return newest
}

// membershipBefore returns the newest configuration whose index is below i, or the zero value if there is none.
func (s *shadowDisk) membershipBefore(i raft.Index) raft.MembershipAt {
	for n := len(s.memberships) - 1; n >= 0; n-- {
		if s.memberships[n].Index < i {
			return s.memberships[n]
		}
	}
	return raft.MembershipAt{}
}

// checkSavedWrite checks a write that has become durable, and applies it to the shadow disk.
func (o *oracle) checkSavedWrite(n *node, w *raft.Write) {
	s := o.disks[n.id]
	s.writing = nil
	if !w.NeedsDisk() {
		return
	}
	// The term must not decrease, and a vote must not change within its term.
	sameTerm := w.HardState.Term == s.hardState.Term
	sameVote := w.HardState.Vote == s.hardState.Vote
	revokesVote := sameTerm && !sameVote && s.hardState.Vote != raft.NoMember
	if w.HardState.Term < s.hardState.Term || revokesVote {
		o.w.fail("%v goes back from term %d and vote %s to term %d and vote %s", n,
			s.hardState.Term, memberText(s.hardState.Vote), w.HardState.Term, memberText(w.HardState.Vote))
	}
	// If the write saves a new vote, set logUnchangedSinceVote. The code below clears it if the same write
	// changes the log.
	savesNewVote := w.HardState.Vote != raft.NoMember && (!sameVote || !sameTerm)
	if savesNewVote {
		s.logUnchangedSinceVote = true
	}
	termBefore := s.hardState.Term
	s.hardState = w.HardState
	switch {
	case w.Snapshot != nil && w.KeepLog:
		o.checkAdoption(n, s, w.Snapshot)
	case w.Snapshot != nil:
		o.checkInstall(n, s, w.Snapshot)
	}
	if w.TruncateFrom != 0 {
		o.checkTruncation(n, s, w, termBefore)
	}
	for i := range w.Entries {
		e := &w.Entries[i]
		s.terms = append(s.terms, e.Term)
		s.logUnchangedSinceVote = false
		if e.Kind == raft.EntryMembership {
			s.memberships = append(s.memberships, raft.MembershipAt{Index: e.Index, Membership: *e.Membership})
		}
	}
	o.clearLossIfRecovered(s)
}

// checkTruncation checks that a write may remove the entries that it truncates, and removes them from s.
// termBefore is the term that the disk had before the write.
func (o *oracle) checkTruncation(n *node, s *shadowDisk, w *raft.Write, termBefore raft.Term) {
	from := w.TruncateFrom
	// A committed entry must not be removed, except in the case that followsEarlierLeader describes.
	removesCommitted := from <= o.commitIndex() && from <= s.last() && s.holds(o, from, o.committed[from])
	if removesCommitted && !o.followsEarlierLeader(w, termBefore) {
		o.w.fail("%v removes entry %s, which is committed", n, positionText(from, o.committed[from]))
	}
	if from <= s.base {
		o.w.fail("%v removes entries from %d on, its log begins after %d", n, from, s.base)
	}
	s.logUnchangedSinceVote = false
	o.w.count(Truncations)
	s.truncate(from)
}

// recordLoss records that a fault has replaced a node's log with rest.
func (o *oracle) recordLoss(n *node, rest *shadowDisk) {
	s := o.disks[n.id]
	former := s.clone()
	former.beforeLoss = s.beforeLoss
	s.base = rest.base
	s.terms = slices.Clone(rest.terms)
	s.memberships = slices.Clone(rest.memberships)
	s.beforeLoss = former
	s.logUnchangedSinceVote = false
	o.clearLossIfRecovered(s)
	last, term := s.end(o)
	o.w.trace.logf(traceFault, n, "the disk comes back with a log up to %s", positionText(last, term))
}

// clearLossIfRecovered clears s.beforeLoss once the log is at least as up to date as before every loss.
func (o *oracle) clearLossIfRecovered(s *shadowDisk) {
	index, term := s.end(o)
	for former := s.beforeLoss; former != nil; former = former.beforeLoss {
		i, t := former.end(o)
		if t > term || (t == term && i > index) {
			return
		}
	}
	if s.beforeLoss != nil {
		s.beforeLoss = nil
		o.w.count(DisksRecovered)
	}
}

// checkInstall checks that a snapshot discards no committed entry after its index, and resets s to the snapshot.
func (o *oracle) checkInstall(n *node, s *shadowDisk, meta *raft.SnapshotMeta) {
	o.w.count(Installs)
	o.checkSnapshotMeta(n, meta)
	if last := s.last(); meta.Index < last {
		for i := last; i > meta.Index && i > s.base; i-- {
			if i <= o.commitIndex() && s.holds(o, i, o.committed[i]) {
				o.w.fail("%v installs a snapshot at %d over entry %s, which is committed",
					n, meta.Index, positionText(i, o.committed[i]))
			}
		}
	}
	s.base = meta.Index
	s.terms = nil
	s.logUnchangedSinceVote = false
	s.memberships = []raft.MembershipAt{{Index: meta.MembershipIndex, Membership: meta.Membership}}
}

// followsEarlierLeader reports whether a truncation comes from a leader whose term precedes the term that
// committed the entry. For example, an entry of term 2 is committed only in term 4. The leader of term 3 may
// lack it, and may overwrite it on a member that hasn't learned of term 4. That is legal, because this member
// wasn't part of the quorum that committed the entry.
func (o *oracle) followsEarlierLeader(w *raft.Write, termBefore raft.Term) bool {
	commitTerm := o.committedIn(w.TruncateFrom)
	if w.HardState.Term < commitTerm {
		return true
	}
	// The member may have learned of the later term between the truncation and this write. Its saved term then
	// says nothing about the leader that it followed, so use the term of the entry that replaces the committed
	// one.
	if len(w.Entries) == 0 {
		return false
	}
	replacementTerm := w.Entries[0].Term
	if replacementTerm == o.committed[w.TruncateFrom] {
		// The later leader has put the entry back before this write began. A member whose disk lacked that leader's
		// term has acknowledged nothing to it, so the member wasn't part of the quorum.
		return termBefore < commitTerm
	}
	return replacementTerm < commitTerm
}

// checkSnapshotMeta checks a snapshot's index, term and configuration against the committed log.
func (o *oracle) checkSnapshotMeta(n *node, meta *raft.SnapshotMeta) {
	if meta.Index > o.commitIndex() || o.committed[meta.Index] != meta.Term {
		o.w.fail("%v has a snapshot at %s, which is not committed", n, positionText(meta.Index, meta.Term))
	}
	want := o.membershipAt(meta.Index)
	if meta.MembershipIndex != want.Index || !sameMembership(&meta.Membership, &want.Membership) {
		o.w.fail("%v has a snapshot at %d with the configuration of %d, %s, that of %d is %s", n, meta.Index,
			meta.MembershipIndex, membershipText(&meta.Membership), want.Index, membershipText(&want.Membership))
	}
}

// checkSavedSnapshot checks that a node's own snapshot reaches the disk no earlier than the term that committed its
// last entry. After a crash, the node would otherwise follow a deposed leader that may lack the entry.
func (o *oracle) checkSavedSnapshot(n *node, meta *raft.SnapshotMeta) {
	if n.forkedState {
		return
	}
	s := o.disks[n.id]
	if s.writing != nil && s.writing.HardState.Term > s.hardState.Term {
		o.w.count(SnapshotsBeforeTerm)
	}
	if commitTerm := o.committedIn(meta.Index); s.hardState.Term < commitTerm {
		o.w.fail("%v saves a snapshot at %d, which was committed in term %d, its disk has term %d",
			n, meta.Index, commitTerm, s.hardState.Term)
	}
}

// checkOpenedState checks that storage opens with the state that was written to it.
func (o *oracle) checkOpenedState(n *node, state *raft.State) {
	s := o.disks[n.id]
	s.writing = nil
	s.prevMembership = raft.MembershipAt{}
	term, _ := s.termAt(o, s.last())
	hardStateDiffers := state.HardState.Term != s.hardState.Term || state.HardState.Vote != s.hardState.Vote
	lastTermDiffers := len(state.Terms) > 0 && state.Terms[len(state.Terms)-1].Term != term
	if state.Last != s.last() || lastTermDiffers || hardStateDiffers {
		o.w.fail("%v opens its disk with term %d, vote %s and a log up to %d, what it wrote is term %d, vote %s and a log up to %s", n,
			state.HardState.Term, memberText(state.HardState.Vote), state.Last,
			s.hardState.Term, memberText(s.hardState.Vote), positionText(s.last(), term))
	}
}

// dropPendingWrite discards the write in flight when a node's process exits.
func (o *oracle) dropPendingWrite(n *node) { o.disks[n.id].writing = nil }
