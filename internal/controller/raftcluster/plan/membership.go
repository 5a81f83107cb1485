package plan

import (
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file chooses the next step of a scale-out, a scale-in or a member's replacement.
//
// A member's name is its pod's name, but its ID belongs to its volume. So if pod demo-1 gets an empty volume, its
// Conclave node starts with a new ID. The old member demo-1 is lost: the operator removes it, adds the new ID as
// a learner, and promotes that to a voter.

// memberAction is the next action on the membership: an operation to record in the status, and at most one step.
type memberAction struct {
	// why is the reason and message of MembershipStable, which is True if stable is set.
	why    explanation
	stable bool
	// stalled means that a person must act first.
	stalled bool
	// operation must be recorded in status.operation before the step is taken, so that a restarted operator can
	// resume. It is nil if no operation is in progress.
	operation *v1.Operation
	// step is nil if the operator can only wait.
	step Step
	// removedVoters is the number of voters that the step removes.
	removedVoters int32
	// waitsForCleanup is set if the operation only waits for a removed member's pod or PVC to
	// disappear. That may not happen until its Kubernetes node is back.
	waitsForCleanup bool
}

// nextStep returns the step for this reconcile. If status.operation is out of date, that step is to write it,
// and the action's own step follows in a later reconcile.
func (m memberAction) nextStep(recordedOp *v1.Operation) Step {
	if !SameOperation(m.operation, recordedOp) {
		return WriteOperation{Operation: m.operation}
	}
	return m.step
}

// membershipPlanner chooses the next action. It may abandon an operation between any two steps, because
// chooseOperation can continue from every state that a step leaves behind.
type membershipPlanner struct {
	o *Observed
	// id holds the cluster ID and the StatefulSet's current number of pods.
	id identity
	// view holds the leader's membership, and which members are healthy.
	view raftView
	// wantedPods is spec.replicas.
	wantedPods int32
	// overdueCleanups names the removed members whose pod or PVC takes too long to disappear. chooseOperation
	// ignores their PVCs, so that it finds other work. See awaitCleanup.
	overdueCleanups []string
}

// planMembership returns the next action towards the membership that the spec asks for. It relies only
// on the leader's committed membership, the members' own reports, the pods and PVCs, and the
// recorded operation.
func planMembership(o *Observed, id identity, view raftView) memberAction {
	if next, ok := planRecovery(o, id, view); ok {
		return next
	}
	p := membershipPlanner{o: o, id: id, view: view, wantedPods: o.Cluster.Spec.Replicas}
	operation := o.Cluster.Status.Operation
	if why := view.changeBlockedReason(); why != "" {
		return memberAction{why: explainf(v1.ReasonMembershipUnknown, "%s", why), operation: operation}
	}
	next := p.continueOperation(operation)
	change, isChange := next.step.(ChangeMembership)
	if isChange && change.Kind == admin.Remove && view.isVoter(change.Member.MemberID) {
		next.removedVoters = 1
	}
	return next
}

// continueOperation continues the operation in status.operation, or begins a new one.
func (p membershipPlanner) continueOperation(operation *v1.Operation) memberAction {
	// A RollOut operation is a rolling update's leadership transfer. It changes no membership, so there is
	// nothing to continue.
	if operation == nil || operation.Type == v1.OperationRollOut {
		return p.chooseOperation()
	}
	op := *operation
	ordinal, ok := resources.PodOrdinal(p.o.Cluster.Name, op.Target)
	if !ok || p.isObsolete(op, ordinal) {
		return p.chooseOperation()
	}
	if _, _, lost := p.firstLost(); lost && p.yieldsToLost(op) {
		return p.chooseOperation()
	}
	switch op.Step {
	case v1.StepAddPod:
		return p.addPod(op, ordinal)
	case v1.StepAddLearner, v1.StepPromote:
		return p.join(op)
	case v1.StepTransferLeadership, v1.StepLeaveService, v1.StepRemoveMember, v1.StepRemovePod:
		// A delayed request may have added the member again, so each of these steps checks the
		// membership first.
		return p.removeMember(op, ordinal)
	case v1.StepDeleteClaim:
		return p.deleteClaim(op)
	case v1.StepDeletePod:
		return p.deletePod(op)
	default:
		return memberAction{
			why: explainf(v1.ReasonMembershipUnknown, "the operation on %s is at step %q, which this operator doesn't know. Run the operator version that started it",
				op.Target, op.Step),
			operation: operation,
			stalled:   true,
		}
	}
}

// isObsolete reports whether an operation's target, which has the given ordinal, no longer needs it.
func (p membershipPlanner) isObsolete(op v1.Operation, ordinal int32) bool {
	if op.Type != v1.OperationScaleIn && ordinal >= p.wantedPods {
		return true // The spec no longer wants this member.
	}
	// The rest of a replacement needs a pod that the StatefulSet still includes.
	oldMemberRemoved := op.Type == v1.OperationReplace && op.Step != v1.StepRemoveMember
	return oldMemberRemoved && ordinal >= p.id.podCount
}

// yieldsToLost reports whether to abandon an operation so that a lost member is replaced first.
// Three kinds yield, because they might otherwise wait forever:
//
//   - A scale-in: the removal may be safe only once the lost member is gone.
//   - A wait for a new member: its pod may never start, or its log never catch up.
//   - A cleanup of a removed member's PVC or pod: its Kubernetes node may never return.
func (p membershipPlanner) yieldsToLost(op v1.Operation) bool {
	switch op.Step {
	case v1.StepLeaveService, v1.StepRemoveMember, v1.StepRemovePod:
		return op.Type == v1.OperationScaleIn
	case v1.StepDeleteClaim, v1.StepDeletePod:
		return true
	case v1.StepAddPod, v1.StepAddLearner, v1.StepPromote:
		if op.Type == v1.OperationScaleOut {
			return true
		}
		// A replacement yields only while it has no step to take.
		_, readyToAdd := p.awaitsAdd(op.Target)
		member, _ := p.member(op.Target)
		canProceed := readyToAdd || member.Promotable || member.Role == roleVoter
		return !canProceed
	default:
		return false
	}
}

// chooseOperation starts the most urgent operation, in this order:
//
//  1. Replace a lost member, because it counts against every quorum.
//  2. Remove a member that is beyond spec.replicas.
//  3. Make a voter of an existing pod that isn't one.
//  4. Add a pod.
func (p membershipPlanner) chooseOperation() memberAction {
	if lost, ordinal, ok := p.firstLost(); ok {
		return p.beginReplacement(lost, ordinal)
	}
	if top := p.highestOrdinal(); top >= p.wantedPods {
		name := resources.PodName(p.o.Cluster.Name, top)
		return p.removeMember(p.newOperation(v1.OperationScaleIn, name), top)
	}
	if next, ok := p.joinNextPod(); ok {
		return next
	}
	if p.id.podCount < p.wantedPods {
		ordinal := p.id.podCount
		name := resources.PodName(p.o.Cluster.Name, ordinal)
		return p.addPod(p.newOperation(v1.OperationScaleOut, name), ordinal)
	}
	return memberAction{
		stable: true,
		why:    explainf(v1.ReasonMembershipComplete, "all %d members are voters", p.wantedPods),
	}
}

// beginReplacement starts to replace a lost member, by removing it from the Raft membership.
func (p membershipPlanner) beginReplacement(lost admin.Member, ordinal int32) memberAction {
	op := p.newOperation(v1.OperationReplace, lost.Name)
	op.TargetMemberID = lost.MemberID
	switch {
	case p.podRunsOtherMember(lost):
		// The pod and the PVC are already the new member's. Empty UIDs keep later steps from deleting them.
		op.PodUID, op.PVCUID = "", ""
	case lost.Role == roleLearner && !p.isAtStep(v1.StepRemoveMember, lost.MemberID):
		// A lost learner has failed to join, so giving it a new volume uses up one of its attempts. If this
		// removal is already recorded, an earlier reconcile has counted the attempt.
		op.Attempts++
	}
	return p.removeMember(op, ordinal)
}

// joinNextPod returns the action that joins the first wanted pod whose member isn't a voter, as after an
// abandoned operation. The pod already exists, so this is recorded as the last part of a replacement.
func (p membershipPlanner) joinNextPod() (memberAction, bool) {
	for ordinal := range min(p.id.podCount, p.wantedPods) {
		name := resources.PodName(p.o.Cluster.Name, ordinal)
		if member, ok := p.member(name); !ok || member.Role != roleVoter {
			op := p.newOperation(v1.OperationReplace, name)
			op.Step = v1.StepAddLearner
			op.TargetMemberID = member.MemberID
			return p.join(op), true
		}
	}
	return memberAction{}, false
}

// highestOrdinal returns the highest ordinal of any pod, member, or PVC with member data.
func (p membershipPlanner) highestOrdinal() int32 {
	top := p.id.podCount - 1
	for _, member := range p.view.leader.Members {
		if ordinal, ok := resources.PodOrdinal(p.o.Cluster.Name, member.Name); ok {
			top = max(top, ordinal)
		}
	}
	for name, claim := range p.o.Claims {
		ordinal, ok := resources.ClaimOrdinal(p.o.Cluster.Name, name)
		if ok && heldMemberData(claim) && !slices.Contains(p.overdueCleanups, resources.PodName(p.o.Cluster.Name, ordinal)) {
			top = max(top, ordinal)
		}
	}
	return top
}

// newOperation returns a new operation on a member, with the UIDs of its current pod and PVC.
func (p membershipPlanner) newOperation(kind v1.OperationType, target string) v1.Operation {
	op := v1.Operation{Type: kind, Target: target}
	if kind != v1.OperationScaleIn {
		op.Attempts = p.attempts(target)
	}
	return p.withUIDs(op)
}

// withUIDs records the UIDs of the target's current pod and PVC.
func (p membershipPlanner) withUIDs(op v1.Operation) v1.Operation {
	op.PodUID, op.PVCUID = "", ""
	if pod := p.o.Pods[op.Target]; pod != nil {
		op.PodUID = string(pod.UID)
	}
	if claim := p.o.claimOf(op.Target); claim != nil {
		op.PVCUID = string(claim.UID)
	}
	return op
}

// member looks up a name in the leader's membership. During a replacement, two members may have that name. It
// then prefers the one that the pod runs, and then the voter.
func (p membershipPlanner) member(name string) (admin.Member, bool) {
	var found admin.Member
	podStatus := p.reportOf(name)
	for _, member := range p.view.leader.Members {
		if member.Name != name {
			continue
		}
		if podStatus != nil && podStatus.MemberID == member.MemberID {
			return member, true
		}
		if found.MemberID == "" || member.Role == roleVoter {
			found = member
		}
	}
	return found, found.MemberID != ""
}

// reportOf returns the status that a pod's node reported, or nil. It ignores a status with another
// name or cluster ID: stale DNS may lead to an address that another pod now has.
func (p membershipPlanner) reportOf(name string) *admin.Status {
	return p.o.ownStatus(name, p.id.clusterID)
}

// awaitsAdd returns a pod's status, which may be nil, and reports whether its node has an empty
// volume and waits to be added.
func (p membershipPlanner) awaitsAdd(name string) (status *admin.Status, readyToAdd bool) {
	status = p.reportOf(name)
	if status == nil || isGoneOrTerminating(p.o.Pods[name]) {
		return status, false
	}
	// A faulty node, which has lost entries that it acknowledged, may also wait with an empty log. It isn't new.
	isNew := status.State == admin.StateAwaitingAdd && !status.Faulty
	return status, isNew && !p.view.isMember(status.MemberID)
}

// wait returns an action that keeps the operation and has no step.
func (p membershipPlanner) wait(op v1.Operation, format string, args ...any) memberAction {
	return memberAction{operation: &op, why: explainf(operationReasons[op.Type], format, args...)}
}

// do returns an action with a step.
func (p membershipPlanner) do(op v1.Operation, step Step, format string, args ...any) memberAction {
	next := p.wait(op, format, args...)
	next.step = step
	return next
}

// stall returns an action that stalls until a person acts.
func (p membershipPlanner) stall(op v1.Operation, reason, format string, args ...any) memberAction {
	return memberAction{operation: &op, why: explainf(reason, format, args...), stalled: true}
}

// waitUntilSafe returns an action that postpones a removal until more voters are healthy. A scale-in
// first joins a wanted pod that isn't a voter yet, because that vote may be the missing one.
func (p membershipPlanner) waitUntilSafe(op v1.Operation, format string, args ...any) memberAction {
	if next, ok := p.joinNextPod(); ok && op.Type == v1.OperationScaleIn {
		return next
	}
	return memberAction{operation: &op, why: explainf(v1.ReasonRemovalUnsafe, format, args...)}
}

// operationReasons are the reasons of MembershipStable during each type of operation.
var operationReasons = map[v1.OperationType]string{
	v1.OperationScaleOut: v1.ReasonScalingOut,
	v1.OperationScaleIn:  v1.ReasonScalingIn,
	v1.OperationReplace:  v1.ReasonReplacing,

	v1.OperationRecoverQuorum: v1.ReasonRecoveringQuorum,
}

// membershipChange returns a membership change that the leader applies only if its membership is still the
// observed one.
func (p membershipPlanner) membershipChange(kind admin.ChangeKind, member admin.NewMember) ChangeMembership {
	return ChangeMembership{
		Leader: p.view.leader.Name,
		Change: admin.Change{Kind: kind, Member: member, IfIndex: p.view.leader.MembershipIndex},
	}
}

// removalOf returns the membership change that removes a member.
func (p membershipPlanner) removalOf(member admin.Member) ChangeMembership {
	return p.membershipChange(admin.Remove, admin.NewMember{MemberID: member.MemberID})
}

// SameOperation reports whether two operations are equal apart from their start times.
func SameOperation(a, b *v1.Operation) bool {
	if a == nil || b == nil {
		return a == b
	}
	x, y := *a, *b
	x.StartedTime = v1.Operation{}.StartedTime
	y.StartedTime = v1.Operation{}.StartedTime
	return x == y
}

// isTarget reports whether the operation in progress is about this member.
func (o *Observed) isTarget(name string) bool {
	op := o.Cluster.Status.Operation
	return op != nil && op.Target == name
}
