package admin

// Status is the response of GET /admin/v1/status: one node's view of itself and its cluster.
type Status struct {
	// Name, ClusterID and MemberID identify the node. MemberID is 16 hexadecimal digits.
	Name      string `json:"name"`
	ClusterID string `json:"clusterID"`
	MemberID  string `json:"memberID"`
	// Address is host:port at which the node's peers reach it.
	Address string `json:"address"`
	// Version is the version of the node's program.
	Version string `json:"version"`
	// State is the node's life cycle state.
	State State `json:"state"`
	// Role is Follower, PreCandidate, Candidate or Leader while Running.
	Role string `json:"role,omitempty"`
	// Leader is the name of the leader that this node follows. LeaderID is its
	// member ID. Both are empty if no leader is known.
	Leader   string `json:"leader,omitempty"`
	LeaderID string `json:"leaderID,omitempty"`
	Term     uint64 `json:"term"`
	// These are the last committed index, the last applied index, and the first and last index in the log.
	CommitIndex  uint64 `json:"commitIndex"`
	AppliedIndex uint64 `json:"appliedIndex"`
	FirstIndex   uint64 `json:"firstIndex"`
	LastIndex    uint64 `json:"lastIndex"`
	// LastTerm is the term of the last entry. Of two logs, the more up-to-date one has the higher last term or,
	// with equal terms, the higher last index. It contains all acknowledged writes of the other.
	LastTerm uint64 `json:"lastTerm"`
	// SnapshotIndex is the index of the newest snapshot, 0 before the first.
	SnapshotIndex uint64 `json:"snapshotIndex"`
	// Faulty is set while the node's disk lacks entries that the node had acknowledged. The node fetches them
	// from its peers. Meanwhile it starts no election, and doesn't base its votes on its shortened log.
	Faulty bool `json:"faulty,omitempty"`
	// MissingIndex is the index of the last lost entry while Faulty is set.
	MissingIndex uint64 `json:"missingIndex,omitempty"`
	// Space is the state of the free disk space: plenty, low (writes that add data are refused) or full.
	Space string `json:"space,omitempty"`
	// Stalled is set while a log write takes longer than it would on any healthy disk.
	Stalled bool `json:"stalled,omitempty"`
	// Parked is the reason why the node is quarantined, or empty. A parked node stores the log and votes, but
	// neither serves clients nor leads.
	Parked string `json:"parked,omitempty"`
	// DisagreementIndex is the last index at which members' states were seen to differ. It is 0 once all voters
	// agree again.
	DisagreementIndex uint64 `json:"disagreementIndex,omitempty"`
	// LogsSetAside lists the subdirectories of the data directory to which the node has moved unusable logs.
	// They remain for inspection, and may be deleted.
	LogsSetAside []string `json:"logsSetAside,omitempty"`
	// Forked is set while the node's committed log contradicts the leader's, as after a restore of
	// volume snapshots from different moments. The node serves nothing, and repairs itself from the
	// leader's snapshot. It must not be replaced: it holds the only copy of some writes.
	Forked bool `json:"forked,omitempty"`
	// ForkBackups lists the paths of the backup files in which the node saved a forked state, oldest
	// first. They stay listed after the repair, until they are removed.
	ForkBackups []string `json:"forkBackups,omitempty"`
	// Encryption is nil on a node without a key file.
	Encryption *Encryption `json:"encryption,omitempty"`
	// ElectionTimeoutMaxMillis is the node's maximum election timeout. A leader considers a member reachable for
	// that long after its last response.
	ElectionTimeoutMaxMillis int64 `json:"electionTimeoutMaxMillis,omitempty"`
	// Ready is the result of /readyz. If it is false, NotReadyReason explains why.
	Ready          bool   `json:"ready"`
	NotReadyReason string `json:"notReadyReason,omitempty"`
	// StalenessMillis is the time since the node last passed a read barrier. It is nil before the
	// first barrier.
	StalenessMillis *int64 `json:"stalenessMillis,omitempty"`
	// Stale is set while the staleness exceeds two maximum election timeouts, and at least 2 s.
	Stale bool `json:"stale,omitempty"`
	// StaleCause names the likely cause while Stale is set, such as "its disk is full".
	StaleCause string `json:"staleCause,omitempty"`
	// HoldsReaders is set while the node refuses readers because of --hold-readers.
	HoldsReaders bool `json:"holdsReaders,omitempty"`
	// Members is the latest membership in this node's log.
	Members []Member `json:"members"`
	// MembershipIndex is the index of the entry that holds that membership.
	MembershipIndex uint64 `json:"membershipIndex"`
	// Joint is set during a change of voters (joint consensus).
	Joint bool `json:"joint,omitempty"`
	// UnknownPeers lists the nodes that dialed this node in the last minute with its cluster ID, but belong to
	// another membership. It has at most 16 entries.
	UnknownPeers []UnknownPeer `json:"unknownPeers,omitempty"`
	// Managed is set if an operator manages the cluster. Only the operator may then change the membership.
	Managed bool `json:"managed,omitempty"`
	// StateHashes are the latest hashes that the node has compared with its peers, and the hash at
	// the last applied index, oldest first. Members that differ at an equal index and version hold
	// different states.
	StateHashes []StateHash `json:"stateHashes,omitempty"`
	// Capacity, Store and Access describe the node's limits, the store's settings and access control.
	Capacity *Capacity `json:"capacity,omitempty"`
	Store    *Store    `json:"store,omitempty"`
	Access   *Access   `json:"access,omitempty"`
}

// UnknownPeer is a node of another cluster with the same ID, as it describes itself in a refused handshake.
type UnknownPeer struct {
	MemberID string `json:"memberID"`
	Name     string `json:"name"`
	Address  string `json:"address"`
}

// StateHash is the hash of a node's state after applying Index, in hexadecimal digits. Version identifies the
// hash algorithm. Hashes of different versions can't be compared.
type StateHash struct {
	Index   uint64 `json:"index"`
	Version uint32 `json:"version,omitempty"`
	Hash    string `json:"hash"`
}

// State is a state in a node's life cycle.
type State string

const (
	// StateInitial: the node is looking for the peers of a new cluster.
	StateInitial State = "Initial"
	// StateAwaitingAdd: the cluster exists without this node's member ID; the
	// node waits to be added.
	StateAwaitingAdd State = "AwaitingAdd"
	// StateRunning: the node takes part in its cluster.
	StateRunning State = "Running"
	// StateRemoved: the member was removed from the cluster. The node serves no clients and waits to be stopped.
	// It never rejoins by itself.
	StateRemoved State = "Removed"
	// StateStopping: the node was asked to stop, and is draining.
	StateStopping State = "Stopping"
)

// Member describes one member of the cluster. Only a leader reports the fields after Role.
type Member struct {
	MemberID string `json:"memberID"`
	Name     string `json:"name"`
	Address  string `json:"address"`
	// Role is Voter or Learner.
	Role string `json:"role"`
	// MatchIndex is the last index at which the member's log is known to match the leader's.
	MatchIndex uint64 `json:"matchIndex,omitempty"`
	// SinceContactMillis is the time since the leader last heard from the member.
	SinceContactMillis *int64 `json:"sinceContactMillis,omitempty"`
	// Progress is the replication state: probe (searching for the last matching index), replicate or snapshot.
	Progress string `json:"progress,omitempty"`
	// LagEntries counts the leader's entries that aren't known to be on the member's disk.
	LagEntries *uint64 `json:"lagEntries,omitempty"`
	// DiskFull is set if the member accepts no entries because its disk is full.
	DiskFull bool `json:"diskFull,omitempty"`
	// Parked is set if the member is quarantined; see Status.Parked.
	Parked bool `json:"parked,omitempty"`
	// Promotable is set if the member is a learner that may become a voter now.
	Promotable bool `json:"promotable,omitempty"`
	// NotPromotableReason explains why a learner isn't promotable.
	NotPromotableReason string `json:"notPromotableReason,omitempty"`
}
