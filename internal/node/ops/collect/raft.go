package collect

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/system/metric"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// coreSamples lists the metrics that are read from raft.Status.
var coreSamples = []struct {
	metric.Metric
	of func(*raft.Status) float64
}{
	{metric.Gauge("conclave_raft_term", "Current term."),
		func(s *raft.Status) float64 { return float64(s.Term) }},
	{metric.Gauge("conclave_raft_is_leader", "1 on the leader."),
		func(s *raft.Status) float64 { return metric.Bool(s.Role == raft.Leader) }},
	{metric.Gauge("conclave_raft_has_leader", "1 while a leader is known."),
		func(s *raft.Status) float64 { return metric.Bool(s.Leader != raft.NoMember) }},
	{metric.Gauge("conclave_raft_commit_index", "Last index known to be committed."),
		func(s *raft.Status) float64 { return float64(s.Committed) }},
	{metric.Gauge("conclave_raft_durable_index", "Last index on this node's disk."),
		func(s *raft.Status) float64 { return float64(s.Durable) }},
	{metric.Gauge("conclave_raft_last_index", "Last index of the log."),
		func(s *raft.Status) float64 { return float64(s.Last) }},
	{metric.Gauge("conclave_raft_first_index", "First index that the log still holds."),
		func(s *raft.Status) float64 { return float64(s.Base + 1) }},
	{metric.Gauge("conclave_raft_snapshot_index", "Index of the newest snapshot."),
		func(s *raft.Status) float64 { return float64(s.SnapshotIndex) }},
	{metric.Gauge("conclave_raft_voters", "Voting members."),
		func(s *raft.Status) float64 { return float64(len(s.Membership.Voters)) }},
	{metric.Gauge("conclave_raft_learners", "Members that receive the log and don't vote."),
		func(s *raft.Status) float64 { return float64(len(s.Membership.Learners)) }},
	{metric.Gauge("conclave_raft_membership_index", "Index of the entry that holds the active membership."),
		func(s *raft.Status) float64 { return float64(s.MembershipIndex) }},
	{metric.Gauge("conclave_raft_membership_joint", "1 while a change of voters is in progress (joint consensus)."),
		func(s *raft.Status) float64 { return metric.Bool(s.Membership.IsJoint()) }},
	{metric.Gauge("conclave_raft_faulty", "1 while the log lacks entries that this node had acknowledged."),
		func(s *raft.Status) float64 { return metric.Bool(s.Faulty) }},
	{metric.Gauge("conclave_raft_parked", "1 while this node is parked: its state differs from the majority's, so it serves nothing."),
		func(s *raft.Status) float64 { return metric.Bool(s.Parked != raft.ParkNone) }},
	{metric.Counter("conclave_raft_parked_total", "Times that this node was parked."),
		func(s *raft.Status) float64 { return float64(s.Counts.Parked) }},
	{metric.Gauge("conclave_raft_disagreement_index", "Last index at which members' state hashes differed; 0 once all voters agree again."),
		func(s *raft.Status) float64 { return float64(s.Disagreement) }},
	{metric.Gauge("conclave_raft_disk_low", "1 while disk space is so low that the node refuses writes that add data."),
		func(s *raft.Status) float64 { return metric.Bool(s.Space >= raft.SpaceLow) }},
	{metric.Gauge("conclave_raft_disk_full", "1 while the disk has no space for log entries."),
		func(s *raft.Status) float64 { return metric.Bool(s.Space >= raft.SpaceFull) }},
	{metric.Gauge("conclave_raft_disk_stalled", "1 while a log write takes longer than the stall limit."),
		func(s *raft.Status) float64 { return metric.Bool(s.Stalled) }},
	{metric.Gauge("conclave_raft_write_age_seconds", "Age of the oldest unfinished log write."),
		func(s *raft.Status) float64 { return float64(s.WriteTicks) * replicator.Tick.Seconds() }},
	{metric.Counter("conclave_raft_pre_votes_total", "Pre-votes that this node started."),
		func(s *raft.Status) float64 { return float64(s.Counts.PreVotes) }},
	{metric.Counter("conclave_raft_elections_total", "Elections that this node started."),
		func(s *raft.Status) float64 { return float64(s.Counts.Elections) }},
	{metric.Counter("conclave_raft_elections_won_total", "Elections that this node won."),
		func(s *raft.Status) float64 { return float64(s.Counts.Won) }},
}

var (
	transfersSample = metric.Counter("conclave_raft_transfers_total",
		"Leadership transfers by this node, by result: done or failed.",
		"result")
	lagSample = metric.Gauge("conclave_raft_follower_lag_entries",
		"Log entries that the follower hasn't acknowledged. Only the leader reports it.",
		"peer", "member")
	contactSample = metric.Gauge("conclave_raft_follower_contact_seconds",
		"Time since the follower's last message. Only the leader reports it.",
		"peer", "member")

	appliedSample  = metric.Gauge("conclave_raft_applied_index", "Last index applied to the store.")
	changesSample  = metric.Counter("conclave_raft_leader_changes_total", "Leader changes that this node has seen.")
	lengthSample   = metric.Gauge("conclave_queue_length", "Current length of an internal queue.", "queue")
	capacitySample = metric.Gauge("conclave_queue_capacity", "Capacity of an internal queue.", "queue")
	droppedSample  = metric.Counter("conclave_raft_received_dropped_total",
		"Received messages dropped because the queue was full.")
)

// Core emits the metrics that come from the Raft core's status.
func Core(ch chan<- prometheus.Metric, s *raft.Status) {
	for _, c := range coreSamples {
		c.Emit(ch, c.of(s))
	}
	transfersSample.Emit(ch, float64(s.Counts.Transfers), "done")
	transfersSample.Emit(ch, float64(s.Counts.TransfersFailed), "failed")
	for _, f := range s.Followers {
		member, ok := s.Membership.Member(f.ID)
		if !ok {
			continue // The follower is being removed.
		}
		lagSample.Emit(ch, float64(s.Last-min(f.Match, s.Last)), member.Name, f.ID.String())
		contactSample.Emit(ch, float64(f.ContactTicks)*replicator.Tick.Seconds(), member.Name, f.ID.String())
	}
}

// Replica emits the replica's metrics that can be read without waiting for the Raft loop.
func Replica(ch chan<- prometheus.Metric, running *replica.Replica) {
	appliedSample.Emit(ch, float64(running.Applied()))
	changesSample.Emit(ch, float64(running.LeaderChanges()))
	droppedSample.Emit(ch, float64(running.Dropped()))
	for _, q := range running.Queues() {
		lengthSample.Emit(ch, float64(q.Length), q.Name)
		capacitySample.Emit(ch, float64(q.Capacity), q.Name)
	}
}
