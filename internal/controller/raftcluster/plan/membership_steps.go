package plan

import (
	"cmp"
	"slices"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file holds the steps of the membership operations:
//
//	scale-out    addPod, join, promote
//	scale-in     removeMember, removePod, deleteClaim
//	replacement  removeMember, deleteClaim, deletePod, join, promote
//
// Each function returns the action for its step. If that step's effect is already there, it calls the next
// step's function. A call of chooseOperation ends or abandons the current operation.

// addPod grows the StatefulSet by one pod. If the pod's PVC already exists:
//
//   - A former member's PVC must be deleted first. Its data is obsolete, and a node that
//     started on it would not join as a new member.
//   - A PVC with the cluster's label that no member has used is as good as a new one.
//   - Any other PVC blocks the operation, because a member must not overwrite its data.
func (p membershipPlanner) addPod(op v1.Operation, ordinal int32) memberAction {
	op.Step = v1.StepAddPod
	if p.id.podCount > ordinal {
		return p.join(op)
	}
	if p.id.podCount != ordinal {
		return p.chooseOperation() // Lower ordinals are added first.
	}
	claim := p.o.claimOf(op.Target)
	_, isMember := p.member(op.Target)
	switch {
	// Nothing is in the way: there is no PVC, or it belongs to a current member.
	case claim == nil || isMember:
	case claim.DeletionTimestamp != nil:
		return p.wait(op, "%s is waiting for the deletion of its old volume claim %s", op.Target, claim.Name)
	case heldMemberData(claim): // A scale-in was abandoned before it deleted the PVC.
		return p.deleteClaim(p.newOperation(v1.OperationScaleIn, op.Target))
	case isRetained(claim):
		blocked := p.stall(op, v1.ReasonVolumeRetained, "the retained volume claim %s of a removed member blocks adding %s. Save its data if you need it, then delete the claim",
			claim.Name, op.Target)
		// The scale-out can't start, so record no operation, here and in the next case.
		blocked.operation = nil
		return blocked
	case !hasClusterLabel(p.o.Cluster, claim):
		blocked := p.stall(op, v1.ReasonVolumeOwnershipUnknown, "the operator can't add %s: %s",
			op.Target, foreignClaimMessage(p.o.Cluster, claim))
		blocked.operation = nil
		return blocked
	}
	return p.do(op, Resize{Pods: ordinal + 1}, "adding the pod of %s", op.Target)
}

// join adds a pod's node to the cluster: first as a learner, and as a voter once it has caught up.
func (p membershipPlanner) join(op v1.Operation) memberAction {
	// If the new member has itself failed, chooseOperation replaces it.
	if _, ok := p.lostMember(op.Target); ok {
		return p.chooseOperation()
	}
	member, isMember := p.member(op.Target)
	switch {
	case !isMember:
		return p.joinNewNode(op)
	case member.Role == roleVoter:
		return p.chooseOperation() // The operation is complete.
	default:
		return p.promote(op, member)
	}
}

// joinNewNode continues join for a pod that has no member yet. It adds the pod's node, waits for it to start,
// or starts over with a new volume. No quorum needs the pod's PVC, so deleting that is safe.
func (p membershipPlanner) joinNewNode(op v1.Operation) memberAction {
	pod := p.o.Pods[op.Target]
	status, readyToAdd := p.awaitsAdd(op.Target)
	wasRemoved := status != nil && status.State == admin.StateRemoved
	startOver := p.newOperation(v1.OperationReplace, op.Target)
	switch {
	case pod != nil && isMissingOrDeleting(p.o.claimOf(op.Target)):
		return p.deleteClaim(startOver) // The pod has lost its volume, or is about to.
	case readyToAdd:
		return p.addLearner(op, status)
	case pod != nil && wasRemoved:
		return p.deleteClaim(startOver) // A removed member ID can't join again.
	case p.mayRetry(op.Target) && p.isJoinOverdue(op.Target):
		startOver.Attempts++
		return p.deleteClaim(startOver) // The node hasn't come up in time.
	}

	// Wait for the node. The IDs in op may describe an earlier pod, and must then be cleared.
	describesCurrentPod := op.Step == v1.StepAddLearner && pod != nil && string(pod.UID) == op.PodUID
	if !describesCurrentPod {
		op.Step = v1.StepAddLearner
		op.TargetMemberID = ""
		op.PodUID = ""
		op.PVCUID = ""
	}
	return p.withAttempts(p.wait(op, "waiting for %s to start with an empty volume", op.Target))
}

// addLearner adds the node that reported status as a learner, once the cluster has no other learner.
func (p membershipPlanner) addLearner(op v1.Operation, status *admin.Status) memberAction {
	op = p.withUIDs(op)
	op.Step = v1.StepAddLearner
	op.TargetMemberID = status.MemberID
	if other, ok := p.otherLearner(op.Target); ok {
		return p.finishOrRemoveLearner(op, other)
	}
	newMember := admin.NewMember{MemberID: status.MemberID, Name: status.Name, Address: status.Address}
	return p.do(op, p.membershipChange(admin.AddLearner, newMember), "adding %s as a learner", op.Target)
}

// promote makes a learner a voter. A voter counts towards the quorum, so a learner whose PVC is
// being deleted is removed instead. If its pod is missing or terminating, the promotion waits.
func (p membershipPlanner) promote(op v1.Operation, learner admin.Member) memberAction {
	op.Step = v1.StepPromote
	op.TargetMemberID = learner.MemberID
	pod := p.o.Pods[op.Target]
	switch {
	case p.o.losesVolume(op.Target):
		return p.do(op, p.removalOf(learner), "removing learner %s, whose volume claim is being deleted", op.Target)
	case !learner.Promotable:
		return p.withAttempts(p.wait(op, "learner %s can't vote yet: %s", op.Target, learner.NotPromotableReason))
	case isGoneOrTerminating(pod):
		return p.wait(op, "learner %s can't vote yet: its pod is terminating", op.Target)
	}
	return p.do(op, p.membershipChange(admin.Promote, admin.NewMember{MemberID: learner.MemberID}),
		"promoting %s to voter", op.Target)
}

// removeMember removes the operation's target from the Raft membership, once the removal is safe.
func (p membershipPlanner) removeMember(op v1.Operation, ordinal int32) memberAction {
	leaving := p.memberToRemove(op)
	// The member is already removed, so continue with the next step.
	if leaving.MemberID == "" {
		if op.Type == v1.OperationScaleIn {
			return p.removePod(op, ordinal)
		}
		return p.afterRemoval(op, ordinal)
	}
	if op.Type == v1.OperationScaleIn && ordinal < p.wantedPods {
		return p.chooseOperation() // The spec wants this member again.
	}
	if op.Type == v1.OperationReplace && p.hasRecovered(leaving) {
		return p.chooseOperation()
	}
	op.TargetMemberID = leaving.MemberID
	if leaving.MemberID == p.view.leader.MemberID {
		return p.transferLeadership(op)
	}
	op.Step = v1.StepRemoveMember
	if !p.isSafeToRemove(leaving) {
		return p.waitUntilSafe(op, "the operator can't remove %s until the other voters have a quorum without it", op.Target)
	}
	if op.Type == v1.OperationReplace && p.needsRestoration(leaving) {
		return p.wait(op, "before it replaces %s, the operator restores the pod's label %s, in case a NetworkPolicy selects it",
			op.Target, resources.LabelComponent)
	}
	if next, ok := p.leaveService(op); ok {
		return next
	}
	return p.do(op, p.removalOf(leaving), "removing %s from the cluster", op.Target)
}

// memberToRemove returns the next member that an operation removes, or the zero value. A replacement removes the
// one member ID in status.operation. A scale-in removes every member with the target's name.
func (p membershipPlanner) memberToRemove(op v1.Operation) admin.Member {
	for _, member := range p.view.leader.Members {
		if member.Name != op.Target {
			continue
		}
		if op.Type == v1.OperationScaleIn || member.MemberID == op.TargetMemberID {
			return member
		}
	}
	return admin.Member{}
}

// hasRecovered reports whether to keep a member although its replacement has begun.
func (p membershipPlanner) hasRecovered(member admin.Member) bool {
	if lost, ok := p.lostMember(member.Name); ok && lost.MemberID == member.MemberID {
		return false
	}
	if p.o.isForked(member.Name, member.MemberID) {
		return true // It holds writes that the leader lacks.
	}
	// A learner must prove its recovery by catching up. Recording its replacement has extended its deadline or
	// used up its retries, so it may no longer count as lost although nothing has improved.
	return member.Role == roleVoter || member.Promotable
}

// isSafeToRemove reports whether the quorum can spare a member.
func (p membershipPlanner) isSafeToRemove(member admin.Member) bool {
	if member.Role != roleVoter {
		return true
	}
	if p.podRunsOtherMember(member) {
		// Its volume is gone, so it never votes again. The removal costs no healthy voter, and the quorum can
		// only shrink.
		return true
	}
	return p.hasQuorumWithout(member.MemberID)
}

// transferLeadership moves leadership away from the member that is to be removed. Raft can remove a leader,
// but the others would then need an election.
func (p membershipPlanner) transferLeadership(op v1.Operation) memberAction {
	op.Step = v1.StepTransferLeadership
	successor, ok := p.successor(op.TargetMemberID)
	if !ok {
		return p.waitUntilSafe(op, "the operator can't remove leader %s until another voter has caught up", op.Target)
	}
	return p.do(op, TransferLeadership{Leader: p.view.leader.Name, Successor: successor.MemberID},
		"transferring leadership from %s to %s", op.Target, successor.Name)
}

// removePod shrinks the StatefulSet, which deletes the removed member's pod. A StatefulSet can drop only its
// last pod. For example, demo-3 must wait while podCount is 5, is removed at 4, and at 3 only has to stop.
func (p membershipPlanner) removePod(op v1.Operation, ordinal int32) memberAction {
	op.Step = v1.StepRemovePod
	lastOrdinal := p.id.podCount - 1
	switch set := p.o.StatefulSet(); {
	case ordinal == lastOrdinal && ordinal < p.wantedPods:
		return p.chooseOperation() // The spec wants the pod again, but it needs a new volume.
	case ordinal == lastOrdinal:
		return p.do(op, Resize{Pods: ordinal}, "removing the pod of %s", op.Target)
	case ordinal < lastOrdinal:
		return p.chooseOperation() // Higher ordinals are removed first.
	case set == nil || set.Status.ObservedGeneration != set.Generation:
		return p.wait(op, "waiting for the StatefulSet controller to stop the pod of %s", op.Target)
	case p.o.Pods[op.Target] != nil:
		return p.awaitCleanup(p.wait(op, "waiting for the pod of %s to stop", op.Target), p.o.Pods[op.Target])
	}
	return p.deleteClaim(p.withUIDs(op))
}

// cleanupTimeout is how long a removed member's pod or PVC may take to disappear, after the pod's
// grace period.
const cleanupTimeout = time.Minute

// awaitCleanup returns the action while a removed member's pod or PVC is being deleted. After
// cleanupTimeout, its Kubernetes node may be gone permanently. The remaining members don't need the
// object, so any other operation then goes first.
func (p membershipPlanner) awaitCleanup(wait memberAction, podOrClaim Object) memberAction {
	ordinal, _ := resources.PodOrdinal(p.o.Cluster.Name, wait.operation.Target)
	if ordinal < p.wantedPods {
		return wait // A new member needs this ordinal.
	}
	since := podOrClaim.GetDeletionTimestamp()
	if since == nil || p.o.Now.Sub(since.Time) < cleanupTimeout {
		return wait
	}
	wait.waitsForCleanup = true
	// Look for other work, ignoring this member. p is a copy, so the caller's list stays unchanged.
	p.overdueCleanups = append(slices.Clone(p.overdueCleanups), wait.operation.Target)
	if next := p.chooseOperation(); next.operation != nil && !next.waitsForCleanup {
		return next
	}
	return wait
}

// afterRemoval continues a replacement once the old member is removed. The pod joins if it already
// has an empty volume. Otherwise its PVC is deleted first.
func (p membershipPlanner) afterRemoval(op v1.Operation, ordinal int32) memberAction {
	if ordinal >= p.id.podCount {
		return p.chooseOperation()
	}
	if _, readyToAdd := p.awaitsAdd(op.Target); readyToAdd {
		return p.join(op)
	}
	return p.deleteClaim(op)
}

// deleteClaim deletes the PVC whose UID is in status.operation. Its member is already removed, and its
// pod is gone or will be deleted next.
//
// A scale-in retains the PVC instead if the spec says so, or if it lacks the cluster's label. A
// replacement needs a new volume, so it stalls on such an unlabelled PVC until a person acts.
func (p membershipPlanner) deleteClaim(op v1.Operation) memberAction {
	op.Step = v1.StepDeleteClaim
	if _, isMember := p.member(op.Target); isMember {
		return p.chooseOperation() // A member has this name again, and the PVC may be its own.
	}
	claim := p.o.claimOf(op.Target)
	// A PVC with another UID is a new one, so the PVC to delete is gone.
	gone := claim == nil || string(claim.UID) != op.PVCUID
	if op.Type == v1.OperationReplace && (gone || claim.DeletionTimestamp != nil) {
		// Kubernetes keeps a deleted PVC while a pod uses it, so a replacement continues by deleting the pod.
		return p.deletePod(op)
	}
	if gone {
		return p.chooseOperation() // The scale-in is complete.
	}

	ours := hasClusterLabel(p.o.Cluster, claim)
	specRetains := p.o.Cluster.Spec.Storage.Retention.WhenScaled == v1.RetentionRetain
	retain := op.Type == v1.OperationScaleIn && (specRetains || !ours)
	switch {
	case retain && isRetained(claim):
		return p.chooseOperation() // The scale-in is complete.
	case claim.DeletionTimestamp != nil:
		return p.awaitCleanup(p.wait(op, "waiting for volume claim %s to be deleted", claim.Name), claim)
	case retain:
		return p.do(op, MarkClaim{Name: claim.Name, UID: op.PVCUID, MemberID: cmp.Or(op.TargetMemberID, "unknown")},
			"retaining volume claim %s of a removed member", claim.Name)
	case !ours:
		return p.stall(op, v1.ReasonVolumeOwnershipUnknown, "%s needs a new volume, but %s",
			op.Target, foreignClaimMessage(p.o.Cluster, claim))
	}
	return p.do(op, DeleteClaim{Name: claim.Name, UID: op.PVCUID}, "deleting volume claim %s", claim.Name)
}

// deletePod deletes the pod, so that the StatefulSet recreates it with a new PVC.
func (p membershipPlanner) deletePod(op v1.Operation) memberAction {
	op.Step = v1.StepDeletePod
	_, isMember := p.member(op.Target)
	pod := p.o.Pods[op.Target]
	oldPodGone := pod == nil || string(pod.UID) != op.PodUID
	switch {
	case oldPodGone || isMember: // A new member with this name may be running in the pod.
		return p.join(op)
	case pod.DeletionTimestamp != nil:
		return p.wait(op, "waiting for the pod of %s to stop", op.Target)
	}
	return p.do(op, DeletePod{Name: pod.Name, UID: op.PodUID}, "deleting pod %s so that it gets a new volume", op.Target)
}

// successor chooses the healthy voter that leads next, before the current leader is removed.
func (p membershipPlanner) successor(leaving string) (admin.Member, bool) {
	var best admin.Member
	found := false
	for _, voter := range p.view.voters() {
		if voter.MemberID == leaving || !p.view.healthy[voter.MemberID] {
			continue
		}
		if !found || p.isBetterSuccessor(voter, best) {
			best, found = voter, true
		}
	}
	return best, found
}

// isBetterSuccessor reports whether a should lead rather than b. It prefers a voter within spec.replicas, then the
// higher match index, then the lower name.
func (p membershipPlanner) isBetterSuccessor(a, b admin.Member) bool {
	if p.isWanted(a) != p.isWanted(b) {
		return p.isWanted(a)
	}
	if a.MatchIndex != b.MatchIndex {
		return a.MatchIndex > b.MatchIndex
	}
	return a.Name < b.Name
}

// isWanted reports whether a member's ordinal is within spec.replicas.
func (p membershipPlanner) isWanted(member admin.Member) bool {
	ordinal, ok := resources.PodOrdinal(p.o.Cluster.Name, member.Name)
	return ok && ordinal < p.wantedPods
}

// hasQuorumWithout reports whether the healthy voters would still be a quorum after one voter is removed.
func (p membershipPlanner) hasQuorumWithout(leaving string) bool {
	voters := p.view.voters()
	var healthy int32
	for _, voter := range voters {
		if voter.MemberID != leaving && p.view.healthy[voter.MemberID] {
			healthy++
		}
	}
	return len(voters) > 1 && healthy >= resources.Quorum(int32(len(voters))-1)
}
