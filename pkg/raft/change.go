package raft

import (
	"cmp"
	"slices"
)

// ChangeKind says how the membership is to change.
type ChangeKind uint8

const (
	// AddLearner adds a member that receives the log and does not vote.
	AddLearner ChangeKind = 1
	// Promote makes a learner a voter, once it has caught up.
	Promote ChangeKind = 2
	// Remove removes a member, voter or learner.
	Remove ChangeKind = 3
)

// Change is one change of the membership.
type Change struct {
	Kind ChangeKind
	// Member is the member to change. Promote and Remove use only its ID.
	Member Member
	// If, unless 0, is the log index of the configuration that the caller expects. The
	// leader refuses the change if another one is active.
	If Index
}

const (
	// maxMembers bounds a configuration.
	maxMembers = 16
	// maxMemberBytes bounds a new member's name and address, so that a configuration fits a small record.
	maxMemberBytes = 2048
	// promoteLagEntries is how many entries a learner may lack when it becomes a voter. It allows for the
	// entries that are in flight under load.
	promoteLagEntries = 256
)

// ChangeMembership asks the leader for a change. A later Ready's Results has the index and
// term of the entry that starts the change, or the reason for a rejection.
//
// Adding or removing a learner takes one entry. A change of voters uses joint consensus
// (section 6) and takes two. After the first, decisions need majorities of both the old and
// the new voters. When it is committed, the leader appends the second, which ends the joint
// phase. A configuration takes effect as soon as it is in a member's log, even if
// uncommitted, and a truncation reverts it.
func (r *Raft) ChangeMembership(id RequestID, change Change) {
	next, reason := r.planChange(change)
	// A majority of the new voters must be unparked (not quarantined for a wrong state). Otherwise they could
	// not agree on the correct state.
	if reason == ReasonNone && next.IsJoint() && !r.majorityUnparked(next.Voters) {
		reason = ReasonParked
	}
	result := ProposalResult{ID: id, Reason: reason}
	if reason == ReasonNone {
		e := r.appendEntry(Entry{Kind: EntryMembership, Membership: &next})
		result.Index = e.Index
		result.Term = e.Term
		r.out.announceEntries = true
	}
	r.out.results = append(r.out.results, result)
}

// planChange returns the configuration that starts a change, or the reason for refusing the change.
func (r *Raft) planChange(change Change) (Membership, Reason) {
	if r.role != Leader {
		return Membership{}, ReasonNotLeader
	}
	if r.transfer != nil {
		return Membership{}, ReasonTransferring
	}
	// The leader must first commit an entry of its own term. Otherwise two leaders could each commit a change
	// that the other's majority knows nothing of.
	if !r.hasCommittedInTerm() {
		return Membership{}, ReasonNotReady
	}
	// Like an entry that frees space, a change is still allowed at SpaceLow.
	const freesSpace = true
	if !r.hasSpace(freesSpace) {
		return Membership{}, ReasonDiskFull
	}
	active := r.memberships[len(r.memberships)-1]
	// Only one change may be in progress at a time.
	if active.Membership.IsJoint() || active.Index > r.log.committed {
		return Membership{}, ReasonChangePending
	}
	if change.If != 0 && change.If != active.Index {
		return Membership{}, ReasonMembershipChanged
	}
	switch change.Kind {
	case AddLearner:
		return planAddLearner(&active.Membership, change.Member)
	case Promote:
		return r.planPromote(&active.Membership, change.Member.ID)
	case Remove:
		return planRemove(&active.Membership, change.Member.ID)
	default:
		return Membership{}, ReasonInvalid
	}
}

// planAddLearner returns m with a new learner, or the reason for a rejection.
func planAddLearner(m *Membership, member Member) (Membership, Reason) {
	if member.ID == NoMember || member.Name == "" || member.Address == "" ||
		len(member.Name)+len(member.Address) > maxMemberBytes {
		return Membership{}, ReasonInvalid
	}
	if _, ok := m.Member(member.ID); ok {
		return Membership{}, ReasonAlreadyMember
	}
	if len(m.Members) >= maxMembers {
		return Membership{}, ReasonTooManyMembers
	}
	next := m.clone()
	next.Members = append(next.Members, member)
	slices.SortFunc(next.Members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	next.Learners = withID(next.Learners, member.ID)
	return next, ReasonNone
}

// planPromote returns the joint configuration that makes a learner a voter, or the reason for a rejection.
func (r *Raft) planPromote(m *Membership, id MemberID) (Membership, Reason) {
	if m.IsVoter(id) {
		return Membership{}, ReasonAlreadyMember
	}
	if !slices.Contains(m.Learners, id) {
		return Membership{}, ReasonNotMember
	}
	if reason := r.checkPromotion(r.follower(id)); reason != ReasonNone {
		return Membership{}, reason
	}
	next := m.clone()
	next.Outgoing = next.Voters
	next.Voters = withID(next.Voters, id)
	next.Learners = withoutID(next.Learners, id)
	if next.Validate() != nil {
		// Another voter has its name and must be removed first.
		return Membership{}, ReasonAlreadyMember
	}
	return next, ReasonNone
}

// checkPromotion returns why a learner must not become a voter yet, or ReasonNone. A new voter counts towards
// the quorum at once, so a lagging one could delay commits. The thesis (4.2.1) catches up in rounds. This check
// instead requires recent contact, a small lag and at least one acknowledgement.
func (r *Raft) checkPromotion(p *progress) Reason {
	switch {
	// boot is 0 until the learner's first reply.
	case p == nil || p.boot == 0 || p.contactTicks >= r.config.ElectionTicksMin:
		return ReasonNoContact
	case p.diskFull:
		return ReasonDiskFull
	case p.parked:
		return ReasonParked
	case p.match == 0 || !p.keepsUp(r.log.last):
		return ReasonNotCaughtUp
	default:
		return ReasonNone
	}
}

// planRemove returns the configuration that removes a member, or the reason for a rejection. For a voter, that
// configuration is joint.
func planRemove(m *Membership, id MemberID) (Membership, Reason) {
	next := m.clone()
	switch {
	case slices.Contains(m.Learners, id):
		next.Learners = withoutID(next.Learners, id)
		next.dropRoleless()
	case !m.IsVoter(id):
		return Membership{}, ReasonNotMember
	case len(m.Voters) == 1:
		return Membership{}, ReasonLastVoter
	default:
		next.Outgoing = next.Voters
		next.Voters = withoutID(next.Voters, id)
	}
	return next, ReasonNone
}

// continueChange advances a membership change once the active configuration is committed. It leaves a joint
// configuration, or steps down if this leader is not a voter.
func (r *Raft) continueChange() {
	active := r.memberships[len(r.memberships)-1]
	if active.Index > r.log.committed {
		return
	}
	if active.Membership.IsJoint() {
		next := active.Membership.clone()
		next.Outgoing = nil
		next.dropRoleless()
		r.appendEntry(Entry{Kind: EntryMembership, Membership: &next})
		r.out.announceEntries = true
		return
	}
	if !active.Membership.IsVoter(r.id) {
		// A removed leader leads until its removal is committed (section 6). It sends the followers the commit
		// index before it steps down.
		r.announceCommits()
		r.becomeFollower(r.term, NoMember)
	}
}

// clone returns a deep copy.
func (m *Membership) clone() Membership {
	return Membership{
		Members: slices.Clone(m.Members), Voters: slices.Clone(m.Voters),
		Outgoing: slices.Clone(m.Outgoing), Learners: slices.Clone(m.Learners),
	}
}

// dropRoleless removes the members that are neither voters nor learners.
func (m *Membership) dropRoleless() {
	m.Members = slices.DeleteFunc(m.Members, func(member Member) bool {
		return !m.IsVoter(member.ID) && !slices.Contains(m.Learners, member.ID)
	})
}

// withID returns a sorted copy of ids that includes id.
func withID(ids []MemberID, id MemberID) []MemberID {
	all := append(slices.Clone(ids), id)
	slices.Sort(all)
	return all
}

// withoutID returns a copy of ids that excludes id.
func withoutID(ids []MemberID, id MemberID) []MemberID {
	return slices.DeleteFunc(slices.Clone(ids), func(other MemberID) bool { return other == id })
}
