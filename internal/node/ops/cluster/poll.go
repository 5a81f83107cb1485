package cluster

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/internal/node/member/memory"
	"github.com/conclave-dev/conclave/internal/node/member/peers"
	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/node/member/staleness"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// Each member periodically polls the others for their version, limits and health. The reports size the store,
// gate a raise of its feature level, and fill /v1/cluster. A report travels in wire.Bootstrap, the same frame
// with which nodes form a cluster.

const (
	// PollInterval is the time between two polls. A poll asks all members for their status reports.
	PollInterval = 5 * time.Second
	// statusPollTimeout is how long a member may take to answer.
	statusPollTimeout = 2 * time.Second
)

// Poller polls the other members for their reports, and replies to their polls.
type Poller struct {
	// MaxLevel is the newest feature level that this node knows. Version is the node's release.
	MaxLevel uint64
	Version  string
	// Limits returns this node's memory limit and the size of its volume.
	Limits func() sizing.Limits
	// Volume returns the size and the free space of this node's volume.
	Volume     func() (sizeBytes, freeBytes int64)
	Logger     *slog.Logger
	Self       *raft.Member
	Replicator *replicator.Replicator
	Network    *peers.Network
	// PurgeProgress returns the last purge that this node has erased from its disk; see disk.Purger.Report.
	PurgeProgress func() (revision uint64, detail string)
	Staleness     func() staleness.Status
	// ForkBackups returns the value of Report.forkBackups for this node.
	ForkBackups func() []string
	// Bootstrap is set before the transport starts.
	Bootstrap *Bootstrap
	Reports   reportCache
	dials     dialTimes
	// onDemand merges concurrent calls of PollNow into one poll.
	onDemand singleflight.Group
}

// BootstrapReport returns the part of this node's report that forming a cluster needs: its level and limits.
func (s *Poller) BootstrapReport() Report {
	return Report{MaxLevel: s.MaxLevel, limits: s.Limits()}
}

// Poll asks members for their reports, and returns those that arrive in time. It also saves the reports, and
// which members responded, in s.reports.
func (s *Poller) Poll(parent context.Context, members []raft.Member) map[raft.MemberID]Report {
	ctx, cancel := context.WithTimeout(parent, statusPollTimeout)
	defer cancel()
	ownFrame := s.OwnFrame()
	replies := make([]wire.Bootstrap, len(members))
	var requests sync.WaitGroup
	for i, m := range members {
		if m.ID == s.Self.ID {
			replies[i] = ownFrame
			continue
		}
		// After an error the reply is empty, and the member counts as unreachable.
		requests.Go(func() { replies[i], _ = s.requestReport(ctx, m, ownFrame) })
	}
	requests.Wait()
	responded := map[raft.MemberID]Report{}
	for i, m := range members {
		// A node that lost its disk replies at the same address with another ID, and doesn't count.
		if replies[i].MemberID == m.ID {
			responded[m.ID] = reportOf(&replies[i])
		}
	}
	s.Reports.Merge(s.Replicator.Members(), responded)
	// If the caller's context has ended, a missing reply doesn't show that a member is unreachable.
	if parent.Err() == nil {
		s.Reports.recordReachable(members, responded)
	}
	return responded
}

// PollNow polls all members and updates the cached reports. Concurrent callers share one poll. It implements
// httpapi.Options.Survey.
func (s *Poller) PollNow(ctx context.Context) {
	_, _, _ = s.onDemand.Do("", func() (any, error) {
		return s.Poll(context.WithoutCancel(ctx), s.Replicator.Members()), nil
	})
}

// CachedReports returns the latest report of each current member. It contacts no peer.
func (s *Poller) CachedReports() map[raft.MemberID]Report {
	return s.Reports.Merge(s.Replicator.Members(), nil)
}

// SmallestLimits returns the smallest memory and volume among this node and the members' latest reports.
func (s *Poller) SmallestLimits() sizing.Limits {
	limits := s.Limits()
	for _, r := range s.CachedReports() {
		limits = limits.Min(r.limits)
	}
	return limits
}

// addUsageAndHealth adds the node's version and usage to its frame and, once the replica runs, its progress and
// health.
func (s *Poller) addUsageAndHealth(b *wire.Bootstrap) {
	size, free := s.Volume()
	b.Version = s.Version
	b.MemoryUsedBytes = uint64(memory.Used())
	b.VolumeUsedBytes = uint64(max(size-free, 0))
	if running := s.Replicator.Replica.Load(); running != nil {
		b.AppliedIndex = uint64(running.Applied())
		b.PurgedRevision, b.PurgeDetail = s.PurgeProgress()
		status := s.Staleness()
		b.StaleCause = status.Cause
		b.StalenessMillis = uint64(status.Age.Milliseconds())
		b.Forked = running.Parked() == raft.ParkForked
		b.ForkBackups = s.ForkBackups()
	}
}

// DescribeMembers fills in members from the cached reports. It contacts no peer.
func (s *Poller) DescribeMembers(members []client.Member) {
	ids := map[string]raft.MemberID{}
	for _, m := range s.Replicator.Members() {
		ids[m.ID.String()] = m.ID
	}
	for i := range members {
		m := &members[i]
		r, reachable := s.Reports.get(ids[m.MemberID])
		// This node's own report needs no poll, so use a fresh one.
		if ids[m.MemberID] == s.Self.ID {
			ownFrame := s.OwnFrame()
			r = reportOf(&ownFrame)
			reachable = new(true)
		}
		m.Reachable = reachable
		m.Version = r.version
		m.AppliedIndex = r.appliedIndex
		m.MemoryBytes = r.memoryUsedBytes
		m.MemoryLimitBytes = r.limits.MemoryBytes
		m.DiskBytes = r.volumeUsedBytes
		m.DiskLimitBytes = r.limits.VolumeBytes
		m.Stale = r.staleCause != ""
		m.StaleCause = r.staleCause
		m.StalenessMillis = int64(r.stalenessMillis)
		m.Forked = r.forked
		if len(r.forkBackups) > 0 {
			m.ForkBackups = &r.forkBackups
		}
	}
}

// OwnFrame returns this node's full report, as the frame that it sends to peers. While the cluster forms
// (Initialized is false), the frame's Members are the nodes met so far. Afterwards they are the current
// membership, which is empty while the node waits to be added.
func (s *Poller) OwnFrame() wire.Bootstrap {
	b := s.Bootstrap.Announcement()
	if !b.Initialized {
		return b
	}
	s.addUsageAndHealth(&b)
	b.Members = nil
	if running := s.Replicator.Replica.Load(); running != nil {
		b.Members = running.Membership().Membership.Members
	}
	return b
}

// HandleAnnouncement passes a peer's frame to the bootstrap, and returns this node's frame as the reply. It
// implements transport.Options.Bootstrap.
func (s *Poller) HandleAnnouncement(_ context.Context, b wire.Bootstrap) wire.Bootstrap {
	s.Bootstrap.handleAnnouncement(b)
	return s.OwnFrame()
}

// PeersReportRemoval asks the other members for their memberships, and reports whether those prove that this
// member was removed. own is this member's latest membership.
func (s *Poller) PeersReportRemoval(ctx context.Context, own raft.MembershipAt) bool {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	members := own.Membership.Members
	replies := make([]wire.Bootstrap, len(members))
	var requests sync.WaitGroup
	for i, m := range members {
		if m.ID == s.Self.ID {
			continue
		}
		requests.Go(func() {
			reply, err := s.Network.Transport.Announce(ctx, m.Name, m.Address, s.OwnFrame())
			if err == nil && reply.MemberID == m.ID {
				replies[i] = reply
			}
		})
	}
	requests.Wait()
	return provesRemoval(replies, s.Self.ID, own.Index)
}

// provesRemoval reports whether the peers' replies show that self was removed after the membership at ownIndex. A
// reply counts only if its sender lists itself. One reply that lists self outweighs all others.
func provesRemoval(replies []wire.Bootstrap, self raft.MemberID, ownIndex raft.Index) bool {
	removed := false
	for i := range replies {
		reply := &replies[i]
		if !ContainsMember(reply.Members, reply.MemberID) {
			continue
		}
		if ContainsMember(reply.Members, self) {
			return false
		}
		// A peer that was down while this member was added doesn't list it either. This member may then hold the
		// only copy of some writes, and must not be told to empty its directory.
		if raft.Index(reply.AppliedIndex) >= ownIndex {
			removed = true
		}
	}
	return removed
}
