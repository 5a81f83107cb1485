package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/controller/resources"
)

// This file derives the RaftCluster's conditions, such as Available, and the Ready condition that sums them up.

// messageBytesMax bounds a condition's message. An API server's refusal can quote
// a whole object.
const messageBytesMax = 1024

// conditionsOf derives all conditions from an observation and its plan.
func conditionsOf(o *Observed, plan Plan) []metav1.Condition {
	// While the leader is briefly unreachable, a condition keeps its previous value instead of turning Unknown.
	debounce := func(current metav1.Condition) metav1.Condition { return current }
	if isBrieflyUnreachable(o, plan) {
		debounce = func(current metav1.Condition) metav1.Condition { return keepPrevious(o, current) }
	}
	available := debounce(available(o, plan))
	membersReady := trueIfReason(v1.ConditionMembersReady, explainMembersReady(o, plan.identity), v1.ReasonAllMembersReady)
	membersReady.Message += describeForkBackups(o)
	updated := membersUpdated(plan)
	stalled, stable := stalledCondition(plan), debounce(membershipStable(plan))
	if o.Cluster.Spec.ReconcilePolicy == v1.ReconcilePaused {
		updated, stable = whilePaused(updated, v1.ReasonRolloutPaused), whilePaused(stable, v1.ReasonMembershipPaused)
	}
	secured := tlsReady(o, plan.identity)
	// Ready summarizes these parts, and takes the reason of the first that isn't True. So a lasting problem of a
	// pod, such as a crash loop, is named before the update or membership change that it blocks.
	parts := []metav1.Condition{available, keysPresent(o), readersServed(o, plan), membersReady, updated, stable}
	if !lastingProblems[membersReady.Reason] { // Unready pods are normal during a change, so name the change first.
		parts = []metav1.Condition{available, keysPresent(o), readersServed(o, plan), updated, stable, membersReady}
	}
	if o.UsesTLS() {
		parts = append(parts, secured)
	}
	configured := debounce(storeConfigured(o, plan))
	parts = append(parts, configured)
	volumes := explainVolumesReady(o, plan.identity)
	volumes.Message += describeOwnedClaims(o)
	conditions := []metav1.Condition{
		readyCondition(stalled, parts...),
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
		debounce(accessGuarded(o, plan)),
	}
	if o.UsesIdentity() {
		conditions = append(conditions, debounce(identityReady(o, plan)))
	}
	if o.Cluster.Spec.Backup != nil {
		conditions = append(conditions, backupsCurrent(o, plan))
	}
	if o.Cluster.Spec.Encryption != nil {
		conditions = append(conditions, encryptionCurrent(o, plan))
	}
	if len(o.BundleNamespaces()) > 0 {
		conditions = append(conditions, bundlesCurrent(o))
	}
	// Ready comes first in the list. Its message refers to the others, so it is completed last.
	conditions[0] = explainReady(o, plan, conditions[0], conditions[1:])
	for i := range conditions {
		conditions[i].ObservedGeneration = o.Cluster.Generation
		conditions[i].Message = shorten(conditions[i].Message, messageBytesMax)
	}
	return conditions
}

// membersUpdated derives [v1.ConditionMembersUpdated].
func membersUpdated(plan Plan) metav1.Condition {
	why := plan.update.explanation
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
		if delay := plan.image.delay; delay.Reason == v1.ReasonUpgradePending {
			ready.Reason, ready.Message = delay.Reason, delay.Message
		}
		ready.Message += remainingWarnings(others) + describeForkBackups(o)
	case !plan.Stalled:
		ready.Message = withBlockingCause(o, plan.identity, ready.Message)
		if delay := plan.image.delay; delay.Reason != "" && !strings.Contains(ready.Message, delay.Message) {
			ready.Message += "; " + delay.Message // The user may have set the delayed image to fix this problem.
		}
	}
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

// whilePaused rewrites a False condition to say that its work is pending because of the pause. It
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
		return withStatus(v1.ConditionReady, explanation{stalled.Reason, stalled.Message}, metav1.ConditionFalse)
	}
	for _, part := range parts {
		if part.Status != metav1.ConditionTrue && part.Reason != v1.ReasonUpgradePending {
			return withStatus(v1.ConditionReady, explanation{part.Reason, part.Message}, part.Status)
		}
	}
	return withStatus(v1.ConditionReady, explainf(v1.ReasonAllGood, "the members match the spec"), metav1.ConditionTrue)
}

// available derives [v1.ConditionAvailable] from the members' own reports. The order of the cases matters. A
// leader with a quorum makes it True. A cluster that hasn't formed, runs no pod or is being recovered makes it
// False. Otherwise it is Unknown if a leader may exist out of the operator's reach, and False if not.
func available(o *Observed, plan Plan) metav1.Condition {
	conditionf := func(status metav1.ConditionStatus, reason, format string, args ...any) metav1.Condition {
		return withStatus(v1.ConditionAvailable, explainf(reason, format, args...), status)
	}
	running := slices.ContainsFunc(sortedNames(o.Pods), func(name string) bool { return ContainerRuns(o.Pods[name]) })
	switch v := plan.view; {
	case v.leader != nil:
		return conditionf(metav1.ConditionTrue, v1.ReasonLeaderHasQuorum, "%s is the leader and has a quorum%s",
			v.leader.Name, describeIgnoredRestore(o)+describeWaitingReaders(o, plan))
	case restorePhase(o, plan) == resources.RestorePending:
		return withStatus(v1.ConditionAvailable, explainRestore(o, plan), metav1.ConditionFalse)
	case !plan.identity.bootstrapped && checkEncryptionKeys(o).Reason != "":
		return conditionf(metav1.ConditionFalse, v1.ReasonBootstrapping, "no member can start, because %s",
			checkEncryptionKeys(o).Message)
	case !plan.identity.bootstrapped:
		return conditionf(metav1.ConditionFalse, v1.ReasonBootstrapping, "the operator hasn't seen a leader yet%s%s",
			describeMissingInitialMembers(o, plan.identity.podCount), describePollError(o))
	case !running && o.Cluster.Spec.ReconcilePolicy == v1.ReconcilePaused:
		return conditionf(metav1.ConditionFalse, v1.ReasonNoMemberRuns,
			"no pod is running, and the operator is paused; set spec.reconcilePolicy to Managed to start the cluster")
	case !running:
		return conditionf(metav1.ConditionFalse, v1.ReasonNoMemberRuns, "no pod is running; see the MembersReady condition")
	case ActiveRecovery(o.Cluster) != nil:
		return conditionf(metav1.ConditionFalse, v1.ReasonNoLeader, "%s is not yet the leader of the recovered cluster",
			o.Cluster.Status.Operation.Target)
	// Members name a leader, and it isn't the one that is known to have lost its quorum.
	case v.followedLeader != "" && v.followedLeader != v.isolatedLeader:
		return conditionf(metav1.ConditionUnknown, v1.ReasonLeaderUnreachable,
			"members follow %s, but the operator gets no leader status from it on port %d%s",
			v.followedLeader, resources.PortOps, describePollError(o))
	case v.couldHaveLeader(plan.identity.podCount):
		return conditionf(metav1.ConditionUnknown, v1.ReasonMembersUnreachable,
			"%d pods are running but don't answer the operator on port %d; they may have a leader%s",
			v.unresponsive, resources.PortOps, describePollError(o))
	case v.isolatedLeader != "":
		return conditionf(metav1.ConditionFalse, v1.ReasonQuorumLost, "leader %s lost contact with %s, so it has no quorum%s",
			v.isolatedLeader, strings.Join(unreachableVoters(o, v.isolatedLeader), ", "),
			describeCandidates(o, plan.identity.clusterID))
	default:
		return conditionf(metav1.ConditionFalse, v1.ReasonNoLeader, "%d members answer, but none has a leader%s",
			v.responding,
			describeCandidates(o, plan.identity.clusterID))
	}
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

// problemOrder lists the reasons of MembersReady, most important first.
var problemOrder = []string{
	v1.ReasonMemberForked, v1.ReasonImagePullFailed, v1.ReasonPodRejected, v1.ReasonCrashLooping, v1.ReasonUnschedulable,
	v1.ReasonAwaitingAdd, v1.ReasonMemberRemoved, v1.ReasonPodMissing, v1.ReasonMemberNotReady, v1.ReasonMemberStale,
}

// explainMembersReady returns the most important reason among the unready members, with all their messages.
func explainMembersReady(o *Observed, id identity) explanation {
	var worst string
	var messages []string
	for ordinal := range id.podCount {
		name := resources.PodName(o.Cluster.Name, ordinal)
		problem := withForkAdvice(o, name, memberProblem(o, name))
		if problem.Reason == "" {
			continue
		}
		messages = append(messages, problem.Message)
		if worst == "" || slices.Index(problemOrder, problem.Reason) < slices.Index(problemOrder, worst) {
			worst = problem.Reason
		}
	}
	if worst == "" {
		return explainf(v1.ReasonAllMembersReady, "the pods of all %d members are ready", id.podCount)
	}
	if advice := oomAdvice(o); advice != "" {
		messages = slices.Insert(messages, 0, advice) // first, because a long message is cut
	}
	return explanation{worst, strings.Join(messages, "; ")}
}

// memberProblem explains why a member isn't ready. It returns the zero value for a ready one.
func memberProblem(o *Observed, name string) explanation {
	pod := o.Pods[name]
	status := o.Reports[name].Status
	if pod == nil {
		return explainf(v1.ReasonPodMissing, "%s has no pod%s", name, describeWarnings(o, []string{name}))
	}
	if stale := staleProblem(pod, status); stale.Reason != "" {
		return stale
	}
	if PodReady(pod) {
		return explanation{}
	}
	problem := podProblem(pod)
	switch {
	// MemberNotReady is podProblem's fallback. Any other reason already names the cause.
	case problem.Reason != v1.ReasonMemberNotReady:
		return problem
	case status == nil:
		problem.Message += describeWarnings(o, []string{name})
		return problem
	}
	switch {
	// These two states are normal for the member that status.operation is working on.
	case o.isTarget(name) && (status.State == admin.StateAwaitingAdd || status.State == admin.StateRemoved):
		return explainf(v1.ReasonMemberNotReady, "%s is being added or removed", name)
	// A faulty member, which has lost entries that it acknowledged, may also wait with an empty log. It isn't
	// new.
	case status.State == admin.StateAwaitingAdd && !status.Faulty:
		return explainf(v1.ReasonAwaitingAdd, "%s has an empty volume and is waiting to be added to the cluster", name)
	case status.State == admin.StateRemoved:
		return explainf(v1.ReasonMemberRemoved, "%s was removed from the cluster", name)
	case !slices.Contains(knownStates, status.State):
		problem.Message += fmt.Sprintf(": it is in the state %q, which this operator doesn't know", status.State)
	}
	if status.NotReadyReason != "" {
		problem.Message += ": " + status.NotReadyReason
	}
	return problem
}

// knownStates are the member states that this operator version knows.
var knownStates = []admin.State{
	admin.StateInitial, admin.StateAwaitingAdd, admin.StateAwaitingRestore,
	admin.StateRunning, admin.StateRemoved, admin.StateStopping,
}

// explainVolumesReady returns the reason and message of VolumesReady.
func explainVolumesReady(o *Observed, id identity) explanation {
	var pending, missing, lost, deleting []string
	for ordinal := range id.podCount {
		name := resources.ClaimName(o.Cluster.Name, ordinal)
		switch claim := o.Claims[name]; {
		case claim == nil:
			missing = append(missing, name)
		case claim.DeletionTimestamp != nil:
			deleting = append(deleting, name)
		case claim.Status.Phase == corev1.ClaimLost:
			lost = append(lost, name)
		case claim.Status.Phase != corev1.ClaimBound:
			pending = append(pending, name)
		}
	}
	classProblem := classUnchangeable(o, id)
	switch {
	case len(lost) > 0:
		return explainf(v1.ReasonVolumeLost, "claim %s lost its volume. Restore the PersistentVolume if its disk still exists. Otherwise, if the other members have a quorum, delete the claim and its pod to replace the member",
			strings.Join(lost, ", "))
	case len(missing) > 0:
		return explainf(v1.ReasonVolumeMissing, "volume claim %s doesn't exist", strings.Join(missing, ", "))
	case len(deleting) > 0:
		return explainf(v1.ReasonVolumeMissing, "claim %s is being deleted and stays until its pod has stopped",
			strings.Join(deleting, ", "))
	case classProblem.Reason != "":
		return classProblem
	case len(pending) > 0:
		return explainf(v1.ReasonVolumePending, "claim %s is waiting for a volume%s%s",
			strings.Join(pending, ", "), ofClass(o.Cluster.Spec.Storage.StorageClassName), describeWarnings(o, pending))
	}
	if growing := explainExpansion(o, id.podCount); growing.Reason != "" {
		return growing
	}
	return explainf(v1.ReasonAllVolumesBound, "all %d volume claims are bound", id.podCount)
}

// describeWarnings returns the warning events of the named PVCs or pods, as a message suffix.
func describeWarnings(o *Observed, names []string) string { return detailsOf(o.Warnings, names) }

// detailsOf joins the distinct texts for the given names into a message suffix.
func detailsOf(byName map[string]string, names []string) string {
	var details []string
	for _, name := range names {
		if detail := byName[name]; detail != "" && !slices.Contains(details, detail) {
			details = append(details, detail)
		}
	}
	if len(details) == 0 {
		return ""
	}
	return ": " + strings.Join(details, "; ")
}

func membershipStable(plan Plan) metav1.Condition {
	why := plan.membership.explanation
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
	return withStatus(v1.ConditionReconciling, plan.Why, conditionStatus(busy))
}

func pausedCondition(o *Observed) metav1.Condition {
	if o.Cluster.Spec.ReconcilePolicy == v1.ReconcilePaused {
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
	waits := current.Type == v1.ConditionReconciling && current.Reason == v1.ReasonWaitingForLeader
	if before == nil || before.ObservedGeneration != o.Cluster.Generation ||
		(current.Status != metav1.ConditionUnknown && !waits) {
		return current
	}
	return *before
}
