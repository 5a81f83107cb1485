package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// operations implements the interfaces of package opsapi for a node.
type operations struct{ *node }

// statusTimeout limits the wait for the Raft loop to return its status.
const statusTimeout = 2 * time.Second

// stuckAfter is how long the Raft loop, which wakes at every tick, may fail to run before /livez fails.
const stuckAfter = 10 * time.Second

// Status implements opsapi.Node. The Raft fields stay empty if the node has no cluster yet, or if the Raft loop
// doesn't respond within statusTimeout.
func (o operations) Status() admin.Status {
	n := o.node
	s := admin.Status{
		Name:                     n.identity.Name,
		ClusterID:                n.identity.ClusterID,
		MemberID:                 n.identity.Member.String(),
		Address:                  n.self.Address,
		Version:                  n.options.Version,
		State:                    n.lifecycleState(),
		Members:                  []admin.Member{},
		ElectionTimeoutMaxMillis: n.options.ElectionTimeoutMax.Milliseconds(),
	}
	s.Ready, s.NotReadyReason = o.Ready()
	n.describeStaleness(&s)
	s.Capacity = n.memory.Status()
	s.Store = n.settings.Status()
	s.Access = n.accessMode.Status()
	s.HoldsReaders = n.checkReaderHold() != nil
	s.ForkBackups = n.forkBackupPaths()
	s.LogsSetAside = n.log.SetAside()
	s.UnknownPeers = n.unknownPeers.List(time.Now())
	s.Encryption = n.encryption.Report.Load()
	running := n.replicator.Replica.Load()
	if running == nil {
		return s
	}
	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	core, err := running.Status(ctx)
	if err != nil {
		s.NotReadyReason = err.Error()
		return s
	}
	s.AppliedIndex = uint64(running.Applied())
	describeRaft(&s, &core)
	s.StateHashes = n.hashes.forStatus(n.state.View())
	return s
}

// describeRaft adds the Raft core's role, log and membership to a status.
func describeRaft(s *admin.Status, core *raft.Status) {
	s.Role = core.Role.String()
	s.Term = uint64(core.Term)
	s.CommitIndex = uint64(core.Committed)
	s.FirstIndex = uint64(core.Base) + 1
	s.LastIndex = uint64(core.Last)
	s.SnapshotIndex = uint64(core.SnapshotIndex)
	s.LastTerm = uint64(core.LastTerm)
	if core.Leader != raft.NoMember {
		s.LeaderID = core.Leader.String()
		member, _ := core.Membership.Member(core.Leader)
		s.Leader = member.Name
	}
	s.Space = core.Space.String()
	s.Stalled = core.Stalled
	s.Faulty = core.Faulty
	if core.Faulty {
		s.MissingIndex = uint64(core.Watermark.Index)
	}
	s.DisagreementIndex = uint64(core.Disagreement)
	s.Forked = core.Parked == raft.ParkForked
	if core.Parked != raft.ParkNone {
		s.Parked = core.Parked.String()
	}
	s.MembershipIndex = uint64(core.MembershipIndex)
	s.Joint = core.Membership.IsJoint()
	for _, m := range core.Membership.Members {
		s.Members = append(s.Members, memberStatus(core, m))
	}
	slices.SortFunc(s.Members, byName)
}

// byName compares members by name, then by ID.
func byName(a, b admin.Member) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.MemberID, b.MemberID))
}

// adminMember converts a member to an admin.Member, with its role in the membership.
func adminMember(membership *raft.Membership, m raft.Member) admin.Member {
	member := admin.Member{MemberID: m.ID.String(), Name: m.Name, Address: m.Address, Role: "Learner"}
	if membership.IsVoter(m.ID) {
		member.Role = "Voter"
	}
	return member
}

// memberStatus returns a member's entry in the status. On a leader, it includes the replication progress.
func memberStatus(core *raft.Status, m raft.Member) admin.Member {
	member := adminMember(&core.Membership, m)
	for _, f := range core.Followers {
		if f.ID != m.ID {
			continue
		}
		member.MatchIndex = uint64(f.Match)
		member.SinceContactMillis = new(int64(f.ContactTicks) * replicator.Tick.Milliseconds())
		lag := uint64(core.Last - min(f.Match, core.Last))
		member.Progress = f.State
		member.LagEntries = &lag
		member.DiskFull = f.DiskFull
		member.Parked = f.Parked
		if member.Role == "Learner" {
			member.Promotable = f.Promotion == raft.ReasonNone
			if !member.Promotable {
				member.NotPromotableReason = f.Promotion.String()
			}
		}
	}
	if core.Role == raft.Leader && m.ID == core.ID {
		zeroMillis := int64(0)
		member.MatchIndex = uint64(core.Durable)
		member.SinceContactMillis = &zeroMillis
	}
	return member
}

// Alive implements opsapi.Node, for /livez. It fails only if the Raft loop is stuck.
func (o operations) Alive() error {
	running := o.replicator.Replica.Load()
	if running == nil {
		return nil
	}
	if since := running.SinceWakeUp(); since > stuckAfter {
		return fmt.Errorf("the replica's loop has not run for %v", since.Round(time.Millisecond))
	}
	return nil
}

// Ready implements opsapi.Node, for /readyz. If several reasons apply, it returns the first.
func (o operations) Ready() (ready bool, reason string) {
	n := o.node
	switch lifecycle := n.lifecycleState(); {
	case lifecycle == admin.StateStopping:
		return false, "stopping"
	case lifecycle == admin.StateAwaitingRestore:
		return false, n.restore.reason()
	case lifecycle == admin.StateInitial:
		return false, n.poller.Bootstrap.NotReadyReason()
	// A faulty member has lost log entries. If those included its membership, it looks like a node that waits to
	// be added.
	case lifecycle == admin.StateAwaitingAdd && n.log.State().Faulty:
		return false, lostLogReason(n.log.State(), n.self.ID)
	case !n.ready.servesLocalReads.Load() && isFaultySoleVoter(n.log.State(), n.self.ID):
		return false, lostLogReason(n.log.State(), n.self.ID)
	case lifecycle == admin.StateAwaitingAdd:
		return false, "the cluster exists without this member; waiting to be added"
	case lifecycle == admin.StateRemoved:
		return false, "this member was removed from the cluster; stop the node, and empty its data directory before it is used again"
	}
	if reason := parkedReason(n.state.Fault, n.replicator.CheckParked); reason != "" {
		return false, reason
	}
	reason = n.notReadyReason()
	return reason == "", reason
}

// parkedReason returns why the member is parked, or "". A parked member is quarantined: it can't apply the log, or
// its state differs from the other members'. A repair can clear either error at any moment.
func parkedReason(stateFault, checkParked func() error) string {
	if err := stateFault(); err != nil {
		return fmt.Sprintf("parked: %v", err)
	}
	if err := checkParked(); err != nil {
		return err.Error()
	}
	return ""
}

// LeaderKnown implements opsapi.Node.
func (o operations) LeaderKnown() bool { return o.store.LeaderKnown() }

// Probe implements opsapi.Node, for /quorumz. It passes a read barrier, and checks the connections for writes.
func (o operations) Probe(ctx context.Context) error {
	if err := o.replicator.ReadBarrier(ctx); err != nil {
		return err
	}
	return o.awaitWritePath(ctx)
}
