package cluster

import (
	"maps"
	"math"
	"sync"

	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// Members exchange reports when they form a cluster, and then in periodic status polls (poll.go).

// Report holds a member's feature level, limits, usage and health, from its wire.Bootstrap frame.
type Report struct {
	// MaxLevel is the newest feature level that the member supports.
	MaxLevel uint64
	// FirstLevel is the newest level that all members supported when the cluster formed, or 0 if the member has
	// started since then.
	FirstLevel uint64
	limits     sizing.Limits

	version                          string
	appliedIndex                     uint64
	memoryUsedBytes, volumeUsedBytes int64
	// purgedRevision is the last purge whose values the member has erased from its disk. purgeDetail has the
	// error of that work, or names files that the user must delete.
	purgedRevision uint64
	purgeDetail    string
	// staleCause says why the member can't keep up with the cluster. It is empty unless the member is stale.
	staleCause      string
	stalenessMillis uint64
	// forked is set if the member's committed log contradicts the leader's. forkBackups lists the files in which
	// it has saved such a state.
	forked      bool
	forkBackups []string
}

// reportOf extracts the report from a frame.
func reportOf(b *wire.Bootstrap) Report {
	return Report{
		MaxLevel:        b.MaxFeatureLevel,
		FirstLevel:      b.FirstFeatureLevel,
		version:         b.Version,
		appliedIndex:    b.AppliedIndex,
		purgedRevision:  b.PurgedRevision,
		purgeDetail:     b.PurgeDetail,
		staleCause:      b.StaleCause,
		stalenessMillis: b.StalenessMillis,
		forked:          b.Forked,
		forkBackups:     b.ForkBackups,
		memoryUsedBytes: int64(min(b.MemoryUsedBytes, math.MaxInt64)),
		volumeUsedBytes: int64(min(b.VolumeUsedBytes, math.MaxInt64)),
		limits: sizing.Limits{
			MemoryBytes: int64(min(b.MemoryBytes, math.MaxInt64)),
			VolumeBytes: int64(min(b.VolumeBytes, math.MaxInt64)),
		},
	}
}

// reportCache holds the latest report of each current member, so that a member's limits still count while it is
// down.
type reportCache struct {
	mu     sync.Mutex
	latest map[raft.MemberID]Report
	// reachable records whether each member responded to the last poll that included it.
	reachable map[raft.MemberID]bool
}

// recordReachable records which of the asked members responded.
func (r *reportCache) recordReachable(asked []raft.Member, responded map[raft.MemberID]Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.reachable == nil {
		r.reachable = map[raft.MemberID]bool{}
	}
	for _, m := range asked {
		_, answered := responded[m.ID]
		r.reachable[m.ID] = answered
	}
}

// get returns a member's latest report. reachable is nil until a poll has included the member.
func (r *reportCache) get(id raft.MemberID) (latest Report, reachable *bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if answered, asked := r.reachable[id]; asked {
		reachable = &answered
	}
	return r.latest[id], reachable
}

// Merge adds updates to the cache, drops the reports of former members and returns a copy of the result. With
// nil updates, it just returns the current members' reports.
func (r *reportCache) Merge(
	members []raft.Member, updates map[raft.MemberID]Report,
) map[raft.MemberID]Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	merged := map[raft.MemberID]Report{}
	maps.Copy(merged, r.latest)
	maps.Copy(merged, updates)
	maps.DeleteFunc(merged, func(id raft.MemberID, _ Report) bool { return !ContainsMember(members, id) })
	maps.DeleteFunc(r.reachable, func(id raft.MemberID, _ bool) bool { return !ContainsMember(members, id) })
	r.latest = merged
	return maps.Clone(merged)
}

// ContainsMember reports whether one of members has the ID.
func ContainsMember(members []raft.Member, id raft.MemberID) bool {
	for _, m := range members {
		if m.ID == id {
			return true
		}
	}
	return false
}
