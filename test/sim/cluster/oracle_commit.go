package cluster

import (
	"github.com/conclave-dev/conclave/pkg/raft"
)

// This file checks commits, votes and acknowledgements against the shadow disks, the oracle's own record of the data
// that each member has saved. The oracle sees a node only once in each step, when the node emits its messages and
// writes. A step can cover several events, so some checks must allow for states in between.

// checkCommit checks a commit index that a member sends, saves or applies.
func (o *oracle) checkCommit(n *node, disk *shadowDisk, term raft.Term, index raft.Index) {
	if index <= o.commitIndex() {
		o.checkKnownCommit(n, disk, term, index)
	} else {
		o.checkNewCommit(n, disk, term, index)
	}
}

// checkKnownCommit checks an index that is already known to be committed. If the node leads the term, its entry
// there must be the committed one.
func (o *oracle) checkKnownCommit(n *node, disk *shadowDisk, term raft.Term, index raft.Index) {
	lead := o.byTerm[term]
	if lead == nil || lead.leader != n.id {
		return
	}
	lead.commit = max(lead.commit, index)
	if t, ok := o.leaderEntryTerm(lead, disk, index); ok && t != o.committed[index] {
		o.w.fail("%v, which leads term %d, calls entry %s committed, but committed is %s",
			n, term, positionText(index, t), positionText(index, o.committed[index]))
	}
}

// checkNewCommit checks the highest commit index so far, and extends o.committed. The node must have been a leader,
// and a quorum must have the entry on disk.
func (o *oracle) checkNewCommit(n *node, disk *shadowDisk, term raft.Term, index raft.Index) {
	lead := o.byTerm[term]
	switch {
	case lead == nil && n.loop.Leader() == n.id:
		// A leader without peers sends no messages, so this commit is the first sign of its election.
		lead = o.checkNewLeader(n, disk, term)
	case lead == nil || lead.leader != n.id:
		// A leader may commit and be deposed within one batch of events. The commit then belongs to the last
		// term that it led.
		lead = o.lastLeadership(n.id)
	}
	if lead == nil {
		o.w.fail("%v takes index %d for committed in term %d, no leader has claimed more than %d",
			n, index, term, o.commitIndex())
	}
	t, ok := o.leaderEntryTerm(lead, disk, index)
	if !ok {
		o.w.fail("%v commits index %d in term %d, where nobody has an entry of it", n, index, term)
	}
	o.checkCurrentMembership(n, disk)
	holder := o.requireQuorum(n, o.activeMemberships(n, disk, lead, index), index, t)
	// Committing an entry commits all entries before it. By Log Matching, any disk with the entry has their
	// terms.
	for i := o.commitIndex() + 1; i <= index; i++ {
		t, _ := holder.termAt(o, i)
		o.committed = append(o.committed, t)
		if e := o.find(i, t); e != nil && e.Kind == raft.EntryMembership {
			o.memberships = append(o.memberships, raft.MembershipAt{Index: i, Membership: *e.Membership})
			o.w.count(MembershipChanges)
		}
	}
	if lead.commit == 0 {
		o.w.scenario.onFirstCommit(n)
	}
	lead.commit = max(lead.commit, index)
	o.w.trace.note(traceCommitted, n, uint64(index), uint64(term), 0)
}

// lastLeadership returns the last term that a member has led, nil when there is none.
func (o *oracle) lastLeadership(id raft.MemberID) *leadership {
	for i := len(o.leaderships) - 1; i >= 0; i-- {
		if o.leaderships[i].leader == id {
			return o.leaderships[i]
		}
	}
	return nil
}

// leaderEntryTerm returns the term of entry i in a leader's log. It returns false if the leader has neither written
// nor sent the entry.
func (o *oracle) leaderEntryTerm(lead *leadership, disk *shadowDisk, i raft.Index) (raft.Term, bool) {
	if w := disk.writing; w != nil {
		if len(w.Entries) > 0 && i >= w.Entries[0].Index && i <= w.Entries[len(w.Entries)-1].Index {
			return w.Entries[i-w.Entries[0].Index].Term, true
		}
	}
	if i <= raft.Index(len(lead.log)) && i > 0 && lead.log[i-1] != 0 {
		return lead.log[i-1], true
	}
	return disk.termAt(o, i)
}

// committedIn returns the first term whose leader announced entry i as committed. Entry 1 is committed from the start,
// in term 0.
func (o *oracle) committedIn(i raft.Index) raft.Term {
	if i == 1 {
		return 0
	}
	var first raft.Term
	for _, lead := range o.leaderships {
		if lead.commit >= i && (first == 0 || lead.term < first) {
			first = lead.term
		}
	}
	return first
}

// activeMemberships returns the configurations under which a leader may have committed index. The commit
// happened at some point since the leader's previous step, and the configuration may have changed meanwhile. So
// the result holds the current configuration, the one at that step, and any transient one in between.
func (o *oracle) activeMemberships(n *node, disk *shadowDisk, lead *leadership, index raft.Index) []*raft.Membership {
	current := n.loop.Membership()
	active := []*raft.Membership{&current.Membership, &disk.prevMembership.Membership}
	if transient := o.transientMembership(n, disk, lead, index); transient != nil {
		active = append(active, transient)
	}
	return active
}

// checkCurrentMembership checks that a node acts on the newest configuration in its log, unless its disk lags
// behind its memory.
func (o *oracle) checkCurrentMembership(n *node, disk *shadowDisk) {
	newest := disk.plannedMembership()
	current := n.loop.Membership()
	if current.Index > newest.Index && current.Index > disk.lastPlanned() {
		return // The node has appended a newer configuration that it hasn't begun to write.
	}
	previous := disk.membershipBefore(newest.Index)
	if sameMembershipAt(&current, &previous) && n.loop.Status().Role == raft.Follower {
		return // The node has truncated the newest configuration in memory.
	}
	if !sameMembershipAt(&current, &newest) {
		o.w.fail("%v acts on the configuration of entry %d, %s, the newest in its log is that of %d, %s",
			n, current.Index, membershipText(&current.Membership), newest.Index, membershipText(&newest.Membership))
	}
}

func sameMembershipAt(a, b *raft.MembershipAt) bool {
	return a.Index == b.Index && sameMembership(&a.Membership, &b.Membership)
}

// transientMembership returns a configuration that a leader may have used without the oracle ever seeing it, or
// nil. Within one step, a leader can:
//   - commit a joint configuration, and so append the final one (Raft paper, section 6);
//   - commit index with a quorum of the final configuration alone; and
//   - be deposed, and truncate the final configuration before writing or sending it.
//
// The oracle then sees only a former leader in the joint configuration.
func (o *oracle) transientMembership(n *node, disk *shadowDisk, lead *leadership, index raft.Index) *raft.Membership {
	joint := n.loop.Membership()
	if !joint.Membership.IsJoint() || n.loop.Status().Role == raft.Leader {
		return nil
	}
	// Look for an entry of the leader's term that has committed the joint configuration.
	for i := joint.Index; i < index; i++ {
		t, ok := o.leaderEntryTerm(lead, disk, i)
		if !ok || t != lead.term {
			continue
		}
		if o.diskIfQuorumHolds(&joint.Membership, i, t) != nil {
			return &raft.Membership{Voters: joint.Membership.Voters}
		}
	}
	return nil
}

// requireQuorum fails the run unless a quorum of one of the configurations has the entry on disk. It returns a
// disk that holds the entry.
func (o *oracle) requireQuorum(n *node, memberships []*raft.Membership, index raft.Index, term raft.Term) *shadowDisk {
	for _, m := range memberships {
		if holder := o.diskIfQuorumHolds(m, index, term); holder != nil {
			return holder
		}
	}
	m := memberships[0]
	var have []raft.MemberID
	for _, member := range m.Members {
		if o.disks[member.ID].holdsOrLost(o, index, term) {
			have = append(have, member.ID)
		}
	}
	o.w.fail("%v commits entry %s, which only [%s] have on disk, of %s",
		n, positionText(index, term), membersText(have), membershipText(m))
	return nil
}

// diskIfQuorumHolds returns a disk that holds the entry if a majority of each voter set of m has saved it, and
// otherwise nil. A leader can't know that a disk lost an entry after acknowledging it, so such a disk still
// counts.
func (o *oracle) diskIfQuorumHolds(m *raft.Membership, index raft.Index, term raft.Term) *shadowDisk {
	var holder *shadowDisk
	// Outgoing holds the old voters of a joint configuration, and is otherwise empty.
	for _, voterSet := range [][]raft.MemberID{m.Voters, m.Outgoing} {
		have := 0
		for _, id := range voterSet {
			if disk := o.disks[id]; disk.holdsOrLost(o, index, term) {
				have++
				// If the disk has lost the entry, go back to its log from before the loss.
				holder = disk
				for !holder.holds(o, index, term) {
					holder = holder.beforeLoss
				}
			}
		}
		if len(voterSet) > 0 && 2*have <= len(voterSet) {
			return nil
		}
	}
	return holder
}

// checkVote checks a granted vote, or a RequestVote, which is the candidate's vote for itself.
func (o *oracle) checkVote(n *node, disk *shadowDisk, m *raft.Message) {
	if m.Reject {
		return
	}
	to := m.To
	if m.Kind == raft.KindRequestVote {
		to = n.id
		o.w.count(Campaigns)
		o.checkVoteRequest(n, disk, m)
	} else {
		o.w.count(Votes)
	}
	// The vote must be on disk before it is sent, or the node could crash and vote again in this term. A later
	// term on disk is as good, because a node never votes in an earlier term.
	if disk.hardState.Term < m.Term || (disk.hardState.Term == m.Term && disk.hardState.Vote != to) {
		o.w.fail("%v votes for %s in term %d, its disk has term %d and vote %s",
			n, memberText(to), m.Term, disk.hardState.Term, memberText(disk.hardState.Vote))
	}
	vote := ballot{n.id, m.Term}
	if old, ok := o.votes[vote]; ok && old != to {
		o.w.fail("%v votes for %s in term %d and has voted for %s", n, memberText(to), m.Term, memberText(old))
	}
	o.votes[vote] = to
	if m.Kind == raft.KindRequestVoteReply {
		o.checkCandidateLog(n, disk, m)
	}
}

// checkVoteRequest checks that the sender of a RequestVote may campaign, and records the log position that it
// announces.
func (o *oracle) checkVoteRequest(n *node, disk *shadowDisk, m *raft.Message) {
	// A candidacy that began with a PreVote was checked then. The request waits for the disk, so a PreVote for the
	// next term may have overtaken it.
	if !o.preVotes[ballot{member: n.id, term: m.Term}] {
		o.checkCandidacy(n, disk)
	}
	// beforeLoss is set from a disk fault that removed entries until the node has caught up. Some of those
	// entries may be committed, so the node must not become the leader meanwhile.
	if disk.beforeLoss != nil {
		o.w.fail("%v stands for election, and its disk has lost what it had acknowledged", n)
	}
	o.voteRequests[ballot{member: n.id, term: m.Term}] = position{index: m.LogIndex, term: m.LogTerm}
	// The candidate must have saved the last entry that it announces. The disk can show this only while its
	// term and its log are unchanged since the vote.
	unchangedSinceVote := disk.hardState.Term == m.Term && disk.logUnchangedSinceVote
	if unchangedSinceVote && !disk.holds(o, m.LogIndex, m.LogTerm) {
		index, term := disk.end(o)
		o.w.fail("%v stands for election with a log up to %s, its disk has it up to %s",
			n, positionText(m.LogIndex, m.LogTerm), positionText(index, term))
	}
}

// checkCandidateLog checks that a vote goes to a candidate whose log is at least as up to date as the voter's
// (section 5.4.1). If the voter's disk has lost entries, its logs from before the losses count too, because a
// commit may rest on its acknowledgement of those entries.
//
// A vote is sent only after it is saved, and the voter's log or term may change in that write or a later one.
// The disk then no longer shows what the voter compared, so the comparison is skipped.
func (o *oracle) checkCandidateLog(n *node, disk *shadowDisk, m *raft.Message) {
	candidateEnd, ok := o.voteRequests[ballot{m.To, m.Term}]
	if !ok {
		o.w.fail("%v votes for %s in term %d, which has not asked", n, memberText(m.To), m.Term)
	}
	if disk.hardState.Term != m.Term || !disk.logUnchangedSinceVote {
		return
	}
	for ; disk != nil; disk = disk.beforeLoss {
		index, term := disk.end(o)
		if term > candidateEnd.term || (term == candidateEnd.term && index > candidateEnd.index) {
			o.w.fail("%v, whose log ends or ended with %s, votes for %s, whose log ends with %s",
				n, positionText(index, term), memberText(m.To), positionText(candidateEnd.index, candidateEnd.term))
		}
	}
}

// checkAck checks that an acknowledged entry is on the sender's disk and matches the leader's entry. It skips
// the check if the disk already has a later term, whose leader may have overwritten the entry.
func (o *oracle) checkAck(n *node, disk *shadowDisk, m *raft.Message) {
	if m.Reject || disk.hardState.Term > m.Term {
		return
	}
	o.w.count(Acknowledgements)
	if disk.hardState.Term < m.Term {
		o.w.fail("%v acknowledges entries in term %d, its disk has term %d", n, m.Term, disk.hardState.Term)
	}
	t, ok := disk.termAt(o, m.LogIndex)
	if !ok {
		o.w.fail("%v acknowledges index %d, its disk has a log up to %d", n, m.LogIndex, disk.last())
	}
	if lead := o.byTerm[m.Term]; lead != nil && m.LogIndex > 0 && m.LogIndex <= raft.Index(len(lead.log)) {
		// A term of 0 means that the leader hasn't sent that entry, so there is nothing to compare with.
		if want := lead.log[m.LogIndex-1]; want != 0 && want != t {
			o.w.fail("%v acknowledges index %d, where it has %s and its leader %s",
				n, m.LogIndex, positionText(m.LogIndex, t), positionText(m.LogIndex, want))
		}
	}
}
