package wire

import "github.com/conclave-dev/conclave/pkg/raft"

// Bootstrap is the message that nodes exchange to form a cluster: their identity and the
// nodes that they have reached. Members exchange it later to learn each other's membership,
// feature level and limits.
type Bootstrap struct {
	Name      string
	MemberID  raft.MemberID
	Address   string
	ClusterID string
	// Initialized is set if the node already has a first configuration.
	Initialized bool
	// Members lists, before initialization, the node and the peers it has reached, sorted by
	// name. Afterwards it lists the members of the active configuration, sorted by ID, and
	// is empty while there is none.
	Members []raft.Member
	// FirstMembership is the configuration that the cluster began with, known
	// to initialised nodes.
	FirstMembership *raft.Membership
	// MaxFeatureLevel is the newest feature level (version of the state machine's rules) that the node's program
	// supports. It is 0 if the program is too old to send this field and the later ones.
	MaxFeatureLevel uint64
	// FirstFeatureLevel is the newest level that all members knew when the cluster
	// formed. It is 0 if the node has started since then.
	FirstFeatureLevel uint64
	// MemoryBytes and VolumeBytes are the node's limits, or 0 if unknown.
	MemoryBytes uint64
	VolumeBytes uint64
	// The remaining fields describe a running node.
	Version         string
	AppliedIndex    uint64
	MemoryUsedBytes uint64
	VolumeUsedBytes uint64
	// PurgedRevision is the last purge whose values are gone from the node's log and snapshots, or 0.
	PurgedRevision uint64
	// PurgeDetail says why rewriting those files fails. If PurgedRevision is set, it says which other files may
	// still hold the values.
	PurgeDetail string
	// StaleCause is the likely reason why the node is stale, or empty if it isn't.
	StaleCause string
	// StalenessMillis is the age of a stale node's last successful read barrier.
	StalenessMillis uint64
	// Forked is set while the node's committed log contradicts the leader's.
	Forked bool
	// ForkBackups lists the files in which the node saved a forked state.
	ForkBackups []string
}

// bootstrap mirrors Bootstrap. Fields are only ever added, and only at the end.
type bootstrap struct {
	Name            string
	MemberID        raft.MemberID
	Address         string
	ClusterID       string
	Initialized     bool
	Members         []member
	FirstMembership *membership

	MaxFeatureLevel   uint64
	FirstFeatureLevel uint64
	MemoryBytes       uint64
	VolumeBytes       uint64

	Version         string
	AppliedIndex    uint64
	MemoryUsedBytes uint64
	VolumeUsedBytes uint64

	PurgedRevision uint64
	PurgeDetail    string

	StaleCause      string
	StalenessMillis uint64

	Forked      bool
	ForkBackups []string
}

// WriteBootstrap writes b.
func (w *Writer) WriteBootstrap(b *Bootstrap) error {
	v := bootstrap{
		Name:        b.Name,
		MemberID:    b.MemberID,
		Address:     b.Address,
		ClusterID:   b.ClusterID,
		Initialized: b.Initialized,
		Members:     newMembers(b.Members),

		MaxFeatureLevel:   b.MaxFeatureLevel,
		FirstFeatureLevel: b.FirstFeatureLevel,
		MemoryBytes:       b.MemoryBytes,
		VolumeBytes:       b.VolumeBytes,
		Version:           b.Version,
		AppliedIndex:      b.AppliedIndex,
		MemoryUsedBytes:   b.MemoryUsedBytes,
		VolumeUsedBytes:   b.VolumeUsedBytes,
		PurgedRevision:    b.PurgedRevision,
		PurgeDetail:       b.PurgeDetail,
		StaleCause:        b.StaleCause,
		StalenessMillis:   b.StalenessMillis,
		Forked:            b.Forked,
		ForkBackups:       b.ForkBackups,
	}
	if b.FirstMembership != nil {
		m := newMembership(b.FirstMembership)
		v.FirstMembership = &m
	}
	return w.writeControl(KindBootstrap, &v, MaxBootstrapBytes)
}

// Bootstrap decodes a frame of KindBootstrap.
func (f *Frame) Bootstrap() (Bootstrap, error) {
	var v bootstrap
	if err := f.decodeControl(KindBootstrap, &v); err != nil {
		return Bootstrap{}, err
	}
	b := Bootstrap{
		Name:        v.Name,
		MemberID:    v.MemberID,
		Address:     v.Address,
		ClusterID:   v.ClusterID,
		Initialized: v.Initialized,
		Members:     raftMembers(v.Members),

		MaxFeatureLevel:   v.MaxFeatureLevel,
		FirstFeatureLevel: v.FirstFeatureLevel,
		MemoryBytes:       v.MemoryBytes,
		VolumeBytes:       v.VolumeBytes,
		Version:           v.Version,
		AppliedIndex:      v.AppliedIndex,
		MemoryUsedBytes:   v.MemoryUsedBytes,
		VolumeUsedBytes:   v.VolumeUsedBytes,
		PurgedRevision:    v.PurgedRevision,
		PurgeDetail:       v.PurgeDetail,
		StaleCause:        v.StaleCause,
		StalenessMillis:   v.StalenessMillis,
		Forked:            v.Forked,
		ForkBackups:       v.ForkBackups,
	}
	if v.FirstMembership != nil {
		m := v.FirstMembership.raft()
		b.FirstMembership = &m
	}
	return b, nil
}
