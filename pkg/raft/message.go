package raft

import "fmt"

// MessageKind is the type of a message. The names follow the Raft paper where possible.
type MessageKind uint8

const (
	// KindPreVote asks whether a vote request would be granted, and changes no member's term (thesis, section
	// 9.6). Term is the term that the sender would campaign in. LogIndex and LogTerm identify its last entry.
	KindPreVote MessageKind = 1
	// KindPreVoteReply is the reply to KindPreVote, with Reject and Reason. A grant carries the term that was
	// asked about, and a rejection carries the sender's own term.
	KindPreVoteReply MessageKind = 2
	// KindRequestVote is the paper's RequestVote RPC (section 5.2). LogIndex and LogTerm identify the
	// candidate's last entry. Transfer is set during a leadership transfer.
	KindRequestVote MessageKind = 3
	// KindRequestVoteReply is the reply to KindRequestVote, with Reject and Reason.
	KindRequestVoteReply MessageKind = 4
	// KindAppendEntries is the paper's AppendEntries RPC (section 5.3): LogIndex and LogTerm
	// of the entry before Entries, and Commit. If Told is set, the follower replies only if
	// the logs differ.
	KindAppendEntries MessageKind = 5
	// KindAppendEntriesReply is the reply to KindAppendEntries. LogIndex is the last index known to match. With
	// Reject, LogIndex and LogTerm hint at where the logs may still match, and RejectedIndex repeats the
	// request's LogIndex.
	KindAppendEntriesReply MessageKind = 6
	// KindHeartbeat is the AppendEntries without entries that a leader sends
	// at each heartbeat interval. Commit never exceeds what the receiver is
	// known to hold; Round numbers the read barrier.
	KindHeartbeat MessageKind = 7
	// KindHeartbeatReply is the reply to KindHeartbeat, and repeats Round. If Parked is set, LogIndex is the
	// lowest index of a snapshot that would repair the member, and State is the hash that
	// verifies it; both are zero if it wants no snapshot. Reason is ReasonDiskFull for a
	// full disk and ReasonOverloaded for a busy one.
	KindHeartbeatReply MessageKind = 8
	// KindInstallSnapshot announces a snapshot to a member whose next entry
	// is compacted away (section 7). The driver streams the file; the
	// receiving core sees the message once the file is complete.
	KindInstallSnapshot MessageKind = 9
	// KindPropose forwards proposals to the leader of Term only. Proposal IDs increase
	// within a message and across messages. Term 0 has no leader, so such a message is always refused. The
	// sender uses that to learn whether its earlier messages are still on their way.
	KindPropose MessageKind = 10
	// KindProposeReply gives each proposal's position in the log, or the reason for its
	// rejection.
	KindProposeReply MessageKind = 11
	// KindReadIndex asks the leader for a read barrier for Reads.
	KindReadIndex MessageKind = 12
	// KindReadIndexReply is the reply to KindReadIndex. LogIndex must be applied before reading, unless Reject
	// and Reason are set.
	KindReadIndexReply MessageKind = 13
	// KindTimeoutNow asks the target of a leadership transfer to start an election at once (thesis, section
	// 3.10).
	KindTimeoutNow MessageKind = 14
	// KindStateHash sends the hash of the sender's state, in State, to all other members.
	// Boot and Replaced identify that state, and withdraw the hashes of earlier ones. A
	// message without State only withdraws.
	KindStateHash MessageKind = 15
)

// Message is a message between members. Kind determines which fields are used; the others
// are zero. The algorithm tolerates lost, repeated, delayed and reordered messages.
type Message struct {
	Kind MessageKind
	From MemberID
	To   MemberID
	Term Term

	// The comments on the MessageKind constants say what the fields from LogIndex to Reads mean for each kind.
	LogIndex      Index
	LogTerm       Term
	RejectedIndex Index
	Commit        Index
	Entries       []Entry
	Round         uint64

	Reject   bool
	Reason   Reason
	Transfer bool

	Snapshot  *SnapshotMeta
	Proposals []Proposal
	Results   []ProposalResult
	Reads     []RequestID

	// Session identifies the leader's replication session with a member, and a reply repeats it. The leader
	// ignores replies from earlier sessions.
	Session uint64
	// Boot is the sender's Config.Boot. In a leader's replication messages it is the receiver's Config.Boot, as far as the
	// leader knows it.
	Boot uint64

	// State is the hash in a KindStateHash or KindHeartbeatReply.
	State StateHash
	// Parked is set in the heartbeat reply of a quarantined member. See ParkCause.
	Parked bool
	// Replaced is how often the sender's state was replaced since its start.
	Replaced uint64
	// Told marks a notification that needs no reply.
	Told bool
	// History belongs to the check for a forked history. If it is set, a leader's message has the receiver's
	// boot number in Boot, and a reply has its sender's commit index in Commit. A reply that asks the leader to
	// confirm its verdict has the sender's last index there.
	History History
}

// Proposal is a command on its way to the leader. ID identifies this attempt, and Origin
// identifies the command across attempts.
type Proposal struct {
	ID     RequestID
	Data   []byte
	Origin Origin
	// FreesSpace marks a command that adds no bytes to the state, such as a delete:
	// it is accepted while disks run low (SpaceLow).
	FreesSpace bool
}

// ProposalResult is the leader's answer to a proposal. With ReasonNone, the leader appended
// it at Index in Term; it may not be committed yet. With any other reason except
// ReasonNotLeader, it was certainly not appended.
//
// After ReasonNotLeader the outcome is unknown until an entry of a later term is applied.
// The member may have appended the proposal while it was leader, and then refused a
// duplicate of the message.
type ProposalResult struct {
	ID     RequestID
	Index  Index
	Term   Term
	Reason Reason
}

// Reason says why a request was refused.
type Reason uint8

const (
	// ReasonNone means not refused.
	ReasonNone Reason = 0
	// ReasonNoLeader: the member knows of no leader to ask.
	ReasonNoLeader Reason = 1
	// ReasonNotLeader: the member that was asked does not lead any more.
	ReasonNotLeader Reason = 2
	// ReasonNotReady: the leader has not committed an entry of its term yet,
	// so it may not answer reads (section 8). For a proposal: the leader is
	// freeing disk space, and the proposer should retry.
	ReasonNotReady Reason = 3
	// ReasonOverloaded: the leader has too many uncommitted or unwritten entries, or has been replicating the same
	// large command for an election timeout.
	ReasonOverloaded Reason = 4
	// ReasonTooLarge: the command exceeds the limit of one entry.
	ReasonTooLarge Reason = 5
	// ReasonLeaderAlive: the voter has recently heard from a leader (thesis, section 4.2.3).
	ReasonLeaderAlive Reason = 6
	// ReasonLogBehind: the candidate's log is not up to date (section 5.4.1).
	ReasonLogBehind Reason = 7
	// ReasonVoted: the vote of this term went to another candidate.
	ReasonVoted Reason = 8
	// ReasonOldTerm: the sender's term is over.
	ReasonOldTerm Reason = 9
	// ReasonNotMember: the member is not part of the configuration, or has no
	// vote in it.
	ReasonNotMember Reason = 10
	// ReasonTransferring: the leader is transferring leadership.
	ReasonTransferring Reason = 11
	// ReasonChangePending: another membership change is in progress.
	ReasonChangePending Reason = 12
	// ReasonNotCaughtUp: the member lacks too much of the log.
	ReasonNotCaughtUp Reason = 13
	// ReasonNoContact: the leader hasn't heard from the member recently.
	ReasonNoContact Reason = 14
	// ReasonAlreadyMember: the member is already in the configuration, or already a voter.
	ReasonAlreadyMember Reason = 15
	// ReasonLastVoter: the change would leave no voter.
	ReasonLastVoter Reason = 16
	// ReasonTooManyMembers: the configuration is at its limit.
	ReasonTooManyMembers Reason = 17
	// ReasonTransferFailed: the member did not take over in time.
	ReasonTransferFailed Reason = 18
	// ReasonInvalid: the request itself is wrong.
	ReasonInvalid Reason = 19
	// ReasonDiskFull: this member's disk, or too many members' disks, lack space.
	ReasonDiskFull Reason = 20
	// ReasonMembershipChanged: the active configuration isn't the one in Change.If.
	ReasonMembershipChanged Reason = 21
	// ReasonParked: the member is quarantined. See ParkCause.
	ReasonParked Reason = 22
)

var reasonTexts = [...]string{
	ReasonNone:           "ok",
	ReasonNoLeader:       "no leader is known",
	ReasonNotLeader:      "not the leader",
	ReasonNotReady:       "the leader's term has no committed entry yet",
	ReasonOverloaded:     "overloaded",
	ReasonTooLarge:       "too large",
	ReasonLeaderAlive:    "a leader is alive",
	ReasonLogBehind:      "its log is behind",
	ReasonVoted:          "the vote is given",
	ReasonOldTerm:        "its term is over",
	ReasonNotMember:      "not a member",
	ReasonTransferring:   "the leader is handing over",
	ReasonChangePending:  "a change of the membership is under way",
	ReasonNotCaughtUp:    "the member lacks too much of the log",
	ReasonNoContact:      "the member has not been heard lately",
	ReasonAlreadyMember:  "a member already",
	ReasonLastVoter:      "nobody would be left to vote",
	ReasonTooManyMembers: "too many members",
	ReasonTransferFailed: "the member did not take over in time",
	ReasonInvalid:        "the request is invalid",
	ReasonDiskFull:       "the disk is full",

	ReasonMembershipChanged: "the membership has changed in the meantime",
	ReasonParked:            "the member is parked",
}

// String returns the reason in words that complete "refused: ...".
func (r Reason) String() string {
	if int(r) < len(reasonTexts) {
		return reasonTexts[r]
	}
	return fmt.Sprintf("reason %d", uint8(r))
}

// wellFormed reports whether a correct member could have sent m. Step drops all other messages.
func (m *Message) wellFormed() bool {
	switch m.Kind {
	case KindAppendEntries:
		if !wellFormedEntries(m) {
			return false
		}
	case KindInstallSnapshot:
		if s := m.Snapshot; s == nil || s.Index == 0 || s.Term > m.Term || s.Membership.Validate() != nil {
			return false
		}
	}
	// Term 0 has no leader or candidate. A member that is still in that term can only send a rejection, or a
	// kind that is exempt from the rules for terms.
	return m.Term > 0 || isTermExempt(m.Kind) || m.Reject
}

// wellFormedEntries reports whether a message's entries are valid and follow its LogIndex without a gap. Their
// terms must not decrease or exceed the sender's term.
func wellFormedEntries(m *Message) bool {
	index, term := m.LogIndex, m.LogTerm
	for i := range m.Entries {
		e := &m.Entries[i]
		switch {
		case e.Index != index+1 || e.Term < term:
			return false
		case (e.Kind == EntryMembership) != (e.Membership != nil):
			return false
		case e.Membership != nil && e.Membership.Validate() != nil:
			return false
		case e.Kind != EntryNoOp && e.Kind != EntryCommand && e.Kind != EntryMembership:
			return false
		}
		index, term = e.Index, e.Term
	}
	return term <= m.Term
}
