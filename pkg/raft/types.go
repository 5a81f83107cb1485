package raft

import (
	"fmt"
	"strconv"
)

// Index is a position in the log. The first entry has index 1; 0 is the
// position before it.
type Index uint64

// Term is an election term (Raft paper, section 5.1). A term has at most one leader. Term 0
// precedes the first election.
type Term uint64

// MemberID identifies a member permanently. It is chosen at random when a data directory is
// formatted, so a wiped disk is a new member. 0 is NoMember.
type MemberID uint64

// NoMember is the zero MemberID. It stands for no vote or no leader.
const NoMember MemberID = 0

// String returns the ID as 16 hexadecimal digits, the form in which it is
// shown to people.
func (id MemberID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// ParseMemberID reads the form that String writes.
func ParseMemberID(s string) (MemberID, error) {
	v, err := strconv.ParseUint(s, 16, 64)
	if err != nil || len(s) != 16 || v == 0 {
		return NoMember, fmt.Errorf("member ID %q is not 16 hexadecimal digits other than zero", s)
	}
	return MemberID(v), nil
}

// RequestID identifies a read, or one attempt of a proposal. Boot numbers the start of the
// member that made the request, and Sequence counts its requests since that start. An answer
// that arrives after a restart therefore matches no new request.
type RequestID struct {
	Boot     uint64
	Sequence uint64
}

// Origin identifies a proposal across all attempts. If several copies reach the log, the
// state machine applies the first and gives its result to the others. The zero Origin
// identifies nothing.
type Origin struct {
	// Member is the member that received the proposal from its caller.
	Member MemberID
	// Boot is that member's Config.Boot, which increases with each start.
	Boot uint64
	// Sequence counts the member's proposals since its start, from 1.
	Sequence uint64
	// Answered says that all proposals of this start up to this sequence have been answered
	// and won't be retried, so the state machine can drop their results. It is below
	// Sequence, by at most MaxUnanswered.
	Answered uint64
}

// MaxUnanswered limits the proposals that one member has in flight.
const MaxUnanswered = 8192

// EntryKind says how an entry's data is to be read.
type EntryKind uint8

const (
	// EntryNoOp is the first entry of a leader's term (section 8). It carries no data.
	EntryNoOp EntryKind = 1
	// EntryCommand carries a command for the state machine.
	EntryCommand EntryKind = 2
	// EntryMembership carries a Membership, which is active from the moment
	// the entry is appended (section 6).
	EntryMembership EntryKind = 3
)

// Entry is one slot of the replicated log. Entries with the same index and
// term are the same entry on every member (Log Matching, section 5.3).
type Entry struct {
	Index Index
	Term  Term
	Kind  EntryKind
	// Data is the command of an EntryCommand. It is never changed once the
	// entry has been made, so it may be shared.
	Data []byte
	// Membership is set for an EntryMembership only.
	Membership *Membership
	// Origin identifies the proposal that the entry came from.
	Origin Origin
	// TimeMillis is the leader's wall clock when it created the entry, in milliseconds since 1970. It is only
	// for display, because clocks differ and jump.
	TimeMillis uint64
	// ElapsedMillis is the time on the leader's monotonic clock since its previous entry, or 0 for its first. A
	// state machine may measure time with it. The algorithm reads neither timestamp.
	ElapsedMillis uint64
}

// entryOverheadBytes is added to an entry's data size in all byte limits. It is generous, so that those limits
// also bound the number of entries.
const entryOverheadBytes = 144

// memberOverheadBytes is added for each member in a membership entry. The member's ID may occur there three
// times.
const memberOverheadBytes = 64

// SizeBytes returns the entry's size for all byte limits.
func (e *Entry) SizeBytes() int {
	size := len(e.Data) + entryOverheadBytes
	if e.Membership != nil {
		for _, m := range e.Membership.Members {
			size += len(m.Name) + len(m.Address) + memberOverheadBytes
		}
	}
	return size
}

// HardState is the state that a member must remember across a crash (figure 2,
// "persistent state on all servers").
type HardState struct {
	Term Term
	Vote MemberID
	// Commit is an index that is known to be committed, at most the last index of its batch.
	// It is a hint that is saved with other writes, or on its own after 100 ticks without such a write.
	Commit Index
	// Parked is set if the member is quarantined because its state differs from the other members'. Its
	// snapshots may differ too. See parking.go.
	Parked bool
	// Proof is, on a parked member, the latest state hash on which the majority is known to
	// agree, or zero. On a forked member it records the fork instead. See fork.go.
	Proof StateHash
}

// Member is one member of a Raft configuration.
type Member struct {
	ID MemberID
	// Name is the node's name, unique among Membership.Voters. A learner may have the name of the voter that it
	// will replace.
	Name string
	// Address is host:port of the peer listener. The host is a name that is
	// resolved at each dial.
	Address string
}

// Membership is a Raft configuration (section 6). While Outgoing is not empty, the configuration is joint: every
// decision needs a majority of Voters (the new voters) and of Outgoing (the old voters).
type Membership struct {
	// Members holds all voters and learners, sorted by ID.
	Members []Member
	// Voters, Outgoing and Learners are sorted. Learners receive the log, but count towards
	// no quorum.
	Voters   []MemberID
	Outgoing []MemberID
	Learners []MemberID
}

// SnapshotMeta describes a snapshot: the state after applying Index.
type SnapshotMeta struct {
	Index Index
	Term  Term
	// Membership is the configuration that was active at Index.
	Membership Membership
	// MembershipIndex is the index of the entry that holds that configuration.
	MembershipIndex Index
	// ChainHash is the hash of all log entries up to Index. The storage computes it. See ChainReader.
	ChainHash uint64
}

// WriteID numbers Writes in increasing order. When a Write is durable, so are all earlier
// ones.
type WriteID uint64

// Write is a batch for the storage. Writes must become durable in the order of their IDs,
// each before its Messages are sent. A crash may leave all of a Write, none of it, or all
// but a suffix of its Entries.
type Write struct {
	ID WriteID
	// HardState is always complete. HardStateChanged is set if Term, Vote, Parked or Proof
	// differ from the previous Write's, or if Commit is due to be saved.
	HardState        HardState
	HardStateChanged bool
	// TruncateFrom, unless 0, removes all entries from that index on before
	// Entries are appended.
	TruncateFrom Index
	// Entries are contiguous and follow what remains of the log.
	Entries []Entry
	// Snapshot, unless nil, installs the received snapshot that it describes. TruncateFrom
	// and Entries are then empty. The snapshot replaces the whole log, unless KeepLog is
	// set. With KeepLog, its index is within the log: it replaces all other snapshots, and
	// the entries after it stay.
	Snapshot *SnapshotMeta
	KeepLog  bool
	// Messages go out once the write is durable: votes, vote requests and
	// acknowledgements of appends.
	Messages []Message
}

// NeedsDisk reports whether the write has anything to store. If not, it only delays its
// messages until the earlier writes are durable.
func (w *Write) NeedsDisk() bool {
	return w.HardStateChanged || w.TruncateFrom != 0 || len(w.Entries) > 0 || w.Snapshot != nil
}
