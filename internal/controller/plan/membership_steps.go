package plan

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/controller/resources"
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
	return p.do(op, Resize{ordinal + 1}, "adding the pod of %s", op.Target)
}

// join adds a pod's node to the cluster: first as a learner, and as a voter once it has caught up.
func (p membershipPlanner) join(op v1.Operation) memberAction {
	// If the new member has itself failed, chooseOperation replaces it.
	if _, ok := p.lostMember(op.Target); ok {
		return p.chooseOperation()
	}
	// readyToAdd means that the pod's node runs with an empty volume, and isn't a member yet.
	status, readyToAdd := p.awaitsAdd(op.Target)
	member, isMember := p.member(op.Target)
	// The first matching case decides. From the third on, the target isn't a member, so no quorum needs its PVC.
	switch {
	case isMember && member.Role == roleVoter:
		return p.chooseOperation() // The operation is complete.
	case isMember:
		return p.promote(op, member)
	case readyToAdd && isMissingOrDeleting(p.o.claimOf(op.Target)):
		return p.deleteClaim(p.newOperation(v1.OperationReplace, op.Target)) // It is about to lose its volume.
	case readyToAdd:
		op = p.withUIDs(op)
		op.Step, op.TargetMemberID = v1.StepAddLearner, status.MemberID
		if other, ok := p.otherLearner(op.Target); ok {
			return p.finishOrRemoveLearner(op, other)
		}
		newMember := admin.NewMember{MemberID: status.MemberID, Name: status.Name, Address: status.Address}
		return p.do(op, p.membershipChange(admin.AddLearner, newMember), "adding %s as a learner", op.Target)
	case status != nil && status.State == admin.StateRemoved && p.o.Pods[op.Target] != nil:
		op = p.newOperation(v1.OperationReplace, op.Target)
		return p.deleteClaim(op) // A removed member ID can't join again.
	case p.o.Pods[op.Target] != nil && isMissingOrDeleting(p.o.claimOf(op.Target)):
		// Its PVC is gone or being deleted, and no member uses it.
		return p.deleteClaim(p.newOperation(v1.OperationReplace, op.Target))
	// The new node hasn't come up in time. Try again with a new volume.
	case p.mayRetry(op.Target) && p.isJoinOverdue(op.Target):
		op = p.newOperation(v1.OperationReplace, op.Target)
		op.Attempts++
		return p.deleteClaim(op)
	}
	// The node isn't ready to be added, so wait. The IDs in op may describe an earlier pod, so clear them,
	// unless this step has recorded them for the current pod.
	if pod := p.o.Pods[op.Target]; op.Step != v1.StepAddLearner || pod == nil || string(pod.UID) != op.PodUID {
		op.Step, op.TargetMemberID, op.PodUID, op.PVCUID = v1.StepAddLearner, "", "", ""
	}
	return p.withAttempts(p.wait(op, "waiting for %s to start with an empty volume", op.Target))
}

// promote makes a learner a voter. A voter counts towards the quorum, so a learner whose PVC is
// being deleted is removed instead. If its pod is missing or terminating, the promotion waits.
func (p membershipPlanner) promote(op v1.Operation, learner admin.Member) memberAction {
	op.Step, op.TargetMemberID = v1.StepPromote, learner.MemberID
	pod := p.o.Pods[op.Target]
	switch {
	case p.o.losesVolume(op.Target):
		return p.do(op, p.membershipChange(admin.Remove, admin.NewMember{MemberID: learner.MemberID}),
			"removing learner %s, whose volume claim is being deleted", op.Target)
	case !learner.Promotable:
		return p.withAttempts(p.wait(op, "learner %s can't vote yet: %s", op.Target, learner.NotPromotableReason))
	case pod == nil || pod.DeletionTimestamp != nil:
		return p.wait(op, "learner %s can't vote yet: its pod is terminating", op.Target)
	}
	return p.do(op, p.membershipChange(admin.Promote, admin.NewMember{MemberID: learner.MemberID}),
		"promoting %s to voter", op.Target)
}

// removeMember removes a member from the Raft membership. A replacement removes the one member ID in
// status.operation. A scale-in removes every member with the target's name.
func (p membershipPlanner) removeMember(op v1.Operation, ordinal int32) memberAction {
	var leaving admin.Member
	for _, member := range p.view.leader.Members {
		if member.Name == op.Target && (op.Type == v1.OperationScaleIn || member.MemberID == op.TargetMemberID) {
			leaving = member
			break
		}
	}
	// The member is already removed, so go on to the next step.
	if leaving.MemberID == "" {
		if op.Type == v1.OperationScaleIn {
			return p.removePod(op, ordinal)
		}
		return p.afterRemoval(op, ordinal)
	}
	if op.Type == v1.OperationScaleIn && ordinal < p.wantedPods {
		return p.chooseOperation() // The spec wants this member again.
	}
	// The member may have recovered since its replacement began. If it no longer counts as lost, keep it,
	// provided that it is a voter, has caught up, or is forked (it holds writes that the leader lacks). Any
	// other learner is removed regardless: recording this attempt has extended its deadline or used up its
	// retries, so it may only seem to have recovered.
	worthKeeping := leaving.Role == roleVoter || leaving.Promotable || p.o.isForked(leaving.Name, leaving.MemberID)
	if lost, ok := p.lostMember(op.Target); op.Type == v1.OperationReplace &&
		worthKeeping && (!ok || lost.MemberID != leaving.MemberID) {
		return p.chooseOperation()
	}
	op.TargetMemberID = leaving.MemberID
	if leaving.MemberID == p.view.leader.MemberID {
		return p.transferLeadership(op)
	}
	op.Step = v1.StepRemoveMember
	// Remove a voter only if the remaining healthy voters are a quorum. The exception is a voter whose pod runs
	// another member. Its volume is gone, so it never votes again: the removal costs no healthy voter, and the
	// quorum can only shrink.
	if leaving.Role == roleVoter && !p.podRunsOtherMember(leaving) && !p.hasQuorumWithout(leaving.MemberID) {
		return p.waitUntilSafe(op, "the operator can't remove %s until the other voters have a quorum without it", op.Target)
	}
	if next, ok := p.leaveService(op); ok {
		return next
	}
	return p.do(op, p.membershipChange(admin.Remove, admin.NewMember{MemberID: leaving.MemberID}),
		"removing %s from the cluster", op.Target)
}

// transferLeadership moves leadership away from the member that is to be removed. Raft can remove a leader,
// but the others would then need an election.
func (p membershipPlanner) transferLeadership(op v1.Operation) memberAction {
	op.Step = v1.StepTransferLeadership
	successor, ok := p.successor(op.TargetMemberID)
	if !ok {
		return p.waitUntilSafe(op, "the operator can't remove leader %s until another voter has caught up", op.Target)
	}
	return p.do(op, TransferLeadership{p.view.leader.Name, successor.MemberID}, "transferring leadership from %s to %s",
		op.Target, successor.Name)
}

// removePod shrinks the StatefulSet, which deletes the removed member's pod. A StatefulSet can drop only its
// last pod. For example, demo-3 must wait while podCount is 5, is removed at 4, and at 3 only has to stop.
func (p membershipPlanner) removePod(op v1.Operation, ordinal int32) memberAction {
	op.Step = v1.StepRemovePod
	switch set := p.o.StatefulSet(); {
	case p.id.podCount == ordinal+1 && ordinal < p.wantedPods:
		return p.chooseOperation() // The spec wants the pod again, but it needs a new volume.
	case p.id.podCount == ordinal+1:
		return p.do(op, Resize{ordinal}, "removing the pod of %s", op.Target)
	case p.id.podCount > ordinal:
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
	since := podOrClaim.GetDeletionTimestamp()
	if ordinal < p.wantedPods || since == nil || p.o.Now.Sub(since.Time) < cleanupTimeout {
		return wait // It isn't overdue, or a new member needs this ordinal.
	}
	wait.waitsForCleanup = true
	// Look for other work, ignoring this member. p is a copy, so the caller's list stays unchanged.
	p.overdueCleanups = append(slices.Clone(p.overdueCleanups), wait.operation.Target)
	if next := p.chooseOperation(); next.operation != nil && !next.waitsForCleanup {
		return next
	}
	return wait
}

// isMissingOrDeleting reports whether a PVC is missing or being deleted.
func isMissingOrDeleting(claim *corev1.PersistentVolumeClaim) bool {
	return claim == nil || claim.DeletionTimestamp != nil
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
	ours := gone || hasClusterLabel(p.o.Cluster, claim)
	retain := op.Type == v1.OperationScaleIn &&
		(!ours || p.o.Cluster.Spec.Storage.Retention.WhenScaled == v1.RetentionRetain)
	switch {
	// Kubernetes keeps a deleted PVC while a pod uses it, so a replacement goes on to delete the pod.
	case op.Type == v1.OperationReplace && (gone || isMissingOrDeleting(claim)):
		return p.deletePod(op)
	case gone, retain && claim.Annotations[v1.AnnotationRemovedMember] != "":
		return p.chooseOperation() // The scale-in is complete.
	case claim.DeletionTimestamp != nil:
		return p.awaitCleanup(p.wait(op, "waiting for volume claim %s to be deleted", claim.Name), claim)
	case retain:
		return p.do(op, MarkClaim{claim.Name, op.PVCUID, cmp.Or(op.TargetMemberID, "unknown")},
			"retaining volume claim %s of a removed member", claim.Name)
	case !ours:
		return p.stall(op, v1.ReasonVolumeOwnershipUnknown, "%s needs a new volume, but %s",
			op.Target, foreignClaimMessage(p.o.Cluster, claim))
	}
	return p.do(op, DeleteClaim{claim.Name, op.PVCUID}, "deleting volume claim %s", claim.Name)
}

// deletePod deletes the pod, so that the StatefulSet recreates it with a new PVC.
func (p membershipPlanner) deletePod(op v1.Operation) memberAction {
	op.Step = v1.StepDeletePod
	_, isMember := p.member(op.Target)
	pod := p.o.Pods[op.Target]
	switch {
	// The old pod is gone, or a new member has this name and may be running in the pod.
	case isMember, pod == nil || string(pod.UID) != op.PodUID:
		return p.join(op)
	case pod.DeletionTimestamp != nil:
		return p.wait(op, "waiting for the pod of %s to stop", op.Target)
	}
	return p.do(op, DeletePod{pod.Name, op.PodUID}, "deleting pod %s so that it gets a new volume", op.Target)
}
