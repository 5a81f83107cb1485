package node

import (
	"cmp"
	"context"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/conclave-dev/conclave/internal/node/httpapi"
	"github.com/conclave-dev/conclave/internal/node/memory"
	"github.com/conclave-dev/conclave/internal/node/peers"
	"github.com/conclave-dev/conclave/internal/node/staleness"
	"github.com/conclave-dev/conclave/internal/sizing"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// Each member periodically polls the others for their version, limits and health. The reports size the store,
// gate a raise of its feature level, and fill /v1/cluster. A report travels in wire.Bootstrap, the same frame
// with which nodes form a cluster.

const (
	// statusPollInterval is the time between two polls. A poll asks all members for their status reports.
	statusPollInterval = 5 * time.Second
	// statusPollTimeout is how long a member may take to answer.
	statusPollTimeout = 2 * time.Second
)

// maxLevel returns the newest feature level that this node knows.
func (o *Options) maxLevel() uint64 { return cmp.Or(o.maxFeatureLevel, config.FeatureLevel) }

// statusPoller polls the other members for their reports, and replies to their polls.
type statusPoller struct {
	options    *Options
	self       *raft.Member
	replicator *replicator
	network    *peers.Network
	purger     *diskPurger
	staleness  func() staleness.Status
	// forkBackups returns the value of memberReport.forkBackups for this node.
	forkBackups func() []string
	// bootstrap is set before the transport starts.
	bootstrap *bootstrap
	reports   reportCache
	dials     dialTimes
	// onDemand merges concurrent calls of pollNow into one poll.
	onDemand singleflight.Group
}

// bootstrapReport returns the part of this node's report that forming a cluster needs: its level and limits.
func (s *statusPoller) bootstrapReport() memberReport {
	return memberReport{maxLevel: s.options.maxLevel(), limits: s.options.limits()}
}

// poll asks members for their reports, and returns those that arrive in time. It also saves the reports, and
// which members responded, in s.reports.
func (s *statusPoller) poll(parent context.Context, members []raft.Member) map[raft.MemberID]memberReport {
	ctx, cancel := context.WithTimeout(parent, statusPollTimeout)
	defer cancel()
	ownFrame := s.ownFrame()
	replies := make([]wire.Bootstrap, len(members))
	var requests sync.WaitGroup
	for i, m := range members {
		if m.ID == s.self.ID {
			replies[i] = ownFrame
			continue
		}
		// After an error the reply is empty, and the member counts as unreachable.
		requests.Go(func() { replies[i], _ = s.requestReport(ctx, m, ownFrame) })
	}
	requests.Wait()
	responded := map[raft.MemberID]memberReport{}
	for i, m := range members {
		// A node that lost its disk replies at the same address with another ID, and doesn't count.
		if replies[i].MemberID == m.ID {
			responded[m.ID] = reportOf(&replies[i])
		}
	}
	s.reports.merge(s.replicator.members(), responded)
	// If the caller's context has ended, a missing reply doesn't show that a member is unreachable.
	if parent.Err() == nil {
		s.reports.recordReachable(members, responded)
	}
	return responded
}

// pollNow polls all members and updates the cached reports. Concurrent callers share one poll. It implements
// httpapi.Options.Survey.
func (s *statusPoller) pollNow(ctx context.Context) {
	_, _, _ = s.onDemand.Do("", func() (any, error) {
		return s.poll(context.WithoutCancel(ctx), s.replicator.members()), nil
	})
}

// cachedReports returns the latest report of each current member. It contacts no peer.
func (s *statusPoller) cachedReports() map[raft.MemberID]memberReport {
	return s.reports.merge(s.replicator.members(), nil)
}

// smallestLimits returns the smallest memory and volume among this node and the members' latest reports.
func (s *statusPoller) smallestLimits() sizing.Limits {
	limits := s.options.limits()
	for _, r := range s.cachedReports() {
		limits = limits.Min(r.limits)
	}
	return limits
}

// addUsageAndHealth adds the node's version and usage to its frame and, once the replica runs, its progress and
// health.
func (s *statusPoller) addUsageAndHealth(b *wire.Bootstrap) {
	size, free := s.options.volume()
	b.Version = s.options.Version
	b.MemoryUsedBytes = uint64(memory.Used())
	b.VolumeUsedBytes = uint64(max(size-free, 0))
	if running := s.replicator.replica.Load(); running != nil {
		b.AppliedIndex = uint64(running.Applied())
		b.PurgedRevision, b.PurgeDetail = s.purger.report()
		status := s.staleness()
		b.StaleCause = status.Cause
		b.StalenessMillis = uint64(status.Age.Milliseconds())
		b.Forked = running.Parked() == raft.ParkForked
		b.ForkBackups = s.forkBackups()
	}
}

// describeMembers fills in members from the cached reports. It contacts no peer.
func (s *statusPoller) describeMembers(members []httpapi.ClusterMember) {
	ids := map[string]raft.MemberID{}
	for _, m := range s.replicator.members() {
		ids[m.ID.String()] = m.ID
	}
	for i := range members {
		m := &members[i]
		r, reachable := s.reports.get(ids[m.MemberID])
		// This node's own report needs no poll, so use a fresh one.
		if ids[m.MemberID] == s.self.ID {
			ownFrame := s.ownFrame()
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
		m.StalenessMillis = r.stalenessMillis
		m.Forked = r.forked
		m.ForkBackups = r.forkBackups
	}
}

// ownFrame returns this node's full report, as the frame that it sends to peers. While the cluster forms
// (Initialized is false), the frame's Members are the nodes met so far. Afterwards they are the current
// membership, which is empty while the node waits to be added.
func (s *statusPoller) ownFrame() wire.Bootstrap {
	b := s.bootstrap.announcement()
	if !b.Initialized {
		return b
	}
	s.addUsageAndHealth(&b)
	b.Members = nil
	if running := s.replicator.replica.Load(); running != nil {
		b.Members = running.Membership().Membership.Members
	}
	return b
}

// handleAnnouncement passes a peer's frame to the bootstrap, and returns this node's frame as the reply. It
// implements transport.Options.Bootstrap.
func (s *statusPoller) handleAnnouncement(_ context.Context, b wire.Bootstrap) wire.Bootstrap {
	s.bootstrap.handleAnnouncement(b)
	return s.ownFrame()
}

// peersReportRemoval asks the other members for their memberships, and reports whether those prove that this
// member was removed. own is this member's latest membership.
func (s *statusPoller) peersReportRemoval(ctx context.Context, own raft.MembershipAt) bool {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	members := own.Membership.Members
	replies := make([]wire.Bootstrap, len(members))
	var requests sync.WaitGroup
	for i, m := range members {
		if m.ID == s.self.ID {
			continue
		}
		requests.Go(func() {
			reply, err := s.network.Transport.Announce(ctx, m.Name, m.Address, s.ownFrame())
			if err == nil && reply.MemberID == m.ID {
				replies[i] = reply
			}
		})
	}
	requests.Wait()
	return provesRemoval(replies, s.self.ID, own.Index)
}

// provesRemoval reports whether the peers' replies show that self was removed after the membership at ownIndex. A
// reply counts only if its sender lists itself. One reply that lists self outweighs all others.
func provesRemoval(replies []wire.Bootstrap, self raft.MemberID, ownIndex raft.Index) bool {
	removed := false
	for i := range replies {
		reply := &replies[i]
		if !containsMember(reply.Members, reply.MemberID) {
			continue
		}
		if containsMember(reply.Members, self) {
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
