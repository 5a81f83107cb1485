package plan

import (
	"cmp"
	"fmt"
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// participationLagEntries is how far a healthy member's match index may lag behind the leader's
// commit index, if its staleness is unknown: it has just started, or doesn't respond to the
// operator. Some lag is normal on a busy leader.
const participationLagEntries = 1000

// Values of fields in admin.Status.
const (
	roleLeader  = "Leader"
	roleVoter   = "Voter"
	roleLearner = "Learner"
	spaceFull   = "full"
)

// raftView is the state of the Raft cluster, derived from the members' reports.
type raftView struct {
	// leader is the status of a leader that heard from a quorum of voters within the election
	// timeout, or nil. If there are several, it is the one with the highest term.
	leader *admin.Status
	// isolatedLeader is the name of a member that reports itself as leader, but hasn't heard from a
	// quorum.
	isolatedLeader string
	// followedLeader is the leader that the responding members name, in the highest term that has one. It can
	// reveal a leader that the operator itself can't reach.
	followedLeader string
	// responding counts the nodes that responded with this cluster's ID. unresponsive counts the other running
	// pods.
	responding, unresponsive int
	// healthy holds the IDs of the members that count towards a quorum. See healthyMembers.
	healthy map[string]bool
}

// deriveView combines the members' reports. It ignores a report from another cluster, or under
// another name than its pod's.
func deriveView(o *Observed, clusterID string) raftView {
	var v raftView
	var followedTerm uint64
	for _, name := range sortedNames(o.Reports) {
		status := o.Reports[name].Status
		if status == nil || status.ClusterID != clusterID || status.Name != name {
			continue
		}
		v.responding++
		if status.Leader != "" && status.Term >= followedTerm {
			v.followedLeader = status.Leader
			followedTerm = status.Term
		}
		if status.Role != roleLeader || status.State != admin.StateRunning {
			continue
		}
		if !hasQuorum(status, contactLimit(o, status)) {
			v.isolatedLeader = name
		} else if v.leader == nil || status.Term > v.leader.Term {
			v.leader = status
		}
	}
	running := 0
	for _, pod := range o.Pods {
		if ContainerRuns(pod) {
			running++
		}
	}
	v.unresponsive = max(0, running-v.responding)
	if v.leader != nil {
		v.healthy = healthyMembers(o, v.leader)
	}
	return v
}

// contactLimit returns how many milliseconds a member may be silent towards the leader and still
// count: the election timeout that the leader runs with.
//
// The spec's timeout is only the fallback for a leader that reports none. After an edit of the spec, the members
// keep their old timing until their pods restart. Measured by a new, shorter timeout, they could look unhealthy,
// which would block the very rolling update that applies it.
func contactLimit(o *Observed, leader *admin.Status) int64 {
	if leader.ElectionTimeoutMaxMillis > 0 {
		return leader.ElectionTimeoutMaxMillis
	}
	return int64(o.Cluster.Spec.Raft.ElectionTimeoutMaxMilliseconds)
}

// couldHaveLeader reports whether the pods that run but don't respond could form a quorum by themselves. The
// cluster may then be fine, and only the operator cut off.
func (v raftView) couldHaveLeader(members int32) bool {
	return int32(v.unresponsive) >= resources.Quorum(members)
}

// followedLeaderMayHaveQuorum reports whether members name a leader, and it isn't the one that is known to have
// lost its quorum.
func (v raftView) followedLeaderMayHaveQuorum() bool {
	return v.followedLeader != "" && v.followedLeader != v.isolatedLeader
}

// quorum returns the smallest majority of the leader's voters.
func (v raftView) quorum() int32 {
	return resources.Quorum(int32(len(v.voters())))
}

// hasQuorum reports whether a leader heard from a quorum of voters in time, itself
// included.
func hasQuorum(leader *admin.Status, limitMillis int64) bool {
	var voters, heard int32
	for _, member := range leader.Members {
		if member.Role != roleVoter {
			continue
		}
		voters++
		if isRecentlyActive(leader, member, limitMillis) {
			heard++
		}
	}
	return voters > 0 && heard >= resources.Quorum(voters)
}

// unreachableVoters returns the names of the voters that a leader hasn't heard from in time.
func unreachableVoters(o *Observed, leader string) []string {
	var names []string
	status := o.Reports[leader].Status
	for _, member := range status.Members {
		if member.Role == roleVoter && !isRecentlyActive(status, member, contactLimit(o, status)) {
			names = append(names, member.Name)
		}
	}
	return names
}

func isRecentlyActive(leader *admin.Status, member admin.Member, limitMillis int64) bool {
	if member.MemberID == leader.MemberID {
		return true
	}
	return member.SinceContactMillis != nil && *member.SinceContactMillis <= limitMillis
}

// healthyMembers returns the IDs of the members, the leader included, that can acknowledge entries
// and have caught up.
func healthyMembers(o *Observed, leader *admin.Status) map[string]bool {
	ids := map[string]bool{}
	for _, member := range leader.Members {
		if canAcknowledge(o, leader, member) && hasCaughtUp(o, leader, member) {
			ids[member.MemberID] = true
		}
	}
	return ids
}

// canAcknowledge reports whether the leader heard from a member in time, and the member has disk space
// and isn't impaired.
func canAcknowledge(o *Observed, leader *admin.Status, member admin.Member) bool {
	return isRecentlyActive(leader, member, contactLimit(o, leader)) && !member.DiskFull && !isImpaired(o, member)
}

// hasCaughtUp reports whether a member's lag is small. A member that measures its staleness, the time since it
// last confirmed its state with a leader, decides that itself. Counting entries is only the fallback, because a
// few entries of a quiet store can span weeks.
func hasCaughtUp(o *Observed, leader *admin.Status, member admin.Member) bool {
	status := o.Reports[member.Name].Status
	switch {
	case o.isStale(member.Name):
		return false
	case member.MemberID == leader.MemberID:
		return true
	case member.MatchIndex == 0: // A new leader reports 0 for every follower, until that follower replies.
		return false
	case status != nil && status.StalenessMillis != nil:
		return true // It measures its staleness, and isn't stale.
	default:
		return member.MatchIndex+participationLagEntries >= leader.CommitIndex
	}
}

// isImpaired reports whether a member must not count as healthy, even if the leader hears from it.
func isImpaired(o *Observed, member admin.Member) bool {
	if pod := o.Pods[member.Name]; pod != nil && pod.DeletionTimestamp != nil {
		return true // It still serves, but is about to stop.
	}
	if o.losesVolume(member.Name) {
		return true // Its PVC is being deleted.
	}
	if o.isForked(member.Name, member.MemberID) {
		return true // Its history has diverged, so it never campaigns.
	}
	status := o.Reports[member.Name].Status
	switch {
	case status == nil:
		return false // It doesn't respond to the operator, so only the leader's view counts.
	case status.MemberID != member.MemberID || status.State != admin.StateRunning:
		return true // The pod doesn't run this member.
	case status.Faulty:
		return true // It has lost entries that it acknowledged.
	case status.Stalled || status.Space == spaceFull:
		return true // It can't write.
	case status.Parked != "":
		return true // It has quarantined itself, so it never campaigns.
	}
	return false
}

// quorumUnknownReason explains why the operator can't compute a quorum from the leader's membership. It
// returns "" if it can, or if there is no leader.
func (v raftView) quorumUnknownReason() string {
	if v.leader == nil {
		return ""
	}
	// A joint configuration has two sets of voters, each with its own quorum.
	if v.leader.Joint {
		return "the membership is being changed"
	}
	for _, member := range v.leader.Members {
		if member.Role != roleVoter && member.Role != roleLearner {
			return fmt.Sprintf("%s has the role %q, which this operator doesn't know", member.Name, member.Role)
		}
	}
	return ""
}

// changeBlockedReason explains why the membership is no safe basis for a change. It returns "" if a leader
// reports a committed membership that the operator understands.
func (v raftView) changeBlockedReason() string {
	switch {
	case v.leader == nil:
		return "no leader with a quorum reports the membership"
	case v.leader.MembershipIndex > v.leader.CommitIndex:
		return "the membership is being changed"
	}
	return v.quorumUnknownReason()
}

// isMember reports whether the leader's membership has this ID.
func (v raftView) isMember(memberID string) bool {
	return v.leader != nil && slices.ContainsFunc(v.leader.Members, func(member admin.Member) bool {
		return member.MemberID == memberID
	})
}

func (v raftView) isVoter(memberID string) bool {
	return slices.ContainsFunc(v.voters(), func(member admin.Member) bool { return member.MemberID == memberID })
}

// voters returns the voters in the leader's membership. During a replacement, two of them may have
// the same name.
func (v raftView) voters() []admin.Member {
	var voters []admin.Member
	if v.leader == nil {
		return nil
	}
	for _, member := range v.leader.Members {
		if member.Role == roleVoter {
			voters = append(voters, member)
		}
	}
	return voters
}

// isReadyAndHealthy reports whether a member is healthy and its pod is Ready, so that both the quorum and
// clients can rely on it.
func (v raftView) isReadyAndHealthy(o *Observed, name string) bool {
	if v.leader == nil || !PodReady(o.Pods[name]) {
		return false
	}
	return slices.ContainsFunc(v.leader.Members, func(member admin.Member) bool {
		return member.Name == name && v.healthy[member.MemberID]
	})
}

// countHealthyVotersExcept counts the healthy voters, except those with the given name. With "", it counts all.
func (v raftView) countHealthyVotersExcept(without string) int32 {
	var count int32
	for _, member := range v.voters() {
		if member.Name != without && v.healthy[member.MemberID] {
			count++
		}
	}
	return count
}

// unhealthyVoters returns the names of the voters that aren't healthy.
func (v raftView) unhealthyVoters() []string {
	var names []string
	for _, member := range v.voters() {
		if !v.healthy[member.MemberID] {
			names = append(names, member.Name)
		}
	}
	return names
}

// memberStatuses returns status.members: the leader's membership or, without a leader, the previous list. A member that
// doesn't respond keeps its last known version, and counts as ready only if its pod is Ready and mayServe holds.
func (v raftView) memberStatuses(o *Observed) []v1.MemberStatus {
	previous := o.Cluster.Status.Members
	members := slices.Clone(previous)
	if v.leader != nil {
		members = membersOf(v.leader, previous)
	}
	for i := range members {
		member := &members[i]
		member.Ready = PodReady(o.Pods[member.Name])
		member.Forked = o.isForked(member.Name, member.MemberID)
		status := o.Reports[member.Name].Status
		if status == nil {
			member.Ready = member.Ready && v.mayServe(o, member.MemberID)
			continue
		}
		if status.MemberID != member.MemberID {
			member.Ready = false // The pod no longer has this member's volume.
			continue
		}
		member.Version = status.Version
	}
	slices.SortFunc(members, func(a, b v1.MemberStatus) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.MemberID, b.MemberID))
	})
	return members
}

// mayServe estimates whether a member that doesn't respond to the operator serves clients. It reports true if
// the leader hears from the member, or if there is no leader to ask.
func (v raftView) mayServe(o *Observed, memberID string) bool {
	return v.leader == nil || slices.ContainsFunc(v.leader.Members, func(member admin.Member) bool {
		return member.MemberID == memberID && isRecentlyActive(v.leader, member, contactLimit(o, v.leader))
	})
}

// membersOf converts the leader's membership to status entries. It carries over Version and StaleBeforeUpdate,
// which the leader doesn't report.
func membersOf(leader *admin.Status, previous []v1.MemberStatus) []v1.MemberStatus {
	members := make([]v1.MemberStatus, 0, len(leader.Members))
	for _, reported := range leader.Members {
		member := v1.MemberStatus{MemberID: reported.MemberID, Name: reported.Name, Role: v1.MemberLearner}
		if reported.Role == roleVoter {
			member.Role = v1.MemberVoter
		}
		for _, before := range previous {
			if before.MemberID == member.MemberID {
				member.StaleBeforeUpdate = before.StaleBeforeUpdate
				member.Version = before.Version
			}
		}
		members = append(members, member)
	}
	return members
}
