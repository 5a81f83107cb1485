package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// After a cluster has lost its quorum, a person can name one member, the survivor, from whose data to rebuild it.
// This file checks that request before planRecovery acts on it, and describes the members that could be named.

// recoveryBlocker explains why the requested recovery must not begin, or returns "". A recovery discards every
// log but the survivor's. So the survivor must be an intact member with the newest usable log, and the old
// cluster must be unable to regain a quorum.
func recoveryBlocker(o *Observed, id identity, view raftView) string {
	name := o.Cluster.Spec.Recovery.QuorumLoss.Survivor
	ordinal, ok := resources.PodOrdinal(o.Cluster.Name, name)
	status := o.Reports[name].Status
	claim := o.claimOf(name)
	switch {
	case !ok || ordinal >= id.podCount:
		return fmt.Sprintf("no pod of the cluster has that name; the %d pods start at %s",
			id.podCount, resources.PodName(o.Cluster.Name, 0))
	case view.followedLeaderMayHaveQuorum():
		return "members follow " + view.followedLeader + ", which may have a quorum"
	case isMissingOrDeleting(claim) || !isBound(claim):
		return "its volume claim is missing, unbound or being deleted"
	case status == nil || status.ClusterID != id.clusterID || status.Name != name:
		return "it doesn't answer as a member of the cluster, so its data is unknown"
	case status.State != admin.StateRunning || !isInOwnMembership(status):
		return "it isn't a member of the cluster: its volume is empty, or it was removed"
	case status.Faulty:
		return "its disk has lost entries that it had acknowledged"
	// A parked member has quarantined itself, and serves nothing.
	case status.Parked != "":
		return "it is parked, and its data may be wrong: " + status.Parked
	}
	if keyProblem := checkEncryptionKeys(o, name); keyProblem.Reason != "" {
		return "it must restart, but " + keyProblem.Message
	}
	if why := newerLogBlocker(o, id, status); why != "" {
		return why
	}
	return oldVotersBlocker(o, id, status)
}

// newerLogBlocker names a running member whose log is newer than the survivor's, or returns "".
func newerLogBlocker(o *Observed, id identity, survivor *admin.Status) string {
	for _, other := range survivorCandidates(o, id.clusterID) {
		switch {
		case other.Faulty || other.Parked != "":
			continue // It can't be the survivor, so its log doesn't count.
		case compareLogs(other, survivor) > 0:
			return fmt.Sprintf("%s has a newer log, up to entry %d of term %d. Choose it as the survivor",
				other.Name, other.LastIndex, other.LastTerm)
		}
	}
	return ""
}

// oldVotersBlocker explains why old voters block a recovery, or returns "". They block it if enough may return
// to form a quorum, or if a voter that may return hasn't reported its log. It checks the membership in the
// survivor's log and the one in the status, because either may have missed the last change.
func oldVotersBlocker(o *Observed, id identity, survivor *admin.Status) string {
	var logVoters, statusVoters []admin.Member
	for _, member := range survivor.Members {
		if member.Role == roleVoter {
			logVoters = append(logVoters, member)
		}
	}
	for _, member := range o.Cluster.Status.Members {
		if member.Role == v1.MemberVoter {
			statusVoters = append(statusVoters, admin.Member{MemberID: member.MemberID, Name: member.Name})
		}
	}
	for _, voters := range [][]admin.Member{logVoters, statusVoters} {
		var mayComeBack, silent []string
		for _, voter := range voters {
			if !mayReturn(o, id, voter) {
				continue
			}
			mayComeBack = append(mayComeBack, voter.Name)
			if o.ownStatus(voter.Name, id.clusterID) == nil {
				silent = append(silent, voter.Name)
			}
		}
		mayFormQuorum := len(voters) > 0 && int32(len(mayComeBack)) >= resources.Quorum(int32(len(voters)))
		// Volumes that were copied from another namespace are exempt. Their members dial the original's
		// addresses, so they never form a quorum, however many return.
		if mayFormQuorum && copiedFrom(o, id.clusterID) == "" {
			return fmt.Sprintf("%s may come back with their data and form a quorum. Repair them, or delete the pods and volume claims of permanently lost members",
				strings.Join(mayComeBack, ", "))
		}
		if len(silent) > 0 {
			return fmt.Sprintf("%s doesn't answer and may have a newer log. Repair it, or delete its pod and volume claim if it is permanently lost",
				strings.Join(silent, ", "))
		}
	}
	return ""
}

// mayReturn reports whether a member may still have its log, and so could rejoin. If its pod's own node
// responds, the member ID in the response decides. Otherwise it may return if its container runs or its PVC
// is bound. A PVC that is being deleted counts until the pod is gone, because the container may
// start once more.
func mayReturn(o *Observed, id identity, member admin.Member) bool {
	if status := o.ownStatus(member.Name, id.clusterID); status != nil {
		return status.MemberID == member.MemberID
	}
	if pod := o.Pods[member.Name]; pod != nil && ContainerRuns(pod) {
		return true
	}
	claim := o.claimOf(member.Name)
	if claim == nil || !isBound(claim) {
		return false
	}
	return claim.DeletionTimestamp == nil || o.Pods[member.Name] != nil
}

// isInOwnMembership reports whether a node is in the membership of its own log.
func isInOwnMembership(status *admin.Status) bool {
	return slices.ContainsFunc(status.Members, func(member admin.Member) bool {
		return member.MemberID == status.MemberID
	})
}

// compareLogs compares two members' logs as an election does: by the last entry's term, then by its
// index.
func compareLogs(a, b *admin.Status) int {
	return cmp.Or(cmp.Compare(a.LastTerm, b.LastTerm), cmp.Compare(a.LastIndex, b.LastIndex))
}

// survivorCandidates returns the statuses of the running members, newest log first.
func survivorCandidates(o *Observed, clusterID string) []*admin.Status {
	var found []*admin.Status
	for _, name := range sortedNames(o.Reports) {
		status := o.Reports[name].Status
		if status == nil || status.ClusterID != clusterID || status.Name != name {
			continue
		}
		if status.State == admin.StateRunning && isInOwnMembership(status) {
			found = append(found, status)
		}
	}
	slices.SortStableFunc(found, func(a, b *admin.Status) int { return compareLogs(b, a) })
	return found
}

// describeCandidates returns a message suffix that says where each running member's log ends.
func describeCandidates(o *Observed, clusterID string) string {
	var descriptions []string
	for _, status := range survivorCandidates(o, clusterID) {
		description := fmt.Sprintf("%s up to entry %d of term %d", status.Name, status.LastIndex, status.LastTerm)
		switch {
		case status.Faulty:
			description += " (its disk lost entries)"
		case status.Parked != "":
			description += " (parked)"
		}
		descriptions = append(descriptions, description)
	}
	text := ""
	if len(descriptions) > 0 {
		text = "; logs: on " + strings.Join(descriptions, ", on ")
	}
	if request := o.Cluster.Spec.Recovery.QuorumLoss; request.Survivor != "" && request.ConfirmClusterID != clusterID {
		text += fmt.Sprintf("; spec.recovery.quorumLoss is about cluster %q, not %s, and isn't acted on",
			request.ConfirmClusterID, clusterID)
	}
	return text
}
