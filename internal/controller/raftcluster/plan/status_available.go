package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file derives the Available condition: whether the cluster has a leader with a quorum, and if not, why.

// available derives [v1.ConditionAvailable] from the members' own reports. It is True if a leader has a quorum,
// and Unknown if such a leader may exist out of the operator's reach.
func available(o *Observed, plan Plan) metav1.Condition {
	running := slices.ContainsFunc(sortedNames(o.Pods), func(name string) bool { return ContainerRuns(o.Pods[name]) })
	switch view := plan.view; {
	case view.leader != nil:
		return availablef(metav1.ConditionTrue, v1.ReasonLeaderHasQuorum, "%s is the leader and has a quorum%s",
			view.leader.Name, describeIgnoredRestore(o)+describeWaitingReaders(o, plan))
	case restorePhase(o, plan) == resources.RestorePending:
		return withStatus(v1.ConditionAvailable, explainRestore(o, plan), metav1.ConditionFalse)
	case !plan.identity.bootstrapped && checkEncryptionKeys(o).Reason != "":
		return availablef(metav1.ConditionFalse, v1.ReasonBootstrapping, "no member can start, because %s",
			checkEncryptionKeys(o).Message)
	case !plan.identity.bootstrapped:
		return availablef(metav1.ConditionFalse, v1.ReasonBootstrapping, "the operator hasn't seen a leader yet%s%s",
			describeMissingInitialMembers(o, plan.identity.podCount), describePollError(o))
	case !running && o.isPaused():
		return availablef(metav1.ConditionFalse, v1.ReasonNoMemberRuns,
			"no pod is running, and the operator is paused; set spec.reconcilePolicy to Managed to start the cluster")
	case !running:
		return availablef(metav1.ConditionFalse, v1.ReasonNoMemberRuns, "no pod is running; see the MembersReady condition")
	case ActiveRecovery(o.Cluster) != nil:
		return availablef(metav1.ConditionFalse, v1.ReasonNoLeader, "%s is not yet the leader of the recovered cluster",
			o.Cluster.Status.Operation.Target)
	}
	return availableWithoutLeader(o, plan)
}

// availableWithoutLeader derives Available for a formed cluster whose pods run, but in which the operator finds
// no leader with a quorum.
func availableWithoutLeader(o *Observed, plan Plan) metav1.Condition {
	switch view := plan.view; {
	case view.followedLeaderMayHaveQuorum():
		return availablef(metav1.ConditionUnknown, v1.ReasonLeaderUnreachable,
			"members follow %s, but the operator gets no leader status from it on port %d%s",
			view.followedLeader, resources.PortOps, describePollError(o))
	case view.couldHaveLeader(plan.identity.podCount):
		return availablef(metav1.ConditionUnknown, v1.ReasonMembersUnreachable,
			"%d pods are running but don't answer the operator on port %d; they may have a leader%s",
			view.unresponsive, resources.PortOps, describePollError(o))
	case view.isolatedLeader != "":
		return availablef(metav1.ConditionFalse, v1.ReasonQuorumLost, "leader %s lost contact with %s, so it has no quorum%s",
			view.isolatedLeader, strings.Join(unreachableVoters(o, view.isolatedLeader), ", "),
			describeCandidates(o, plan.identity.clusterID))
	default:
		return availablef(metav1.ConditionFalse, v1.ReasonNoLeader, "%d members answer, but none has a leader%s",
			view.responding,
			describeCandidates(o, plan.identity.clusterID))
	}
}

// availablef returns an Available condition with a formatted message.
func availablef(status metav1.ConditionStatus, reason, format string, args ...any) metav1.Condition {
	return withStatus(v1.ConditionAvailable, explainf(reason, format, args...), status)
}

// describeMissingInitialMembers returns a message suffix that names the members that don't respond yet. The first
// election needs all of them.
func describeMissingInitialMembers(o *Observed, members int32) string {
	var silent []string
	for ordinal := range members {
		if name := resources.PodName(o.Cluster.Name, ordinal); o.Reports[name].Status == nil {
			silent = append(silent, name)
		}
	}
	if len(silent) == 0 {
		return ""
	}
	return fmt.Sprintf("; the first election needs all %d members, and the operator gets no answer from %s",
		members, strings.Join(silent, ", "))
}

// describePollError returns a message suffix that says why a member gave no status. It reports only
// errors with a stable text, so that the condition doesn't change in every reconcile.
func describePollError(o *Observed) string {
	for _, name := range sortedNames(o.Reports) {
		var problem *admin.Problem
		var missing NoTokenError
		switch err := o.Reports[name].Err; {
		case errors.As(err, &missing):
			return ": " + missing.Error()
		case errors.As(err, &problem):
			return ": " + fmt.Sprintf("%s refuses the operator: %s (%s)", name, problem.Title, problem.Code)
		}
	}
	return ""
}
