package plan

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/controller/resources"
)

// This file recovers a cluster that has permanently lost its quorum, from one survivor that a person
// chose:
//
//  1. The operator writes status.operation, with a new cluster ID. From then on, that is the
//     cluster's ID.
//  2. The owned objects get the new ID as usual, so no new pod can join the old cluster.
//  3. The survivor's pod restarts, and recovers its volume at startup.
//  4. Once the survivor leads, the operator deletes all other PVCs and pods.
//  5. The new pods join like any new member.

// ActiveRecovery returns status.operation if it is a quorum recovery, and nil otherwise.
func ActiveRecovery(cluster *v1.RaftCluster) *v1.Operation {
	if op := cluster.Status.Operation; op != nil && op.Type == v1.OperationRecoverQuorum {
		return op
	}
	return nil
}

// recoveryOf returns the recovery settings for the nodes' configuration.
func recoveryOf(cluster *v1.RaftCluster) resources.Recovery {
	if op := ActiveRecovery(cluster); op != nil {
		return resources.Recovery{From: op.FromClusterID, Survivor: op.Target}
	}
	return resources.Recovery{}
}

// newClusterID derives the recovered cluster's ID from the old ID and the survivor's PVC. Two
// reconciles that race to begin a recovery get the same ID. A recovery from another PVC, or a later
// one from the same PVC, gets a different ID.
func newClusterID(from, claimUID string) string {
	sum := sha256.Sum256([]byte("recover " + from + " from " + claimUID))
	return hex.EncodeToString(sum[:16])
}

// planRecovery continues a recovery, or begins the one that the spec asks for. It returns false if none is in
// progress or requested. A request is ignored while the cluster has a leader. It must also name the current
// cluster ID, so a request that stays in the spec can't start a second recovery.
func planRecovery(o *Observed, id identity, v raftView) (memberAction, bool) {
	if op := ActiveRecovery(o.Cluster); op != nil {
		p := membershipPlanner{o: o, id: id, view: v, wantedPods: o.Cluster.Spec.Replicas}
		return p.resumeRecovery(*op), true
	}
	request := o.Cluster.Spec.Recovery.QuorumLoss
	if request.Survivor == "" || request.ConfirmClusterID != id.clusterID || v.leader != nil {
		return memberAction{}, false
	}
	if why := recoveryBlocker(o, id, v); why != "" {
		return memberAction{operation: o.Cluster.Status.Operation, stalled: true,
			explanation: explainf(v1.ReasonRecoveryBlocked, "the operator can't recover from %s: %s",
				request.Survivor, why)}, true
	}
	p := membershipPlanner{o: o, id: id, view: v, wantedPods: o.Cluster.Spec.Replicas}
	op := p.newOperation(v1.OperationRecoverQuorum, request.Survivor)
	op.Step, op.FromClusterID = v1.StepRecoverSurvivor, id.clusterID
	op.ClusterID = newClusterID(id.clusterID, op.PVCUID)
	// The recovery restarts the survivor's pod, so op identifies the survivor only by its member ID and PVC.
	op.TargetMemberID, op.PodUID = o.Reports[request.Survivor].Status.MemberID, ""
	// The action needs no step of its own: the caller records op in status.operation, which is step 1.
	return p.wait(op, "recovering from the data on %s: cluster %s becomes cluster %s",
		op.Target, op.FromClusterID, op.ClusterID), true
}

// resumeRecovery returns the next action of a recovery. Once the survivor leads, the recovery
// continues even if its PVC is deleted: the survivor still has the data, and new members should
// copy it as soon as possible.
func (p membershipPlanner) resumeRecovery(op v1.Operation) memberAction {
	claim, set := p.o.claimOf(op.Target), p.o.StatefulSet()
	claimExists := claim != nil && string(claim.UID) == op.PVCUID
	leads := p.view.leader != nil && p.view.leader.Name == op.Target
	switch {
	case !leads && !claimExists:
		return p.stall(op, v1.ReasonRecoveryBlocked, "the recovery can't continue because the volume claim of survivor %s is gone",
			op.Target)
	case !leads && isMissingOrDeleting(claim):
		return p.stall(op, v1.ReasonRecoveryBlocked, "the volume claim of survivor %s is being deleted. "+
			"Its data is lost when the pod stops, so copy the data now", op.Target)
	case set == nil || set.Status.ObservedGeneration != set.Generation || set.Status.UpdateRevision == "":
		return p.wait(op, "waiting for the StatefulSet controller to see the new cluster ID")
	case !leads:
		return p.recoverSurvivor(op)
	case claimExists && !isMissingOrDeleting(claim) && claim.Annotations[v1.AnnotationClusterID] != op.ClusterID:
		return p.do(op, AnnotateClusterID{[]string{claim.Name}, op.ClusterID}, "annotating %s with the new cluster ID",
			claim.Name)
	}
	op.Step = v1.StepDeleteOthers
	return p.deleteOthers(op)
}

// recoverSurvivor restarts the survivor's pod, so that it starts with the recovery settings.
func (p membershipPlanner) recoverSurvivor(op v1.Operation) memberAction {
	pod, keyProblem := p.o.Pods[op.Target], checkEncryptionKeys(p.o, op.Target)
	switch {
	case pod == nil || pod.DeletionTimestamp != nil:
		return p.wait(op, "waiting for a new pod of %s", op.Target)
	// The pod already has the template with the new cluster ID, so it needs no restart.
	case !slices.Contains(outdatedPods(p.o, p.id, p.o.StatefulSet()), pod):
		return p.wait(op, "waiting for %s to lead cluster %s: %s",
			op.Target, op.ClusterID, cmp.Or(memberProblem(p.o, op.Target).Message, "it is ready"))
	// The Secret lacks an encryption key of the volume. The running process may hold the last copy of that key.
	case keyProblem.Reason != "" && ContainerRuns(pod):
		return p.stall(op, v1.ReasonRecoveryBlocked, "the recovery must restart %s, but %s",
			op.Target, keyProblem.Message)
	}
	return p.do(op, DeletePod{pod.Name, string(pod.UID)}, "restarting pod %s to recover its volume", op.Target)
}

// deleteOthers deletes the rest of the old cluster, one object per call. A pod is outdated if it was created
// before the recovery, or its PVC is being deleted.
//
// It first deletes each PVC with the old ID. A PVC without an ID goes too if its pod is outdated, because that
// pod may have initialized it for the old cluster. Then it deletes the pods that are outdated or have lost their
// PVC.
func (p membershipPlanner) deleteOthers(op v1.Operation) memberAction {
	outdated := map[string]bool{}
	for _, pod := range outdatedPods(p.o, p.id, p.o.StatefulSet()) {
		outdated[pod.Name] = true
	}
	for _, name := range sortedNames(p.o.Claims) {
		claim := p.o.Claims[name]
		ordinal, ok := resources.ClaimOrdinal(p.o.Cluster.Name, name)
		member := resources.PodName(p.o.Cluster.Name, ordinal)
		if !ok || member == op.Target || isRetained(claim) || isMissingOrDeleting(claim) {
			continue
		}
		if clusterID := claim.Annotations[v1.AnnotationClusterID]; clusterID == op.FromClusterID ||
			(clusterID == "" && outdated[member]) {
			if !hasClusterLabel(p.o.Cluster, claim) {
				return p.stall(op, v1.ReasonVolumeOwnershipUnknown, "%s needs a new volume, but %s",
					member, foreignClaimMessage(p.o.Cluster, claim))
			}
			return p.do(op, DeleteClaim{name, string(claim.UID)}, "deleting volume claim %s of the old cluster", name)
		}
	}
	for _, name := range sortedNames(p.o.Pods) {
		pod := p.o.Pods[name]
		if name != op.Target && pod.DeletionTimestamp == nil && (outdated[name] || isMissingOrDeleting(p.o.claimOf(name))) {
			return p.do(op, DeletePod{name, string(pod.UID)}, "deleting pod %s of the old cluster", name)
		}
	}
	// An action without an operation ends the recovery.
	return memberAction{
		explanation: explainf(v1.ReasonRecoveringQuorum, "%s is now the only member of cluster %s, with its data from cluster %s; the operator adds new members next",
			op.Target, op.ClusterID, op.FromClusterID),
	}
}

// recoveryBlocker explains why the requested recovery must not begin, or returns "". A recovery discards every
// log but the survivor's. So the survivor must be an intact member with the newest usable log, and the old
// cluster must be unable to regain a quorum.
func recoveryBlocker(o *Observed, id identity, v raftView) string {
	name := o.Cluster.Spec.Recovery.QuorumLoss.Survivor
	ordinal, ok := resources.PodOrdinal(o.Cluster.Name, name)
	status, claim := o.Reports[name].Status, o.claimOf(name)
	switch {
	case !ok || ordinal >= id.podCount:
		return fmt.Sprintf("no pod of the cluster has that name; the %d pods start at %s",
			id.podCount, resources.PodName(o.Cluster.Name, 0))
	// Members name a leader, and it isn't the one that is known to have lost its quorum.
	case v.followedLeader != "" && v.followedLeader != v.isolatedLeader:
		return "members follow " + v.followedLeader + ", which may have a quorum"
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
	case !reportsLastTerm(status):
		return fmt.Sprintf("it runs version %q, which doesn't report the term of its last entry and doesn't support this recovery", status.Version)
	}
	if keyProblem := checkEncryptionKeys(o, name); keyProblem.Reason != "" {
		return "it must restart, but " + keyProblem.Message
	}
	for _, other := range survivorCandidates(o, id.clusterID) {
		switch {
		case other.Faulty || other.Parked != "": // It can't be the survivor, so its log doesn't count.
		case !reportsLastTerm(other):
			return fmt.Sprintf("%s runs version %q, which doesn't report the term of its last entry, so its log may be newer",
				other.Name, other.Version)
		case compareLogs(other, status) > 0:
			return fmt.Sprintf("%s has a newer log, up to entry %d of term %d. Choose it as the survivor",
				other.Name, other.LastIndex, other.LastTerm)
		}
	}
	return oldVotersBlocker(o, id, status)
}

// oldVotersBlocker explains why old voters block a recovery, or returns "". They block it if enough may return
// to form a quorum, or if one that may return hasn't reported its log. It checks the membership in the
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
			if o.Reports[voter.Name].Status == nil {
				silent = append(silent, voter.Name)
			}
		}
		// Volumes that were copied from another namespace are exempt. Their members dial the original's
		// addresses, so they never form a quorum, however many return.
		if len(voters) > 0 && int32(len(mayComeBack)) >= resources.Quorum(int32(len(voters))) &&
			copiedFrom(o, id.clusterID) == "" {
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

// mayReturn reports whether a member may still have its log, and so could rejoin. If its pod
// responds, the IDs in the response decide. Otherwise it may return if its container runs or its PVC
// is bound. A PVC that is being deleted counts until the pod is gone, because the container may
// start once more.
func mayReturn(o *Observed, id identity, member admin.Member) bool {
	if status := o.Reports[member.Name].Status; status != nil && status.Name == member.Name {
		return status.ClusterID == id.clusterID && status.MemberID == member.MemberID
	}
	if pod := o.Pods[member.Name]; pod != nil && ContainerRuns(pod) {
		return true
	}
	claim := o.claimOf(member.Name)
	return claim != nil && isBound(claim) && (claim.DeletionTimestamp == nil || o.Pods[member.Name] != nil)
}

func isBound(claim *corev1.PersistentVolumeClaim) bool {
	return claim.Status.Phase == corev1.ClaimBound
}

// isInOwnMembership reports whether a node is in the membership of its own log.
func isInOwnMembership(status *admin.Status) bool {
	return slices.ContainsFunc(status.Members, func(member admin.Member) bool {
		return member.MemberID == status.MemberID
	})
}

// reportsLastTerm reports whether a member's status has the term of its last entry. Older versions
// omit it, and can't recover at startup either. Entry 1 always has term 0, so a log that ends there
// passes.
func reportsLastTerm(status *admin.Status) bool { return status.LastTerm > 0 || status.LastIndex <= 1 }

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
		if status != nil && status.ClusterID == clusterID && status.Name == name &&
			status.State == admin.StateRunning && isInOwnMembership(status) {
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
