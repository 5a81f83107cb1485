package plan

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file decides when to replace a member whose node may still run: because its data is bad, or
// because it is new and never becomes a voter.
//
// A new member's timeout counts from timestamps of Kubernetes objects, so it survives an operator restart.
// It starts again when the pod gets a node or its container starts, so the time that the pod spent
// without a machine doesn't count against it.

// attemptsMax is how often the operator recreates a new member that fails to join. Each attempt gets
// twice the time of the last, so that a member that is only slow can finish.
const attemptsMax = 3

// attempts returns how often the current operation has recreated the named member.
func (p membershipPlanner) attempts(name string) int32 {
	if op := p.o.Cluster.Status.Operation; op != nil && op.Target == name {
		return op.Attempts
	}
	return 0
}

// isAtStep reports whether status.operation is at this step for this member ID.
func (p membershipPlanner) isAtStep(step v1.OperationStep, memberID string) bool {
	op := p.o.Cluster.Status.Operation
	return op != nil && op.Step == step && op.TargetMemberID == memberID
}

// mayRetry reports whether the operator may recreate the named new member.
func (p membershipPlanner) mayRetry(name string) bool {
	return p.o.Cluster.Spec.Recovery.MemberReplacement.Mode == v1.ReplacementAutomatic && p.attempts(name) < attemptsMax
}

// isJoinOverdue reports whether a new member has used up its time to become a voter, and an empty volume
// might help. It would not help a pod that is unscheduled, or lacks its image or memory.
func (p membershipPlanner) isJoinOverdue(name string) bool {
	if !p.o.isTarget(name) {
		return false
	}
	op := p.o.Cluster.Status.Operation
	pod := p.o.Pods[name]
	claim := p.o.claimOf(name)
	if isGoneOrTerminating(pod) || isMissingOrDeleting(claim) {
		return false
	}
	// Keep a volume whose data may exist nowhere else. A forked member's history differs from the leader's, and
	// foreign data is another member's or cluster's.
	if status := p.reportOf(name); status != nil && status.Forked {
		return false
	}
	if holdsForeignData(pod) {
		return false
	}
	// Corrupt data won't heal, so there is no need to wait for the timeout.
	if hasCorruptData(pod) {
		return true
	}
	if !ContainerRuns(pod) && !isCrashing(pod) {
		return false
	}
	// Each attempt has a new PVC, so its time counts from that PVC's creation at the earliest.
	attemptBegan := latest(op.StartedTime.Time, claim.CreationTimestamp.Time)
	scheduledAt := podCondition(pod, corev1.PodScheduled).LastTransitionTime.Time
	waited := p.o.Now.Sub(latest(attemptBegan, latest(scheduledAt, startedAt(pod))))
	timeout := p.replacementTimeout() << op.Attempts // It doubles with each attempt.
	return waited >= timeout
}

// replacementTimeout is how long a member may be unusable before the operator replaces it.
func (p membershipPlanner) replacementTimeout() time.Duration {
	return time.Duration(p.o.Cluster.Spec.Recovery.MemberReplacement.AfterSeconds) * time.Second
}

// hasBadData reports whether automatic replacement is on and a follower's data is unusable. Either its node
// reports corruption at each start, or it has lost entries and has stayed unready for replacementTimeout while
// fetching them.
func (p membershipPlanner) hasBadData(member admin.Member) bool {
	pod := p.o.Pods[member.Name]
	status := p.reportOf(member.Name)
	automatic := p.o.Cluster.Spec.Recovery.MemberReplacement.Mode == v1.ReplacementAutomatic
	leads := member.MemberID == p.view.leader.MemberID
	if !automatic || leads || isGoneOrTerminating(pod) {
		return false
	}
	// A node that exits on corrupt data gives no status. Don't believe its exit code if it runs a new image that
	// the leader doesn't have yet, because that image may misread valid data.
	if status == nil {
		return hasCorruptData(pod) && !p.hasUnprovenImage(pod)
	}
	// Faulty means that the member has lost entries that it acknowledged.
	if status.MemberID != member.MemberID || !status.Faulty {
		return false
	}
	return p.causeOf(member.Name) == causeLogIncomplete && p.hasLastingFailure(member.Name)
}

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// otherLearner returns a learner in one of the cluster's other pods.
func (p membershipPlanner) otherLearner(name string) (admin.Member, bool) {
	for _, member := range p.view.leader.Members {
		_, ours := resources.PodOrdinal(p.o.Cluster.Name, member.Name)
		if ours && member.Role == roleLearner && member.Name != name {
			return member, true
		}
	}
	return admin.Member{}, false
}

// finishOrRemoveLearner returns the action when op's new node waits to be added while another learner exists.
// Members join one at a time, so the other learner normally finishes first.
//
// The other learner is removed instead if it is beyond spec.replicas or the StatefulSet's size. It is also
// removed if it can't be promoted yet and op is a replacement, because restoring the lost vote is more urgent.
func (p membershipPlanner) finishOrRemoveLearner(op v1.Operation, other admin.Member) memberAction {
	ordinal, _ := resources.PodOrdinal(p.o.Cluster.Name, other.Name)
	wanted := ordinal < p.wantedPods && ordinal < p.id.podCount
	delaysReplacement := op.Type == v1.OperationReplace && !other.Promotable
	if wanted && !delaysReplacement {
		return p.join(p.newOperation(v1.OperationReplace, other.Name))
	}
	return p.do(op, p.removalOf(other), "removing learner %s because %s must be added first", other.Name, op.Target)
}

// withAttempts adds the number of retries to a waiting action's message.
func (p membershipPlanner) withAttempts(next memberAction) memberAction {
	switch attempts := next.operation.Attempts; {
	case attempts >= attemptsMax:
		next.why.Reason = v1.ReasonJoinFailing
		next.why.Message += fmt.Sprintf("; the operator recreated the member %d times and has stopped retrying. Check the pod's log and network", attempts)
	case attempts > 0:
		next.why.Message += fmt.Sprintf("; retry %d of %d with a new volume", attempts, attemptsMax)
	}
	return next
}
