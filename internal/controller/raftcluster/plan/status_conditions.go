package plan

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// This file derives the RaftCluster's conditions, such as Available, and the Ready condition that sums them up.

// messageBytesMax bounds a condition's message. An API server's rejection can quote
// a whole object.
const messageBytesMax = 1024

// conditionsOf derives all conditions from an observation and its plan.
func conditionsOf(o *Observed, plan Plan) []metav1.Condition {
	// While the leader is briefly unreachable, a condition keeps its previous value instead of turning Unknown.
	brieflyUnreachable := isBrieflyUnreachable(o, plan)
	debounce := func(current metav1.Condition) metav1.Condition {
		if brieflyUnreachable {
			return keepPrevious(o, current)
		}
		return current
	}

	available := debounce(available(o, plan))
	membersReady := trueIfReason(v1.ConditionMembersReady, explainMembersReady(o, plan.identity), v1.ReasonAllMembersReady)
	membersReady.Message += describeForkBackups(o)
	updated := membersUpdated(plan)
	stalled := stalledCondition(plan)
	stable := debounce(membershipStable(plan))
	if o.isPaused() {
		updated = whilePaused(updated, v1.ReasonRolloutPaused)
		stable = whilePaused(stable, v1.ReasonMembershipPaused)
	}
	secured := tlsReady(o, plan.identity)
	configured := debounce(storeConfigured(o, plan))
	guarded := debounce(accessGuarded(o, plan))
	volumes := explainVolumesReady(o, plan.identity)
	volumes.Message += describeOwnedClaims(o)

	// Ready summarizes these parts, in this order; see readyCondition.
	parts := []metav1.Condition{available, keysPresent(o), readersServed(o, plan)}
	if lastingProblems[membersReady.Reason] {
		// Name a problem such as a crash loop before the update or membership change that it blocks.
		parts = append(parts, membersReady, updated, stable)
	} else {
		// Unready pods are normal during a change, so name the change first.
		parts = append(parts, updated, stable, membersReady)
	}
	if o.UsesTLS() {
		parts = append(parts, secured)
	}
	parts = append(parts, configured)
	if guarded.Reason == v1.ReasonAccessUndeclared {
		parts = append(parts, guarded) // It comes last, so that it hides no fault or change.
	}
	ready := readyCondition(stalled, parts...)
	if ready.Reason == v1.ReasonAccessUndeclared {
		// Only an edit ends this. With Ready alone, Helm and Flux would wait until their timeout, and show no remedy.
		stalled = withStatus(v1.ConditionStalled, explanation{Reason: ready.Reason, Message: ready.Message},
			metav1.ConditionTrue)
	}

	conditions := []metav1.Condition{
		available,
		membersReady,
		updated,
		stable,
		secured,
		trueIfReason(v1.ConditionVolumesReady, volumes, v1.ReasonAllVolumesBound),
		debounce(quorumAtRisk(o, plan)),
		configured,
		debounce(capacityAtRisk(o, plan)),
		debounce(reconcilingCondition(plan)),
		stalled,
		pausedCondition(o),
		guarded,
	}
	if o.UsesIdentity() {
		conditions = append(conditions, debounce(identityReady(o, plan)))
	}
	if o.Cluster.Spec.Backup != nil {
		conditions = append(conditions, backupsCurrent(o))
	}
	if o.Cluster.Spec.Encryption != nil {
		conditions = append(conditions, encryptionCurrent(o, plan))
	}
	if len(o.BundleNamespaces()) > 0 {
		conditions = append(conditions, bundlesCurrent(o))
	}
	// Ready comes first in the list. Its message refers to the others, so it is completed last.
	ready = explainReady(o, plan, ready, conditions)
	conditions = slices.Insert(conditions, 0, ready)
	for i := range conditions {
		conditions[i].ObservedGeneration = o.Cluster.Generation
		conditions[i].Message = shorten(conditions[i].Message, messageBytesMax)
	}
	return conditions
}

// membersUpdated derives [v1.ConditionMembersUpdated].
func membersUpdated(plan Plan) metav1.Condition {
	why := plan.update.why
	switch {
	case why.Reason == "": // Decide returned before it checked the pods.
		why = notChecked(v1.ReasonNotObserved, "pods")
	// All pods match the template, but the template's image is held back, such as until it is this cluster's
	// turn to upgrade.
	case plan.update.done && plan.image.delay.Reason != "":
		why = plan.image.delay
	}
	if why.Reason == v1.ReasonNotObserved {
		return withStatus(v1.ConditionMembersUpdated, why, metav1.ConditionUnknown)
	}
	return trueIfReason(v1.ConditionMembersUpdated, why, v1.ReasonAllMembersUpdated)
}

// explainReady adds the blocking cause to Ready or, if it is True, what still needs attention.
func explainReady(o *Observed, plan Plan, ready metav1.Condition, others []metav1.Condition) metav1.Condition {
	switch {
	case ready.Status == metav1.ConditionTrue:
		accessGaps := describeUndeclaredMode(o, plan) + describeBlockedTeams(o) + describeUndeclared(o, plan)
		if accessGaps != "" {
			ready.Message = "the members are ready"
		}
		if delay := plan.image.delay; delay.Reason == v1.ReasonUpgradePending {
			ready.Reason = delay.Reason
			ready.Message = delay.Message
		}
		ready.Message += remainingWarnings(others) + describeForkBackups(o) + accessGaps
	case !plan.Stalled:
		ready.Message = withBlockingCause(o, plan.identity, ready.Message)
		if delay := plan.image.delay; delay.Reason != "" && !strings.Contains(ready.Message, delay.Message) {
			ready.Message += "; " + delay.Message // The user may have set the delayed image to fix this problem.
		}
	}
	// The restore's runbook waits for Ready, so it must learn here that nothing was restored.
	if ignored := describeIgnoredRestore(o); !strings.Contains(ready.Message, ignored) {
		ready.Message += ignored
	}
	ready.Message += plan.failures
	return ready
}

// remainingWarnings names the conditions that need attention in a Ready cluster.
func remainingWarnings(conditions []metav1.Condition) (text string) {
	for _, c := range conditions {
		if isAlarming(c) {
			text += "; see " + c.Type + " for " + c.Reason
		}
	}
	return text
}

// trueIfReason returns a condition that is True if the explanation's reason equals good.
func trueIfReason(kind string, why explanation, good string) metav1.Condition {
	return withStatus(kind, why, conditionStatus(why.Reason == good))
}

func withStatus(kind string, why explanation, status metav1.ConditionStatus) metav1.Condition {
	return metav1.Condition{Type: kind, Status: status, Reason: why.Reason, Message: why.Message}
}

func conditionStatus(is bool) metav1.ConditionStatus {
	if is {
		return metav1.ConditionTrue
	}
	return metav1.ConditionFalse
}

// whilePaused rewrites a False condition to say that its work is pending because of reconcilePolicy: Paused. It
// leaves True and Unknown conditions unchanged.
func whilePaused(c metav1.Condition, reason string) metav1.Condition {
	if c.Status != metav1.ConditionFalse {
		return c
	}
	return withStatus(c.Type, explainf(reason, "spec.reconcilePolicy is Paused; pending: %s", c.Message),
		metav1.ConditionFalse)
}

// readyCondition returns the Ready condition. It is True if the operator isn't stalled and all parts are
// True. Otherwise Stalled, or the first part that isn't True, gives the reason. A pending upgrade
// doesn't count, because a healthy cluster may wait for hours.
func readyCondition(stalled metav1.Condition, parts ...metav1.Condition) metav1.Condition {
	if stalled.Status == metav1.ConditionTrue {
		return withStatus(v1.ConditionReady, explanation{Reason: stalled.Reason, Message: stalled.Message},
			metav1.ConditionFalse)
	}
	for _, part := range parts {
		if part.Status != metav1.ConditionTrue && part.Reason != v1.ReasonUpgradePending {
			return withStatus(v1.ConditionReady, explanation{Reason: part.Reason, Message: part.Message}, part.Status)
		}
	}
	return withStatus(v1.ConditionReady, explainf(v1.ReasonAllGood, "the members match the spec"), metav1.ConditionTrue)
}

func membershipStable(plan Plan) metav1.Condition {
	why := plan.membership.why
	if why.Reason == "" { // Decide returned before it checked the members.
		why = notChecked(v1.ReasonMembershipUnknown, "members")
	}
	stable := trueIfReason(v1.ConditionMembershipStable, why, v1.ReasonMembershipComplete)
	if why.Reason == v1.ReasonMembershipUnknown {
		stable.Status = metav1.ConditionUnknown
	}
	return stable
}

// notChecked is the explanation for something that Decide didn't reach.
func notChecked(reason, what string) explanation {
	return explainf(reason, "the operator hasn't checked the %s because it doesn't know the cluster ID; see the Reconciling condition", what)
}

func stalledCondition(plan Plan) metav1.Condition {
	if plan.Stalled {
		return withStatus(v1.ConditionStalled, plan.Why, metav1.ConditionTrue)
	}
	return withStatus(v1.ConditionStalled, explainf(v1.ReasonNotStalled, "nothing blocks the operator"),
		metav1.ConditionFalse)
}

func reconcilingCondition(plan Plan) metav1.Condition {
	busy := !plan.Stalled && !plan.Settled && plan.Why.Reason != v1.ReasonPausedBySpec
	why := plan.Why
	why.Message += plan.failures
	return withStatus(v1.ConditionReconciling, why, conditionStatus(busy))
}

func pausedCondition(o *Observed) metav1.Condition {
	if o.isPaused() {
		return withStatus(v1.ConditionPaused, explainf(v1.ReasonPausedBySpec, "spec.reconcilePolicy is Paused"),
			metav1.ConditionTrue)
	}
	return withStatus(v1.ConditionPaused, explainf(v1.ReasonManaged, "spec.reconcilePolicy is Managed"),
		metav1.ConditionFalse)
}

// isBrieflyUnreachable reports whether the operator has only just lost contact with the leader, and nothing
// shows that the cluster is unavailable.
func isBrieflyUnreachable(o *Observed, plan Plan) bool {
	return o.LeaderSeenLately && available(o, plan).Status == metav1.ConditionUnknown
}

// keepPrevious returns the previous condition if the new one only says that the leader didn't respond: it is
// Unknown, or is Reconciling and waits for a leader. Otherwise one slow response would make several conditions
// flap. A previous condition about an older spec is never kept.
func keepPrevious(o *Observed, current metav1.Condition) metav1.Condition {
	before := meta.FindStatusCondition(o.Cluster.Status.Conditions, current.Type)
	if before == nil || before.ObservedGeneration != o.Cluster.Generation {
		return current
	}
	waitsForLeader := current.Type == v1.ConditionReconciling && current.Reason == v1.ReasonWaitingForLeader
	if current.Status == metav1.ConditionUnknown || waitsForLeader {
		return *before
	}
	return current
}
