package cluster

import (
	"bytes"
	"slices"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// oracle checks the invariants at every step. The first five are from figure 3 of the Raft paper.
//
//   - Election Safety: a term has at most one leader (checkElectionSafety).
//   - Leader Append-Only: a leader never sends different entries for one index (checkAppendOnly).
//   - Log Matching: an index and a term identify an entry and its predecessor, on every disk and in every
//     message (checkLogMatching).
//   - Leader Completeness: a new leader's disk holds all entries committed in earlier terms (checkNewLeader).
//   - State Machine Safety: all nodes apply the same entries in order, with the same results and states
//     (checkApplied, checkPublished).
//   - Only a leader advances the commit index, and only to an entry that is on the disks of a majority, in both
//     halves of a joint configuration (checkCommit).
//   - No disk truncates a committed entry (checkSavedWrite).
//   - A member votes once in a term, even across crashes, saves the vote before sending it, and votes only for
//     an up-to-date log (checkVote).
//   - The term and vote on disk never go back (checkSavedWrite), and storage reopens with the state that was
//     saved (checkOpenedState).
//   - An acknowledged entry is on disk and matches the leader's entry (checkAck).
//   - A snapshot's metadata matches the committed log (checkSnapshotMeta), and the disk has the term that committed
//     it (checkSavedSnapshot).
//   - Membership changes, promotions, campaigns and leadership transfers meet their preconditions
//     (oracle_rule.go).
//   - The store's results match the reference implementation (model).
//   - A member is parked (quarantined) if and only if its state is wrong, and then serves nothing (tamper.go).
//   - A forked member is repaired, and no other member counts as forked (restore.go).
//   - Without a loss or an election, a command crosses each link once (checkSentOnce).
//   - Responses and watch events are correct (operation, watcher).
type oracle struct {
	w *world
	// disks holds the oracle's own record of the data that each member has saved.
	disks map[raft.MemberID]*shadowDisk
	// leaderships holds the leaders' terms, in the order in which they were observed.
	leaderships []*leadership
	// byTerm indexes leaderships.
	byTerm map[raft.Term]*leadership
	// entries holds all entries seen, by index. An index can have several entries, each of a different term.
	entries [][]seenEntry
	// committed holds the term of each committed entry, by index.
	committed []raft.Term
	// newMemberships holds the configuration entries first seen during the current step.
	newMemberships []*raft.Entry
	// memberships are the committed configurations.
	memberships []raft.MembershipAt
	// applications holds the result of applying each entry, by index.
	applications []application
	// votes holds the candidate for which each member voted in each term.
	votes map[ballot]raft.MemberID
	// preVotes holds the terms for which each member has sent a PreVote.
	preVotes map[ballot]bool
	// voteRequests holds the last log position that each candidate announced in each term.
	voteRequests map[ballot]position
	// commands maps the address of a command's first byte to its operation. This works because a run never
	// copies commands.
	commands map[*byte]*operation
	// proposals holds the applied proposals of each boot of each member.
	proposals map[bootID]*bootProposals
	// model predicts the store's results.
	model model
	// evictionFloor is the highest floor (oldest readable revision) that the history's size limit gave noisyNamespace.
	evictionFloor uint64
	// raiseRevision is the revision that raised the store to feature.RetentionLevel, once a node has published it.
	raiseRevision uint64
}

// seenEntry is an entry observed in a write or message, with the term of its predecessor.
type seenEntry struct {
	entry    raft.Entry
	prevTerm raft.Term
}

// application is the result of applying one log entry.
type application struct {
	// known is set once a node has applied the entry.
	known  bool
	result config.Result
	// operation is the client operation that proposed the entry.
	operation *operation
	// hash is the state hash after the entry. It is known only if a node published its state at this index.
	hash    config.Hash
	hasHash bool
}

// leadership records one leader's term.
type leadership struct {
	term   raft.Term
	leader raft.MemberID
	// log holds the term of entry i at position i-1, or 0 if the leader hasn't sent that entry.
	log []raft.Term
	// commit is the highest commit index that the leader has announced.
	commit raft.Index
}

// ballot identifies a member's vote or candidacy in a term.
type ballot struct {
	member raft.MemberID
	term   raft.Term
}

type position struct {
	index raft.Index
	term  raft.Term
}

func (o *oracle) init(w *world) {
	o.w = w
	o.disks = map[raft.MemberID]*shadowDisk{}
	o.byTerm = map[raft.Term]*leadership{}
	o.preVotes = map[ballot]bool{}
	o.votes = map[ballot]raft.MemberID{}
	o.voteRequests = map[ballot]position{}
	o.commands = map[*byte]*operation{}
	o.proposals = map[bootID]*bootProposals{}
	o.model = newModel()
	// Log indexes start at 1, so both slices get a placeholder for index 0.
	o.entries = [][]seenEntry{nil}
	o.committed = []raft.Term{0}
}

// begin records the cluster's first entry as committed.
func (o *oracle) begin(first *raft.Entry) {
	o.checkLogMatching(nil, first, 0)
	o.committed = append(o.committed, first.Term)
	o.memberships = []raft.MembershipAt{{Index: first.Index, Membership: *first.Membership}}
}

// commitIndex returns the highest commit index that any leader has announced.
func (o *oracle) commitIndex() raft.Index { return raft.Index(len(o.committed) - 1) }

// checkLogMatching checks that e, and the term of its predecessor, match any earlier entry with the same index
// and term. It records e if it is new. n is nil for the cluster's first entry.
func (o *oracle) checkLogMatching(n *node, e *raft.Entry, prevTerm raft.Term) {
	for int(e.Index) >= len(o.entries) {
		o.entries = append(o.entries, nil)
	}
	for i := range o.entries[e.Index] {
		known := &o.entries[e.Index][i]
		if known.entry.Term != e.Term {
			continue
		}
		if known.prevTerm != prevTerm || !sameEntry(&known.entry, e) {
			o.w.fail("Log Matching: %v has another entry %s than was seen before, or another before it: %s after term %d, not %s after term %d",
				n, positionText(e.Index, e.Term), entryText(e), prevTerm, entryText(&known.entry), known.prevTerm)
		}
		return
	}
	o.entries[e.Index] = append(o.entries[e.Index], seenEntry{*e, prevTerm})
	if e.Kind == raft.EntryMembership && n != nil {
		o.newMemberships = append(o.newMemberships, e)
	}
}

func sameEntry(a, b *raft.Entry) bool {
	sameTime := a.TimeMillis == b.TimeMillis && a.ElapsedMillis == b.ElapsedMillis
	if a.Kind != b.Kind || a.Origin != b.Origin || !sameTime {
		return false
	}
	if len(a.Data) != len(b.Data) || (a.Membership == nil) != (b.Membership == nil) {
		return false
	}
	// Commands that share their memory are equal, so their bytes need no comparison.
	if len(a.Data) > 0 && &a.Data[0] != &b.Data[0] && !bytes.Equal(a.Data, b.Data) {
		return false
	}
	return a.Membership == b.Membership || sameMembership(a.Membership, b.Membership)
}

func sameMembership(a, b *raft.Membership) bool {
	return slices.Equal(a.Members, b.Members) && slices.Equal(a.Voters, b.Voters) &&
		slices.Equal(a.Outgoing, b.Outgoing) && slices.Equal(a.Learners, b.Learners)
}

// find returns the entry of an index and term, nil when it was never seen.
func (o *oracle) find(i raft.Index, t raft.Term) *raft.Entry {
	if int(i) >= len(o.entries) {
		return nil
	}
	for n := range o.entries[i] {
		if o.entries[i][n].entry.Term == t {
			return &o.entries[i][n].entry
		}
	}
	return nil
}

// membershipAt returns the committed configuration at an index.
func (o *oracle) membershipAt(i raft.Index) raft.MembershipAt {
	for n := len(o.memberships) - 1; n > 0; n-- {
		if o.memberships[n].Index <= i {
			return o.memberships[n]
		}
	}
	return o.memberships[0]
}

// checkEffects checks the effects of a node's step before any of them is executed. In a step, the node handles a
// batch of events. The effects are the resulting disk write, messages and entries to apply.
func (o *oracle) checkEffects(n *node, effects *replica.Effects) {
	// A forked node has a restored disk whose history the cluster has lost. The oracle's records describe the
	// cluster's history, so that node has rules of its own.
	if n.forked != nil {
		o.checkForkedEffects(n, effects)
		return
	}
	if n.loop.Parked() == raft.ParkForked {
		o.w.fail("%v is parked as forked, but has the cluster's history", n)
	}
	disk := o.disks[n.id]
	if w := effects.Write; w != nil {
		disk.writing = w
		o.checkPlannedWrite(n, disk, w)
	}
	for i := range effects.Send {
		o.checkMessage(n, disk, &effects.Send[i])
	}
	for i := range effects.Stream {
		o.checkMessage(n, disk, &effects.Stream[i])
	}
	o.checkParking(n, effects)
	for i := range effects.Apply {
		o.checkEntriesToApply(n, disk, &effects.Apply[i])
	}
	for _, e := range o.newMemberships {
		o.checkMembershipChange(n, disk, e)
	}
	o.newMemberships = nil
	o.recordStep(n, disk)
}

// checkMessage checks a message that a node is about to send.
//
// It also maintains disk.rejectedStaleLog for checkCandidacy. A learner normally must not campaign. But if it
// has refused its vote to a candidate with a stale log, it may be the only member that can win. So such a
// rejection sets the flag, and a reply that accepts a later message from a leader clears it.
func (o *oracle) checkMessage(n *node, disk *shadowDisk, m *raft.Message) {
	if m.From != n.id {
		o.w.fail("%v sends a message from %s", n, memberText(m.From))
	}
	switch m.Kind {
	case raft.KindAppendEntries:
		o.checkElectionSafety(n, disk, m)
		lead := o.byTerm[m.Term]
		prevTerm := m.LogTerm
		for i := range m.Entries {
			e := &m.Entries[i]
			o.checkLogMatching(n, e, prevTerm)
			prevTerm = e.Term
			o.checkAppendOnly(lead, e.Index, e.Term)
		}
		o.checkAppendOnly(lead, m.LogIndex, m.LogTerm)
		o.checkCommit(n, disk, m.Term, m.Commit)
	case raft.KindHeartbeat:
		o.checkElectionSafety(n, disk, m)
		o.checkCommit(n, disk, m.Term, m.Commit)
	case raft.KindInstallSnapshot:
		o.checkElectionSafety(n, disk, m)
		// A snapshot covers only committed entries, so sending it announces its index as committed.
		o.checkCommit(n, disk, m.Term, m.Snapshot.Index)
	case raft.KindTimeoutNow:
		o.checkElectionSafety(n, disk, m)
		o.checkTransfer(n, disk, m)
	case raft.KindPreVote:
		if cause := n.loop.Parked(); cause != raft.ParkNone {
			o.w.fail("%v stands for election, and is parked: %v", n, cause)
		}
		o.checkCandidacy(n, disk)
		o.preVotes[ballot{member: n.id, term: m.Term}] = true
	case raft.KindPreVoteReply:
		disk.recordVoteRejection(m)
	case raft.KindRequestVote, raft.KindRequestVoteReply:
		disk.recordVoteRejection(m)
		o.checkVote(n, disk, m)
	case raft.KindHeartbeatReply:
		disk.rejectedStaleLog = disk.rejectedStaleLog && m.Reject
	case raft.KindAppendEntriesReply:
		rejectsLeader := m.Reject && m.Reason == raft.ReasonOldTerm
		if !rejectsLeader && disk.heardLeaderSinceRejection {
			disk.rejectedStaleLog = false
		}
		o.checkAck(n, disk, m)
	case raft.KindReadIndexReply:
		// A read index is a commit index, and this reply may be the first message to reveal it.
		if !m.Reject && m.LogIndex > o.commitIndex() {
			o.checkCommit(n, disk, n.loop.Status().Term, m.LogIndex)
		}
	}
}

// checkElectionSafety handles a message that only leaders send. It checks that the term has no other leader.
func (o *oracle) checkElectionSafety(n *node, disk *shadowDisk, m *raft.Message) {
	lead := o.byTerm[m.Term]
	if lead == nil {
		o.checkNewLeader(n, disk, m.Term)
		return
	}
	if lead.leader != n.id {
		o.w.fail("Election Safety: term %d is led by %s and by %v", m.Term, memberText(lead.leader), n)
	}
}

// checkNewLeader checks Leader Completeness for the leader of a new term, records the leader, and notifies the
// scenario.
func (o *oracle) checkNewLeader(n *node, disk *shadowDisk, term raft.Term) *leadership {
	lead := &leadership{term: term, leader: n.id}
	// The leader must hold every entry that an earlier term committed. By Log Matching, a log with the last of
	// those entries has them all, so only that one is checked. Entry 1 is committed from the start.
	var required raft.Index = 1
	for _, other := range o.leaderships {
		// A leader may lack entries that a later term has already committed.
		if other.term < term {
			required = max(required, other.commit)
		}
	}
	if have, ok := disk.termAt(o, required); !ok || have != o.committed[required] {
		o.w.fail("Leader Completeness: %v leads term %d without entry %s, which is committed; its disk has a log up to %d and term %d there",
			n, term, positionText(required, o.committed[required]), disk.last(), have)
	}
	o.byTerm[term] = lead
	o.leaderships = append(o.leaderships, lead)
	o.w.count(Elections)
	o.w.scenario.onElected(n)
	return lead
}

// checkAppendOnly records that a leader's entry i has term t, and checks that the leader sent no other term for
// it.
func (o *oracle) checkAppendOnly(lead *leadership, i raft.Index, t raft.Term) {
	if i == 0 {
		return
	}
	if i > raft.Index(len(lead.log)) {
		lead.log = append(lead.log, make([]raft.Term, int(i)-len(lead.log))...)
	}
	if old := lead.log[i-1]; old != 0 && old != t {
		o.w.fail("Leader Append-Only: %s, which leads term %d, sends entry %s and had sent %s",
			memberText(lead.leader), lead.term, positionText(i, t), positionText(i, old))
	}
	lead.log[i-1] = t
}

// checkPlannedWrite checks a write's entries and commit index before the write reaches the disk.
func (o *oracle) checkPlannedWrite(n *node, disk *shadowDisk, w *raft.Write) {
	for i := range w.Entries {
		e := &w.Entries[i]
		prevTerm := raft.Term(0)
		switch {
		case i > 0:
			prevTerm = w.Entries[i-1].Term
		case e.Index > 1:
			var hasPrevious bool
			prevTerm, hasPrevious = disk.termAt(o, e.Index-1)
			truncatesPrevious := w.TruncateFrom != 0 && e.Index > w.TruncateFrom
			if !hasPrevious || truncatesPrevious {
				o.w.fail("%v writes entry %s after a gap: its log ends with %d, truncated from %d",
					n, positionText(e.Index, e.Term), disk.last(), w.TruncateFrom)
			}
		}
		o.checkLogMatching(n, e, prevTerm)
	}
	if w.HardState.Commit > o.commitIndex() {
		o.checkCommit(n, disk, w.HardState.Term, w.HardState.Commit)
	}
}

// checkEntriesToApply checks that the entries passed to the state machine are the committed ones.
func (o *oracle) checkEntriesToApply(n *node, disk *shadowDisk, step *replica.ApplyWork) {
	for i := range step.Entries {
		e := &step.Entries[i]
		// No leader has announced this entry as committed yet. A node may apply only committed entries, so treat
		// the batch as this node's announcement of a commit up to the batch's last entry.
		if e.Index > o.commitIndex() {
			o.checkCommit(n, disk, n.loop.Status().Term, step.Entries[len(step.Entries)-1].Index)
		}
		if o.committed[e.Index] != e.Term {
			o.w.fail("State Machine Safety: %v is to apply entry %s, committed is %s",
				n, positionText(e.Index, e.Term), positionText(e.Index, o.committed[e.Index]))
		}
		if known := o.find(e.Index, e.Term); known == nil || !sameEntry(known, e) {
			o.w.fail("State Machine Safety: %v is to apply another entry %s than was written", n, positionText(e.Index, e.Term))
		}
	}
}
